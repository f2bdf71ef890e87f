"""Benchmarks of reading, packing and generating data.

Begin with ``loader.py``, which is ``pvvae bench data``. Its measurements are in
``measurements.py``, so that the command line starts without torch. ``packing.py`` is ``bench
prepare``, and ``scenes.py`` times the rendering of synthetic scenes. The data loader itself is in
``pvvae.data``.
"""
