"""Which samples each micro-batch of each step gets, as a pure function of the seed and the step.

A run draws an endless sequence of samples, and a clip's position is its index in that sequence. In
the paper "each process randomly samples a varying number of images or videos based on the
resolution" (section 3.2). Here each micro-batch draws its resolution instead. So any number of
processes trains on the same clips, and a run resumes at any step without replaying earlier ones.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import accumulate
from typing import Literal, NamedTuple

import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from arch.ranges import Count, Length, Pixels, Positive
from pvvae import seeding
from pvvae.config import check_ranges
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.sizes import Selection, fitting
from pvvae.errors import ConfigError

# --- Permutations in constant memory

FEISTEL_ROUNDS = 6
"""The number of Feistel rounds. Ours: four give a random permutation if each is a random function
(Luby and Rackoff, 1988); we add two because ours are only good hashes."""
SCALAR_LIMIT = 16
"""Up to this many numbers, plain Python is faster than numpy. Ours, measured."""
_WORD = 2**64 - 1


def hashed(numbers: NDArray[np.uint64]) -> NDArray[np.uint64]:
    """SplitMix64's output function (Steele, Lea and Flood, OOPSLA 2014), applied elementwise."""
    with np.errstate(over="ignore"):
        z = (numbers ^ (numbers >> np.uint64(30))) * np.uint64(0xBF58476D1CE4E5B9)
        z = (z ^ (z >> np.uint64(27))) * np.uint64(0x94D049BB133111EB)
        return z ^ (z >> np.uint64(31))


