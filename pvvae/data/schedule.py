"""Which clips, at which resolution, each slot of each step gets: a pure function of seed and place.

In the paper "each process randomly samples a varying number of images or videos based on the
resolution" (section 3.2). Here the unit is a slot, of which a process holds one or several: the
number of processes appears nowhere, so any number of them trains on the same batches, and a run
taken up at step k repeats no step before it.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Literal

import numpy as np
from numpy.typing import NDArray

from arch.ranges import Count, Length, Pixels, Positive
from pvvae import seeding
from pvvae.config import check_ranges
from pvvae.data.dealing import Hand, SlotSize, deal
from pvvae.data.permutation import hashed, permuted
from pvvae.errors import ConfigError

_FAR = 1 << 40
"""Positions between the data of a run and its data after a rollback: more than any run uses."""
MOST_BUCKETS = 255
"""What the numbers of a whole run's buckets are kept in has room for: a byte each."""
MOST_SORTED = 1 << 20
"""Samples up to which an epoch's order is sorted and kept, as it has been since the first version;
that of more is computed place by place. Ours: a tenth of a second and 8 MB a process."""
PIECE = 512
"""Places that are computed at once where an order is not sorted. Ours: the first draw takes half a
millisecond, and a hundred after it find theirs done."""
_CHUNK = 1 << 17  # draws hashed at once: 1 MB an array, which stays in a core's cache


@dataclass(frozen=True, kw_only=True)
class Bucket:
    """One shape of batch. Choose ``batch`` so that all buckets cost about the same time."""

    frames: Length
    """Frames per clip; 1 is an image."""
    height: Pixels
    """Frame height in pixels."""
    width: Pixels
    """Frame width in pixels."""
    batch: Count
    """Number of clips per micro-batch."""
    weight: Positive = 1.0
    """Sampling weight of this bucket, relative to the other buckets of its kind (image or
    video)."""

    def __post_init__(self) -> None:
        check_ranges(self)

    def span(self, stride: int) -> int:
        """Stored frames from the first to the last of a clip that takes every ``stride``-th."""
        return (self.frames - 1) * stride + 1

    @property
    def pixels(self) -> int:
        """Pixels of a clip, all frames together."""
        return self.frames * self.height * self.width

    @property
    def is_image(self) -> bool:
        """Whether its clips are single frames."""
        return self.frames == 1


MeanOver = Literal["clips", "pixels"]
"""What counts alike in the mean of a step's losses, whose clips have several shapes."""
BucketPer = Literal["slot", "step"]
"""What draws a bucket: each slot its own, or all slots of a step one."""


@dataclass(frozen=True)
class SlotDraw:
    """What one slot of one step is made of, or another batch that a step is dealt in."""

    bucket: Bucket
    positions: NDArray[np.int64]
    """(batch,) places in the endless sequence of samples, each used once in a run."""
    slot_position: int
    """Place of the slot's first clip: what its clips have in common is drawn for that."""
    step_position: int
    """Place of the step's first clip."""
    kind_position: int
    """Place of that clip among those of its kind alone, images or videos."""
    counted: bool = True
    """Whether these clips count. Where a step has fewer clips than processes some take one that
    another has: every process must pass through its networks equally often."""


