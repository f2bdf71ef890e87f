"""A plugin: a Transformer with an option that is right, wrong, or fatal."""

import os
import signal
import threading
from dataclasses import dataclass

import torch

from arch.interface import BackboneConfig
from arch.registry import register
from arch.vit import ViT, ViTConfig


@register(BackboneConfig, "planted")
@dataclass(frozen=True, kw_only=True)
class PlantedConfig(ViTConfig):
    way: str = "wasteful"

    def build(self):
        return Planted(self)


class Planted(ViT):
    def __init__(self, config):
        super().__init__(config)
        self.way = config.way

    def decode(self, z):
        if z.is_meta:
            return super().decode(z)
        if self.way == "wasteful":
            torch.ones(1000, 1000) @ torch.ones(1000, 1000)
        if self.way == "wrong":  # the same losses, but the encoder's gradient is too small
            z = 0.9 * z + 0.1 * z.detach()
        if self.way == "crash" and os.environ["RANK"] == "1":
            os.kill(os.getpid(), signal.SIGKILL)
        if self.way == "hang" and os.environ["RANK"] == "1":
            threading.Event().wait()
        return super().decode(z)
