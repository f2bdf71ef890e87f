"""Keeping track of a study's runs, and reading their results into outcomes.

Begin with ``settle`` in ``gathering.py``, which reads the measures and costs of a cell from its run
folders and writes its outcome. ``journal.py`` records the time and the failure of each attempt
(``Journal``), and ``rate_choice.py`` picks the best learning rate of a sweep (``choose``).
``staleness.py`` explains why a run or an outcome no longer matches the study's file.
``network_facts.py`` gives the parameters and the latents of the rows' networks.
``kept_rows.py`` keeps earlier versions of a row's code as rows of their own.

Runs get their folders in ``study/spec/expansion.py``, and are started by ``launchers/studies``.
"""
