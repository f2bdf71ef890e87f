"""Running a study: from its file and command line to its runs, on this machine or on Slurm.

Begin with ``read`` in ``request.py``, which expands the file into a ``StudyRequest``.
``variables.py`` applies variables such as ``videos=``. ``subsets.py`` and ``networks.py`` make the
rows that ``subsets=`` and ``networks=`` ask for, ``axes.py`` combines them, and
``exact_scores.py`` replaces gFVD on the balls. ``laws.py`` expands scaling laws into cells.
``resolver.py`` resolves each cell's configs, relative values and FLOP budgets, and
``equal_costs.py`` gives the networks of a comparison their budgets and sizes.
``origins.py`` traces where values come from, and ``code.py`` says which source files enter a hash.
``description.py`` tells the page which stages train.

``jobs.py`` turns the request into a job graph, which ``local.py`` runs and retries on this machine.
``attempt.py`` makes one attempt at a run, locally or as a task of a Slurm array. ``show.py``
describes the plan, estimates the remaining time, and counts training FLOPs.

The format of a study's file, its statistics and its page are in ``pvvae/study``.
"""
