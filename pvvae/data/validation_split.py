"""Dividing a run's held-out clips into those that guide choices and those that are reported."""

from collections.abc import Sequence
from statistics import fmean
from typing import TypeVar

from pvvae import seeding
from pvvae.data.shards.index import ShardIndex
from pvvae.errors import ConfigError

T = TypeVar("T")
TEST = "test_"
"""Prefix of the metrics of the held-out clips that are no validation clips."""


class ValidationSplit:
    """Which of the measured clips are validation clips; the others are test clips."""

    def __init__(self, shards: str, clips: Sequence[int]) -> None:
        """``shards`` is a subset of the held-out folder, and ``clips`` has the measured clips' ids.

        Raises:
            ConfigError: if one side would be empty.
        """
        index = ShardIndex.open(shards, cut=True)
        names = zip(index.column("key").tolist(), index.column("source").tolist(), strict=True)
        inside = {clip_id(key.decode(), source.decode()) for key, source in names}
        self._validates = [clip in inside for clip in clips]
        if len(set(self._validates)) < 2:
            raise ConfigError(
                f"validation: {shards} has {sum(self._validates)} of the {len(clips)} held-out "
                "clips that are measured, but needs some and not all; measure more clips, or make "
                "it with `pvvae data subset HELD_OUT --videos --fraction 1/2`"
            )

    def mean(self, values: Sequence[float], *, test: bool) -> float:
        """The mean over one side of a value for each measured clip."""
        return fmean(self.side(values, test=test))

    def side(self, values: Sequence[T], *, test: bool) -> list[T]:
        """The values of one side's clips, given one for each measured clip."""
        pairs = zip(values, self._validates, strict=True)
        return [value for value, validates in pairs if validates != test]


def clip_id(key: str, source: str) -> int:
    """The number by which a latent names its clip, from the clip's key and source video."""
    return seeding.key(0, "clip", key, source)
