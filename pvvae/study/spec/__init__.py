"""A study's YAML file: its keys, their validation, and the runs that it stands for.

Begin with ``study.py``, which has the top-level keys, their checks and ``read_study``.
``sections.py`` merges its files, their conditional sections and the command line, and
``removal.py`` takes out what a null removes.
``entries.py`` has the nested keys: stages, sweeps, measures, claims, the answer and laws.
``expand`` in ``expansion.py`` turns a study into runs. It gives each an address, the hash by which
identical runs are shared and found again. ``variations.py`` derives a stage at other lengths,
widths and learning rates. ``law_study.py`` describes the grid of runs of a joint scaling law.

That grid is built in ``launchers/studies/laws.py``, and variables such as ``size=`` are applied in
``launchers/studies/variables.py``. The shipped studies are in ``configs/studies``.
"""
