"""Scaled dot-product attention: one signature, and the kernels that can compute it.

Begin with ``attention`` and ``choose`` in ``kernels.py``, which pick flash-attn, xformers, flex
attention or torch's SDPA from the table ``KERNELS``. ``mask.py`` has the masks that all accept,
and ``windows.py`` limits any of them to spatial windows.
"""

from arch.layers.attention.kernels import Backend, Call, attention, explained
from arch.layers.attention.mask import Interval, IntervalMask, Mask, PrefixMask

__all__ = [
    "Backend",
    "Call",
    "Interval",
    "IntervalMask",
    "Mask",
    "PrefixMask",
    "attention",
    "explained",
]
