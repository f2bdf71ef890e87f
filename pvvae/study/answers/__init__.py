"""The conclusions that a study draws from its outcomes, as verdicts and sentences.

Begin with ``answer_claims`` in ``claims.py``, which compares two arms over paired seeds; ``relate``
there correlates two measures. ``cost_comparison.py`` compares arms at equal cost, finds the Pareto
front, and counts the steps to equal quality. ``doubts.py`` withholds a verdict where a control
fails or a network has not learned. ``learning_rates.py`` reports and warns about the sweeps.
``pca.py`` names the rows that lose to the PCA.

The arithmetic is in ``study/statistics``, and scaling laws are in ``study/scaling``.
``study/analysis.py`` collects the answers and puts them in order.
"""
