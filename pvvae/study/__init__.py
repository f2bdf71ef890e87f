"""Studies: experiments that repeat a pipeline over conditions and seeds, and compare the results.

A cell, or arm, is one value of every factor; pages call it a row. An outcome is what one cell
measured with one seed.
Begin with ``spec/study.py``, which shows a study's file, and then ``analyse`` in ``analysis.py``.

- ``spec`` reads the file and expands it into runs. ``answerable.py`` checks beforehand that the
  design has enough sizes and seeds for its question.
- ``runs`` reads finished runs into an ``Outcome``, which ``outcomes.py`` defines and stores.
  ``cells.py`` groups the outcomes by cell, and ``design.py`` stores the study beside them.
- ``statistics`` computes effects and intervals, and ``answers`` turns them into verdicts.
- ``scaling`` fits scaling laws and states what they show.
- ``wording.py`` writes the numbers, intervals and names of all sentences.
- ``pages`` writes the study's page, plots and data files.

Nothing here starts a run. ``launchers/studies`` does that, on this machine or on Slurm.
"""
