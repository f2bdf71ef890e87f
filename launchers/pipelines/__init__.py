"""Pipelines, which run a list of commands in order, and the checks before any job graph starts.

Begin with ``pipeline.py``, which has ``Pipeline``, ``read_pipeline`` and ``run_pipeline``. When a
command is repeated, ``states.py`` decides which jobs are finished, continue or are outdated, and
implements ``--rerun`` and ``--accept``. Variables such as ``size=`` are applied by
``launchers/recipe``.

The other modules also serve studies and tables. ``costs.py`` estimates each job's memory, hours and
disk space, and formats the table of jobs. ``problems.py`` finds missing data, weights, space or
memory. ``chain.py`` finds stages that do not fit their inputs, and ``annotations.py`` finds
unreadable annotation files. ``launch.py`` runs these checks and, with ``--slurm``, hands the graph
to ``launchers/slurm``.
"""
