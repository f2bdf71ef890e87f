"""Metrics that a config adds to the built-in ones. Each file here is found without being listed."""

from pvvae.metrics.plugins.interface import MetricConfig, ScoredClip

__all__ = ["MetricConfig", "ScoredClip"]
