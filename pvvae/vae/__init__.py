"""Training the VAE of ``pvvae.model``: its objective, training step and validation.

Begin with ``Objective`` in ``objective.py``, the paper's Eq. 1.

- ``losses.py`` has the formula of each term, and the adaptive weight of the GAN's.
- ``trainer.py`` has the step of the VAE and its discriminator, which ``pvvae.training`` repeats.
- ``config.py`` has ``VAETrainingConfig``, and ``step_zero.py`` fits the initial weights.
- ``plugins`` has masks, further pixel losses, and regularizers, which ``regularized.py`` runs.
- ``validation.py`` and ``held_out_scores.py`` measure held-out clips during training.
- ``teacher.py`` and ``teacher_comparison.py`` distil another VAE.
- ``predictive_loss.py`` offers the objective to other training loops.
- ``predictor.py`` tells whether a trained VAE can predict. ``pvvae.autoencoder`` runs trained VAEs.
"""

TERM_PREFIX = "loss_"
"""A plugin's loss is logged and plotted under this prefix and its label."""
TEACHER_COMPARISON = "teacher.json"
"""File in the folder of a finished distillation: quality and speed of teacher and student."""
