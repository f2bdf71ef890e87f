"""The building blocks of the HTML pages, each of which is one self-contained file.

Begin with ``shell`` in ``html_shell.py``, which wraps a list of ``Section`` objects in a page.
``page.css`` has the layout and the light and dark colours. ``svg.py`` turns a matplotlib figure
into SVG in those colours. ``film.py`` embeds clips, which ``player.js`` and ``player.css`` play in
step.

The content of a page lives with its subject, as in ``pvvae/report`` and
``pvvae/study/pages``. Tables are rendered by ``pvvae/report/tables/formats.py``.
"""
