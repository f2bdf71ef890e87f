"""The speed and memory benchmarks of ``pvvae bench``.

A benchmark is a module with ``HELP``, ``EXAMPLE``, ``declare``, ``run`` and ``table``, listed in
``BENCHES`` of ``launchers.commands.checking.bench``. It imports torch only when it runs.

Begin with ``vae.py``, which compares the speed of VAEs. ``flop_count.py`` is ``bench layout``,
``optimizations.py`` is ``bench levers``, ``tiles.py`` measures the cost of tiling, and
``metrics.py`` that of FVD and of the artefact measures. The packages ``data`` and ``training`` hold
the benchmarks of those subjects. They share ``Ratio`` (``ratio.py``), which compares two series of
timings, and ``builder`` (``models.py``), which finds a backbone by its name.

The timing protocol of the paper's tables is in ``pvvae.evaluate.timing``.
"""
