"""This package computes the scores of reconstructions, generated videos and latents.

Begin with ``score_catalog.py``, which declares every score's label, unit and direction. To add a
metric of your own, see ``plugins``. The evaluation loops are in ``pvvae.evaluate``.

- ``pixel_errors.py`` (PSNR, SSIM) and ``lpips.py`` compare frames, and ``per_frame.py`` averages
  them. ``periodicity.py`` finds patterns and flicker. ``recall.py`` scores the overfitting test.
- ``fvd.py`` (FVD and KVD, on the network in ``i3d.py``), ``inception_score.py`` and ``motion.py``
  score sets of videos. ``tracks.py`` scores motion by following points, which sees small objects.
  ``latent_statistics.py`` measures latents.
- ``intervals.py`` gives confidence intervals, ``results.py`` defines ``results.json``, and
  ``closing_line.py`` words the summary that a stage prints at its end. ``still_samples.py`` adds
  to it if a generator's samples hardly move.
- ``weight_catalog.py`` lists the metrics' pretrained weights, which ``weight_loading.py`` fetches.
  ``torchscript.py`` reads the format in which I3D is published.
"""
