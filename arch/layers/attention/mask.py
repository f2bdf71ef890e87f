"""Attention masks: each query sees one interval of keys, which every kernel can express."""

from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property
from itertools import accumulate
from typing import NamedTuple

import torch
from torch import Tensor


class Interval(NamedTuple):
    """``queries`` consecutive queries that all see the keys from ``begin`` up to ``end``."""

    queries: int
    begin: int
    end: int


@dataclass(frozen=True)
class IntervalMask:
    """A mask, shared by the batch, in which each run of consecutive queries sees one key range."""

    runs: tuple[Interval, ...]
    keys: int
    """The total number of keys, including masked ones."""

    @classmethod
    def block_causal(
        cls,
        groups: int,
        *,
        size: int,
        window: int | None,
        before: int = 0,
        queries: int | None = None,
    ) -> "IntervalMask":
        """Build a mask in which each group of tokens attends to itself and to earlier groups.

        Args:
            groups: the number of groups that have queries.
            size: tokens per group.
            window: how many groups one sees, its own included; None is all of them.
            before: the number of earlier groups, which have only keys.
            queries: the queries per group, if they are fewer than its keys.
        """
        ends = [(before + group + 1) * size for group in range(groups)]
        seen = [end if window is None else min(window * size, end) for end in ends]
        runs = tuple(
            Interval(queries or size, end - n, end) for end, n in zip(ends, seen, strict=True)
        )
        return cls(runs, keys=ends[-1])

    @classmethod
    def packed(cls, clips: Iterable["IntervalMask"]) -> "IntervalMask":
        """Join the masks of clips packed into one sequence, so that no clip attends to another."""
        runs, keys = [], 0
        for clip in clips:
            runs += [Interval(n, keys + begin, keys + end) for n, begin, end in clip.runs]
            keys += clip.keys
        return cls(tuple(runs), keys)

    @property
    def apart(self) -> bool:
        """Whether no two runs see the same key."""
        return all(one.end <= two.begin for one, two in zip(self.runs, self.runs[1:], strict=False))

    @property
    def queries(self) -> list[int]:
        """Number of queries of each run."""
        return [run.queries for run in self.runs]

    @property
    def starts(self) -> list[int]:
        """First query of each run."""
        return list(accumulate(self.queries[:-1], initial=0))

    def bounds(self, device: torch.device) -> tuple[Tensor, Tensor]:
        """The start and exclusive end of each query's range of keys, both (1, queries)."""
        runs = torch.tensor(self.runs, device=device)
        # Giving the output's size avoids a synchronization with the device.
        each = runs.repeat_interleave(runs[:, 0], dim=0, output_size=sum(self.queries))
        return each[None, :, 1].contiguous(), each[None, :, 2].contiguous()


@dataclass(frozen=True, eq=False)
class PrefixMask:
    """All queries of a clip see a prefix of its keys, whose length differs between clips."""

    seen: Tensor
    """(B,) the number of visible keys."""

    dense: Tensor
    """Boolean (B, 1, 1, keys): True where a query may look."""

    @classmethod
    def of(cls, seen: Tensor, *, keys: int) -> "PrefixMask":
        """Let each clip see its first ``seen`` keys; the mask is written once, for all layers."""
        index = torch.arange(keys, device=seen.device)
        return cls(seen, (index < seen[:, None])[:, None, None])

    @property
    def keys(self) -> int:
        """The number of keys per clip, including masked ones."""
        return self.dense.shape[-1]

    def bounds(self, queries: int) -> tuple[Tensor, Tensor]:
        """The start and exclusive end of each query's range of keys, both (B, queries)."""
        end = self.seen[:, None].expand(-1, queries)
        return torch.zeros_like(end), end

    def in_a_row(self, queries: int) -> IntervalMask:
        """Convert to a mask for clips packed into one sequence, each with ``queries`` queries."""
        return IntervalMask.packed(
            IntervalMask((Interval(queries, 0, seen),), self.keys) for seen in self._counts
        )

    @cached_property
    def _counts(self) -> list[int]:
        """``seen`` as Python numbers: read from the device once, not in each block."""
        counts: list[int] = self.seen.tolist()
        return counts


Mask = IntervalMask | PrefixMask | None
"""An attention mask; None means that every query attends to every key."""
