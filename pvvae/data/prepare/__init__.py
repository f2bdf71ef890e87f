"""This package packs videos and images into shards, for ``pvvae data prepare``.

Begin with ``pack`` in ``pack.py``, which takes the options of ``settings.py`` through these steps:

- ``layouts`` lists a data set as ``Source`` objects (``sources.py``); ``headers.py`` probes them.
- ``splitting.py`` chooses the held-out videos, and ``forecast.py`` checks the free disk space.
- ``cutting.py`` cuts and encodes clips, and ``writing.py`` writes them into tars. A unit is a group
  of sources that one process of ``workers.py`` packs together; ``records.py`` records what each
  unit holds. ``recorded_shots.py`` finds in those records which samples continue each other.
- ``duplicates.py`` finds copies, ``folder.py`` writes the index, and ``report.py`` the summary.

``folder.py`` and ``earlier_packs.py`` resume or extend a pack, and ``cooperation.py`` lets several
commands share it. ``sample_videos.py``, ``toy_shards.py``, ``crop_shards.py`` and ``easy_clips.py``
make special data sets, and ``clip_files.py`` reads unpacked clips for evaluations. Reading shards
and decoding video are in ``pvvae/data``.
"""
