"""Reconstruction and prediction of synthetic scenes, with errors on moving pixels."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

import torch

from arch.ranges import Length, Several
from pvvae import distributed
from pvvae.autoencoder.long_video import through, unit, valid_length
from pvvae.evaluate.futures import (
    Horizon,
    against,
    check_observed,
    errors_of,
    predicted,
    repeated,
)
from pvvae.evaluate.stage import SeededClips, finish_with_results
from pvvae.lab.scenes import Pictures, SceneSettings, packaged_pictures
from pvvae.lab.scenes.held_out import scene_clip
from pvvae.metrics.intervals import ConfidenceInterval, mean_interval
from pvvae.metrics.pixel_errors import frame_psnr
from pvvae.metrics.results import FRAME_PROTOCOL, Results, Value
from pvvae.model import PredictiveVAE
from pvvae.pretrained.runs import load_vae
from pvvae.run.interface import Input, Interface
from pvvae.run.items import ItemResults, ItemRow, ResumableItems
from pvvae.run.run import Run

PARTS = ("moving", "still")
"""Pixels that moved since the frame before, and all others."""
RIVALS = ("repeated", "extrapolated")
"""The baselines: the last observed frame is repeated, or extrapolated at its true velocities."""


@Interface(inputs={"vae": Input("weights")}, output="scores", hardware="one_gpu")
@dataclass(frozen=True, kw_only=True)
class Config(SeededClips):
    """Scenes 0 .. num - 1 of the run's seed, and the VAE that is shown their beginnings."""

    vae: str
    """Run folder of a VAE stage, or ``box:NAME`` for a bundled model."""
    scenes: SceneSettings
    num: Several = 64
    """Number of scenes. Ours: interval and estimate in half a minute on two cores."""
    observed: Length = 9
    """Frames that the encoder is shown. Ours: about half of 17, as in Figure 6."""


def run(config: Config) -> None:
    """Measure, and write RUN/results.json."""
    with Run(config, stage="evaluate_scenes") as record:
        if record.finished:
            return
        vae = load_vae(Path(config.vae)).to(distributed.device())
        valid_length(vae, config.scenes.frames, "scenes.frames")
        check_observed(vae, frames=config.scenes.frames, observed=config.observed)
        pictures, kept = packaged_pictures(), ItemResults(record.folder / "measured")
        for index in ResumableItems(record, range(config.num), kept=kept.has):
            kept.keep(index, _row(vae, config, index, pictures))
        rows = kept.rows(range(config.num))
        results = Results(
            metrics=_metrics(rows, seed=config.seed),
            protocol={
                "scenes": asdict(config.scenes),
                "pictures": pictures.digest,
                "observed": config.observed,
                "psnr": FRAME_PROTOCOL["psnr"],
                "errors": "RGB of 8 bits, as [0, 1]; over all such pixels of all withheld frames",
            },
            counts={"clips": config.num},
            seeds={"scenes": config.seed_of_clips, "intervals": config.seed, "pad": config.seed},
        )
        done = {"clips": config.num}
        finish_with_results(record, results, kind="scenes", done=done, beside=done)
        kept.discard()


def _row(vae: PredictiveVAE, config: Config, index: int, pictures: Pictures) -> ItemRow:
    """A scene's PSNR (1, T), and the errors and share (1, withheld) of moving and still pixels."""
    seen = config.observed
    clip = scene_clip(
        config.scenes, seed=config.seed_of_clips, index=index, observed=seen, pictures=pictures
    )
    made = {
        "predicted": predicted(vae, clip.frames, observed=seen, seed=config.seed),
        "repeated": repeated(clip.frames, observed=seen),
        "extrapolated": clip.extrapolated,
    }
    row = {"psnr": frame_psnr(unit(through(vae, clip.frames)), unit(clip.frames))}
    for part, marked in zip(PARTS, (clip.moving, ~clip.moving), strict=True):
        for name, frames in made.items():
            errors, share = errors_of(clip.frames, frames, marked, observed=seen)
            row |= {f"{name}_{part}": errors, f"{part}_share": share}
    return row


def _metrics(rows: Sequence[ItemRow], *, seed: int) -> dict[str, Value]:
    """The scores with intervals over scenes. A negative ``*_against_*`` beats that baseline."""
    psnr = torch.cat([row["psnr"].mean(dim=1) for row in rows])
    found = {"psnr": Value(value=float(psnr.mean()), interval=mean_interval(psnr, seed=seed))}
    for part in PARTS:
        horizons = {
            name: Horizon(*_gathered(rows, f"{name}_{part}", f"{part}_share"))
            for name in ("predicted", *RIVALS)
        }
        found |= _errors(part, horizons, seed=seed)
        for rival in RIVALS:
            ratio = against(horizons["predicted"], horizons[rival], seed=seed)
            found[f"{part}_against_{rival}"] = _value(*ratio)
    return found


def _errors(part: str, horizons: Mapping[str, Horizon], *, seed: int) -> dict[str, Value]:
    return {
        f"{part}_{name}_mse": _value(of.mean, of.interval(seed=seed))
        for name, of in horizons.items()
    }


def _value(value: float, interval: ConfidenceInterval | None) -> Value:
    """Wrap a score as a ``Value``, undefined for NaN, as when no pixel or every pixel moves."""
    if math.isnan(value):
        return Value(value=None, note="no scene has such pixels, or none with an error")
    return Value(value=value, interval=interval)


def _gathered(rows: Sequence[ItemRow], *names: str) -> list[torch.Tensor]:
    return [torch.cat([row[name] for row in rows]) for name in names]
