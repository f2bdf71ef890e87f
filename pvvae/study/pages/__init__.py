"""A study's output: its HTML and Markdown pages, figures, ``study.json`` and ``runs.csv``.

Begin with ``write_study_page`` in ``page.py``, which lists the parts of a page and also shows the
learning rate sweeps. ``joint_law.py`` does the same for a study with ``laws``, and writes the size
files that those laws advise. Both hand their parts to the writer in ``document.py``.

``tables.py`` has the tables and the data files. ``drawing.py`` has what all figures share.
``plots.py`` draws paired seeds, Pareto fronts, correlations and training curves, and
``power_law.py`` draws the measures of a scaling study over their sizes. ``pictures.py`` shows the
rows' reconstructions, predictions and samples.

The conclusions come from ``study/answers`` and ``study/scaling``. The HTML frame and the style
sheet are in ``pvvae/pages``, and the table formats are in ``pvvae/report/tables``.
"""
