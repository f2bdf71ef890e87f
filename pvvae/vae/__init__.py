"""The VAE's objective, training step and validation."""

TERM_PREFIX = "loss_"
"""A plugin's loss is logged and plotted under this prefix and its label."""
