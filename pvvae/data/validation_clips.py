"""The held-out clips that validate a run: which of them guide choices, and reading them once."""

from collections.abc import Callable, Collection, Generator, Iterable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import cast

from pvvae import distributed, seeding
from pvvae.data.held_out import HeldOutClips, say_left_out
from pvvae.data.read_ahead import read_ahead
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.video import Frames
from pvvae.distributed.collectives import alive
from pvvae.distributed.micro_batches import items_of_sp_group
from pvvae.errors import ConfigError
from pvvae.run.scored import TEST


@dataclass(frozen=True)
class ValidationSplit:
    """Splits held-out clips into validation clips, which guide choices, and test clips."""

    validates: Sequence[bool]
    """Whether each of the measured clips is a validation clip."""

    @classmethod
    def of_subset(cls, shards: str, clips: Sequence[int]) -> ValidationSplit:
        """``shards`` is a subset of the held-out folder, and ``clips`` has the measured clips' ids.

        Raises:
            ConfigError: if one side would be empty.
        """
        inside = set(clip_ids(ShardIndex.open(shards, cut=True)))
        validates = [clip in inside for clip in clips]
        if len(set(validates)) < 2:
            raise ConfigError(
                f"validation: {shards} has {sum(validates)} of the {len(clips)} held-out "
                "clips that are measured, but needs some and not all; measure more clips, or make "
                "it with `pvvae data subset HELD_OUT --videos --fraction 1/2`"
            )
        return cls(validates)

    @classmethod
    def without(cls, test: Collection[int], clips: Iterable[int]) -> ValidationSplit:
        """The split in which those of the measured ``clips`` validate that are not in ``test``."""
        tested = set(test)
        return cls([clip not in tested for clip in clips])

    def logged(self, summary: Callable[[list[int]], Mapping[str, float]]) -> dict[str, float]:
        """The ``summary`` of the places of the validation clips, and that of the test clips."""
        values: dict[str, float] = {}
        for prefix, validates in (("", True), (TEST, False)):
            if places := [i for i, one in enumerate(self.validates) if one == validates]:
                values |= {prefix + name: value for name, value in summary(places).items()}
        if not any(self.validates):
            raise ConfigError("none of the validation clips can be read; prepare the videos again")
        return values


def clip_ids(index: ShardIndex) -> list[int]:
    """The :func:`clip_id` of each sample."""
    names = zip(index.column("key").tolist(), index.column("source").tolist(), strict=True)
    return [clip_id(key.decode(), source.decode()) for key, source in names]


def clip_id(key: str, source: str) -> int:
    """The id that links a latent to its clip: a hash of the clip's key and source video."""
    return seeding.key(0, "clip", key, source)


type ReadInOrder[T] = Callable[[Sequence[int]], Generator[T | ConfigError]]
"""Gives the clips of some numbers one by one, or says why one cannot be read."""


class ValidationClips[T]:
    """Held-out clips, or their latents, that stay in memory: a damaged one cannot end a run later.

    Those that cannot be read are left out on all processes alike.
    """

    def __init__(self, read: ReadInOrder[T], *, numbers: Iterable[int], sp_size: int) -> None:
        """Read each clip in the sequence-parallel group that will score it; a collective call.

        Args:
            read: yields the clips with the given numbers.
            numbers: those of the clips that are wanted.
            sp_size: the number of processes in a group.

        Raises:
            ConfigError: if most cannot be read.
        """
        self._read, self._sp_size = read, sp_size
        self._numbers = list(numbers)
        count = len(self._numbers)
        while problems := self._read_all():
            say_left_out(list(problems.values()), of=count)
            # This shifts the remaining clips to other groups, so all are read again.
            self._numbers = [i for i in self._numbers if i not in problems]

    def _read_all(self) -> dict[int, str]:
        """Load this group's clips, and return all processes' read errors by clip number."""
        self._kept: dict[int, T] = {}
        mine: dict[int, str] = {}
        places = items_of_sp_group(len(self._numbers), sp_size=self._sp_size)
        numbers = [self._numbers[place] for place in places]
        with closing(self._read(numbers)) as found_clips:
            for place, number, clip in zip(places, numbers, found_clips, strict=True):
                if isinstance(clip, ConfigError):
                    mine[number] = str(clip)
                else:
                    self._kept[place] = clip
                alive()
        found: dict[int, str] = {}
        for part in distributed.gather_objects(mine):  # a file may be missing on one machine alone
            found |= cast(dict[int, str], part)
        return dict(sorted(found.items()))

    @property
    def numbers(self) -> list[int]:
        """The original numbers of the readable clips, in order."""
        return self._numbers

    def __len__(self) -> int:
        return len(self._numbers)

    def __getitem__(self, place: int) -> T:
        """The clip at index ``place``, held only by its group in ``map_over_sp_groups``."""
        return self._kept[place]


def frames_of(clips: HeldOutClips, *, workers: int) -> ReadInOrder[Frames]:
    """A reader of the clips' frames with ``workers`` worker processes; 0 reads in this one."""

    def read(order: Sequence[int]) -> Generator[Frames | ConfigError]:
        with closing(read_ahead(clips, order, workers=workers)) as found:
            for clip in found:
                yield clip if isinstance(clip, ConfigError) else clip.frames

    return read
