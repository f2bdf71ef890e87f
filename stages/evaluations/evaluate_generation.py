"""Table 1: FVD, KVD and Inception Score of samples."""

from collections.abc import Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import fmean
from typing import Any

import numpy as np
import torch

from arch.ranges import Count, Positive
from pvvae import distributed
from pvvae.config.reading import read_object
from pvvae.data.read_ahead import read_all
from pvvae.data.video.pixels import to_pixels
from pvvae.denoiser.samples import find_samples, read_labels, read_sample
from pvvae.errors import ConfigError
from pvvae.evaluate import nearest_clips
from pvvae.evaluate.clip_set import EvaluationClips
from pvvae.evaluate.generation_controls import Controls
from pvvae.evaluate.judges import (
    LEAST_FRAMES,
    STEADINESS_PROTOCOL,
    Judges,
    distance,
    steadiness_and_speed,
    velocities,
)
from pvvae.evaluate.nearest_clips import LearnedClips, learned_clips
from pvvae.evaluate.stage import EvaluationConfig, finish_with_results
from pvvae.metrics.fvd import FVD, KnownFeatures
from pvvae.metrics.inception_score import C3D, I3D_K400, Classifier, InceptionScore
from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.motion import movement
from pvvae.metrics.plugin_scorer import PluginScorer
from pvvae.metrics.plugins.interface import check_metrics
from pvvae.metrics.results import FILE, Results, Value
from pvvae.metrics.weight_catalog import I3D_KINETICS
from pvvae.metrics.weight_loading import weights_digest
from pvvae.run.folder import is_run, read_config, read_metrics
from pvvae.run.interface import OPTIONAL_CLIPS, OPTIONAL_WEIGHTS, Input, Interface
from pvvae.run.items import ItemResults, ItemRow, ResumableItems
from pvvae.run.progress import say
from pvvae.run.run import Run
from pvvae.toy import tracking

PREFIXES = {
    "sample": "",
    "real": "real_",
    "untrained": "untrained_",
    "reconstruction": "reconstruction_",
}
"""The kinds of clips, and how the names of their scores begin."""
EXACT = "exact_"
"""How the keys of the balls' exact scores begin in a clip's row."""


@Interface(
    inputs={
        "samples": Input("samples"),
        "real": Input("clips", videos="train"),
        "manifest": OPTIONAL_CLIPS,
        **dict.fromkeys(("judges", "c3d", "c3d_mean"), OPTIONAL_WEIGHTS),
    },
    output="generation_scores",
    hardware="one_gpu",
)
@dataclass(frozen=True, kw_only=True)
class Config(EvaluationConfig):
    """Compare samples with as many real clips, drawn by ``seed`` (the paper does not say how)."""

    samples: str
    """Run folder of stage generate."""
    real: str
    """Real clips: a folder of shards, of videos or of frames, or a list of them. Use the denoiser's
    training set, as StyleGAN-V and Latte do."""
    frame_stride: Count = 1
    """Keep every n-th frame of the real clips; 1 reads them at the generator's training rate."""
    fps: Positive | None = None
    """Frame rate to which the real clips are resampled, overriding ``frame_stride`` and the
    generator's training frame rate."""
    random_start: bool = False
    """Start each real clip at a random frame of its video, as in Latte's training; false takes the
    first frames."""
    c3d: str | None = None
    """Weights of C3D for the paper's Inception Score (``pvvae weights`` names their source). With
    null, the score is computed only over I3D's classes, and reported under another name."""
    c3d_mean: str | None = None
    """File with the mean clip that is subtracted from C3D's input, if it is not where ``pvvae
    weights`` puts it."""
    controls: bool = False
    """Also measure FVD at step 0, of reconstructions and against held-out clips, and find the first
    samples' nearest training clips. I3D then processes up to 2.5 times as many clips."""
    steadiness: bool | None = None
    """Whether to measure the steadiness and speed of the samples' motion; null is false."""

    def __post_init__(self) -> None:
        why = "stored samples have none; in a pipeline, set evaluate_reconstruction.metrics instead"
        check_metrics(self.metrics, where="metrics", lacks={"target": why, "latents": why})


