"""The command ``pvvae``, and the code that starts stages on this machine or on a cluster.

Begin with ``cli.py``, which parses a command line and calls a module in ``commands``. The packages
``pipelines``, ``studies`` and ``tables`` each turn a YAML file into a graph of jobs, which ``jobs``
defines and runs locally, and ``slurm`` submits. ``recipe`` applies variables such as ``videos=``
and ``size=``, ``tuning`` finds a stage's fastest options, ``status`` reports on runs, ``doctor``
checks a machine, ``gpu_checks`` tests the product on its GPUs, ``debugging`` examines a network,
and ``bench`` has the benchmarks.

Commands share ``arguments.py`` (declaring options), ``outputs.py`` (what may be overwritten),
``closing.py`` (terminal output), ``shipped_configs.py`` (finding configs), ``tile_options.py`` and
``memory_budget.py`` (reconstructing large videos), ``rebuilt_folder.py`` (continuing a folder of
reconstructions), ``packing_options.py`` and ``needed_clips.py`` (settings for preparing data), and
``planned_items.py`` (cost estimates for encoding and sampling). ``analysis_options.py`` declares
the options of ``pvvae analyze`` and ``pvvae probe``.

``slurm.sbatch`` is the batch script, and ``job.py`` is the program that it runs, which starts a
stage and requeues it until it is finished. Both stay here because queued jobs name them. All other
code for Slurm is in ``slurm``.
"""

import pvvae  # noqa: F401 (installs the check that the package arch is ours)
