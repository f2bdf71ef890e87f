"""Probing frozen features for flow, next frames and point tracks: ``pvvae probe`` (Table 3).

Begin with ``probe_trained`` in ``training.py``. It fits a ``ProbeHead`` (``head.py``) to the
features of a ``FeatureSource`` (``features.py``) for a ``ProbeTask`` (``tasks.py``), and scores it
beside baselines, which the code calls rivals. ``tracking.py`` has the tracking task and TAP-Vid's
metrics. ``tracers.py`` tracks points with a VAE's prediction alone, without a head. ``pages.py``
writes the tables and pictures of both.
"""
