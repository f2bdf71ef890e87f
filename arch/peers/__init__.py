"""Peers are other projects' networks, for comparison. Importing this package registers them.

Begin with ``diffusers.py``, which names the VAEs of diffusers, such as Wan and CogVideoX.
``adapter.py`` turns them into backbones. ``external.py`` runs any other VAE from a checkout of its
code, and ``latte.py`` has two other implementations of Latte. The trainable version of Wan is
``arch.wan``.
"""

from arch.peers import diffusers as diffusers
from arch.peers import external as external
from arch.peers import latte as latte
