"""Scaling laws: their fits, confidence intervals, forecasts and sentences.

There are two kinds. Begin with ``power_law.py``, the simpler one. Both use ``solver.py``.

- A power law gives the loss over one size, such as the number of videos. ``power_law.py`` fits and
  bootstraps it. ``measure_scaling`` in ``power_law_analysis.py`` tests whether the loss falls, and
  whether the law describes it. ``stored_forecasts.py`` keeps and tests forecasts for larger sizes.
  ``answer_scaling`` in ``curves.py`` does all that for each curve of a study, and ``gains.py``
  compares the curves. ``power_law_sentences.py`` puts the results into words.
- A joint law gives the loss over parameters, tokens and videos together. ``joint_law.py`` fits it,
  with jackknife intervals. ``analyse_law`` in ``joint_law_analysis.py`` advises a model size for a
  budget, and ``make_forecast`` predicts the withheld run. ``joint_law_sentences.py`` has the words.

The plots of both are in ``study/pages``. Their keys in a study's file are in ``study/spec``
(``Answer`` and ``LawEntry``), and ``launchers/studies/laws.py`` expands ``laws`` into runs.
"""
