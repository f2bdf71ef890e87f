"""The networks: VAE backbones, denoisers and discriminators. Nothing here knows of training.

Begin with ``interface.py``, which defines ``Backbone``, ``Denoiser`` and ``Discriminator``. A new
network is one file here that registers its config (``registry.py``); ``pca.py`` is a short example.

- The paper's backbones are ``cnn.py`` and ``vit.py``. The others are ``lapped``, ``rae.py``,
  ``wan.py`` and ``paired.py``. ``latents.py`` has the posterior, and ``bottlenecks.py`` has FSQ.
- The denoisers are ``latte.py`` and ``tube``, and ``discriminator.py`` has the PatchGANs.
- ``layers`` has the shared building blocks, including the attention kernels.
- ``peers`` wraps other projects' VAEs for comparison, and ``interop`` loads their weights.
- ``plugins.py`` imports a user's own networks, with the modules beside them.
- The whole project uses ``ranges.py`` (bounds of config values) and ``offline.py`` (the switch that
  forbids downloads).

The paper's method, which withholds future frames from any backbone, is in ``pvvae.model``.
"""