class Schedule:
    """The draws of a whole run; lengthening the run changes none of them."""

    def __init__(
        self,
        buckets: Sequence[Bucket],
        *,
        slots: int,
        steps: int,
        num_samples: int,
        seed: int,
        image_ratio: float = 0.0,
        bucket_per: BucketPer = "slot",
        mixed: bool = True,
    ) -> None:
        """Draw all buckets now: a million steps of 16 slots take a fifth of a second and 40 MB.

        Args:
            buckets: their order matters to the draw.
            slots: batches in one step.
            num_samples: samples in the dataset; an epoch visits each of them once.
            image_ratio: probability that a step is of images, where there are both kinds of
                bucket. The slots of a step agree: a step's loss has or has not a motion term.
            bucket_per: whether all slots of a step have the bucket that the first one draws.
            mixed: whether clips of several slots may share a batch where a step is dealt to a
                number of teams that slots cannot be shared by; not if a slot's clips have draws in
                common.

        Raises:
            ConfigError: for an empty dataset or buckets that could never be drawn.
        """
        _check(buckets, num_samples=num_samples, image_ratio=image_ratio)
        self.buckets = tuple(buckets)
        self.slots, self.steps, self.num_samples, self.seed = slots, steps, num_samples, seed
        self._mixed = mixed
        self._shapes = [SlotSize(i, b.batch, b.pixels) for i, b in enumerate(self.buckets)]
        self._choices = self._choose(image_ratio)
        if bucket_per == "step":
            self._choices = np.repeat(self._choices[:, :1], slots, axis=1)
        batches = np.array([bucket.batch for bucket in buckets], np.int64)
        per_step = batches[self._choices].sum(axis=1)
        self._before = np.concatenate([np.zeros(1, np.int64), np.cumsum(per_step)])
        of_images = np.array([bucket.is_image for bucket in buckets])[self._choices[:, 0]]
        images = np.concatenate([np.zeros(1, np.int64), np.cumsum(per_step * of_images)])
        self._before_kind = (self._before - images, images)  # of videos, of images

    def draw(self, step: int, slot: int, *, rollbacks: int = 0, teams: int = 1) -> SlotDraw:
        """What ``slot`` gets in ``step``; or batch ``slot`` of those that ``teams`` are dealt.

        Team i of n has the batches i, i + n, ...; where slots can be shared evenly they are slots.

        After ``rollbacks`` the shapes are the same and everything else is new: positions that the
        run has not used, with other clips and with other draws for them.

        Raises:
            IndexError: outside ``steps`` and the batches of a step.
        """
        if not 0 <= step < self.steps:
            raise IndexError(f"{step} is not in {self.steps} steps")
        hands = self._dealt(step, teams)
        if not 0 <= slot < len(hands):
            raise IndexError(f"{slot} is not in {len(hands)} batches of a step")
        hand = hands[slot]
        bucket = self.buckets[hand.bucket]
        begin = int(self._before[step]) + rollbacks * _FAR
        of_kind = int(self._before_kind[int(bucket.is_image)][step]) + rollbacks * _FAR
        return SlotDraw(
            bucket, begin + hand.places, begin + hand.first, begin, of_kind, hand.counted
        )

    def most_pixels(self, step: int, *, teams: int) -> int:
        """Pixels of the team that has the most of them in ``step``."""
        hands = self._dealt(step, teams)
        return max(sum(hand.cost for hand in hands[team::teams]) for team in range(teams))

    def _dealt(self, step: int, teams: int) -> tuple[Hand, ...]:
        """The batches of all teams."""
        slots = tuple(self._shapes[i] for i in self._choices[step].tolist())
        return deal(slots, teams=teams, mixed=self._mixed)

    @property
    def drawn(self) -> int:
        """Samples of all steps together."""
        return int(self._before[-1])

    def drawn_in(self, steps: int) -> int:
        """Samples of the first ``steps`` steps."""
        return int(self._before[steps])

    def tokens_in(self, steps: int, tokens: Sequence[int]) -> int:
        """Tokens of the first ``steps`` steps, if a clip of bucket i has ``tokens[i]``."""
        slots = np.bincount(self._choices[:steps].ravel(), minlength=len(self.buckets)).tolist()
        return sum(n * b.batch * t for n, b, t in zip(slots, self.buckets, tokens, strict=True))

    def share(self, draw: SlotDraw, step: int, *, over: MeanOver) -> float:
        """Part that a slot of ``step``, or a part of one, has in the mean of the step's losses."""

        def size(bucket: Bucket) -> int:
            return bucket.pixels if over == "pixels" else 1

        mine = len(draw.positions) * draw.counted * size(draw.bucket)
        buckets = [self.buckets[i] for i in self._choices[step]]
        return float(mine / sum(bucket.batch * size(bucket) for bucket in buckets))

    def sample_ids(self, positions: NDArray[np.int64]) -> NDArray[np.int64]:
        """Dataset indices at ``positions``: each epoch is a shuffle of its own."""
        epochs, places = np.divmod(positions, self.num_samples)
        size = self.num_samples if self.num_samples <= MOST_SORTED else PIECE
        pieces, rows = np.divmod(places, size)
        ids = np.empty_like(positions)
        for epoch, piece in set(zip(epochs.tolist(), pieces.tolist(), strict=True)):
            chosen = (epochs == epoch) & (pieces == piece)
            ids[chosen] = self._order(epoch, piece)[rows[chosen]]
        return ids

    def _order(self, epoch: int, piece: int) -> NDArray[np.int64]:
        if self.num_samples <= MOST_SORTED:
            return shuffled(self.num_samples, seed=self.seed, epoch=epoch)
        return _piece(piece, self.num_samples, seed=self.seed, epoch=epoch)

    def _choose(self, image_ratio: float) -> NDArray[np.uint8]:
        """(steps, slots) indices of buckets."""
        found = np.zeros((self.steps, self.slots), np.uint8)
        if len(self.buckets) == 1:
            return found
        weights = np.array([bucket.weight for bucket in self.buckets])
        image = np.array([bucket.is_image for bucket in self.buckets])
        kinds = np.full(self.steps, bool(image.all()))
        if image.any() and not image.all():
            kinds = _uniform(seeding.key(self.seed, "kind"), 0, self.steps) < image_ratio
        key, size = seeding.key(self.seed, "bucket"), -(-_CHUNK // self.slots)
        for start in range(0, self.steps, size):
            stop = min(start + size, self.steps)
            u = _uniform(key, start * self.slots, stop * self.slots).reshape(-1, self.slots)
            for kind in set(image.tolist()):
                share = np.where(image == kind, weights, 0.0)
                edges = np.cumsum(share) / share.sum()
                last = np.nonzero(share)[0][-1]  # rounding must not reach past it
                for edge in edges[:last]:  # few: quicker than a search for each draw
                    found[start:stop] += (u >= edge) & (kinds[start:stop, None] == kind)
        return found


@lru_cache(maxsize=2)  # a batch can lie across two epochs
def shuffled(count: int, *, seed: int, epoch: int) -> NDArray[np.int64]:
    """A permutation of ``count`` that depends on seed and epoch alone.

    By sorting hashes, because numpy does not promise its own shuffles across versions.
    """
    hashes = _hash(seeding.key(seed, "epoch", epoch), 0, count)
    order = np.argsort(hashes, kind="stable")
    order.setflags(write=False)
    return order.astype(np.int64, copy=False)


@lru_cache(maxsize=4)
def _piece(piece: int, count: int, *, seed: int, epoch: int) -> NDArray[np.int64]:
    """Places ``piece * PIECE`` and following of an order that is too long to be sorted."""
    places = np.arange(piece * PIECE, min((piece + 1) * PIECE, count))
    return permuted(places, count, seed=seed, epoch=epoch)


def _uniform(key: int, start: int, stop: int) -> NDArray[np.float64]:
    """Numbers start .. stop - 1 of the key's sequence in [0, 1)."""
    return (_hash(key, start, stop) >> np.uint64(11)).astype(np.float64) * 2.0**-53


def _hash(key: int, start: int, stop: int) -> NDArray[np.uint64]:
    """SplitMix64 (Steele, Lea and Flood, OOPSLA 2014): output number i is a function of key + i."""
    with np.errstate(over="ignore"):
        z = np.arange(start + 1, stop + 1, dtype=np.uint64) * np.uint64(0x9E3779B97F4A7C15)
        return hashed(z + np.uint64(key))


def _check(buckets: Sequence[Bucket], *, num_samples: int, image_ratio: float) -> None:
    if num_samples < 1:
        raise ConfigError(
            "data.train: there are no clips in it; prepare the videos again (pvvae data prepare)"
        )
    both = len({bucket.is_image for bucket in buckets}) == 2
    if both and image_ratio in (0, 1):
        never = "image" if image_ratio == 0 else "video"
        raise ConfigError(
            f"data.image_ratio: at {image_ratio:g} no {never} bucket is ever used; choose a value "
            f"between 0 and 1, or remove the {never} buckets"
        )
