"""Probes: what can be read about motion from the features of frozen networks."""
