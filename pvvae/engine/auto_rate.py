"""``optimizer.lr: auto``: the learning rate that follows from a network's width."""

from collections.abc import Mapping
from typing import Any

from arch.interface import BackboneConfig, DenoiserConfig
from pvvae import config as codec
from pvvae.engine.settings import OptimizerConfig
from pvvae.errors import ConfigError


def auto_rate(plain: Mapping[str, Any]) -> float:
    """The learning rate that ``lr: auto`` gives for a stage's config, to 3 significant digits.

    Raises:
        ConfigError: if its optimizer has no rule, or its network no width.
    """
    optimizer = codec.decode(OptimizerConfig, {**plain["optimizer"], "lr": 0}, "optimizer")
    key = "denoiser" if "denoiser" in plain else "backbone"
    width = network_width(plain)
    if width is None:
        # A wrong width is the network's fault, and has its own message.
        codec.decode(DenoiserConfig if key == "denoiser" else BackboneConfig, plain.get(key), key)
        raise ConfigError(
            f"optimizer.lr: auto needs {key}.width or {key}.decoder_channels, which this network "
            "does not have; give a number, such as optimizer.lr=1e-4"
        )
    rate = optimizer.rate_at_width(width)
    if rate is None:
        raise ConfigError(
            f"optimizer.lr: {optimizer.name} has no rule for auto; give a number, such as "
            "optimizer.lr=1e-4"
        )
    return float(f"{rate:.3g}")


def network_width(plain: Mapping[str, Any]) -> int | None:
    """The width of the network that a stage trains.

    A CNN's width is twice that of its widest decoder level, because the paper's CNN has 1,024
    channels where its Transformer has 2,048.
    """
    network = plain.get("denoiser", plain.get("backbone"))
    if not isinstance(network, Mapping):
        return None
    widths = network.get("decoder_channels", [network.get("width")])
    if not isinstance(widths, list | tuple):
        return None
    times = 2 if "decoder_channels" in network else 1
    return max((times * one for one in widths if isinstance(one, int) and one > 0), default=None)
