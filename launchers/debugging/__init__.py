"""``pvvae debug``: a few steps of a config's own trainer, watched module by module.

Begin with ``examination.py``, which takes the steps, overfits a batch and says what is wrong.
``subject.py`` builds the trainer in a temporary folder. ``watcher.py`` knows which module and which
line is running, and three files build on it: ``table.py`` measures the modules, ``not_finite.py``
traces a NaN or an infinity to its origin, and ``leaks.py`` finds where future frames get in.
"""
