"""Reading the outputs of a network's blocks, for losses on hidden features."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import NamedTuple

from torch import Tensor, nn


class Tap(NamedTuple):
    """A block whose output a loss may read."""

    block: nn.Module
    width: int
    on_grid: Callable[[Tensor, Sequence[int]], Tensor] = lambda output, grid: output
    """Arranges the output as (B, width, t, h, w), given the latents' (t, h, w)."""


def widths_of(taps: Sequence[Tap], blocks: Iterable[int]) -> tuple[int, ...]:
    """The channels of the chosen blocks; raises ValueError for one that does not exist."""
    widths = []
    for block in blocks:
        if not taps:
            raise ValueError(
                "this network shows no hidden features; give it the method hidden_taps"
            )
        if not 0 <= block < len(taps):
            raise ValueError(f"block: must be 0 to {len(taps) - 1} in this network, got {block}")
        widths.append(taps[block].width)
    return tuple(widths)


@contextmanager
def tapped(
    taps: Sequence[Tap], blocks: Iterable[int], grid: Sequence[int]
) -> Iterator[dict[int, Tensor]]:
    """Collect the features (B, width, t, h, w) of ``blocks`` while the network runs once."""
    features: dict[int, Tensor] = {}

    def keep(block: int, module: nn.Module, inputs: object, output: Tensor) -> None:
        features[block] = taps[block].on_grid(output, grid)

    with ExitStack() as hooks:
        for block in set(blocks):
            hooks.enter_context(taps[block].block.register_forward_hook(partial(keep, block)))
        yield features
