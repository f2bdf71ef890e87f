"""Statistics and pictures of VAEs' latents: ``pvvae analyze latents`` (Figures 4 and 5).

Begin with ``analyse_latents`` in ``analysis.py``, which encodes clips and collects the statistics.
Their formulas are in ``statistics.py`` and ``pvvae.metrics.latent_statistics``, and their labels in
``catalog.py``. ``pictures.py`` draws principal components, and ``page.py`` writes the page.
``sampling_paths.py`` is ``pvvae analyze paths``: the straightness of a denoiser's sampling paths.

The stored latents that a denoiser trains on are in ``pvvae.data.latents``.
"""
