"""This package stores clips, and reads them for training and evaluation.

Begin at ``DataConfig`` and ``TrainingClips`` in ``clips.py``. ``schedule.py`` decides which samples
and resolutions each step gets, mixes data sets, and divides a step among processes. ``loader.py``
reads and augments the clips in worker processes, and ``mirroring.py`` says which must not be
flipped. ``usage.py`` records epochs, and ``idle_processes.py`` warns of unused processes.

For evaluation, ``held_out.py`` gives deterministic clips, and ``read_ahead.py`` prefetches them.
``scored_clips.py`` chooses the clips to score, and ``validation_clips.py`` holds those of a run.
``windows.py`` and ``random_crops.py`` choose the clips of a stored video that become latents,
and ``shots.py`` reads overlapping clips across the samples of one shot.

``shards`` has the storage format, ``video`` decodes and crops, ``latents`` stores encoded clips,
and ``tables`` reads annotations. ``prepare`` packs videos into shards.
"""
