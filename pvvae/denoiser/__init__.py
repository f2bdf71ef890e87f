"""Training and sampling a denoiser on a VAE's latents. The networks, such as Latte, are in arch.

Begin with ``rectified_flow.py``, which has the flow's path, training times, solvers and guidance.

- ``trainer.py`` has the training step, ``config.py`` its config, ``loss.py`` its loss, and
  ``validation.py`` the FVD during training. ``plugins`` takes new loss terms and solvers.
- ``online_latents.py`` encodes clips during training, and ``given_latents.py`` encodes conditioning
  frames. Cached latents are read by ``pvvae.data.latents``.
- ``latent_shape.py`` and ``data_fit.py`` fit the config and the initial weights to the latents, and
  ``step_zero.py`` rebuilds the untrained network.
- ``generator.py`` loads and exports a denoiser with its VAE, which ``latte_latents.py`` finds.
- ``sampling.py`` generates videos, ``rollout.py`` extends them window by window, ``beginnings.py``
  reads the frames to continue, and ``samples.py`` handles the output files.
"""
