"""Validation on a small fixed held-out set during training."""

from dataclasses import dataclass
from pathlib import Path

import torch
from torch import Tensor

from arch.interface import Posterior
from arch.ranges import Count
from pvvae import distributed
from pvvae.config import check_ranges
from pvvae.data.clip_shape import ClipShape
from pvvae.data.clips import DataConfig, HeldOutClips, to_pixels, to_uint8
from pvvae.data.validation_clips import ValidationClips, frames_of
from pvvae.data.video.pixels import in_8_bits
from pvvae.data.video.video import SAMPLE_FPS, Frames, write_video
from pvvae.distributed.slots import map_over_teams
from pvvae.engine import Engine
from pvvae.files import write_array, write_json
from pvvae.metrics.per_frame import to_unit
from pvvae.metrics.prediction_error import prediction_error
from pvvae.metrics.psnr import frame_psnr
from pvvae.metrics.results import LOOKED_AT
from pvvae.model import PredictiveVAE
from pvvae.vae.held_out_latents import HeldOutLatents
from pvvae.vae.objective import Objective, SlotInputs, reconstruct
from pvvae.vae.plugins import Draws

SHOWN = 4
"""Clips whose pictures are kept for the report. Ours: enough to judge by, 40 MB at 256 x 256."""


@dataclass(frozen=True, kw_only=True)
class HeldOutConfig(ClipShape):
    """Which clips, and how much of them is shown for prediction."""

    clips: Count = 32
    """Number of validation clips. Ours: seconds on a GPU, and a stable curve."""

    def __post_init__(self) -> None:
        check_ranges(self)

    def open(self, data: DataConfig) -> HeldOutClips | None:
        """The clips, at the rate that training has; None if no folder holds any.

        Raises:
            ConfigError: if there are no shards, or all samples are too short or too small.
        """
        if data.held_out is None:
            return None
        return self.held_out_clips(
            data.held_out,
            limit=self.clips,
            stride=data.frame_stride,
            fps=data.fps,
            partly=True,
        )


