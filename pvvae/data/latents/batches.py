"""Sources of training latents: the interface, and its implementation for cached latents.

``pvvae/denoiser/online_latents.py`` implements it by encoding clips during training.
"""

from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from itertools import chain, cycle, islice
from math import prod
from pathlib import Path
from threading import Lock

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from arch.interface import PeerConfig, Posterior
from arch.layers.devices import to_device
from arch.ranges import TileKey
from pvvae import distributed, seeding
from pvvae.config.reading import expected_form, file_digest, read_object
from pvvae.data.clips import drawn_caption
from pvvae.data.latents.captions import (
    clips_of,
    latent_captions,
    may_contradict_captions,
    say_mirrored_classes,
)
from pvvae.data.latents.clip_timing import require_whole_videos
from pvvae.data.latents.metadata import STATISTICS, LatentScale, tile_of_latents, vae_of_latents
from pvvae.data.latents.shards import LatentDataset, latent_subset
from pvvae.data.loader import NOTHING, Note, OwnReads
from pvvae.data.read_ahead import look_ahead
from pvvae.data.schedule import Bucket, MicroBatchDraw, Schedule
from pvvae.data.scored_clips import Division, trained_in, training_division
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.sides import TEST, VALIDATION, sides_of
from pvvae.data.validation_clips import ValidationClips, ValidationSplit, clip_ids
from pvvae.data.windows import Windows
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.data_seen import LATENTS
from pvvae.run.folder import is_run, read_config
from pvvae.run.progress import say
from pvvae.run.quarantine import Quarantine, Unusable
from pvvae.run.run import RunConfig

SIDES = "sides.json"
"""In a folder of held-out latents: whether each is of a validation or of a test video."""
OTHERS = 64
"""Random substitutes to try for a latent whose shard cannot be read. Even if half of all latents
are lost, all 64 fail for only one position in 10^19."""
EXAMINED = 20_000
"""Captions that are examined before training. Ours: seconds of tokenizing."""
AHEAD = 2
"""Batches that each thread prefetches. One is enough unless the disk is occasionally slow."""
THREADS = 4
"""Threads that read cached latents. Ours: at the paper's size, a read may then take a step."""
TINY = 2**14
"""Elements of a latent below which a run on a CPU reads with one thread. Ours: such latents stay in
the page cache, and more threads would only compete with training for the GIL."""
_ORDER = Lock()
"""Guards the permutations that a schedule caches."""


@dataclass(frozen=True, kw_only=True)
class Demand:
    """The settings of a run that its source of latents needs."""

    batch: int
    """Latents in one micro-batch."""
    micro_batches: int
    """Micro-batches in one step."""
    steps: int
    seed: int
    validated: int
    """Number of validation latents, and of test latents, counted from the first."""
    sp_size: int
    """Number of processes that share each validation latent (sequence parallelism)."""
    text: bool = False
    """Whether captions are needed."""
    run: RunConfig | None = None
    """The run's config, which decides the held-out clips that are scored; None scores all."""

    def held_out(self, division: Division | None, samples: Sequence[int]) -> list[int]:
        """The numbers of the held-out clips to score, given the sample that each is from."""
        sides = [set(side) for side in division.sides] if division else [set(samples)]
        numbers = ([i for i, one in enumerate(samples) if one in side] for side in sides)
        return [number for own in numbers for number in own[: self.validated]]


@dataclass(frozen=True, kw_only=True)
class SourceCaptions:
    """Captions of a latent source's clips, and the digest of all its training captions."""

    train: Sequence[str]
    """The captions of up to ``EXAMINED`` training clips."""
    held_out: Sequence[str]
    """The captions of the validation clips."""
    digest: str
    mirrored: bool
    """Whether clips were mirrored without regard to these captions."""


@dataclass(frozen=True)
class LatentBatch:
    """Latents of one micro-batch of one step, neither sampled nor normalised."""

    posterior: Posterior
    """(B, c, t, h, w), float32."""
    positions: NDArray[np.int64]
    """(B,) global sample indices in the run. Each seeds the random draws for its latent."""
    labels: Tensor
    """(B,) int64 on the CPU; 0 if the data have no classes."""
    counted: bool = True
    """Whether they count in the loss: see ``MicroBatchDraw``."""
    pixels: Tensor | None = None
    """The clips (B, 3, T, H, W), if they are encoded during training."""
    captions: Sequence[str] = ()
    """The clips' captions, if they are needed."""


