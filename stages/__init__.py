"""A stage is a program that a config names: one file with a ``Config`` and a ``run(config)``.

The VAE is trained by ``image_pretrain.py``, ``predictive.py`` and ``decoder_finetune.py``, in that
order. Then ``extract_latents.py`` encodes the clips, ``latte.py`` trains a denoiser on the latents,
and ``generate.py`` samples videos. ``add_camera_motion.py`` and ``pick_clips.py`` make special data
sets, and the stages in ``evaluations`` measure the results. Stages never import each other.

Begin with ``predictive.py``. ``program.py`` finds a stage by name and reads its config, and
``__main__.py`` runs it. The training steps are in ``pvvae.vae`` and ``pvvae.denoiser``.
"""

import pvvae  # noqa: F401 (installs the check that the package arch is ours)
