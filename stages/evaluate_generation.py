"""Table 1: FVD, KVD and Inception Score of samples."""

from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import torch

from arch.ranges import Count
from pvvae import distributed
from pvvae.config.reading import read_object
from pvvae.data.evaluation.clip_set import EvaluationClips
from pvvae.data.loading.ahead import read_all
from pvvae.denoiser.samples import find_samples, read_labels, read_sample
from pvvae.errors import ConfigError
from pvvae.evaluation.generation_controls import Controls
from pvvae.evaluation.judges import Judges, distance
from pvvae.evaluation.stage import EvaluationConfig, finish_with_results
from pvvae.metrics.c3d import C3D
from pvvae.metrics.cached_features import KnownFeatures
from pvvae.metrics.fvd import FVD
from pvvae.metrics.inception_score import I3D_K400, Classifier, InceptionScore
from pvvae.metrics.released_weights import weights_digest
from pvvae.metrics.results import FILE, Results, Value
from pvvae.metrics.weight_catalog import I3D_KINETICS
from pvvae.run.folder import is_run, read_config, read_metrics
from pvvae.run.item_results import ItemResults, ItemRow
from pvvae.run.resumable_items import ResumableItems
from pvvae.run.run import Run


@dataclass(frozen=True, kw_only=True)
class Config(EvaluationConfig):
    """Compare samples with as many real clips, drawn by ``seed`` (the paper does not say how)."""

    samples: str
    """Run folder of stage generate."""
    real: str
    """Real clips: a folder of shards, of videos or of frames, or a list of them. Use the denoiser's
    training set, as StyleGAN-V and Latte do."""
    frame_stride: Count = 1
    """Keep every n-th frame of the real clips, as Latte's training did."""
    random_start: bool = False
    """Start each real clip at a random frame of its video, as in Latte's training; false takes the
    first frames."""
    c3d: str | None = None
    """Weights of C3D for the paper's Inception Score (``pvvae weights`` names their source). With
    null, the score is computed only over I3D's classes, and reported under another name."""
    c3d_mean: str | None = None
    """C3D's mean cube, if it is not where ``pvvae weights`` puts it."""
    controls: bool = False
    """Also measure ``untrained_fvd``, of the denoiser before training, and ``reconstruction_fvd``,
    of the real clips passed through the samples' VAE. I3D then processes twice as many clips."""


def run(config: Config) -> None:
    """Measure, and write RUN/results.json."""
    record = Run(config, stage="evaluate_generation")
    if record.finished:
        if config.controls and "untrained_fvd" not in read_object(record.folder / FILE)["metrics"]:
            raise ConfigError(
                f"controls: {record.folder} was finished without them; name another run folder, "
                "or set controls=false"
            )
        return
    paths, (frames, height, width) = find_samples(Path(config.samples), num=config.num)
    if (height, width) != (config.height, config.width):
        raise ConfigError(
            f"{config.samples}: samples are {width} x {height} pixels (width x height), the "
            f"config asks for {config.width} x {config.height}; set height={height} width={width}"
        )
    config.check_length(frames, where="samples")
    c3d, judges = _c3d(config), Judges(config.judges or (), device=distributed.device())
    size = frames, height, width
    controls = Controls(Path(config.samples), size=size) if config.controls else None
    real = config.draw(
        config.real,
        frames=frames,
        frame_stride=config.frame_stride,
        random_start=config.random_start,
    )
    kept = ItemResults(record.folder / "measured")
    _measure(paths, real, c3d, judges, controls, config, record, kept)
    rows = kept.rows(range(config.num))
    classifiers = [I3D_K400] if c3d is None else [I3D_K400, c3d.classifier]
    classes = _classes(Path(config.samples))  # empty for unconditional samples
    counted = classifiers if classes else []
    _conclude(record, config, rows, real, judges, classifiers=counted, frames=frames)
    kept.discard()


