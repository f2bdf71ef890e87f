"""Reports on runs, data sets and models. Begin with ``build_report`` in ``runs/page.py``.

- ``runs`` builds the page on a folder of runs, serves it live, and compares evaluations.
- ``tables`` builds tables of scores, and renders them as text, Markdown, HTML or LaTeX.
- ``paper_tables.py`` writes the files of the paper's Tables 1 and 2 from evaluation results, and
  ``comparison_figure.py`` draws its Figure 3.
- ``data_set.py`` writes the page of ``pvvae data inspect``, and ``fed_clips.py`` adds the clips
  that a stage is fed.
- ``model_cards.py`` writes the model cards that ``pvvae push`` uploads.
- ``overfit_page.py`` builds the page of the overfitting test.

A study's page is in ``pvvae/study/pages``. The HTML frame, the style sheet and the clip player
are in ``pvvae/pages``.
"""
