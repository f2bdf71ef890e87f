"""This package finds trained models by name, and reads and writes their files.

Begin with ``resolve_vae`` in ``box.py``, which says what a name means: a run, a pipeline's folder
(see ``scored_runs.py``), an export, ``hub:OWNER/NAME``, or ``box:NAME`` for a bundled model.
``load_vae`` in ``runs.py`` loads the result. ``open_vae`` in ``vae_source.py`` also takes peers
(third-party VAEs), and ``load_denoiser`` is in ``denoisers.py``. Both kinds of model resolve
prefixes with ``located``.

- The formats are in ``vae_folder.py`` (an exported VAE), ``generator_files.py`` (an exported
  generator), ``checkpoint_weights.py``, ``weight_files.py`` and ``box_writing.py``.
  ``exported_code.py`` keeps the user's own networks with their weights.
- Latent statistics and training sizes are kept with the weights by ``stored_facts.py``,
  ``inherited.py``, ``exported_statistics.py`` and, for a denoiser, ``learned_latents.py``.
- ``text_encoder.py`` loads the caption encoder, ``hub_cache.py`` downloads it, ``baseline.py`` fits
  the PCA baseline, and ``widening.py`` adds latent channels to a trained VAE.

Checkpoints are managed by ``pvvae.run``, and the weights of I3D and LPIPS by ``pvvae.metrics``.
"""
