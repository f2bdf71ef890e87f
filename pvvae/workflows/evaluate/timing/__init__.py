"""Timing of networks and training steps."""