class LatentSource(ABC):
    """Training and validation latents. Every process sees the same data set."""

    scale: LatentScale
    schedule: Schedule
    """Which latents a micro-batch gets."""
    unique: int
    """Number of distinct training clips."""
    videos: int | None = None
    """Number of their source videos, if they are a subset."""
    held_out: int
    """Number of validation and test clips."""
    division: Division | None = None
    split: ValidationSplit
    """Which of the held-out clips validate; set only if there are any."""
    quarantine: Quarantine
    """Clips, or shards of cached latents, that could not be used."""
    captions: SourceCaptions | None = None
    """None unless they are needed."""
    windows: Windows = "all"
    """Whether all clips of each stored video are used, or only its first."""
    tile: TileKey = None
    """The tiles in which the clips are encoded; None for whole frames."""
    known: int | None = None
    """The number of leading frame groups that were encoded without the later frames."""

    @property
    @abstractmethod
    def vae(self) -> str | PeerConfig:
        """The run folder of the VAE that made the latents, or a third-party VAE's config.

        Raises:
            ConfigError: if it is not known.
        """

    @property
    @abstractmethod
    def rate(self) -> tuple[int, float | None]:
        """The ``stride`` and ``fps`` at which the clips' frames were sampled (``read_clip``)."""

    @abstractmethod
    def iterate(
        self,
        start_step: int,
        micro_batches: Sequence[int],
        *,
        rollbacks: int = 0,
        sp_groups: int = 1,
    ) -> Iterator[LatentBatch]:
        """Yield the batches numbered ``micro_batches`` for each step from ``start_step`` on.

        The data order depends on ``rollbacks``. ``micro_batches`` may also index batches that were
        redistributed over ``sp_groups``: see ``Schedule.draw``.
        """

    @abstractmethod
    def held_out_mean(self, index: int) -> Tensor:
        """Posterior mean (c, t, h, w) of a validation clip, in float32."""

    def held_out_ids(self) -> list[int]:
        """The ``clip_id`` of each validation clip.

        Raises:
            ConfigError: if they are not known.
        """
        raise ConfigError("validation: these latents do not name their clips; set it to null")

    @abstractmethod
    def preview(self, count: int) -> Tensor:
        """Posterior means (N, c, t, h, w) on the CPU of up to ``count`` training clips."""

    def preview_of_all(self, count: int) -> Tensor:
        """Like :meth:`preview`, but the same for every subset."""
        return self.preview(count)


