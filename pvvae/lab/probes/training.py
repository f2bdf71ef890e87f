"""Training the heads of probes on cached features, and scoring them beside baselines."""

import math
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import asdict, dataclass
from itertools import combinations
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor

from arch.interface import Stride
from pvvae import distributed, seeding
from pvvae.data.video.pixels import to_pixels
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.lab.clips import AnalysedClips
from pvvae.lab.latents.analysis import MEASURED
from pvvae.lab.prediction.analysis import weights_digest
from pvvae.lab.probes.features import DenoiserFeatures, FeatureSource
from pvvae.lab.probes.head import HeadConfig, ProbeHead, fresh_head
from pvvae.lab.probes.tasks import MEAN, ProbeTask
from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.results import Results, Value
from pvvae.run.items import ItemResults, ItemRow
from pvvae.run.progress import progress

# --- Fitting a head

ReadClip = Callable[[int], Tensor]
"""Reads a clip's features or ground truth by its index, without a batch axis."""


@dataclass(frozen=True)
class ProbeSamples:
    """Features (F, t, h, w) and truths (C, K, H, W) of clips, read when they are asked for."""

    features: ReadClip
    truth: ReadClip
    stride: Stride


def channel_moments(read: ReadClip, chosen: Sequence[int]) -> tuple[Tensor, Tensor]:
    """Each channel's mean and standard deviation (C,) over clips; a deviation of 0 becomes 1.

    Pixels of which nothing is known are NaN, and have no part in it.
    """
    # Around the first clip's mean: far from zero, squares would lose the deviation's digits.
    shift = read(chosen[0]).double().flatten(1).nanmean(dim=1, keepdim=True).nan_to_num()
    count, total, square = 0, torch.zeros_like(shift[:, 0]), torch.zeros_like(shift[:, 0])
    for number in chosen:
        rows = read(number).double().flatten(1) - shift
        rows = rows[:, ~rows.isnan().any(dim=0)]
        count += rows.shape[1]
        total += rows.sum(dim=1)
        square += rows.square().sum(dim=1)
    mean = total / max(count, 1)
    deviation = (square / max(count, 1) - mean.square()).clamp_min(0).sqrt()
    whole = (mean + shift[:, 0]).float()
    return whole, torch.where(deviation > 0, deviation, 1.0).float()


def new_head(
    samples: ProbeSamples, chosen: Sequence[int], task: ProbeTask, config: HeadConfig, *, seed: int
) -> ProbeHead:
    """An untrained head that normalises features and targets by the chosen clips' statistics."""
    width = samples.features(chosen[0]).shape[0]
    head = fresh_head(width, task.channels, samples.stride, config, seed=seed)
    for read, mean, deviation in (
        (samples.features, head.feature_mean, head.feature_deviation),
        (samples.truth, head.pixel_mean, head.pixel_deviation),
    ):
        found = channel_moments(read, chosen)
        mean.copy_(found[0])
        deviation.copy_(found[1])
    return head


def fitted_head(
    samples: ProbeSamples,
    chosen: Sequence[int],
    task: ProbeTask,
    config: HeadConfig,
    *,
    seed: int,
    device: torch.device,
    on_step: Callable[[], object] = lambda: None,
) -> ProbeHead:
    """A head that has learned from the chosen clips; it depends on them and the seed alone.

    Raises:
        ConfigError: if its loss is not finite.
    """
    head = new_head(samples, chosen, task, config, seed=seed).to(device)
    optimizer = torch.optim.Adam(head.parameters(), lr=config.lr)
    schedule = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, config.steps)
    for step in range(config.steps):
        draw = seeding.numpy_generator(seed, "probe", step)
        batch = [chosen[i] for i in draw.integers(0, len(chosen), config.batch).tolist()]
        features = torch.stack([samples.features(n) for n in batch]).to(device)
        truth = torch.stack([samples.truth(n) for n in batch]).to(device)
        loss = task.loss(task.answer(head(features)), truth)
        if not loss.isfinite():
            raise ConfigError(f"step {step}: the head's loss is {loss.item()}; give a lower --lr")
        optimizer.zero_grad()
        loss.backward()  # type: ignore[no-untyped-call]
        optimizer.step()
        schedule.step()
        on_step()
    return head.eval().requires_grad_(False)


@torch.inference_mode()
def answered(
    head: ProbeHead, samples: ProbeSamples, number: int, task: ProbeTask, device: torch.device
) -> Tensor:
    """A head's prediction (C, K, H, W) for one clip, on the CPU."""
    pixels = head(samples.features(number)[None].to(device))
    answer: Tensor = task.answer(pixels)[0].cpu()
    return answer


# --- The cache of features and ground truth

VERSION = 1
"""The version of the cached rows; increase it when their meaning changes."""


