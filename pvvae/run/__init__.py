"""This package keeps a run's folder, so that repeating a command resumes the run.

Begin at ``Run`` in ``run.py``, which writes the folder; ``folder.py`` reads it, and ``resume.py``
decides which settings may change. ``checkpoints.py`` writes and prunes checkpoints, whose tensors
``fragments.py`` stores and ``optimizer_states.py`` thins out. ``items.py`` resumes stages without
steps. ``completeness.py`` notices lost files, ``replaced.py`` moves replaced runs aside, and
``quarantine.py`` lists unusable clips. ``readers.py`` says what other runs still need.
``scored.py`` says which held-out videos a run has scored.

A stage declares its inputs with ``interface.py``, and ``declarations.py`` looks them up.
``fingerprints.py`` and ``data_seen.py`` hash them, ``inputs.py`` finds those that changed, and
``outdated.py`` decides whether that outdates the run. ``code.py`` finds the source files among
them, ``copies.py`` copies those, and ``own_code.py`` lets a run execute its copy. ``trust.py``
decides whether code that came with a run may be executed.

``progress.py`` prints messages and bars, and ``tracking.py`` logs to wandb and trackio.
``processes.py`` has locks and stop requests, ``signals.py`` makes such a request at a signal, and
``origins.py`` tells a run where its settings came from.
``locks.py`` locks files, also between nodes.
``group_hang.py`` ends hung runs. The training loop is in ``pvvae.training``.
"""
