"""How well VAEs predict withheld frames: ``pvvae analyze prediction``.

Begin with ``analyse_prediction`` in ``analysis.py``, which measures the error by horizon on moving
and on still pixels, beside three baselines. ``page.py`` writes the videos, plots and tables. The
prediction itself is made by ``PredictiveVAE`` in ``pvvae.model``.
"""
