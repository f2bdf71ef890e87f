"""Validation on a small fixed held-out set during training."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from statistics import fmean

import torch
from torch import Tensor

from arch.interface import Posterior
from arch.ranges import Count
from pvvae import distributed
from pvvae.config import check_ranges
from pvvae.data.clip_shape import ClipShape
from pvvae.data.clips import DataConfig
from pvvae.data.held_out import HeldOutClips
from pvvae.data.scored_clips import Division, for_training
from pvvae.data.shards.index import ShardIndex
from pvvae.data.validation_clips import ValidationClips, ValidationSplit, clip_id, frames_of
from pvvae.data.video.pixels import in_8_bits, to_pixels, to_uint8
from pvvae.data.video.video import SAMPLE_FPS, Frames, write_video
from pvvae.distributed.micro_batches import map_over_sp_groups
from pvvae.engine import Engine
from pvvae.files import write_array, write_json
from pvvae.metrics.per_frame import to_unit
from pvvae.metrics.periodicity import as_logged, cheap_measures
from pvvae.metrics.pixel_errors import (
    counted_means,
    flat_frames,
    frame_psnr,
    prediction_error,
    trivial_frames,
)
from pvvae.metrics.plugins.interface import Metrics, check_metrics
from pvvae.metrics.results import SHOWN_CLIPS_FILE
from pvvae.model import PredictiveVAE
from pvvae.run.progress import say
from pvvae.run.run import RunConfig
from pvvae.vae.held_out_scores import (
    HeldOutLatents,
    motion_line,
    motion_sums,
    position_errors,
    with_motion_explained,
)
from pvvae.vae.objective import MicroBatchInputs, Objective, reconstruct
from pvvae.vae.plugins import Draws

SHOWN = 4
"""Number of clips saved for the report: enough to judge by eye, and 40 MB at 256 x 256."""
SEEN = ("original", "reconstruction")


@dataclass(frozen=True, kw_only=True)
class HeldOutConfig(ClipShape):
    """Number and shape of the validation clips."""

    clips: Count = 32
    """Number of validation clips, and of test clips. Our default takes seconds on a GPU, and gives
    a stable curve."""
    metrics: Metrics | None = field(default=None, metadata={"omit_default": True})
    """Metric plugins that score each validation, as in ``{KEY: {name: ...}}``."""

    def __post_init__(self) -> None:
        check_ranges(self)
        check_metrics(self.metrics, where="held_out.metrics", frames=self.frames)

    def open(self, run: RunConfig, data: DataConfig) -> tuple[HeldOutClips | None, Division | None]:
        """Open the clips that a run scores at its frame rate, and say which of them are tested.

        Both are None if ``data.held_out`` is null.

        Raises:
            ConfigError: if there are no shards, or all samples are too short, too small or trained.
        """
        if data.held_out is None:
            return None, None
        index = ShardIndex.open(data.held_out, cut=True)
        division = for_training(run, "data.held_out", index)
        clips = self.held_out_clips(
            index,
            limit=self.clips,
            stride=data.frame_stride,
            fps=data.fps,
            partly=True,
            sides=division.sides if division else (),
        )
        return clips, division


class HeldOut:
    """Measures a VAE on the same clips every time, whatever the number of processes."""

    def __init__(
        self,
        config: HeldOutConfig,
        clips: HeldOutClips | None,
        *,
        objective: Objective,
        sp_size: int,
        seed: int,
        workers: int = 0,
        baseline: PredictiveVAE | None = None,
        validation: str | None = None,
        test: Sequence[int] = (),
        psnr_frames: str = "nontrivial",
    ) -> None:
        """Read the clips with ``workers`` processes; a collective call.

        ``clips=None`` turns validation off. ``sp_size`` processes share each clip. A Gaussian pad's
        noise depends only on ``seed`` and the clip's index, so it is the same in every validation.
        The test clips are those of the samples ``test``, or all outside the subset ``validation``.
        """
        self.config, self.objective, self.sp_size, self.seed = config, objective, sp_size, seed
        self._psnr_frames = psnr_frames
        self.baseline = None if baseline is None else baseline.to(distributed.device())
        self.clips: ValidationClips[Frames] | None = None
        is_square = config.height == config.width
        self._shows_balls = clips is not None and clips.index.holds_balls and is_square
        self._plugins = None
        if config.metrics and clips is not None:
            from pvvae.metrics.plugin_scorer import PluginScorer  # few training runs need it

            self._plugins = PluginScorer(
                config.metrics, frames=config.frames, seed=seed, where="held_out.metrics"
            )
        if clips is not None:
            read = frames_of(clips, workers=workers)
            self.clips = ValidationClips(read, numbers=range(len(clips)), sp_size=sp_size)
            numbers, samples = self.clips.numbers, clips.samples
            self._split = ValidationSplit.without(test, (samples[number] for number in numbers))
            if validation is not None:
                ids = [clip_id(one.key, one.source) for one in map(clips.sample, numbers)]
                self._split = ValidationSplit.of_subset(validation, ids)

    def measure(
        self, engine: Engine, *, folder: Path, step: int
    ) -> tuple[dict[str, float], Path | None]:
        """Average the metrics over the clips, and write a video of the first; a collective call.

        Uses the EMA weights if there are any, since those are the ones that users load. The first
        few clips are also saved for the report, replacing those of the previous validation.

        Returns:
            The metrics, and on the main process the video's path. The metrics are ``mse diff lpips
            psnr kl score``, those of :meth:`HeldOutLatents.numbers` and :func:`cheap_measures`,
            and the baseline's ``pca_psnr``. Videos add ``prediction_mse`` (of the withheld half,
            with pixels in [0, 1]), ``repeated_mse`` (the same for repeating the last observed
            frame) and their quotient ``prediction_ratio``. If enough frames are withheld and
            anything moves in them, there are also ``predicted_displacement_explained`` and
            ``predicted_motion_explained``, each beside its ``frozen_...``. Bouncing balls add
            ``position_error`` and ``frozen_position_error``. Those of test clips begin with
            ``test_``.
        """
        if self.clips is None:
            return {}, None
        vae = engine.network
        assert isinstance(vae, PredictiveVAE)
        with torch.no_grad(), engine.averaged(), engine.state.evaluating():
            return self._measure(vae, engine.dtype, folder=folder, step=step)

    def _measure(
        self, vae: PredictiveVAE, dtype: torch.dtype, *, folder: Path, step: int
    ) -> tuple[dict[str, float], Path | None]:
        assert self.clips is not None
        clips, count, latents = self.clips, len(self.clips), HeldOutLatents()
        video = folder / "samples" / f"step_{step:08d}.mp4"
        scored: dict[int, dict[str, Tensor]] = {}
        by_frame: dict[int, dict[str, Tensor]] = {}

        def look(index: int) -> dict[str, float]:
            x = to_pixels(clips[index]).to(distributed.device())
            row, pictures, posterior = self._clip(vae, x.to(dtype), index)
            latents.keep(index, posterior.mean, posterior.logvar)
            if index == 0 and distributed.is_main():
                write_video(video, _side_by_side(list(pictures.values())), fps=SAMPLE_FPS)
            scored[index] = self._plugin_row("", pictures["reconstruction"], x, posterior.mean)
            scored[index] |= self._plugin_row("real_", x, x, posterior.mean)
            if self.baseline is not None:
                pictures["baseline"], components, _ = self.baseline(x)
                scored[index] |= self._plugin_row("pca_", pictures["baseline"], x, components)
                row["pca_psnr"] = float(frame_psnr(_unit(pictures["baseline"]), _unit(x)).mean())
                if not all(self._split.validates):
                    row["pca_mse"] = float((pictures["baseline"] - x).square().mean())
            stride = vae.backbone.stride
            clip, recon = (to_uint8(pictures[name].nan_to_num())[0] for name in SEEN)
            row |= cheap_measures(clip, recon, group=stride.time, cell=stride.space)
            by_frame[index] = {"flat": flat_frames(clip)} | {
                name: frame_psnr(_unit(pictures[kind]), _unit(x))[0].cpu()
                for name, kind in (("psnr", "reconstruction"), ("pca_psnr", "baseline"))
                if kind in pictures
            }
            if step == 0:
                pictures["start"] = pictures["reconstruction"]
            if index < SHOWN and distributed.rank() % self.sp_size == 0:
                self._keep(pictures, folder / "clips", index)
            return row

        rows = map_over_sp_groups(count, look, sp_size=self.sp_size)
        each = map_over_sp_groups(count, by_frame.__getitem__, sp_size=self.sp_size)
        own = []
        if self._plugins is not None:
            own = map_over_sp_groups(count, scored.__getitem__, sp_size=self.sp_size)

        def summary(places: list[int]) -> dict[str, float]:
            means = {name: sum(rows[i][name] for i in places) / len(places) for name in rows[0]}
            if means.get("repeated_mse"):
                means["prediction_ratio"] = means["prediction_mse"] / means["repeated_mse"]
            means = with_motion_explained(as_logged(means))
            means |= latents.numbers(count, sp_size=self.sp_size, places=places)
            if self._psnr_frames != "all":
                means |= _nontrivial([each[i] for i in places])
            if self._plugins is not None:
                means |= self._plugins.logged([own[i] for i in places], run=folder)
            return means

        means = self._split.logged(summary)
        if distributed.is_main():
            frames = self.config.frames
            seen = vae.latter_half(frames)[1] if self._predicts and frames > 1 else None
            write_json(folder / SHOWN_CLIPS_FILE, {"step": step, "observed": seen})
            if seen and (line := motion_line(means, run=folder, step=step, withheld=frames - seen)):
                say(line)
        return means | {"score": means["psnr"]}, video if distributed.is_main() else None

    def _plugin_row(self, prefix: str, made: Tensor, x: Tensor, z: Tensor) -> dict[str, Tensor]:
        if self._plugins is None:
            return {}
        return self._plugins.row(in_8_bits(made), prefix=prefix, target=x, latents=z)

    @property
    def _predicts(self) -> bool:
        """Whether the objective trains prediction. If not, the report shows no predictions."""
        return self.objective.config.active_masking.predicts_future

    def _keep(self, pictures: dict[str, Tensor], folder: Path, index: int) -> None:
        for name, clip in pictures.items():
            if name != "prediction" or self._predicts:
                # Idle processes repeat the last clip, so several may write the same file.
                write_array(folder / f"{index:06d}_{name}.npy", to_uint8(clip)[0], shared=True)

    def _clip(
        self, vae: PredictiveVAE, x: Tensor, number: int
    ) -> tuple[dict[str, float], dict[str, Tensor], Posterior]:
        """Metrics, videos to show and posterior of one clip (1, C, T, H, W)."""
        groups = vae.backbone.latent_frames(x.shape[2])
        whole = MicroBatchInputs(
            x, groups, 0, None, None, draws=Draws.of(self.seed, 1, first=number)
        )
        micro_batch = reconstruct(vae, whole, self.objective.config, dtype=x.dtype, transform=False)
        recon, target = micro_batch.recon.float(), x.float()
        terms = {name: float(term) for name, term in self.objective.terms(micro_batch).items()}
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
            row |= motion_sums(predicted, target, seen=seen)
            if self._shows_balls:
                row |= position_errors(vae, x, seed=self.seed, number=number)
            pictures["prediction"] = predicted
        return row, pictures, micro_batch.posterior


def _nontrivial(rows: Sequence[dict[str, Tensor]]) -> dict[str, float]:
    """Those of the PSNRs that change when flat or exact frames are left out."""
    found = {}
    for name in rows[0].keys() - {"flat"}:
        trivial = [trivial_frames(row[name], row["flat"]) for row in rows]
        if any(one.any() for one in trivial):
            found[name] = fmean(counted_means([row[name] for row in rows], trivial))
    return found


def _unit(recon: Tensor) -> Tensor:
    """Pixels in [0, 1], rounded to 8 bits as in every evaluation.

    NaN pixels become grey, since metrics reject non-finite input and validation must not end a run.
    The losses still show NaN.
    """
    return to_unit(in_8_bits(recon.nan_to_num(nan=0.0)))


def _side_by_side(pictures: list[Tensor]) -> Frames:
    """Clips (1, C, T, H, W) in one row, as uint8 frames (T, H, W', C)."""
    frames: Frames = to_uint8(torch.cat(pictures, dim=4))[0]
    return frames
