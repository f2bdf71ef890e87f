"""Finding a stage's fastest options by trying them, for ``plan --measure`` and ``tune=true``.

Begin with ``search.py``, where ``options_for`` lists the options and ``measure`` tries them.
``choice.py`` applies the result to a run, or writes it as a config file. For each trial, ``Group``
in ``group.py`` starts new processes that run ``worker.py``.

The timed steps are in ``pvvae/plan/trials``. Learning rates are not tuned here, but by
the sweeps of a study (``pvvae/study``).
"""
