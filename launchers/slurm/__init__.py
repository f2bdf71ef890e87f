"""Running job graphs on Slurm. All calls of Slurm's commands are built and parsed here.

Begin with ``batches.py``, which turns a graph into calls of sbatch. ``resources.py`` decides the
GPUs, cores, memory and time that each job requests. ``submission.py`` submits the jobs, and is also
the guard, a small job that resubmits killed ones. ``client.py`` runs Slurm's commands and parses
their output. ``environment.py`` gives jobs a container image or lines of set-up.

``site.py`` reads a cluster's partitions and limits, ``site_fit.py`` fits requests to them, and
``site_check.py`` asks Slurm whether it would accept them. ``nodes.py`` starts steps inside a job
and excludes faulty nodes. ``queue.py`` records which job writes a run, and ``standing.py`` explains
to ``pvvae status`` why a job waits or has failed.

The batch script ``launchers/slurm.sbatch`` and its program ``launchers/job.py``, which saves and
requeues a run at the time limit, stay outside this package because queued jobs name them.
"""