def run(config: Config) -> None:
    """Measure, and write RUN/results.json."""
    with Run(config, stage="evaluate_generation") as record:
        if record.finished:
            if (
                config.controls
                and "untrained_fvd" not in read_object(record.folder / FILE)["metrics"]
            ):
                raise ConfigError(
                    f"controls: {record.folder} was finished without them; name another run "
                    "folder, or set controls=false"
                )
            return
        paths, (frames, height, width) = find_samples(Path(config.samples), num=config.num)
        if (height, width) != (config.height, config.width):
            raise ConfigError(
                f"{config.samples}: samples are {width} x {height} pixels (width x height), the "
                f"config asks for {config.width} x {config.height}; "
                f"set height={height} width={width}"
            )
        config.check_length(frames, where="samples")
        if config.steadiness and frames < LEAST_FRAMES:
            raise ConfigError(
                f"steadiness: needs samples of {LEAST_FRAMES} frames or more, "
                f"got {frames}; set steadiness=false"
            )
        c3d, judges = _c3d(config), Judges(config.judges or (), device=distributed.device())
        plugins = PluginScorer(
            config.metrics,
            frames=frames,
            seed=config.seed,
            source="generation_scores",
            paired=False,
        )
        size = frames, height, width
        controls = Controls(Path(config.samples), size=size) if config.controls else None
        learned = learned_clips(Path(config.samples))
        real = _draw(config, config.real, learned, frames=frames)
        held_out = _held_out(config, learned, frames=frames) if config.controls else None
        kept = ItemResults(record.folder / "measured")
        _measure(paths, real, held_out, c3d, judges, plugins, controls, config, record, kept)
        if config.controls:
            _find_nearest(record.folder, paths, learned, size)
        rows = kept.rows(range(config.num))
        classifiers = [I3D_K400] if c3d is None else [I3D_K400, c3d.classifier]
        classes = _classes(Path(config.samples))  # empty for unconditional samples
        counted = classifiers if classes else []
        results = _results(config, rows, real, held_out, judges, classifiers=counted, frames=frames)
        results = plugins.added_to(results, rows=rows)
        finish_with_results(record, results, kind="generation", done={"clips": len(rows)})
        kept.discard()


def _draw(
    config: Config, where: str, learned: LearnedClips, *, frames: int, key: str = "real"
) -> EvaluationClips:
    rate = config if config.fps or config.frame_stride != 1 else learned
    return config.draw(
        where,
        frames=frames,
        frame_stride=1 if rate.fps else rate.frame_stride,
        fps=rate.fps,
        random_start=config.random_start,
        key=key,
        models=[config.samples] if key == "held_out" else (),
    )


def _held_out(config: Config, learned: LearnedClips, *, frames: int) -> EvaluationClips | None:
    """The generator's held-out clips, if there are enough for an FVD."""
    why = "the generator has no held-out clips"
    if learned.held_out is not None:
        own = replace(config, manifest=str(Path(config.run, "held_out_manifest.json")))
        try:
            clips = _draw(own, learned.held_out, learned, frames=frames, key="held_out")
            if len(clips) > 1:
                return clips
            why = f"it needs two clips, and {learned.held_out} has one"
        except ConfigError as error:
            why = str(error)
    say(f"held-out FVD is left out: {why}")
    return None


def _find_nearest(
    run: Path, paths: Sequence[Path], learned: LearnedClips, size: tuple[int, int, int]
) -> None:
    try:
        clips = learned.searched(size)
    except ConfigError as error:
        say(f"nearest training clips are left out: {error}")
        return
    made = [read_sample(path) for path in paths[: nearest_clips.SAMPLES]]
    found = nearest_clips.write_nearest(run, made, clips)
    say(f"{run}: {nearest_clips.copies_sentence(found, balls=clips.index.holds_balls)}")


