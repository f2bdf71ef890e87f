"""Prediction of one moving shape: errors on its pixels, and how far from its place it ends.

A blurred last frame has a smaller squared error than a sharp one, and knows nothing of motion.
Only a VAE that moves the shape the right way brings it nearer to its true place.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import torch

from arch.ranges import Length, Pixels, Several
from pvvae import distributed, seeding
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.evaluate.futures import (
    Horizon,
    against,
    check_observed,
    errors_of,
    predicted,
    repeated,
)
from pvvae.evaluate.stage import SeededClips, finish_with_results
from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.results import Results, Value
from pvvae.pretrained.runs import load_vae
from pvvae.run.interface import Input, Interface
from pvvae.run.items import ItemResults, ItemRow, ResumableItems
from pvvae.run.run import Run
from pvvae.toy.shapes import CLASSES, FRAMES, GROUND, SIDE, draw
from pvvae.toy.tracking import centres_of


@Interface(inputs={"vae": Input("weights")}, output="scores", hardware="one_gpu")
@dataclass(frozen=True, kw_only=True)
class Config(SeededClips):
    """New clips like those of ``pvvae data shapes``, and the VAE that is shown their beginnings."""

    vae: str
    """Run folder of a VAE stage, or ``box:NAME`` for a bundled model."""
    side: Pixels = SIDE
    """Frame height and width in pixels, which should match the ``--side`` of the VAE's training
    clips."""
    num: Several = 200
    """Number of clips. Ours: forty of each way, which take seconds."""
    observed: Length = 9
    """Frames that the encoder is shown. Ours: about half of 17, as in Figure 6."""


def run(config: Config) -> None:
    """Measure, and write RUN/results.json."""
    with Run(config, stage="evaluate_shape_futures") as record:
        if record.finished:
            return
        vae, seen = load_vae(Path(config.vae)).to(distributed.device()), config.observed
        check_observed(vae, frames=FRAMES, observed=seen)
        if config.side % (stride := vae.backbone.stride.space):
            raise ConfigError(
                f"side: this VAE takes multiples of {stride} pixels, got {config.side}"
            )
        kept = ItemResults(record.folder / "measured")
        for index in ResumableItems(record, range(config.num), kept=kept.has):
            rng = seeding.numpy_generator(config.seed_of_clips, "shape futures", index)
            clip = draw(CLASSES[index % len(CLASSES)], rng, config.side)
            kept.keep(
                index, _row(clip, predicted(vae, clip, observed=seen, seed=config.seed), seen)
            )
        results = Results(
            metrics=_metrics(kept.rows(range(config.num)), seed=config.seed),
            protocol={
                "scenes": {"shapes": config.side},
                "observed": seen,
                "errors": (
                    "RGB of 8 bits, as [0, 1]; over the shape's pixels in all withheld frames"
                ),
            },
            counts={"clips": config.num},
            seeds={"scenes": config.seed_of_clips, "intervals": config.seed, "pad": config.seed},
        )
        finish_with_results(record, results, kind="shape_futures", done={"clips": config.num})
        kept.discard()


def _row(clip: Frames, prediction: Frames, observed: int) -> ItemRow:
    """Errors (1, withheld) on the shape's pixels, and the distance (1,) from its last place."""
    row, shape = {}, np.asarray((clip != GROUND).any(-1))
    for name, made in (("predicted", prediction), ("repeated", repeated(clip, observed=observed))):
        row[name], row["share"] = errors_of(clip, made, shape, observed=observed)
        apart = np.abs(centres_of(made[-1:]) - centres_of(clip[-1:]))
        row[f"{name}_distance"] = torch.from_numpy(apart)
    return row


def _metrics(rows: Sequence[ItemRow], *, seed: int) -> dict[str, Value]:
    """The scores with intervals over clips. A negative ``*_against_*`` beats repeating a frame."""
    joined = {name: torch.cat([row[name] for row in rows]) for name in rows[0]}
    horizons = {name: Horizon(joined[name], joined["share"]) for name in ("predicted", "repeated")}
    ratio, interval = against(horizons["predicted"], horizons["repeated"], seed=seed)
    found = {"moving_against_repeated": Value(value=ratio, interval=interval)}
    for name, errors in horizons.items():
        found[f"moving_{name}_mse"] = Value(value=errors.mean, interval=errors.interval(seed=seed))
        apart = joined[f"{name}_distance"]
        found[f"{name}_distance"] = Value(
            value=float(apart.mean()), interval=mean_interval(apart, seed=seed)
        )
    return found