class KeptClips:
    """A disk cache of ground truth, baseline errors and features, for one task's clips."""

    def __init__(self, clips: AnalysedClips, task: ProbeTask, kept: ItemResults) -> None:
        """Set up the cache without filling it; ``seen`` is the number of input frames."""
        self.clips, self.task, self.kept = clips, task, kept
        self.seen = len(task.seen(clips.frames(0)))
        where = clips.protocol()
        self._what = f"{VERSION} {task.name} {where['size']} {where['flow']}"

    def __len__(self) -> int:
        return len(self.clips)

    def prepare_truths(self, title: str) -> None:
        """Compute and cache every clip's ground truth."""
        for number, key in self._missing(title, "truth"):
            truth = self.task.truth(self.clips, number, self.clips.frames(number))
            self.kept.keep(key, {"truth": truth})

    def prepare_rivals(self, title: str) -> None:
        """Cache each clip's errors for the baselines that need no other clips."""
        for number, key in self._missing(title, "rivals"):
            answers, truth = self.task.rivals(self.clips.frames(number)), self.truth(number)
            self.kept.keep(key, {name: self.task.errors(a, truth) for name, a in answers.items()})

    def prepare_features(self, source: FeatureSource, title: str) -> ProbeSamples:
        """Compute and cache every clip's features from one source, and return their reader.

        Raises:
            ConfigError: naming the source, if it does not take such clips, or gives what is not
                finite.
        """
        q, device = self.clips.question, distributed.device()
        source.check(self.seen, q.height, q.width)
        source.to(device)
        for number, key in self._missing(title, "features", source.digest):
            x = to_pixels(self.task.seen(self.clips.frames(number))).to(device)
            self.kept.keep(key, {"features": self._features(source, x, number)})
        source.to(torch.device("cpu"))
        return ProbeSamples(
            features=lambda number: self._row("features", number, source.digest)["features"],
            truth=self.truth,
            stride=source.stride,
        )

    def truth(self, number: int) -> torch.Tensor:
        """The cached ground truth of a clip."""
        return self._row("truth", number)["truth"]

    def rivals(self, number: int) -> ItemRow:
        """Errors of each baseline on a clip, by name."""
        return self._row("rivals", number)

    def floor(self, source: FeatureSource, number: int) -> torch.Tensor | None:
        """The errors of the VAE's reconstruction of the answer; None if that does not apply."""
        if source.vae is None:
            return None
        key = self._key("floor", number, weights_digest(source.vae))
        if not self.kept.has(key):
            source.to(distributed.device())
            answer = self.task.floor(self.clips.frames(number), source.vae)
            if answer is None:
                return None
            self.kept.keep(key, {"floor": self.task.errors(answer, self.truth(number))})
        return self.kept.row(key)["floor"]

    @torch.inference_mode()
    def _features(self, source: FeatureSource, x: torch.Tensor, number: int) -> torch.Tensor:
        found = source.features(x, clip=self.clips.drawn.chosen[number].sha256)[0]
        if not found.isfinite().all():
            raise ConfigError(
                f"{source.label}: features of {self.clips.title(number)} are not finite"
            )
        return found

    def _missing(self, title: str, what: str, *parts: str) -> Iterator[tuple[int, int]]:
        """The number and the key of each clip that lacks ``what``, under a progress bar."""
        with progress(title, len(self)) as bar:
            for number in range(len(self)):
                if not self.kept.has(key := self._key(what, number, *parts)):
                    yield number, key
                bar.update()

    def _key(self, what: str, number: int, *parts: str) -> int:
        digest = self.clips.drawn.chosen[number].sha256
        return seeding.key("probe", what, self._what, self.seen, digest, *parts)

    def _row(self, what: str, number: int, *parts: str) -> ItemRow:
        return self.kept.row(self._key(what, number, *parts))


# --- Scoring sources beside baselines

FILE = "analysis.json"
HEADS = "by_seed"
"""The key in ``Results.facts`` of each head's mean scores."""
OWN, FLOOR, MATCHED = "probe", "rebuilt", "matched"
"""The table rows of each source: its probe, its VAE's reconstruction, and zero-shot matching."""
VALIDATION = 5
"""One training clip in this many is held out to choose the block and the noise level. Ours."""


@dataclass(frozen=True, kw_only=True)
class ProbeQuestion:
    """The settings of a probe: its task, its training and test clips, and its head."""

    task: ProbeTask
    train: AnalysedClips
    test: AnalysedClips
    head: HeadConfig
    seeds: int
    """The number of heads for each source; their seeds count up from the test clips' seed."""
    shown: int = 0
    """Test clips whose answers are kept for a page."""


