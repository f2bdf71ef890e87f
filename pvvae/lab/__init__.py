"""Analyses of trained models, the demo, and synthetic scenes. The paper's stages import none.

``latents``, ``prediction`` and ``predictors`` implement ``pvvae analyze``: statistics of latents,
the error of predicted frames, and which statistics predict sample quality. ``probes`` implements
``pvvae probe``, and ``demo`` writes the page of ``pvvae demo``. ``scenes`` generates videos whose
motion is known exactly.

Begin with ``AnalysedClips`` in ``clips.py``, which gives analyses and probes their clips and
optical flow. ``flow.py`` estimates flow by DIS or RAFT, and ``data_sets.py`` reads Sintel and
TAP-Vid. Standard metrics are in ``pvvae.metrics``, and benchmarks in ``launchers.bench``.
"""
