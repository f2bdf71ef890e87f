"""Analysis of latents, predictions and features."""
