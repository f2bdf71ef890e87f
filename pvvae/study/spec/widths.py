"""A network at other widths. The width of a CNN is its decoder's most channels."""

import itertools
import math
from collections.abc import Mapping
from typing import Any

Network = Mapping[str, Any]
"""The resolved section ``backbone`` or ``denoiser`` of a config."""

HEAD_MULTIPLE, WIDEST_HEAD = 8, 256
"""What attention kernels need of a head's channels."""
STEPS = 8
"""A CNN is scaled in steps of at least one in this many. Ours: its channels stay aligned."""
FINEST = 8
"""Channels that a CNN keeps at full resolution, for its last norm. Ours: four cost 0.8 dB."""
SIDES = ("encoder_channels", "decoder_channels")


def width_of(network: Network) -> int | None:
    """None for a network that cannot be scaled."""
    width = max(network[SIDES[1]]) if network["name"] == "cnn" else network.get("width")
    return None if width is None else int(width)


def near_width(network: Network, width: float) -> dict[str, Any]:
    """The keys of the nearest network that can be built, at the same depth."""
    if network["name"] == "cnn":
        return _cnn(network, width / max(network[SIDES[1]]))
    heads = int(network.get("heads", 1))
    if "heads" in network and width > WIDEST_HEAD * heads:
        heads = round(2 * width / WIDEST_HEAD)
        return {"width": heads * WIDEST_HEAD // 2, "heads": heads}
    unit = HEAD_MULTIPLE * heads
    return {"width": unit * max(1, round(width / unit))}


def built_width(network: Network, width: float) -> int:
    """The width that :func:`near_width` gives."""
    return width_of({**network, **near_width(network, width)}) or 0


def _cnn(network: Network, times: float) -> dict[str, Any]:
    """All levels grow alike. A narrower CNN has shortcuts for that share of the latent channels."""
    encoder, decoder = (network[side] for side in SIDES)
    shortcuts = network["shortcut_channels"] or network["latent_channels"]
    coarsest = math.gcd(encoder[-1], decoder[-1])
    head = math.gcd(HEAD_MULTIPLE, coarsest)
    groups = (encoder[-1] // (2 * shortcuts), decoder[-1] // shortcuts)
    whole = (*encoder[1:], *decoder[1:], coarsest // head, *(groups if times > 1 else [shortcuts]))
    parts = math.gcd(STEPS, *whole)
    taken = max(1, round(times * parts))
    if taken == parts:
        return {}

    def scaled(channels: list[int]) -> list[int]:
        first, *rest = (one * taken // parts for one in channels)
        options = itertools.count(max(first, min(channels[0], FINEST)))
        # The first shortcut folds 2 x 2 x 2 cells into channels.
        return [next(one for one in options if 8 * one % rest[0] == 0), *rest]

    heads = range(head, max(head, network["head_dim"]) + 1, head)
    keys: dict[str, Any] = {side: scaled(network[side]) for side in SIDES}
    keys["head_dim"] = max(one for one in heads if coarsest * taken // parts % one == 0)
    return keys | ({"shortcut_channels": shortcuts * taken // parts} if taken < parts else {})
