"""Inspecting a folder of runs: their progress, their failures, and what can be deleted.

Begin with ``status_of`` in ``runs.py``, which makes the rows of ``pvvae status``. ``unneeded.py``
finds and deletes the replaced runs, older checkpoints and optimizer states that ``--unneeded``
lists. ``bundle.py`` collects versions, configs and logs for ``pvvae doctor --bundle``, and redacts
secrets.

The states of Slurm's jobs come from ``launchers/slurm/standing.py``. HTML reports are in
``pvvae/report``.
"""
