"""These stages measure trained models. A config names each by its file name alone.

Begin with ``evaluate_reconstruction.py``, which scores a VAE. ``evaluate_effect.py`` compares two
VAEs, and ``show_clips.py`` saves reconstructions to look at. ``evaluate_generation.py`` and
``evaluate_continuation.py`` score a generator. ``measure_reconstruction.py`` and
``measure_training.py`` measure speed and memory. ``evaluate_scenes.py``, ``evaluate_shapes.py`` and
``evaluate_shape_futures.py`` use synthetic videos whose true motion is known, and
``evaluate_overfit.py`` gives the verdict of the overfitting test.

The code that they share is in ``pvvae.evaluate``, and the metrics in ``pvvae.metrics``.
"""
