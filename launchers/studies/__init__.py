"""Running a study: from its file and command line to its runs, on this machine or on Slurm.

Begin with ``read`` in ``request.py``, which expands the file into a ``StudyRequest``.
``variables.py`` applies variables such as ``videos=``, and ``subsets.py`` drops data subsets that
would be empty. ``laws.py`` expands scaling laws into cells, and ``resolver.py`` resolves each
cell's configs, relative values and FLOP budgets. ``origins.py`` traces where values come from.

``jobs.py`` turns the request into a job graph, which ``local.py`` runs and retries on this machine.
``attempt.py`` makes one attempt at a run, locally or as a task of a Slurm array. ``show.py``
describes the plan, estimates the remaining time, and counts training FLOPs.

The format of a study's file, its statistics and its page are in ``pvvae/workflows/study``.
"""
