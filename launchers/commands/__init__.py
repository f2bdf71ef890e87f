"""The subcommands of ``pvvae``: their options, their help, and the functions that they run.

The folders follow the headings of ``pvvae --help``. ``training`` prepares data and starts runs,
``using`` applies and exports trained models, ``comparing`` scores and compares them, and
``checking`` examines a machine or a config. Begin with ``training/report.py``, a short example.

To add a command, write a module with a function ``add`` that calls ``add_command`` from
``launchers/arguments.py``, and list it in ``GROUPS`` in ``launchers/cli.py``. Every start of
``pvvae`` imports all these modules, so they must import torch and numpy only inside functions.
"""
