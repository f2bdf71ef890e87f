"""The training loop that the VAE and the denoiser share.

Begin with ``run_loop`` in ``loop.py``, which steps, logs, validates and saves. It drives a
``Trainer`` (``trainer.py``), which ``pvvae.vae`` and ``pvvae.denoiser`` implement. ``recovery.py``
resumes, rolls back and stops early, ``collapse.py`` detects a collapse, and ``branch.py`` continues
from another run's checkpoint. ``training_log.py`` logs what ``monitoring`` measures. Checkpoint
files belong to ``pvvae.run``, and optimizers and learning rate schedules to ``pvvae.engine``.
"""
