"""Optimizers other than AdamW. Each file here registers one, and is found without being listed.

``muon.py`` is the example to follow. It subclasses ``OptimizerConfig`` of ``pvvae.engine.settings``
and receives each step's weights and gradients as an ``Update`` of ``pvvae.engine.update``.
"""
