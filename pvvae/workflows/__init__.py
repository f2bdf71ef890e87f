"""What a user does before and after training. The core of ``pvvae`` imports nothing from here.

Begin with the package of the command that interests you:

- ``prepare`` packs videos and their annotations into shards (``pvvae data prepare``).
- ``plan`` estimates memory, FLOPs and hours (``pvvae plan``).
- ``evaluate`` scores and times trained models (``pvvae evaluate`` and ``pvvae metrics``).
- ``artefacts`` finds grids, flicker and seams in reconstructions.
- ``report`` shows runs as a page or a table (``pvvae report`` and ``pvvae compare``).
- ``study`` compares runs over seeds, and fits scaling laws (``pvvae study``).
- ``lab`` has the side tools (``pvvae analyze``, ``pvvae probe`` and ``pvvae demo``).
- ``pages`` has the HTML frame, the plots and the video players that all pages share.

The commands themselves, and all that starts jobs, are in the package ``launchers``.
"""
