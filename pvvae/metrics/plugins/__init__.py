"""This package holds the metrics that a config can add to the built-in ones.

A metric is a registered subclass of ``MetricConfig`` (``interface.py``) that measures a
``ScoredClip``. To write one, copy ``latent_curvature.py``; every file here is found without being
listed. ``pvvae.metrics.plugin_scorer`` runs the metrics and summarises their values.
"""

from pvvae.metrics.plugins.interface import MetricConfig, ScoredClip

__all__ = ["MetricConfig", "ScoredClip"]
