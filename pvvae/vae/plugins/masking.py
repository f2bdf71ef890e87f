"""Which parts of a clip are withheld: the family of ``objective.masking`` and its members."""

from abc import ABC, abstractmethod
from dataclasses import dataclass
from fractions import Fraction
from math import ceil, inf
from typing import Literal

import torch

from arch.ranges import Pixels, Share, Weight
from arch.registry import family_in, register
from pvvae import seeding
from pvvae.model import LatentMask
from pvvae.vae.plugins.interface import Draws, Grid, PluginConfig

TRIALS = 200
"""Masks drawn to check a plugin before training, and to estimate the work that it saves."""


@family_in("pvvae.vae.plugins")
@dataclass(frozen=True, kw_only=True)
class MaskingConfig(PluginConfig, ABC):
    """Base class of the masking strategies that ``objective.masking`` can select."""

    @abstractmethod
    def draw(self, grid: Grid, draws: Draws) -> LatentMask:
        """The mask of one batch, on the CPU. Raise ValueError if ``grid`` cannot be masked."""

    @property
    def by_slot(self) -> bool:
        """Whether :meth:`draw` uses ``draws.slot_position``, so micro-batches cannot be merged."""
        return False

    @property
    def predicts_future(self) -> bool:
        """Whether validation shows pictures of the predicted future."""
        return True

    def check(self, grid: Grid) -> None:
        """Raise ValueError if a trial mask does not fit ``grid`` or hides a whole clip."""
        for mask in self._trials(grid):
            mask.check((2, *grid[:3]))

    def skipped_groups(self, grid: Grid) -> list[int]:
        """Equally likely numbers of trailing groups that the encoder skips."""
        return [mask.skipped for mask in self._trials(grid)]

    def _trials(self, grid: Grid) -> list[LatentMask]:
        return [self.draw(grid, Draws.of(seed, 2)) for seed in range(TRIALS)]


def most_dropped(groups: int, ratio: float) -> int:
    """floor((G - 1) * r): the most groups of G that are dropped (section 3.1).

    The ratio is taken as it is written: 0.29 of 100 groups are 29, where float64 has 28.999....
    """
    return int((groups - 1) * Fraction(str(ratio)))


def with_padded_cells(
    mask: LatentMask, grid: Grid, draws: Draws, *, max_ratio: float
) -> LatentMask:
    """Also pad random cells (B, t, h, w), as in SSVAE's latent masked reconstruction.

    Half of the clips lose none, and each of the others has a share that is uniform up to
    ``max_ratio``. These numbers are ours. One cell of a clip's earliest visible group always stays.
    """
    ratio = max_ratio * (2 * draws.named("ratio").uniform(1, 1, 1) - 1)
    chance = draws.named("cells").uniform(*grid[:3])
    kept, known = (one[:, 0] > 0 for one in mask.cells(chance.shape, chance.device))
    rank = torch.where(known, chance - torch.arange(grid.groups)[:, None, None], -inf)
    stays = (chance >= ratio) | (rank == rank.amax((1, 2, 3), keepdim=True))
    return mask._replace(kept=kept & stays)


@register(MaskingConfig, "future")
@dataclass(frozen=True, kw_only=True)
class FutureConfig(MaskingConfig):
    """Drop the last k of G groups, k ~ U{0, ..., floor((G - 1) * r)} (section 3.1)."""

    max_drop_ratio: Share = 1.0
    """Largest fraction r of the frame groups (one per latent frame) after the first that is
    withheld from the encoder."""
    drop: Literal["batch", "slot", "sample"] = "batch"
    """Whether the number k of withheld frame groups is drawn once per step (batch), per micro-batch
    (slot) or per clip (sample). The first two save encoder work."""

    def draw(self, grid: Grid, draws: Draws) -> LatentMask:
        most = most_dropped(grid.groups, self.max_drop_ratio)

        def number(position: int) -> int:
            generator = seeding.numpy_generator(draws.seed, "dropped", position)
            return int(generator.integers(0, most + 1))

        if self.drop == "sample":
            return LatentMask(torch.tensor([number(position) for position in draws.positions]))
        return LatentMask(number(draws.slot_position if self.by_slot else draws.step_position))

    @property
    def by_slot(self) -> bool:
        return self.drop == "slot"

    @property
    def predicts_future(self) -> bool:
        return self.max_drop_ratio > 0

    def check(self, grid: Grid) -> None:
        """Every grid fits, since the first group is always kept."""

    def skipped_groups(self, grid: Grid) -> list[int]:
        most = 0 if self.drop == "sample" else most_dropped(grid.groups, self.max_drop_ratio)
        return list(range(most + 1))


