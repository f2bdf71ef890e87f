"""The tube denoiser: one token for each latent cell, with all groups as its channels.

It is our fast-learning alternative to Latte. Begin with ``Tube`` in ``network.py``.
``transport.py`` has its optional warp of the last given latent along optical flow.
"""

from arch.tube import network as network
