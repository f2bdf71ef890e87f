"""The statistics with which a study compares its arms; the independent unit is the seed.

Begin with ``paired_effect`` in ``effects.py``, which gives the change between two arms and its
Student's t interval. ``correlation.py`` has correlations with jackknife intervals, and
``equal_cost.py`` interpolates curves to a common cost.

Scaling laws are in ``study/scaling``, and intervals over the clips of one evaluation are in
``pvvae/metrics/intervals.py``. The sentences about these statistics are in ``study/answers``.
"""
