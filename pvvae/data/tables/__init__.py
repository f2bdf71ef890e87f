"""This package reads annotation tables and file lists in CSV, JSON, parquet or plain text.

Begin at ``TableReader`` in ``reader.py``. ``delimited.py`` finds separators and headers, and
``row.py`` parses times and split names. ``text.py`` handles encodings, known column names and
captions. Rows are matched with videos in ``pvvae.data.prepare.layouts``.
"""
