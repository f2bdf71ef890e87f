"""The commands that check a machine or a config before a long run.

``plan.py`` estimates a stage's memory, time and disk space, and ``dry_run.py`` simulates one
process of a large run. ``debug.py`` examines a network. ``doctor.py`` checks this machine,
``bench.py`` runs benchmarks, ``weights.py`` lists and fetches the weights that metrics need, and
``completion.py`` prints a shell completion script. In each module, begin with ``add``, which
declares the options.

The estimates themselves are in ``pvvae/plan``, the checks in ``launchers/doctor``, and
the benchmarks in ``launchers/bench``.
"""
