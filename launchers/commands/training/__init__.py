"""The commands that prepare data, start runs and follow their progress.

Begin with ``train.py``, which runs one stage. ``pipeline.py`` runs several, and ``configs.py``
lists the shipped configs. ``status.py`` prints the progress of runs, ``report.py`` writes their
HTML report, and ``watch.py`` serves it live. The training loop itself is in ``pvvae/training``.

``data.py`` declares ``pvvae data`` and its small subcommands. The others are in ``data_prepare.py``
(packing videos and images), ``data_inspect.py`` (a report on a data set) and ``data_synthetic.py``
(shapes and scenes). Most options for packing are in ``launchers/packing_options.py``, and the work
is done in ``pvvae/data/prepare``.
"""