class CachedLatents(LatentSource):
    """A source of latents that reads them from a run folder of extract_latents."""

    def __init__(self, run: Path, demand: Demand, *, subset: str | None = None) -> None:
        """Open the latents in ``run``; with ``subset``, train only on those of its clips.

        Raises:
            ConfigError: if the run is unfinished, or most validation latents are damaged.
        """
        self._run, self._train = run, LatentDataset(run / "train")
        stored = read_config(run) if is_run(run) else {}
        self.known, self.windows = stored.get("known"), stored.get("windows", "first")
        self.tile = tile_of_latents(run)
        self._held_out: ValidationClips[Tensor] | None = None
        if (run / "held_out").is_dir():
            held_out = LatentDataset(run / "held_out")
            self.division = cached_division(demand.run, held_out) if demand.run else None
            self._held_out = ValidationClips(
                lambda order: look_ahead(
                    lambda i, _: held_out[i][0].clone(),  # copy out of the memory map
                    order,
                    workers=0,
                    name=lambda i: str(held_out.path_of(i)),
                ),
                numbers=demand.held_out(self.division, range(len(held_out))),
                sp_size=demand.sp_size,
            )
            test = self.division.test if self.division else ()
            self.split = ValidationSplit.without(test, self._held_out.numbers)
        self.scale, self.unique = self._train, self._train.unique
        self._chosen: Sequence[int] = range(len(self._train))
        if subset is not None:
            if stored.get("clip_step"):
                distributed.from_main(lambda: require_whole_videos(self._train.folder, subset))
            part = distributed.from_main(lambda: latent_subset(self._train, subset))
            self._chosen, self.unique, self.videos = part.indices.tolist(), part.clips, part.videos
            self._train.class_clips = self._train.count_classes(part.indices)
        self.held_out = 0 if self._held_out is None else len(self._held_out)
        self._captions = None
        if demand.text:
            self._captions = distributed.from_main(lambda: latent_captions(self._train))
            self.captions = SourceCaptions(
                train=[self._captions[i] for i in spread(self._chosen, EXAMINED)],
                held_out=distributed.from_main(self._held_out_captions),
                digest=self._captions.digest,
                mirrored=distributed.from_main(lambda: may_contradict_captions(run)),
            )
        else:
            say_mirrored_classes(run, self._train.classes)
        # Damage affects whole files, so count shards. One may be damaged even if there are few.
        self.quarantine = Quarantine(
            self._train.shards, gone=self._train.missing(), unit="shards of latents"
        )
        self.schedule = Schedule(
            (Bucket(frames=1, height=1, width=1, batch=demand.batch),),
            micro_batches=demand.micro_batches,
            steps=demand.steps,
            num_samples=len(self._chosen),
            seed=demand.seed,
        )

    def _held_out_captions(self) -> list[str]:
        if self._held_out is None:
            return []
        try:
            found = latent_captions(LatentDataset(self._run / "held_out"))
        except ConfigError as error:
            say(f"text: validation uses empty captions: {error}")
            return [""] * self.held_out
        return [found[number] for number in self._held_out.numbers]

    @property
    def vae(self) -> str | PeerConfig:
        return vae_of_latents(self._run)

    @property
    def rate(self) -> tuple[int, float | None]:
        stored = read_config(self._run) if is_run(self._run) else {}
        return stored.get("frame_stride", 1), stored.get("fps")

    def iterate(
        self,
        start_step: int,
        micro_batches: Sequence[int],
        *,
        rollbacks: int = 0,
        sp_groups: int = 1,
    ) -> Iterator[LatentBatch]:
        draws = (
            self.schedule.draw(step, micro_batch, rollbacks=rollbacks, sp_groups=sp_groups)
            for step in range(start_step, self.schedule.steps)
            for micro_batch in micro_batches
        )
        is_tiny = distributed.device().type == "cpu" and prod(self._train.shape) < TINY
        with ExitStack() as stack:
            readers = [
                stack.enter_context(self._reader()) for _ in range(1 if is_tiny else THREADS)
            ]
            asked = (ask(draw) for ask, draw in zip(cycle(readers), draws))
            ahead = deque(islice(asked, AHEAD * len(readers)))
            while ahead:
                batch, unusable = ahead.popleft().result()
                ahead.extend(islice(asked, 1))
                self.quarantine.add(unusable)  # recorded when used, not when read
                yield replace(batch, posterior=_on_device(batch.posterior))

    @contextmanager
    def _reader(
        self,
    ) -> Iterator[Callable[[MicroBatchDraw], Future[tuple[LatentBatch, list[Unusable]]]]]:
        """A watched thread that prefetches batches. Waiting for the disk releases the GIL."""
        reads = OwnReads(lambda i: str(self._train.path_of(i)))
        with reads.watched() as note, ThreadPoolExecutor(1, "latents") as thread:
            yield lambda draw: thread.submit(self._batch, draw, note)

    def _batch(self, draw: MicroBatchDraw, note: Note) -> tuple[LatentBatch, list[Unusable]]:
        """A micro-batch's latents, and the damaged shards for which substitutes were used."""
        with _ORDER:
            ids = [self._chosen[i] for i in self.schedule.sample_ids(draw.positions).tolist()]
        places = zip(ids, draw.positions.tolist(), strict=True)
        found = [self._latent(*place, note) for place in places]
        note(NOTHING)
        means, logvars, labels, taken, lost = zip(*found, strict=True)
        posterior = Posterior(torch.stack(means), torch.stack(logvars))
        known = torch.tensor(labels).clamp_min(0)
        captions = [
            drawn_caption(self._captions.captions(i), seed=self.schedule.seed, position=position)
            for i, position in zip(taken, draw.positions.tolist(), strict=True)
            if self._captions is not None
        ]
        batch = LatentBatch(posterior, draw.positions, known, draw.counted, captions=captions)
        return batch, [shard for shard in lost if shard is not None]

    def _latent(
        self, index: int, position: int, note: Note
    ) -> tuple[Tensor, Tensor, int, int, Unusable | None]:
        """Read latent ``index``, or if it is damaged, a substitute chosen by seed and position.

        Returns its mean, log-variance and label, the index that was read, and the damage.

        Raises:
            ConfigError: the first error, if ``OTHERS`` substitutes cannot be read either.
        """
        problem: ConfigError | None = None
        for i in chain([index], self._others(position)):
            note(i)
            try:
                mean, logvar, label = self._train[i]
            except ConfigError as error:
                problem = problem or error
                continue
            lost = None if problem is None else self._unusable(index, problem, position, instead=i)
            return _copied(mean), _copied(logvar), label, i, lost
        assert problem is not None
        raise problem

    def _others(self, position: int) -> Iterator[int]:
        generator = seeding.numpy_generator(self.schedule.seed, "substitute", position)
        for i in generator.integers(len(self._chosen), size=OTHERS).tolist():
            yield self._chosen[i]

    def _unusable(self, index: int, why: ConfigError, position: int, *, instead: int) -> Unusable:
        """The quarantine record for the shard of latent ``index``."""
        path = self._train.path_of(index)
        return Unusable(
            key=path.stem,
            shard=path.name,
            reason=str(why),
            position=position,
            instead=f"latent {instead}",
        )

    def held_out_mean(self, index: int) -> Tensor:
        assert self._held_out is not None
        return self._held_out[index].float()

    def held_out_ids(self) -> list[int]:
        assert self._held_out is not None
        ids = LatentDataset(self._run / "held_out").clip_ids()
        return [int(ids[number]) for number in self._held_out.numbers]

    def preview(self, count: int) -> Tensor:
        return self._spread(self._chosen, count)

    def preview_of_all(self, count: int) -> Tensor:
        return self._spread(range(len(self._train)), count)

    def _spread(self, among: Sequence[int], count: int) -> Tensor:
        found = [self._latent(n, i, lambda _: None) for i, n in enumerate(spread(among, count))]
        return torch.stack([mean for mean, *_ in found])


