"""Which statistics of a VAE predict the quality of samples: ``pvvae analyze predictors``.

Begin with ``analysis.py``: ``gather`` reads the outcomes of studies, and ``predictor`` correlates
one statistic with gFVD. ``page.py`` ranks the statistics and writes the page. Predicted frames are
the subject of the neighbouring package ``prediction``.
"""
