"""This package compares two folders of clips, made by any program, for ``pvvae metrics``.

Folder A holds the real clips, and folder B the generated or reconstructed ones. Begin with
``measure_sets`` in ``comparison.py``, which runs or resumes a comparison and computes its final
scores. ``settings.py`` holds the options. ``clips.py`` finds and pairs the clips (``open_sets``),
measures each of them (``ClipMeasurer``), and formats the printed table.
"""