def _measure(
    paths: Sequence[Path],
    real: EvaluationClips,
    held_out: EvaluationClips | None,
    c3d: C3D | None,
    judges: Judges,
    plugins: PluginScorer,
    controls: Controls | None,
    config: Config,
    record: Run,
    kept: ItemResults,
) -> None:
    """Store the features of this process's samples and real clips in ``kept``."""
    videos = FVD(device=str(distributed.device()), frames=config.fvd_frames, side=config.i3d_side)
    known = KnownFeatures(videos, folder=config.features_folder, device=distributed.device())

    def measured(index: int) -> bool:
        if controls is None or not kept.has(index):
            return kept.has(index)
        row, last = kept.row(index), "held_out" if index < len(held_out or ()) else "untrained"
        return last in row and judges.have_scored(row, prefix=PREFIXES["untrained"])

    items = ResumableItems(record, range(config.num), kept=measured)
    beside = [index for index in items.mine() if index < len(real)]
    with closing(read_all(real, beside, workers=config.workers or 0)) as ahead:
        for index in items:
            sample = torch.from_numpy(np.array(read_sample(paths[index])))[None]
            row = {"sample": videos.features_of(sample), **judges.row(sample, real=False)}
            if c3d is not None:
                row[c3d.classifier.metric] = c3d(sample)
            clips = {"sample": sample}
            if controls is not None:
                clips["untrained"] = controls.untrained(index, sample)
            if index < len(real):
                clip = clips["real"] = torch.from_numpy(np.array(next(ahead).frames))[None]
                row |= {"real": known.of(clip), **judges.row(clip, real=True)}
                if controls is not None:
                    clips["reconstruction"] = controls.reconstruction(clip)
            for kind, one in clips.items():
                if kind not in row:
                    row[kind] = videos.features_of(one)
                    row |= judges.row(one, real=False, prefix=PREFIXES[kind])
                if not real.shows_balls:
                    row[f"{kind}_movement"] = movement(one[0])
                if config.steadiness:
                    row[f"{kind}_velocities"] = velocities(one)
                if config.metrics:
                    row |= plugins.row(to_pixels(one), prefix=PREFIXES[kind])
            if real.shows_balls:
                row |= _exact_row(clips)
            if held_out is not None and index < len(held_out):
                row["held_out"] = known.of(torch.tensor(held_out[index].frames)[None])
            kept.keep(index, row)


def _exact_row(clips: Mapping[str, torch.Tensor]) -> dict[str, torch.Tensor]:
    """The exact scores of each kind of clip (1, T, H, W, 3), and of the real one's first frame."""
    if "real" in clips:
        clips = {**clips, "frozen": clips["real"][:, :1].expand_as(clips["real"])}
    return {
        f"{EXACT}{kind}_{name}": torch.tensor(value)
        for kind, clip in clips.items()
        for name, value in tracking.ball_scores(clip[0].numpy()).items()
    }


def _exact_scores(rows: Sequence[ItemRow], *, seed: int) -> dict[str, Value]:
    metrics: dict[str, Value] = {}
    for kind, prefix in (PREFIXES | {"frozen": "frozen_"}).items():
        start = f"{EXACT}{kind}_"
        scores = (
            {key.removeprefix(start): one for key, one in row.items() if key.startswith(start)}
            for row in rows
        )
        metrics |= tracking.summarise_scores(list(filter(None, scores)), prefix=prefix, seed=seed)
    return metrics


def _c3d(config: Config) -> C3D | None:
    """The network of the paper's Inception Score; None without weights or classes."""
    if config.c3d is None or not _classes(Path(config.samples)):
        return None
    mean = None if config.c3d_mean is None else Path(config.c3d_mean)
    return C3D(file=Path(config.c3d), mean=mean).to(distributed.device())