@dataclass(frozen=True)
class ProbedSource:
    """The probe results of one feature source, at its best block and noise level."""

    label: str
    about: str
    results: Results
    errors: Tensor
    """The test clips' scores (N, scores), averaged over heads; NaN if no pixel counts."""
    answers: Sequence[Tensor]
    """The first head's prediction (C, K, H, W) for each shown clip."""


def probe_trained(
    sources: Sequence[Sequence[FeatureSource]], question: ProbeQuestion, out: Path
) -> list[ProbedSource]:
    """Fit heads, measure them, and write OUT/analysis.json.

    Features, truths and finished heads stay in OUT/measured until they are forgotten; a later start
    with the same networks and clips uses them.

    Args:
        sources: each run's candidates; the one with the lowest validation error is scored.
        question: the task, the clips and the head's settings.
        out: the output folder.

    Raises:
        ConfigError: if a source does not take such clips, a clip is in training and test, or a
            file cannot be written.
    """
    q = question
    for clips in (q.train, q.test):
        q.task.check(clips)
    _check_apart(q.train, q.test)
    kept = ItemResults(out / MEASURED, remember=False)
    train, test = KeptClips(q.train, q.task, kept), KeptClips(q.test, q.task, kept)
    train.prepare_truths("truth of clips to learn from")
    test.prepare_truths("truth of clips to test on")
    test.prepare_rivals("rivals")
    bench = _Bench(q, train, test, kept)
    found = [bench.probe(each) for each in sources]
    runs = {one.label: one.results.plain() for one in found}
    plain = {
        pair: {score: value.plain() for score, value in zip(q.task.scores, values, strict=True)}
        for pair, values in differences(found, seed=q.test.question.seed).items()
    }
    write_json(out / FILE, {"kind": f"probe {q.task.name}", "runs": runs, "differences": plain})
    return found


def differences(found: Sequence[ProbedSource], *, seed: int) -> dict[str, list[Value]]:
    """The paired difference in each score between every two sources, keyed ``ONE - OTHER``."""
    return {
        f"{one.label} - {other.label}": [
            _value(column, seed) for column in (one.errors - other.errors).T
        ]
        for one, other in combinations(found, 2)
    }


def _check_apart(train: AnalysedClips, test: AnalysedClips) -> None:
    if len(train) < 2:
        raise ConfigError(
            f"{train.question.where}: only one clip to train on; use 2 or more, since one in "
            f"{VALIDATION} is held out for validation"
        )
    learned = {clip.sha256 for clip in train.drawn.chosen}
    both = [clip.id for clip in test.drawn.chosen if clip.sha256 in learned]
    if both:
        raise ConfigError(
            f"{test.question.where}: {len(both)} of {len(test)} clips are in --train too ({both[0]}"
            " is one), so a head would be tested on its training data; name others"
        )