class HeldOut:
    """Measures a VAE on the same clips every time, whatever the number of processes."""

    def __init__(
        self,
        config: HeldOutConfig,
        clips: HeldOutClips | None,
        *,
        objective: Objective,
        team: int,
        seed: int,
        workers: int = 0,
        baseline: PredictiveVAE | None = None,
    ) -> None:
        """Read the clips, with ``workers``; None measures nothing. A team shares each; a collective
        call.

        ``seed`` and a clip's number decide a Gaussian pad's noise, the same at every look.
        """
        self.config, self.objective, self.team, self.seed = config, objective, team, seed
        self.baseline = None if baseline is None else baseline.to(distributed.device())
        self.clips: ValidationClips[Frames] | None = None
        if clips is not None:
            read = frames_of(clips, workers=workers)
            self.clips = ValidationClips(read, count=len(clips), team=team)

    def measure(
        self, engine: Engine, *, folder: Path, step: int
    ) -> tuple[dict[str, float], Path | None]:
        """Means over the clips, and a video of the first one (main process); a collective call.

        Of the averaged weights, if the engine averages: those are what everyone else will load.
        The pictures of the first clips replace those of the last look, for the report.

        Returns:
            ``mse diff lpips psnr kl score``, those of :meth:`HeldOutLatents.numbers` and, for
            video, ``prediction_mse`` and ``repeated_mse`` (on [0, 1], over the frames of the
            dropped half; of the last frame seen, repeated) with ``prediction_ratio``, the one over
            the other; the baseline's ``pca_psnr``; the sample's path.
        """
        if self.clips is None:
            return {}, None
        vae = engine.network
        assert isinstance(vae, PredictiveVAE)
        with torch.no_grad(), engine.averaged():
            return self._measure(vae, engine.dtype, folder=folder, step=step)

    def _measure(
        self, vae: PredictiveVAE, dtype: torch.dtype, *, folder: Path, step: int
    ) -> tuple[dict[str, float], Path | None]:
        assert self.clips is not None
        clips, count, latents = self.clips, len(self.clips), HeldOutLatents()
        video = folder / "samples" / f"step_{step:08d}.mp4"

        def look(index: int) -> dict[str, float]:
            x = to_pixels(clips[index]).to(distributed.device())
            row, pictures, posterior = self._clip(vae, x.to(dtype), index)
            latents.keep(index, posterior.mean, posterior.logvar)
            if index == 0 and distributed.is_main():
                write_video(video, _side_by_side(list(pictures.values())), fps=SAMPLE_FPS)
            if self.baseline is not None:
                pictures["baseline"] = self.baseline(x)[0]
                row["pca_psnr"] = float(frame_psnr(_unit(pictures["baseline"]), _unit(x)).mean())
            if step == 0:
                pictures["start"] = pictures["reconstruction"]
            if index < SHOWN and distributed.rank() % self.team == 0:
                self._keep(pictures, folder / "clips", index)
            return row

        rows = map_over_teams(count, look, team=self.team)
        means = {name: sum(row[name] for row in rows) / count for name in rows[0]}
        if means.get("repeated_mse"):
            means["prediction_ratio"] = means["prediction_mse"] / means["repeated_mse"]
        means |= latents.numbers(count, team=self.team)
        if distributed.is_main():
            frames = self.config.frames
            seen = vae.latter_half(frames)[1] if self._predicts and frames > 1 else None
            write_json(folder / LOOKED_AT, {"step": step, "observed": seen})
        return means | {"score": means["psnr"]}, video if distributed.is_main() else None

    @property
    def _predicts(self) -> bool:
        """Whether this VAE is taught to predict; what another one predicts is not shown."""
        return self.objective.config.active_masking.predicts_future

    def _keep(self, pictures: dict[str, Tensor], folder: Path, index: int) -> None:
        for name, clip in pictures.items():
            if name != "prediction" or self._predicts:
                # Processes with nothing left to do look at the last clip again, all alike.
                write_array(folder / f"{index:06d}_{name}.npy", to_uint8(clip)[0], shared=True)

    def _clip(
        self, vae: PredictiveVAE, x: Tensor, number: int
    ) -> tuple[dict[str, float], dict[str, Tensor], Posterior]:
        """Values of one clip (1, C, T, H, W), the pictures to show, and its latents' moments."""
        groups = vae.backbone.latent_frames(x.shape[2])
        whole = SlotInputs(x, groups, 0, None, None, draws=Draws.of(self.seed, 1, first=number))
        slot = reconstruct(vae, whole, self.objective.config, dtype=x.dtype, transform=False)
        recon, target = slot.recon.float(), x.float()
        terms = {name: float(term) for name, term in self.objective.terms(slot).items()}
        # The console shows only the first few values, and PSNR must be among them.
        row: dict[str, float] = {k: v for k, v in terms.items() if k in ("mse", "diff", "lpips")}
        row["psnr"] = float(frame_psnr(_unit(recon), _unit(target)).mean())
        row |= terms
        pictures = {"original": target, "reconstruction": recon}
        if groups > 1:
            dropped, seen = vae.latter_half(x.shape[2])
            noise = vae.draw_pad(x, seed=self.seed, clips=[number])
            predicted = vae(x, dropped, pad_noise=noise)[0].float()
            error = prediction_error(_unit(predicted), _unit(target), seen)
            row["prediction_mse"] = float(error)
            last = target[:, :, seen - 1 : seen].expand(-1, -1, x.shape[2] - seen, -1, -1)
            repeated = torch.cat([target[:, :, :seen], last], dim=2)
            row["repeated_mse"] = float(prediction_error(_unit(repeated), _unit(target), seen))
            pictures["prediction"] = predicted
        return row, pictures, slot.posterior


def _unit(recon: Tensor) -> Tensor:
    """Pixels in [0, 1], of 8 bits, as every evaluation has them.

    NaN pixels count as grey, since metrics refuse what is not finite and validation must not end a
    run; the losses still say NaN.
    """
    return to_unit(in_8_bits(recon.nan_to_num(nan=0.0)))


def _side_by_side(pictures: list[Tensor]) -> Frames:
    """Clips (1, C, T, H, W) in one row, as uint8 frames (T, H, W', C)."""
    frames: Frames = to_uint8(torch.cat(pictures, dim=4))[0]
    return frames