def keep_sides(folder: Path, index: ShardIndex) -> None:
    """Store the side of each held-out latent, since its clips may be deleted later."""
    sides = dict(zip(clip_ids(index), sides_of(index).tolist(), strict=True))
    with suppress(ConfigError):  # latents that do not name their clips are not divided
        ids = LatentDataset(folder).clip_ids().tolist()
        write_json(folder / SIDES, {"sides": [sides.get(one, VALIDATION) for one in ids]})


def cached_division(config: RunConfig, latents: LatentDataset) -> Division | None:
    """The held-out latents that a run scores; see :func:`training_division`."""

    def facts() -> tuple[NDArray[np.int64], NDArray[np.bool_], list[int]]:
        ids: list[int] = []
        with suppress(ConfigError):  # a damaged shard is left out where it is read
            ids = latents.clip_ids().tolist()
        sides, trained = np.full(len(latents), VALIDATION), np.zeros(len(latents), bool)
        if (index := clips_of(latents.folder)) is not None:
            known, is_trained = np.array(clip_ids(index)), trained_in(config, LATENTS, index)
            if ids:
                trained = np.isin(ids, known[is_trained])
                sides[np.isin(ids, known[sides_of(index) == TEST])] = TEST
        if (path := latents.folder / SIDES).is_file():
            with expected_form(path):
                sides[:] = read_object(path)["sides"]
        return sides, trained, ids

    digest = file_digest(latents.folder / STATISTICS)
    return training_division(config, LATENTS, str(latents.folder), facts, of=digest)


def spread(among: Sequence[int], count: int) -> list[int]:
    """Up to ``count`` evenly spaced items of ``among``."""
    count = min(count, len(among))
    return [among[i * len(among) // count] for i in range(count)]


def _copied(stored: Tensor) -> Tensor:
    """Copy out of the memory map, which is when the disk is read."""
    return stored.to(torch.float32, copy=True)


def _on_device(posterior: Posterior) -> Posterior:
    device = distributed.device()
    return Posterior(to_device(posterior.mean, device), to_device(posterior.logvar, device))