def _results(
    config: Config,
    rows: Sequence[ItemRow],
    real: EvaluationClips,
    held_out: EvaluationClips | None,
    judges: Judges,
    *,
    classifiers: Sequence[Classifier],
    frames: int,
) -> Results:
    videos = FVD(frames=config.fvd_frames, side=config.i3d_side)
    for row in rows:
        for kind in ("sample", "real"):
            if kind in row:
                videos.add(row[kind], frames=frames, real=kind == "real")
    found = videos.compute(seed=config.seed)
    metrics: dict[str, Value] = found.values()
    metrics |= judges.distances(rows, paired=False, seed=config.seed)
    if config.controls:
        metrics |= _control_distances(rows, seed=config.seed)
        for kind, paired in (("untrained", False), ("reconstruction", True)):
            metrics |= judges.distances(
                rows, paired=paired, seed=config.seed, prefix=PREFIXES[kind]
            )
    protocol: dict[str, Any] = {
        "size": f"{frames}x{config.height}x{config.width}",
        "clips": real.protocol(),
        "fvd": found.protocol,
        **judges.protocol,
        **_sampling(Path(config.samples)),
    }
    metrics |= _movement(rows, seed=config.seed)
    if config.steadiness:
        metrics |= _steadiness(rows, seed=config.seed)
        protocol["steadiness"] = STEADINESS_PROTOCOL
    if real.shows_balls:
        metrics |= _exact_scores(rows, seed=config.seed)
        protocol["balls"] = tracking.PROTOCOL
    digests = {"i3d": weights_digest(I3D_KINETICS)}
    for classifier in classifiers:
        scores = InceptionScore(classifier)
        for row in rows:
            scores.add(row.get(classifier.metric, row["sample"]))
        metrics |= scores.compute(seed=config.seed)
        protocol[classifier.metric] = scores.protocol()
        digests = {**classifier.weights, **digests}
    return Results(
        metrics=metrics,
        protocol=protocol,
        counts={
            "real": found.num_real,
            "samples": found.num_generated,
            "skipped": len(real.skipped),
        },
        seeds={"clips": config.seed_of_clips, "intervals": config.seed},
        weights=digests,
        facts={
            "floor": {"fvd": found.floor, "clips": found.num_floor},
            "ranked_samples": _ranked(rows),
            **({"held_out_clips": held_out.protocol()} if held_out else {}),
        },
    )


def _ranked(rows: Sequence[ItemRow]) -> dict[str, int]:
    """The median and the last sample by the distance of its features from the nearest real ones."""
    made, real = (torch.cat([r[kind] for r in rows if kind in r]) for kind in ("sample", "real"))
    order = torch.cdist(made.double(), real.double()).amin(dim=1).argsort(stable=True)
    return {"median": int(order[(len(order) - 1) // 2]), "last": int(order[-1])}


def _movement(rows: Sequence[ItemRow], *, seed: int) -> dict[str, Value]:
    """The mean movement of every kind of clip that was measured.

    It has no settings, so it adds nothing to the protocol, and earlier results stay comparable.
    """
    metrics = {}
    for kind, prefix in PREFIXES.items():
        if found := [float(row[key]) for row in rows if (key := f"{kind}_movement") in row]:
            interval = mean_interval(found, seed=seed)
            metrics[f"{prefix}movement"] = Value(value=fmean(found), interval=interval)
    return metrics


def _steadiness(rows: Sequence[ItemRow], *, seed: int) -> dict[str, Value]:
    """Steadiness and speed of every kind of clip that was measured."""
    metrics: dict[str, Value] = {}
    for kind, prefix in PREFIXES.items():
        if found := [row[key] for row in rows if (key := f"{kind}_velocities") in row]:
            scores = steadiness_and_speed(torch.cat(found), seed=seed)
            metrics |= {prefix + name: value for name, value in scores.items()}
    return metrics


def _control_distances(rows: Sequence[ItemRow], *, seed: int) -> dict[str, Value]:
    real, untrained, reconstruction = (
        torch.cat([row[kind] for row in rows if kind in row])
        for kind in ("real", "untrained", "reconstruction")
    )
    found = {
        "untrained_fvd": distance(real, untrained, paired=False, seed=seed),
        "reconstruction_fvd": distance(real, reconstruction, paired=True, seed=seed),
    }
    if unseen := [row["held_out"] for row in rows if "held_out" in row]:
        sides = {
            "": torch.cat([row["sample"] for row in rows]),
            "untrained_": untrained,
            "reconstruction_": reconstruction,
            "copied_": real,
        }
        for prefix, made in sides.items():
            found[f"{prefix}held_out_fvd"] = distance(
                torch.cat(unseen), made, paired=False, seed=seed
            )
    return found


def _sampling(samples: Path) -> dict[str, Any]:
    """The sampling settings, if the samples come from a run. They affect every metric."""
    if not is_run(samples):
        return {}
    plain = read_config(samples)
    sampling = {key: plain.get(key) for key in ("sampler", "classes", "known")}
    # Absent for equal shares and without text, so those stay comparable with earlier releases.
    for line in read_metrics(samples, "samples"):
        sampling |= {key: line[key] for key in ("class_shares", "prompts") if key in line}
    return {"sampling": sampling}


def _classes(samples: Path) -> list[str]:
    """The classes of the samples; empty if they are unconditional."""
    return sorted({label for label in read_labels(samples) if label})
