"""This package holds the parts from which the stages in ``stages/evaluations`` score a model.

Begin with ``stage.py``, which has their base configs, such as ``EvaluationConfig``. The metrics
themselves (PSNR, LPIPS, FVD and others) are defined in ``pvvae/metrics``.

- ``candidates.py`` opens shards, folders and lists of clips, and ``clip_set.py`` draws a seeded set
  from them and writes its manifest. ``text_page.py`` makes a synthetic clip of small print, and
  ``moving_camera.py`` adds pans and zooms.
- ``reconstruction.py`` scores a VAE's reconstructions, and ``futures.py`` its predicted frames.
- ``continuation.py`` scores videos that a denoiser continues, ``generation_controls.py`` makes
  baselines for generated samples, and ``nearest_clips.py`` finds samples that copy training clips.
- ``judges.py`` adds Fréchet distances on features other than I3D's, and the steadiness of motion.
- ``folder_comparison`` compares two folders of clips for ``pvvae metrics``, ``overfit`` decides the
  overfitting test, and ``timing`` measures speed and memory.
"""
