"""The job graph that pipelines, studies and tables share, and the code that runs it without Slurm.

Begin with ``graph.py``, which defines ``Job`` and ``Graph`` and finds which job waits for which. A
job holds a ``StageCommand`` or a ``ConsoleCommand`` from ``command.py``, and ``preparation.py``
estimates what is left of a job that prepares data.

``Runner`` in ``runner.py`` starts each job when it is ready. ``local.py`` starts a stage's
processes with DeepSpeed's launcher, here or on the machines of a hostfile, and ``single.py`` is a
faster start for one process. Graphs are checked in ``launchers/pipelines`` and submitted in
``launchers/slurm``. The program inside a Slurm job is ``launchers/job.py``.
"""
