"""The building blocks that the networks share. Read a network first, and look its layers up here.

- ``causal_conv.py`` has the CNN's convolutions.
- ``trunk.py`` has the VAE's Transformer blocks and rotary positions; ``patches.py`` makes patches.
- ``cell_head.py`` has the head of ``vit_plus``, and ``state.py`` running statistics.
- ``latte_block.py`` has Latte's block, and ``conditioning.py`` embeds time, class and text.
- ``attention`` has the attention kernels and masks.
- ``linear.py`` and ``rms_norm.py`` choose their kernels by the facts in ``devices.py``.
- ``parameters.py`` initialises weights.
- ``cosines.py`` and ``principal_components.py`` have two bases for patches.
- ``streaming.py`` processes a clip in chunks, and ``token_group.py`` splits it between processes.
"""
