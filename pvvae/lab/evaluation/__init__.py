"""Evaluation on synthetic clips, whose motion is known."""
