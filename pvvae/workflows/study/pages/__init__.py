"""A study's output: its HTML and Markdown pages, plots, ``study.json`` and ``runs.csv``.

Begin with ``write_study_page`` in ``page.py``, which lays out the page and also shows the learning
rate sweeps. ``tables.py`` has the tables and the data files. ``plots.py`` has the plots of paired
seeds, Pareto fronts, correlations and training curves, and the helpers that all plots share.
``power_law.py`` plots a scaling law over one size. ``joint_law.py`` writes the whole page of a
study with ``laws``, and the size files that those laws advise.

The conclusions come from ``study/answers`` and ``study/scaling``. The HTML frame and the style
sheet are in ``workflows/pages``, and the table formats are in ``workflows/report/tables``.
"""
