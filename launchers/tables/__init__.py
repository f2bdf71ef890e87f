"""Planning and running the evaluations behind the paper's tables, for ``pvvae evaluate``.

Begin with ``make.py``, where ``read_table`` reads a table's config or derives one for a user's own
VAE, and ``make_table`` runs its stages as a pipeline and writes the result. ``generation.py`` plans
the runs of Table 1, and ``reconstruction.py`` those of Table 2. ``plan.py`` has what both share:
``TableConfig``, ``TablePlan``, and the lookup of VAEs and clips. ``own_generator.py`` plans the
scoring of a user's own generator or samples.

The scores are computed by ``stages/evaluations``, and the tables are formatted by
``pvvae/report``.
"""
