"""This package decides the overfitting test, in which a small pipeline must memorise a few clips.

Begin with ``Chain`` in ``outputs.py``, which collects each stage's version of the clips from the
finished runs. ``verdict.py`` holds the thresholds, scores each ``Output``, and names the first
stage that lost the clips. The clips are chosen in ``pvvae/data/prepare/easy_clips.py``, and
the scores are defined in ``pvvae/metrics/recall.py``.
"""
