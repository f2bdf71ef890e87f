"""Whether a change to a VAE took effect: its PSNR, prediction and latents beside a control's."""

from collections.abc import Sequence
from dataclasses import dataclass

import torch
from torch import Tensor

from arch.ranges import Count, TileKey
from pvvae import distributed
from pvvae.autoencoder.tiling import with_tile_key
from pvvae.config import check_ranges
from pvvae.data.clip_shape import ClipShape
from pvvae.data.read_ahead import read_all
from pvvae.data.video.pixels import in_8_bits, to_pixels
from pvvae.denoiser.rollout import check_continued, frames_of
from pvvae.evaluate.futures import moving_errors, predicted_flow_errors, predicted_motion
from pvvae.evaluate.moving_camera import MovingCameraConfig
from pvvae.evaluate.stage import finish_with_results
from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.latent_statistics import linear_share, moment_matrices
from pvvae.metrics.motion import pooled_ratio
from pvvae.metrics.per_frame import to_unit
from pvvae.metrics.pixel_errors import clip_psnrs
from pvvae.metrics.results import Results, Value
from pvvae.model import PredictiveVAE
from pvvae.pretrained.vae_source import open_vae
from pvvae.run.interface import Input, Interface
from pvvae.run.items import ItemResults, ItemRow, ResumableItems
from pvvae.run.run import Run
from pvvae.stored.steps import measured_in_all


@Interface(
    inputs={"clips": Input("clips"), "vae": Input("weights"), "control": Input("weights")},
    output="scores",
    hardware="one_gpu",
)
@dataclass(frozen=True, kw_only=True)
class Config(ClipShape, MovingCameraConfig):
    """Two VAEs, and the clips on which they are compared."""

    vae: str
    """The VAE whose change is being tested: a run folder, an export, or ``box:NAME`` for a bundled
    model."""
    control: str
    """The control VAE, which lacks the tested change."""
    known: Count = 2
    """Number of observed frame groups (one per latent frame) from which ``vae`` predicts the
    rest."""
    tile: TileKey = "auto"
    """Tiles in which both VAEs work, as in evaluate_reconstruction."""

    def __post_init__(self) -> None:
        check_ranges(self)
        self.check_camera()


def run(config: Config) -> None:
    """Measure, and write RUN/results.json."""
    with Run(config, stage="evaluate_effect") as record:
        if record.finished:
            return
        device = distributed.device()
        vae, control = (
            with_tile_key(
                open_vae(one).to(device), one, config.tile, frame=(config.height, config.width)
            )
            for one in (config.vae, config.control)
        )
        config.grid(control.backbone)
        check_continued(config.known, vae.backbone, groups=config.grid(vae.backbone)[0])
        clips = config.open_clips(
            (config.frames, config.height, config.width), models=[config.vae, config.control]
        )
        kept = ItemResults(record.folder / "measured")
        for number in ResumableItems(record, range(len(clips)), kept=kept.has):
            (clip,) = read_all(clips, [number], workers=0)
            x = to_pixels(clip.frames).to(device)
            kept.keep(number, _row(vae, control, x, config, number))
        results = Results(
            metrics=_metrics(kept.rows(range(len(clips))), control, seed=config.seed),
            protocol={
                "size": "x".join(map(str, clips.shape[:3])),
                "observed": frames_of(config.known, vae.backbone),
                **config.camera_protocol,
            },
            counts={"clips": len(clips)},
            seeds={"intervals": config.seed, "pad": config.seed},
        )
        finish_with_results(record, results, kind="effect", done={"clips": len(clips)})
        kept.discard()


@torch.inference_mode()
def _row(
    vae: PredictiveVAE, control: PredictiveVAE, x: Tensor, config: Config, number: int
) -> ItemRow:
    """Measurements of one clip (1, 3, T, H, W)."""
    real, row, latents = to_unit(x), {}, []
    for name, backbone in (("control_psnr", control.backbone), ("psnr", vae.backbone)):
        latents.append(backbone.encode(x).mean)
        made = to_unit(in_8_bits(backbone.decode(latents[-1])))
        row[name] = clip_psnrs(made, real, frames=config.psnr_frames)
    if latents[0].shape[2:] == latents[1].shape[2:]:
        row["moments"] = moment_matrices(*latents)
    noise = vae.draw_pad(x, seed=config.seed, clips=[number])
    predicted = in_8_bits(vae(x, latents[1].shape[2] - config.known, pad_noise=noise)[0])
    observed = frames_of(config.known, vae.backbone)
    row["moving"] = moving_errors(to_unit(predicted), real, observed=observed)[None]
    row |= predicted_flow_errors(predicted, x, seen=observed)
    return {name: values.cpu() for name, values in row.items()}


def _metrics(rows: Sequence[ItemRow], control: PredictiveVAE, *, seed: int) -> dict[str, Value]:
    joined = {name: torch.cat([row[name] for row in rows]) for name in measured_in_all(rows)}
    psnr = {"psnr": joined["psnr"], "psnr_lost": joined["control_psnr"] - joined["psnr"]}
    metrics = {
        name: Value(value=float(values.double().mean()), interval=mean_interval(values, seed=seed))
        for name, values in psnr.items()
    }
    still = Value(value=None, note="nothing moves in these clips; set camera_motion=1")
    metrics["moving_error_ratio"] = pooled_ratio(joined["moving"], seed=seed) or still
    metrics |= predicted_motion(rows, seed=seed)
    metrics["linear_share"] = Value(value=None, note="the two VAEs have different latent grids")
    if "moments" in joined:
        share = linear_share(joined["moments"], source_channels=control.backbone.latent_channels)
        constant = Value(value=None, note="the latents are the same for all clips")
        metrics["linear_share"] = constant if share is None else Value(value=share)
    return metrics
