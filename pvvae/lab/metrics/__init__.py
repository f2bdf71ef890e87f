"""Metrics that only the analyses and probes use."""
