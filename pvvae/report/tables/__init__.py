"""Tables of scores, from ``results.json`` files to text, Markdown, HTML and LaTeX.

Begin with ``make_table`` in ``table.py``, which ranks the values and marks differing protocols.
Each column is a ``Score`` from ``scores.py``. ``result_files.py`` reads the results, and lists the
scores that a comparison shows. ``grid.py`` lays a ``Table`` out as a ``Grid``, whose lines hold one
``GridCell`` for each column, and ``formats.py`` renders any grid, including those of studies.

``paper.py`` has the columns and the published numbers of the paper's Tables 1 and 2, and
``paper_rows.py`` puts them beside ours. The label, unit and direction of each metric are in
``pvvae/metrics/score_catalog.py``.
"""
