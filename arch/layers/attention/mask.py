"""Attention masks: each query sees one interval of keys, which every kernel can express."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import accumulate
from typing import NamedTuple

import torch
from torch import Tensor

Span = tuple[int, int]
"""The start and the exclusive end of some consecutive tokens."""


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
    ) -> IntervalMask:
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
    def packed(cls, clips: Iterable[IntervalMask]) -> IntervalMask:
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
    def hides_nothing(self) -> bool:
        """Whether every query sees every key, as in a causal network's single frame."""
        return all(run.begin == 0 and run.end == self.keys for run in self.runs)

    @property
    def queries(self) -> list[int]:
        """Number of queries of each run."""
        return [run.queries for run in self.runs]

    @property
    def starts(self) -> list[int]:
        """First query of each run."""
        return list(accumulate(self.queries[:-1], initial=0))

    def by_run(self, q: Tensor, k: Tensor, v: Tensor, *, dim: int) -> list[tuple[Tensor, ...]]:
        """Views of each run's queries, and of the keys and values that it sees, along ``dim``."""
        asking = [(start, start + n) for start, n in zip(self.starts, self.queries, strict=True)]
        seen = [(run.begin, run.end) for run in self.runs]
        parts = _views(q, asking, dim), _views(k, seen, dim), _views(v, seen, dim)
        return list(zip(*parts, strict=True))

    def without_hidden(self, x: Tensor) -> Tensor:
        """Remove the keys or values (keys, ...) that no query sees. The runs must be apart."""
        spans: list[Span] = []
        for _, begin, end in self.runs:
            spans.append((spans.pop()[0] if spans and spans[-1][1] == begin else begin, end))
        parts = _views(x, spans, 0)
        return parts[0] if len(parts) == 1 else torch.cat(parts)

    def bounds(self, device: torch.device) -> tuple[Tensor, Tensor]:
        """The start and exclusive end of each query's range of keys, both (1, queries)."""
        runs = torch.tensor(self.runs, device=device)
        # Giving the output's size avoids a synchronization with the device.
        each = runs.repeat_interleave(runs[:, 0], dim=0, output_size=sum(self.queries))
        return each[None, :, 1].contiguous(), each[None, :, 2].contiguous()


def _views(x: Tensor, spans: Sequence[Span], dim: int) -> list[Tensor]:
    """A view of each span of ``x`` along ``dim``.

    The gradient of a slice is as large as the tensor that it was cut from, so a slice for each clip
    would cost the square of the batch. One split therefore comes first, wherever no span crosses.
    """
    if not (torch.is_grad_enabled() and x.requires_grad):
        return [x.narrow(dim, begin, end - begin) for begin, end in spans]
    cuts, reach, places = [0], 0, []
    for begin, end in spans:
        if begin < cuts[-1]:  # out of order, which no network's mask is
            return [x.narrow(dim, begin, end - begin) for begin, end in spans]
        if begin >= reach and begin > cuts[-1]:
            cuts += [reach, begin] if cuts[-1] < reach < begin else [begin]
        places.append(len(cuts) - 1)
        reach = max(reach, end)
    cuts += [reach, x.shape[dim]] if reach < x.shape[dim] else [reach]
    sizes = [cuts[index + 1] - cuts[index] for index in range(len(cuts) - 1)]
    pieces = x.split_with_sizes(sizes, dim) if len(sizes) > 1 else (x,)
    return [
        pieces[index]
        if end - begin == sizes[index]
        else pieces[index].narrow(dim, begin - cuts[index], end - begin)
        for index, (begin, end) in zip(places, spans, strict=True)
    ]


@dataclass(frozen=True, eq=False)
class PrefixMask:
    """All queries of a clip see a prefix of its keys, whose length differs between clips."""

    seen: Tensor
    """(B,) the number of visible keys."""

    dense: Tensor
    """Boolean (B, 1, 1, keys): True where a query may look."""

    @classmethod
    def of(cls, seen: Tensor, *, keys: int) -> PrefixMask:
        """Let each clip see its first ``seen`` keys; the mask is written once, for all layers."""
        index = torch.arange(keys, device=seen.device)
        return cls(seen, (index < seen[:, None])[:, None, None])

    @property
    def keys(self) -> int:
        """The number of keys per clip, including masked ones."""
        return self.dense.shape[-1]

    @property
    def hides_nothing(self) -> bool:
        """Whether every clip sees all its keys. The first call waits for the device."""
        return all(seen == self.keys for seen in self._counts)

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
