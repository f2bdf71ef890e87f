"""The checks that ``pvvae doctor --accelerator`` runs on a machine (docs/gpus.md).

Begin with ``checks.py``, which declares each ``GpuCheck`` with the tests, benchmarks or
measurements that it runs. ``runner.py`` runs those in subprocesses, whose entry points are
``measurements.py`` and ``bench_ratios.py``. ``declarations.py`` defines the types, and
``results.py`` stores results.

A measurement is a function that yields a ``Figure`` for each number, with its bound. They are in
``kernels.py``, ``training.py``, ``inference.py``, ``muon.py``, ``all_reduce.py`` and ``ranks.py``.
``comparing.py`` compares errors and times for them, and ``process_group.py`` starts a process on
each GPU. The checks of the installation are in ``launchers.doctor``.
"""
