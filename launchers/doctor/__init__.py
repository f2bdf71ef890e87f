"""The checks of ``pvvae doctor``, which say whether a machine is ready for training.

Begin with ``findings.py``: a check is a function marked with ``register_check``, which takes the
requirements (``Wanted``) and yields each result as a ``Finding``. ``examine.py`` runs them in
order.

The checks are in ``installation.py`` (Python, packages and weight files), ``host.py`` (cores,
memory and limits), ``file_system.py`` (the run folder), ``devices.py`` (driver and GPUs),
``attention.py`` (kernels), ``cluster.py`` (InfiniBand and Slurm's defaults) and
``config_requirements.py`` (what one stage needs). ``install_kernels.py`` installs flash-attn and
xformers.

The longer checks of ``--accelerator`` are in ``launchers/gpu_checks``, and ``--bundle`` is in
``launchers/status/bundle.py``.
"""
