"""The VAE's objective, training step and validation."""

TERM_PREFIX = "loss_"
"""A plugin's loss is logged and plotted under this prefix and its label."""
TEACHER_COMPARISON = "teacher.json"
"""File in the folder of a finished distillation: quality and speed of teacher and student."""