@register(MaskingConfig, "infill")
@dataclass(frozen=True, kw_only=True)
class InfillConfig(MaskingConfig):
    """Hide consecutive groups between the first and the last. Images stay whole."""

    max_ratio: Share = 1.0
    """Maximum length of the hidden gap, as a fraction of the frame groups between the first and the
    last; the length is drawn uniformly from 0 to this maximum."""

    def draw(self, grid: Grid, draws: Draws) -> LatentMask:
        if grid.groups == 1:
            return LatentMask()
        if grid.groups == 2:
            raise ValueError(
                "infill needs 3 latent frames and this backbone makes 2; use clips of at least "
                f"{1 + 2 * grid.stride.time} frames"
            )
        most = most_dropped(grid.groups - 1, self.max_ratio)
        visible = torch.ones(len(draws.positions), *grid[:3], dtype=torch.bool)
        for clip, generator in enumerate(draws.per_clip()):
            length = int(torch.randint(most + 1, (), generator=generator))
            start = int(torch.randint(1, grid.groups - length, (), generator=generator))
            visible[clip, start : start + length] = False
        return LatentMask(visible=visible)

    @property
    def predicts_future(self) -> bool:
        return False


@register(MaskingConfig, "tubes")
@dataclass(frozen=True, kw_only=True)
class TubesConfig(MaskingConfig):
    """Hide the same random squares in every frame."""

    max_ratio: Share = 0.75
    """Maximum fraction of the square regions that are hidden in all frames; their number is drawn
    uniformly from 0 to this maximum."""
    size: Pixels | None = None
    """Side of a square in pixels, a multiple of the backbone's stride; null is one latent cell."""

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.max_ratio == 1:
            raise ValueError("max_ratio 1 can hide a whole clip; use less than 1")

    def draw(self, grid: Grid, draws: Draws) -> LatentMask:
        space = grid.stride.space
        side, rest = divmod(self.size or space, space)
        if rest:
            raise ValueError(
                f"size {self.size} would split this backbone's latent cells; use a multiple of "
                f"{space}"
            )
        rows, columns = ceil(grid.height / side), ceil(grid.width / side)
        most = most_dropped(rows * columns + 1, self.max_ratio)
        if self.max_ratio and not most:
            raise ValueError(
                f"max_ratio {self.max_ratio} of {rows * columns} squares hides none; raise it, or "
                "use a smaller size or larger clips"
            )
        squares = [
            torch.randperm(rows * columns, generator=g) >= torch.randint(most + 1, (), generator=g)
            for g in draws.per_clip()
        ]
        cells = torch.stack(squares).view(-1, 1, rows, columns)
        cells = cells.repeat_interleave(side, 2).repeat_interleave(side, 3)
        return LatentMask(visible=cells[..., : grid.height, : grid.width].expand(-1, *grid[:3]))

    @property
    def predicts_future(self) -> bool:
        return False


@register(MaskingConfig, "mixture")
@dataclass(frozen=True, kw_only=True)
class MixtureConfig(MaskingConfig):
    """Choose one of several masks at each step."""

    masks: dict[str, MaskingConfig]
    """The masks, under labels of your choice."""
    weights: dict[str, Weight] | None = None
    """Relative frequency of each label; 1 where it is not given."""

    def __post_init__(self) -> None:
        super().__post_init__()
        if unknown := sorted((self.weights or {}).keys() - self.masks.keys()):
            raise ValueError(f"weights.{unknown[0]} names no mask; use {', '.join(self.masks)}")
        if not self._weights:
            raise ValueError("no mask can be chosen; give at least one a weight above 0")

    @property
    def _weights(self) -> dict[str, float]:
        given = self.weights or {}
        return {label: w for label in sorted(self.masks) if (w := float(given.get(label, 1)))}

    def draw(self, grid: Grid, draws: Draws) -> LatentMask:
        labels, weights = zip(*self._weights.items(), strict=True)
        label = labels[int(torch.multinomial(torch.tensor(weights), 1, generator=draws.per_step()))]
        return self.masks[label].draw(grid, draws.named(label))

    @property
    def by_slot(self) -> bool:
        return any(self.masks[label].by_slot for label in self._weights)

    @property
    def predicts_future(self) -> bool:
        return any(self.masks[label].predicts_future for label in self._weights)

    def check(self, grid: Grid) -> None:
        for label in self._weights:
            self.masks[label].check(grid)