def _measure(
    paths: Sequence[Path],
    real: EvaluationClips,
    c3d: C3D | None,
    judges: Judges,
    controls: Controls | None,
    config: Config,
    record: Run,
    kept: ItemResults,
) -> None:
    """Store the features of this process's samples and real clips in ``kept``."""
    videos = FVD(device=str(distributed.device()), frames=config.fvd_frames)
    known = KnownFeatures(videos, folder=config.features_folder, device=distributed.device())

    def measured(index: int) -> bool:
        return kept.has(index) and (controls is None or "untrained" in kept.row(index))

    items = ResumableItems(record, range(config.num), kept=measured)
    beside = [index for index in items.mine() if index < len(real)]
    with closing(read_all(real, beside, workers=config.workers or 0)) as ahead:
        for index in items:
            sample = torch.from_numpy(np.array(read_sample(paths[index])))[None]
            row = {"sample": videos.features_of(sample), **judges.row(sample, real=False)}
            if c3d is not None:
                row[c3d.classifier.metric] = c3d(sample)
            if controls is not None:
                row["untrained"] = videos.features_of(controls.untrained(index, sample))
            if index < len(real):
                clip = torch.from_numpy(np.array(next(ahead).frames))[None]
                row |= {"real": known.of(clip), **judges.row(clip, real=True)}
                if controls is not None:
                    row["reconstruction"] = videos.features_of(controls.reconstruction(clip))
            kept.keep(index, row)


def _c3d(config: Config) -> C3D | None:
    """The network of the paper's Inception Score; None without weights or classes."""
    if config.c3d is None or not _classes(Path(config.samples)):
        return None
    mean = None if config.c3d_mean is None else Path(config.c3d_mean)
    return C3D(file=Path(config.c3d), mean=mean).to(distributed.device())


def _conclude(
    record: Run,
    config: Config,
    rows: Sequence[ItemRow],
    real: EvaluationClips,
    judges: Judges,
    *,
    classifiers: Sequence[Classifier],
    frames: int,
) -> None:
    videos = FVD(frames=config.fvd_frames)
    for row in rows:
        for kind in ("sample", "real"):
            if kind in row:
                videos.add(row[kind], frames=frames, real=kind == "real")
    found = videos.compute(seed=config.seed)
    metrics: dict[str, Value] = found.values()
    metrics |= judges.distances(rows, paired=False, seed=config.seed)
    if config.controls:
        metrics |= _control_distances(rows, seed=config.seed)
    protocol: dict[str, Any] = {
        "size": f"{frames}x{config.height}x{config.width}",
        "clips": real.protocol(),
        "fvd": found.protocol,
        **judges.protocol,
        **_sampling(Path(config.samples)),
    }
    digests = {"i3d": weights_digest(I3D_KINETICS)}
    for classifier in classifiers:
        scores = InceptionScore(classifier)
        for row in rows:
            scores.add(row.get(classifier.metric, row["sample"]))
        metrics |= scores.compute(seed=config.seed)
        protocol[classifier.metric] = scores.protocol()
        digests = {**classifier.weights, **digests}
    results = Results(
        metrics=metrics,
        protocol=protocol,
        counts={
            "real": found.num_real,
            "samples": found.num_generated,
            "skipped": len(real.skipped),
        },
        seeds={"clips": config.seed, "intervals": config.seed},
        weights=digests,
        facts={"floor": {"fvd": found.floor, "clips": found.num_floor}},
    )
    finish_with_results(record, results, kind="generation", done={"clips": found.num_generated})


def _control_distances(rows: Sequence[ItemRow], *, seed: int) -> dict[str, Value]:
    real, untrained, reconstruction = (
        torch.cat([row[kind] for row in rows if kind in row])
        for kind in ("real", "untrained", "reconstruction")
    )
    return {
        "untrained_fvd": distance(real, untrained, paired=False, seed=seed),
        "reconstruction_fvd": distance(real, reconstruction, paired=True, seed=seed),
    }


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
