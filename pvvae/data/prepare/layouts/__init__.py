"""This package recognises a data set's layout, and finds its videos, classes, captions and split.

Begin with ``find_any`` in ``find.py``, which detects the layout, including those of Kinetics,
RealEstate10K and ImageNet. A new layout is added there.

- ``table.py`` turns a table's rows into sources, and ``file_lookup.py`` finds the files they name.
- ``table_search.py`` finds the tables in a folder, and ``metadata.py`` applies them to its videos.
- ``folder_names.py`` infers splits and source videos from names, as in UCF101.
- ``caption_files.py`` reads captions that have files of their own.
- ``lerobot.py`` reads LeRobot episodes, and ``tar_files.py`` other programs' WebDataset shards.

The parsers of CSV, JSON and parquet, and the known column names, are in ``pvvae/data/tables``.
"""
