"""This package gives random access to the samples in a folder of WebDataset tar files.

Begin at ``ShardIndex`` in ``index.py``, and ``read_clip`` in ``decoding.py``. ``samples.py`` has
the index's file format, and ``tars.py`` reads and writes the tars. ``foreign.py`` scans shards that
other programs made, and ``foreign_index.py`` keeps the result. ``remote.py`` caches shards from
URLs, ``sizes.py`` finds samples that are too short or small, and ``subset.py`` makes
subsets, splits and unions. ``sides.py`` divides held-out videos into validation and test videos.
"""
