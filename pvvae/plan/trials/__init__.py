"""This package runs a few real training steps, to check or time a config before a long run.

Begin with ``real_steps.py``, which builds a stage's trainer and times its steps. ``dry_run.py``
runs one process of a distributed job alone, for ``pvvae dry-run``. ``take_trial`` in ``trial.py``
times one set of options for ``pvvae plan --measure``, and ``beyond_rounding`` checks that they
leave the losses and gradients unchanged. ``synthetic_data.py`` supplies random clips or latents.
The search that chooses which options to try is in ``launchers/tuning``.
"""
