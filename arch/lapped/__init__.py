"""Backbones that start as a lapped transform fitted to the data: ``lapped_cnn``, ``lapped_vit``.

Begin with ``backbone.py``, which has the configs, the encoder and the decoder. ``transform.py`` has
the linear transform and its fit, ``blocks.py`` has the residual blocks, and ``predictor.py``
predicts the withheld frames.
"""

from arch.lapped import backbone as backbone
