"""The page of ``pvvae demo``, which shows what the bundled models, or another box of models, do.

Begin with ``demonstrate`` in ``page.py``, which writes the page section by section. ``networks.py``
loads the models as a ``Cast`` and samples from them, ``clips.py`` chooses the clips, and
``verdicts.py`` computes and formats the scores. ``pictures.py`` draws the manual's animated
pictures. Boxes of models are read by ``pvvae.pretrained.box``.
"""

from pvvae.lab.demo.clips import real_clip

__all__ = ["real_clip"]