def permuted(places: NDArray[np.int64], count: int, *, seed: int, epoch: int) -> NDArray[np.int64]:
    """The entries at ``places`` of the permutation of ``range(count)`` for this seed and epoch.

    A Feistel network permutes the least power of four that is large enough; what lands outside is
    sent through it again until it lies inside, which takes four passes at most on average.
    """
    half = np.uint64(max((count - 1).bit_length() + 1, 2) // 2)
    mask = (np.uint64(1) << half) - np.uint64(1)
    keys = [seeding.key(seed, "permutation", epoch, i) for i in range(FEISTEL_ROUNDS)]
    found = places.astype(np.uint64)
    outside = np.arange(len(found))
    while len(outside) > SCALAR_LIMIT:
        left, right = found[outside] >> half, found[outside] & mask
        for key in keys:
            left, right = right, left ^ (hashed(right ^ np.uint64(key)) & mask)
        found[outside] = (left << half) | right
        outside = outside[found[outside] >= count]
    for i in outside.tolist():
        found[i] = _permute_one(int(found[i]), count, half=int(half), keys=keys)
    return found.astype(np.int64)


def _permute_one(number: int, count: int, *, half: int, keys: list[int]) -> int:
    """Apply the Feistel network to one number until the result is below ``count``."""
    mask = (1 << half) - 1
    while True:
        left, right = number >> half, number & mask
        for key in keys:
            z = right ^ key
            z = ((z ^ (z >> 30)) * 0xBF58476D1CE4E5B9) & _WORD
            z = ((z ^ (z >> 27)) * 0x94D049BB133111EB) & _WORD
            left, right = right, left ^ ((z ^ (z >> 31)) & mask)
        number = (left << half) | right
        if number < count:
            return number


# --- Dividing a step among the processes


class MicroBatchSize(NamedTuple):
    """The size of a micro-batch."""

    bucket: int
    """The index of its bucket."""
    clips: int
    pixels: int
    """Pixels of one clip, as an estimate of its cost."""


class GroupBatch(NamedTuple):
    """Clips of one shape that a sequence-parallel group computes in one forward pass."""

    bucket: int
    """The index of their bucket."""
    places: NDArray[np.int64]
    """(clips,) indices of the clips within the step."""
    first: int
    """The index of their micro-batch's first clip, or of this batch's if clips were pooled."""
    pixels: int
    """Pixels of one clip."""
    counted: bool = True
    """False for padding: a copy of another batch, for a group that would otherwise have none."""

    @property
    def cost(self) -> int:
        """Pixels of all its clips."""
        return len(self.places) * self.pixels


@lru_cache(maxsize=256)
def assign_batches(
    micro_batches: tuple[MicroBatchSize, ...], *, sp_groups: int, mixed: bool
) -> tuple[GroupBatch, ...]:
    """Assign a step's clips to n sequence-parallel groups: group i gets batches i, i + n, ...

    All groups get equally many batches, because under ZeRO every pass waits for all processes. If n
    divides the number of micro-batches, these stay whole. Otherwise they are split so that the
    costliest batch is as cheap as possible. The groups' total costs are balanced, and batches that
    run at the same time have the same shape where possible.

    Args:
        micro_batches: the sizes of the step's micro-batches.
        sp_groups: the number of groups, n. Without sequence parallelism, each is one process.
        mixed: whether a batch may have clips of several micro-batches.
    """
    firsts = accumulate((size.clips for size in micro_batches[:-1]), initial=0)
    whole = [
        GroupBatch(size.bucket, np.arange(first, first + size.clips), first, size.pixels)
        for size, first in zip(micro_batches, firsts, strict=True)
    ]
    if sp_groups in (1, len(micro_batches)):
        return tuple(whole)
    batches = (
        whole
        if len(micro_batches) % sp_groups == 0
        else _split_evenly(whole, sp_groups, mixed=mixed)
    )
    # For equal totals of pixels, larger clips cost more, because attention spans more tokens.
    batches.sort(key=lambda batch: (batch.cost, batch.pixels), reverse=True)
    batches += [batches[-1]._replace(counted=False)] * (-len(batches) % sp_groups)
    return _balanced(batches, sp_groups)


def _split_evenly(whole: list[GroupBatch], sp_groups: int, *, mixed: bool) -> list[GroupBatch]:
    """Split micro-batches into the next multiple of ``sp_groups``; ``mixed`` pools each bucket."""
    pools: dict[int, list[GroupBatch]] = {}
    for number, batch in enumerate(whole):
        pools.setdefault(batch.bucket if mixed else number, []).append(batch)
    return _split_pools(list(pools.values()), -(-len(whole) // sp_groups) * sp_groups)


def _split_pools(pools: list[list[GroupBatch]], count: int) -> list[GroupBatch]:
    """Split the pools into ``count`` batches in all, or fewer if there are too few clips."""
    clips = [np.concatenate([batch.places for batch in pool]) for pool in pools]
    cuts = [len(pool) for pool in pools]

    def largest(i: int) -> int:
        return -(-len(clips[i]) // cuts[i]) * pools[i][0].pixels

    for _ in range(count - sum(cuts)):
        divisible = [i for i, places in enumerate(clips) if cuts[i] < len(places)]
        if divisible:
            cuts[max(divisible, key=largest)] += 1
    return [
        pool[0]._replace(places=part, first=pool[0].first if len(pool) == 1 else int(part[0]))
        for pool, places, parts in zip(pools, clips, cuts, strict=True)
        for part in np.array_split(places, parts)
    ]


def _balanced(batches: list[GroupBatch], sp_groups: int) -> tuple[GroupBatch, ...]:
    """Order batches, given by falling cost: each round's costliest goes to the idlest group."""
    assigned: list[GroupBatch] = []
    costs = [0] * sp_groups
    for start in range(0, len(batches), sp_groups):
        idlest_first = sorted(range(sp_groups), key=costs.__getitem__)
        given = dict(zip(idlest_first, batches[start : start + sp_groups], strict=True))
        assigned += [given[group] for group in range(sp_groups)]
        costs = [cost + given[group].cost for group, cost in enumerate(costs)]
    return tuple(assigned)


# --- The schedule

_FAR = 1 << 40
"""The offset that each rollback adds to positions. It is more than any run uses."""
MOST_BUCKETS = 255
"""The most buckets, since each micro-batch's choice is stored in one byte."""
MOST_SORTED = 1 << 20
"""Up to this many samples, an epoch's order is computed whole, as in the first release. Larger data
sets use :func:`permuted`. Ours: this takes a tenth of a second and 8 MB in each process."""
PIECE = 512
"""Entries of a larger data set's order that are computed and cached at once. Ours: the first draw
takes half a millisecond, and the next hundred hit the cache."""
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
"""Whether clips or pixels have equal weight in the mean loss of a step with several shapes."""
BucketPer = Literal["slot", "step"]
"""Whether a bucket is drawn for each micro-batch (``slot``), or once for the whole step."""


@dataclass(frozen=True)
class MicroBatchDraw:
    """The bucket and positions of a micro-batch, or of a part if the step had to be split."""

    bucket: Bucket
    positions: NDArray[np.int64]
    """(batch,) positions in the endless sequence of samples, each used once in a run."""
    micro_batch_position: int
    """The position of the micro-batch's first clip, which seeds the draws that its clips share."""
    step_position: int
    """The position of the step's first clip."""
    kind_position: int
    """That clip's position if only clips of its kind, images or videos, are counted."""
    counted: bool = True
    """Whether these clips count in the loss. If a step has too few clips, some processes get
    uncounted copies, because every process must run its networks equally often."""


class Schedule:
    """The bucket and samples of every micro-batch of a run; a longer run begins with the same."""

    def __init__(
        self,
        buckets: Sequence[Bucket],
        *,
        micro_batches: int,
        steps: int,
        num_samples: int,
        seed: int,
        image_ratio: float = 0.0,
        bucket_per: BucketPer = "slot",
        mixed: bool = True,
    ) -> None:
        """Draw all buckets now. A million steps of 16 micro-batches take 0.2 s and 40 MB.

        Args:
            buckets: their order matters to the draw.
            micro_batches: batches in one step.
            num_samples: samples in the dataset; an epoch visits each of them once.
            image_ratio: the probability that a step trains on images, if there are both kinds of
                bucket. No step mixes them, since its loss either has a motion term or has none.
            bucket_per: with ``step``, all micro-batches use the bucket that the first one draws.
            mixed: whether clips of several micro-batches may share a batch when a step is split. It
                must be False if the clips of a micro-batch share random draws.

        Raises:
            ConfigError: for an empty dataset or buckets that could never be drawn.
        """
        _check(buckets, num_samples=num_samples, image_ratio=image_ratio)
        self.buckets = tuple(buckets)
        self.micro_batches, self.steps = micro_batches, steps
        self.num_samples, self.seed = num_samples, seed
        self._mixed = mixed
        self._shapes = [MicroBatchSize(i, b.batch, b.pixels) for i, b in enumerate(self.buckets)]
        self._choices = self._choose(image_ratio)
        if bucket_per == "step":
            self._choices = np.repeat(self._choices[:, :1], micro_batches, axis=1)
        batches = np.array([bucket.batch for bucket in buckets], np.int64)
        per_step = batches[self._choices].sum(axis=1)
        self._before = np.concatenate([np.zeros(1, np.int64), np.cumsum(per_step)])
        of_images = np.array([bucket.is_image for bucket in buckets])[self._choices[:, 0]]
        images = np.concatenate([np.zeros(1, np.int64), np.cumsum(per_step * of_images)])
        self._before_kind = (self._before - images, images)  # of videos, of images

    def draw(
        self, step: int, micro_batch: int, *, rollbacks: int = 0, sp_groups: int = 1
    ) -> MicroBatchDraw:
        """Batch number ``micro_batch`` of ``step``, when ``sp_groups`` groups share the step.

        Group i of n has the batches i, i + n, ...; see :func:`assign_batches`.

        Each rollback keeps the shapes, but moves to unused positions, and so to other clips and
        other random draws.

        Raises:
            IndexError: outside ``steps`` and the batches of a step.
        """
        if not 0 <= step < self.steps:
            raise IndexError(f"{step} is not in {self.steps} steps")
        batches = self._batches_of(step, sp_groups)
        if not 0 <= micro_batch < len(batches):
            raise IndexError(f"{micro_batch} is not in {len(batches)} batches of a step")
        batch = batches[micro_batch]
        bucket = self.buckets[batch.bucket]
        begin = int(self._before[step]) + rollbacks * _FAR
        of_kind = int(self._before_kind[int(bucket.is_image)][step]) + rollbacks * _FAR
        return MicroBatchDraw(
            bucket, begin + batch.places, begin + batch.first, begin, of_kind, batch.counted
        )

    def most_pixels(self, step: int, *, sp_groups: int) -> int:
        """The pixels that the busiest sequence-parallel group computes in ``step``."""
        batches = self._batches_of(step, sp_groups)
        return max(
            sum(batch.cost for batch in batches[group::sp_groups]) for group in range(sp_groups)
        )

    def _batches_of(self, step: int, sp_groups: int) -> tuple[GroupBatch, ...]:
        """The batches of all sequence-parallel groups."""
        micro_batches = tuple(self._shapes[i] for i in self._choices[step].tolist())
        return assign_batches(micro_batches, sp_groups=sp_groups, mixed=self._mixed)

    @property
    def drawn(self) -> int:
        """The number of samples drawn in the whole run."""
        return int(self._before[-1])

    def drawn_in(self, steps: int) -> int:
        """The number of samples drawn in the first ``steps`` steps."""
        return int(self._before[steps])

    def tokens_in(self, steps: int, tokens: Sequence[int]) -> int:
        """Tokens of the first ``steps`` steps, if a clip of bucket i has ``tokens[i]``."""
        micro_batches = np.bincount(
            self._choices[:steps].ravel(), minlength=len(self.buckets)
        ).tolist()
        return sum(
            n * b.batch * t for n, b, t in zip(micro_batches, self.buckets, tokens, strict=True)
        )

    def share(self, draw: MicroBatchDraw, step: int, *, over: MeanOver) -> float:
        """The weight of ``draw`` in the mean loss of ``step``."""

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
        """Draw the bucket index of every micro-batch, as an array (steps, micro-batches)."""
        found = np.zeros((self.steps, self.micro_batches), np.uint8)
        if len(self.buckets) == 1:
            return found
        weights = np.array([bucket.weight for bucket in self.buckets])
        image = np.array([bucket.is_image for bucket in self.buckets])
        kinds = np.full(self.steps, bool(image.all()))
        if image.any() and not image.all():
            kinds = _uniform(seeding.key(self.seed, "kind"), 0, self.steps) < image_ratio
        key, size = seeding.key(self.seed, "bucket"), -(-_CHUNK // self.micro_batches)
        for start in range(0, self.steps, size):
            stop = min(start + size, self.steps)
            u = _uniform(key, start * self.micro_batches, stop * self.micro_batches).reshape(
                -1, self.micro_batches
            )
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
    """Chunk ``piece``, of up to ``PIECE`` entries, of a shuffle too large to compute whole."""
    places = np.arange(piece * PIECE, min((piece + 1) * PIECE, count))
    return permuted(places, count, seed=seed, epoch=epoch)


def _uniform(key: int, start: int, stop: int) -> NDArray[np.float64]:
    """Entries start .. stop - 1 of the uniform random sequence in [0, 1) that ``key`` seeds."""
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


# --- Mixtures of data sets

MIX_BLOCK = 1024
"""Each block of this many positions gives every data set its share. Ours: exact to a thousandth."""


@dataclass(frozen=True, kw_only=True)
class MoreData:
    """An additional training data set, which is mixed with ``data.train`` by weight."""

    train: str
    """Folder of shards."""
    weight: Positive = 1.0
    """Sampling weight of this data set, regardless of its size; ``data.weight`` is that of
    ``data.train``."""
    buckets: Literal["all", "image", "video"] = "all"
    """Which buckets draw from this data set: all, only image buckets, or only video buckets. Where
    a folder is for one kind alone, that kind takes from such folders alone: images and videos each
    have their own."""

    def __post_init__(self) -> None:
        check_ranges(self)


def serving(folders: Sequence[MoreData], bucket: Bucket) -> list[int]:
    """Indices of the data sets that a bucket draws from: those only for its kind, if any."""
    kind = "image" if bucket.is_image else "video"
    own = [i for i, folder in enumerate(folders) if folder.buckets == kind]
    return own or [i for i, folder in enumerate(folders) if folder.buckets == "all"]


class Samples:
    """The samples of one or several folders under one numbering."""

    def __init__(self, indexes: Sequence[ShardIndex]) -> None:
        """Number the samples consecutively, in the order of ``indexes``."""
        self.indexes = tuple(indexes)
        self._ends = np.cumsum([len(index) for index in indexes])

    def __len__(self) -> int:
        return int(self._ends[-1])

    def numbers(self, folder: int) -> range:
        """The range of sample numbers that belong to a folder."""
        end = int(self._ends[folder])
        return range(end - len(self.indexes[folder]), end)

    def folder_of(self, i: int) -> int:
        """The folder that sample ``i`` lies in."""
        return int(np.searchsorted(self._ends, i, side="right"))

    def at(self, i: int) -> tuple[ShardIndex, int]:
        """The ``ShardIndex`` that holds sample ``i``, and the sample's number in it."""
        folder = self.folder_of(i)
        return self.indexes[folder], i - self.numbers(folder).start

    def name(self, i: int) -> str:
        """Shard and key of a sample, for messages."""
        index, number = self.at(i)
        return index.name(number)


class Mixture:
    """An endless sequence that mixes data sets by weight, and reshuffles each for every epoch.

    Any position is computed without those before it: each block of ``MIX_BLOCK`` positions has a
    fixed number from each data set, in an order that the block's number seeds.
    """

    def __init__(self, numbers: Sequence[range], weights: Sequence[float], *, seed: int) -> None:
        """Take each data set's range of sample numbers, and its weight.

        Raises:
            ConfigError: for a folder that would never be drawn.
        """
        self._numbers, self._seed = tuple(numbers), seed
        shares = MIX_BLOCK * np.array(weights) / sum(weights)
        counts = np.floor(shares).astype(np.int64)
        missing = MIX_BLOCK - int(counts.sum())
        counts[np.argsort(counts - shares, kind="stable")[:missing]] += 1
        if not counts.all():
            raise ConfigError(
                f"data.more: a weight is below 1/{MIX_BLOCK} of all weights, so its folder would "
                "never be drawn; raise it or leave the folder out"
            )
        self._ends = np.cumsum(counts)

    def sample_ids(self, places: NDArray[np.int64]) -> NDArray[np.int64]:
        """The samples at ``places`` of the sequence."""
        found = np.empty(len(places), np.int64)
        blocks, within = np.divmod(places, MIX_BLOCK)
        for block in np.unique(blocks).tolist():
            here = np.flatnonzero(blocks == block)
            turns = permuted(within[here], MIX_BLOCK, seed=self._seed, epoch=block)
            folders = np.searchsorted(self._ends, turns, side="right")
            for folder in np.unique(folders).tolist():
                mine = folders == folder
                found[here[mine]] = self._samples_of(folder, block, turns[mine])
        return found

    def _samples_of(self, folder: int, block: int, turns: NDArray[np.int64]) -> NDArray[np.int64]:
        """The sample numbers of data set ``folder`` at its shuffled positions in a block."""
        begin = int(self._ends[folder - 1]) if folder else 0
        each, numbers = int(self._ends[folder]) - begin, self._numbers[folder]
        epochs, places = np.divmod(block * each + turns - begin, len(numbers))
        chosen = np.empty(len(turns), np.int64)
        for epoch in np.unique(epochs).tolist():
            mine = epochs == epoch
            key = epoch * len(self._numbers) + folder
            chosen[mine] = permuted(places[mine], len(numbers), seed=self._seed + 1, epoch=key)
        return numbers.start + chosen


# --- Samples that fit a bucket


class FittingSamples:
    """Which samples a bucket can take, as far as the indexes know their sizes and rates."""

    def __init__(self, samples: Samples, *, seed: int) -> None:
        """All samples count as fitting until :meth:`look` has checked them."""
        self.samples, self._seed = samples, seed
        self._some: dict[tuple[Bucket, int], Selection] = {}

    def look(self, bucket: Bucket, folder: int, *, stride: int, fps: float | None) -> None:
        """Find the samples of a data set that are long and large enough for ``bucket``.

        It prints how many are not, and why.

        Raises:
            ConfigError: if no sample fits.
        """
        index = self.samples.indexes[folder]
        frames = bucket.span(stride) if fps is None else bucket.frames
        found = fitting(index, frames=frames, height=bucket.height, width=bucket.width, fps=fps)
        if found is not None:
            self._some[bucket, folder] = found

    def draw(self, bucket: Bucket, folder: int, generator: Generator, count: int) -> list[int]:
        """Draw ``count`` samples of a data set that fit the bucket, with replacement."""
        numbers = self.samples.numbers(folder)
        some = self._some.get((bucket, folder))
        if some is None:
            return [numbers[i] for i in generator.integers(len(numbers), size=count).tolist()]
        return [numbers[some[i]] for i in generator.integers(len(some), size=count).tolist()]

    def replaced(self, ids: NDArray[np.int64], draw: MicroBatchDraw) -> NDArray[np.int64]:
        """``ids``, with each sample that does not fit replaced by one of the same data set.

        The substitutes depend only on seed and position.
        """
        ids = ids.copy()
        for (bucket, folder), some in self._some.items():
            if bucket != draw.bucket:
                continue
            numbers = self.samples.numbers(folder)
            own = np.flatnonzero((ids >= numbers.start) & (ids < numbers.stop))
            for row in own[~some.has(ids[own] - numbers.start)].tolist():
                place = int(draw.positions[row])
                generator = seeding.numpy_generator(self._seed, "fitting", place)
                (ids[row],) = self.draw(bucket, folder, generator, 1)
        return ids
