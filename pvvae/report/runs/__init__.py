"""The HTML report on a folder of runs, which ``pvvae report`` writes.

Begin with ``report_page`` in ``page.py``, which lists the sections in order. ``run_records.py``
reads each run folder into a ``RunRecord``, and gathers the runs of one VAE in a ``RunGroup``.

- ``summary.py`` writes the opening sentences.
- ``sections.py`` shows reconstructions and predictions, and ``generated.py`` generated videos.
- ``measurements.py`` shows the scores, and ``controls.py`` compares them with their baselines.
- ``curves.py`` plots the logged values that ``PANELS`` lists.
- ``provenance.py`` shows each run's state, command, config and versions.

``live.py`` serves the page for ``pvvae watch``, and ``comparison.py`` builds the table of ``pvvae
compare``.
"""
