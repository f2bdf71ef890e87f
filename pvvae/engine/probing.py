"""Disturbing an engine's weights and sampling its gradient, equally under any sharding."""

from collections.abc import Callable

import torch
from torch import Tensor

from pvvae import distributed, seeding
from pvvae.engine.sharding import Sharding

SAMPLES = 256
"""Elements sampled from each parameter. Ours: enough to estimate an error's size within 10%."""
PERIOD = 65_537
"""The period of the noise, in elements. It is prime, so that rows get different noise."""


def disturb(sharding: Sharding, change: Callable[[Tensor, Tensor], Tensor]) -> None:
    """Replace the weights by ``change(weights, noise)``; a collective call."""
    flats, noise = (
        sharding.weights(),
        torch.randn(PERIOD, generator=torch.Generator().manual_seed(0)),
    )
    for place in sharding.places:
        weights, begin = place.of(flats), seeding.key(0, "disturb", place.name) + place.start
        own = noise.roll(-(begin % PERIOD)).to(weights).repeat(place.length // PERIOD + 1)
        weights.copy_(change(weights, own[: place.length]))
    sharding.copy_to_compute_weights()


def first_moments(sharding: Sharding) -> dict[str, Tensor]:
    """Evenly spaced elements of the optimizer's first state, by parameter; a collective call.

    After ``OptimizerConfig.for_probing``, these are the last step's gradient.
    """
    flats = sharding.moments(sharding.states[0])
    chosen = {name: _spread(shape.numel()) for name, shape in sharding.shapes.items()}
    found = {name: torch.zeros(len(indices)) for name, indices in chosen.items()}
    for place in sharding.places:
        indices = chosen[place.name] - place.start
        here = (indices >= 0) & (indices < place.length)
        moments = place.of(flats)
        found[place.name][here] = moments[indices[here].to(moments.device)].float().cpu()
    whole = distributed.sum_(torch.cat(list(found.values())).to(distributed.device())).cpu()
    if not sharding.is_split:
        whole /= distributed.world_size()
    return dict(zip(found, torch.split(whole, [len(one) for one in found.values()]), strict=True))


def _spread(elements: int) -> Tensor:
    """Evenly spaced indices. The spacing is odd, so that they do not fall into a few columns."""
    step = (elements // SAMPLES - 1) | 1 if elements > SAMPLES else 1
    return torch.arange(0, elements, step)[:SAMPLES]