class _Bench:
    """Fits and scores heads for any source, on one split of the clips."""

    def __init__(
        self, question: ProbeQuestion, train: KeptClips, test: KeptClips, kept: ItemResults
    ) -> None:
        self.q, self.train, self.test, self.kept = question, train, test, kept
        numbers = range(len(train))
        self.choosing = [n for n in numbers if n % VALIDATION == VALIDATION - 1] or [numbers[-1]]
        self.fitting = [n for n in numbers if n not in self.choosing]

    def probe(self, candidates: Sequence[FeatureSource]) -> ProbedSource:
        """Choose the candidate with the lowest validation error, and score it on the test clips."""
        began, first = time.monotonic(), self.q.test.question.seed
        sweep, samples = [], []
        for source in candidates:
            title = f"{source.label}: {source.about}"
            read = self.train.prepare_features(source, title)
            head = self._head(source, read, seed=first)
            sweep.append(float(self._errors(head, read, self.choosing)[:, 0].mean()))
            samples.append(read)
        best = int(np.argmin(sweep))
        source, read = candidates[best], samples[best]
        held = self.test.prepare_features(source, f"{source.label}: test")
        heads = [self._head(source, read, seed=first + n) for n in range(self.q.seeds)]
        tested = range(len(self.test))
        errors = torch.stack([self._errors(h, held, tested) for h in heads])  # (seeds, N, scores)
        device = distributed.device()
        shown = range(min(self.q.shown, len(self.test)))
        results = Results(
            metrics=self._metrics(errors, source, held),
            protocol=self._protocol(source),
            counts={"clips": len(self.test), "fitted_on": len(self.fitting)}
            | {"chosen_by": len(self.choosing), "heads": self.q.seeds},
            seeds={"clips": first, "heads": first, "intervals": first},
            facts={"features": source.about, "validation": sweep[best]}
            | self._sweep(candidates, sweep)
            | {HEADS: _by_seed(errors)},
            times={"seconds": time.monotonic() - began},
        )
        answers = [answered(heads[0], held, n, self.q.task, device) for n in shown]
        return ProbedSource(source.label, source.about, results, errors.mean(dim=0), answers)

    def _head(self, source: FeatureSource, read: ProbeSamples, *, seed: int) -> ProbeHead:
        """Load the head of this seed from the cache, training it first if it is missing."""
        q, device = self.q, distributed.device()
        clips = [self.train.clips.drawn.chosen[n].sha256 for n in self.fitting]
        size = q.train.protocol()["size"]
        what = (q.task.name, repr(q.head), seed, source.digest, size, self.train.seen)
        key = seeding.key("probe head", *map(str, what), *clips)
        if not self.kept.has(key):
            title = f"{source.label}: {source.about}, head of seed {seed}"
            with progress(title, q.head.steps) as bar:
                head = fitted_head(
                    read, self.fitting, q.task, q.head, seed=seed, device=device, on_step=bar.update
                )
            self.kept.keep(key, head.state_dict())
        head = new_head(read, self.fitting[:1], q.task, q.head, seed=seed)
        head.load_state_dict(dict(self.kept.row(key)))
        return head.to(device).eval().requires_grad_(False)

    def _errors(self, head: ProbeHead, samples: ProbeSamples, clips: Sequence[int]) -> Tensor:
        """A head's scores (N, scores) on the test clips."""
        task, device = self.q.task, distributed.device()
        rows = []
        for n in clips:
            rows.append(task.errors(answered(head, samples, n, task, device), samples.truth(n)))
        return torch.stack(rows)

    def _metrics(
        self, errors: Tensor, source: FeatureSource, held: ProbeSamples
    ) -> dict[str, Value]:
        """The scores of the probe and each baseline, averaged over heads and then over clips."""
        by_who = {OWN: errors.mean(dim=0)} | self._rivals()
        numbers = range(len(self.test))
        for who, each in (
            (FLOOR, [self.test.floor(source, n) for n in numbers]),
            (MATCHED, [self._read_off(held, n) for n in numbers]),
        ):
            known = [row for row in each if row is not None]
            if known:
                by_who[who] = torch.stack(known)
        seed = self.q.test.question.seed
        return {
            f"{who}_{score}": _value(rows[:, place], seed)
            for who, rows in by_who.items()
            for place, score in enumerate(self.q.task.scores)
        }

    def _read_off(self, held: ProbeSamples, number: int) -> Tensor | None:
        """The errors of a clip's zero-shot prediction; None if the task has none."""
        truth = held.truth(number)
        answer = self.q.task.read_off(held.features(number), truth, held.stride)
        return None if answer is None else self.q.task.errors(answer, truth)

    def _rivals(self) -> dict[str, Tensor]:
        """Each baseline's errors (N, scores) on the test clips, by name."""
        task = self.q.task
        total = torch.stack(
            [self.train.truth(n).double().nanmean(dim=(1, 2, 3)) for n in self.fitting]
        )
        mean = total.nanmean(dim=0)[:, None, None, None]
        rows: dict[str, list[Tensor]] = {}
        for n in range(len(self.test)):
            truth = self.test.truth(n)
            rows.setdefault(MEAN, []).append(task.errors(mean.expand_as(truth), truth))
            for name, errors in self.test.rivals(n).items():
                rows.setdefault(name, []).append(errors)
        return {name: torch.stack(each) for name, each in rows.items()}

    def _protocol(self, source: FeatureSource) -> dict[str, Any]:
        q, where = self.q, self.q.test.protocol()
        return {
            **q.task.depends_on(q.test),
            "clips": where["clips"],
            "learned_from": q.train.protocol()["clips"],
            "size": where["size"],
            "seen": self.test.seen,
            "head": asdict(q.head),
            "stride": list(source.stride),
        }

    def _sweep(
        self, candidates: Sequence[FeatureSource], errors: Sequence[float]
    ) -> dict[str, Any]:
        """Block, time and validation error of each candidate, where there was a choice."""
        cells = [
            {"block": one.block, "time": one.time, "error": error}
            for one, error in zip(candidates, errors, strict=True)
            if isinstance(one, DenoiserFeatures)
        ]
        return {"sweep": cells} if len(cells) > 1 else {}


def _by_seed(errors: Tensor) -> list[list[float | None]]:
    """Each head's mean of each score, (seeds, N, scores) to lists; None where no clip has it."""
    means: list[list[float]] = errors.nanmean(dim=1).tolist()
    return [[None if math.isnan(mean) else mean for mean in head] for head in means]


def _value(column: Tensor, seed: int) -> Value:
    known = column[~column.isnan()]
    missing = len(column) - len(known)
    note = f"{missing} of {len(column)} clips have no such pixels" if missing else None
    if not len(known):
        return Value(value=None, note=note)
    return Value(value=float(known.mean()), interval=mean_interval(known, seed=seed), note=note)
