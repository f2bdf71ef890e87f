"""This package finds and names the artefacts of reconstructions, such as grids, flicker and seams.

Begin with ``ArtefactWatcher`` in ``watcher.py``, which takes the frames of a video and of its
reconstruction, and runs the detectors. ``findings.py`` defines their result, ``Finding``.

- ``spatial.py`` combines ``patterns.py`` (stripes, grids, checkerboards) and ``edges.py`` (blocks,
  tile seams). Both search the error that blur does not explain, which ``residual.py`` computes.
- ``temporal.py`` finds flicker, a colour shift of the first frame, and seams between chunks.
- ``probes.py`` runs a VAE on special inputs, such as still scenes, and ``stills.py`` scores them.
- ``summary.py`` merges the results of many clips, and ``page_section.py`` shows them as HTML.

The few measures that validation uses during training are in ``pvvae/metrics/periodicity.py``, since
the core cannot import this package. ``docs/artefacts.md`` describes each artefact.
"""
