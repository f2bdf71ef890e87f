"""Scores of one reconstructed clip, and their summary over all clips."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import fmean
from typing import Any

import torch
from torch import Tensor

from arch.interface import Backbone
from pvvae.data.video.pixels import in_8_bits, to_uint8
from pvvae.errors import ConfigError
from pvvae.evaluate.futures import moving_errors, predicted_flow_errors, predicted_motion
from pvvae.evaluate.judges import Judges
from pvvae.evaluate.judges import distance as judged_distance
from pvvae.metrics.fvd import FVD, KnownFeatures, VideoDistance
from pvvae.metrics.i3d import MIN_FRAMES, SIDE
from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.latent_statistics import LatentDistance
from pvvae.metrics.lpips import LPIPS
from pvvae.metrics.motion import pooled_ratio
from pvvae.metrics.per_frame import Curve, PerFrame, to_unit
from pvvae.metrics.pixel_errors import (
    counted_means,
    flat_frames,
    frame_psnr,
    frame_ssim,
    prediction_error,
    psnr_protocol,
    trivial_frames,
    without_trivial,
)
from pvvae.metrics.plugin_scorer import REAL, PluginScorer
from pvvae.metrics.results import FRAME_PROTOCOL, PREDICTION_PROTOCOL, Value
from pvvae.metrics.score_catalog import SCORES
from pvvae.model import PredictiveVAE
from pvvae.run.items import ItemRow
from pvvae.stored.steps import measured_in_all
from pvvae.toy import tracking
from pvvae.vae.held_out_scores import POSITION, position_errors


def column_steps(x: Tensor, *, stride: int) -> Tensor:
    """(2,) mean absolute step between columns of ``x`` (..., W): at cell borders, and anywhere.

    Their ratio measures blocking, and is about 1 in real video. A clip one cell wide gives zeros.
    """
    if x.shape[-1] <= stride:
        return x.new_zeros(2)
    steps = x.diff(dim=-1).abs()
    return torch.stack([steps[..., stride - 1 :: stride].mean(), steps.mean()])


def detail(x: Tensor) -> Tensor:
    """() the mean squared step of a clip (1, C, T, H, W) between frames, rows and columns.

    A clip with much of it is hard for any VAE. The sum is of integers, and so is exact anywhere.
    """
    levels = torch.from_numpy(to_uint8(x)).int()
    steps = sum(levels.diff(dim=axis).square().sum() for axis in (1, 2, 3))
    return torch.tensor(int(steps) / levels.numel(), dtype=torch.float64)


# --- tFVD: the FVD of clips decoded from interpolated latents

TFVD_PROTOCOL = (
    "inner latent frames replaced by the mean of their neighbours; I3D sees their frames"
)


def interpolated(backbone: Backbone, z: Tensor) -> Tensor:
    """The inner frames (B, 3, T - 1 - stride, H, W) for tFVD (V-RAE, arXiv 2608.13556).

    Each inner latent frame is replaced by the mean of its two neighbours. Latents that move along
    straight lines still decode to plausible video. The score needs no denoiser.
    """
    mixed = z.clone()
    mixed[:, :, 1:-1] = (z[:, :, :-2] + z[:, :, 2:]) / 2
    return inner_frames(backbone.decode(mixed), backbone)


def inner_frames(x: Tensor, backbone: Backbone) -> Tensor:
    """A clip (B, 3, T, H, W) without its first and its last group."""
    return x[:, :, 1 : -backbone.stride.time]


def check_inner_frames(frames: int, backbone: Backbone) -> None:
    """Raise ConfigError if I3D would get too few frames."""
    time = backbone.stride.time
    least = 1 + time + time * -(-MIN_FRAMES // time)
    if frames < least:
        raise ConfigError(f"tfvd: needs clips of {least} frames, got {frames}; set frames={least}")


# --- Scores of one clip

FRAMES = ("psnr", "ssim", "lpips")
JUDGE = "alex"
"""The network of LPIPS: AlexNet, as in published results of video autoencoders."""
PREDICTION, FEATURES, ERROR = "prediction_", "features_of_", "error_of_"
"""Prefixes of the keys in a clip's row: see :meth:`ReconstructionScorer.examine`."""
INNER, INTERPOLATED = f"{FEATURES}inner_frames", f"{FEATURES}interpolated"
"""The keys of the two feature sets that tFVD compares: real and interpolated frames."""
UNTRAINED, PCA = "untrained", "pca"
"""Names of the controls, which are the prefixes of their metrics."""


class ReconstructionScorer:
    """Reconstructs and predicts one clip at a time with a VAE, and scores the results."""

    def __init__(
        self,
        vae: PredictiveVAE,
        predictor: PredictiveVAE | None,
        *,
        device: torch.device,
        fvd_frames: str,
        seed: int = 0,
        real_features: Path | None = None,
        baseline: PredictiveVAE | None = None,
        judges: Judges | None = None,
        tfvd: bool = False,
        controls: Mapping[str, PredictiveVAE] | None = None,
        fvd_side: int = SIDE,
        plugins: PluginScorer | None = None,
    ) -> None:
        """Set up the networks of the metrics.

        Args:
            vae: the VAE that reconstructs the clips.
            predictor: the VAE that predicts withheld frames; None skips prediction.
            device: the device of all networks.
            fvd_frames: see :class:`FVD`.
            seed: seed of a Gaussian pad's noise.
            real_features: folder of :class:`KnownFeatures`, for the originals.
            baseline: the PCA of the same latent shape, to be scored beside ``vae``.
            judges: additional feature extractors, for the original and the reconstruction.
            tfvd: whether to decode interpolated latents too.
            controls: VAEs under the names UNTRAINED and PCA, to be given all scores of ``vae``.
            fvd_side: pixels a side at which I3D sees frames.
            plugins: further metrics, which also score the baseline and the controls.

        Raises:
            ConfigError: if weights are missing or not the released ones.
        """
        self.vae, self.predictor, self._seed = vae, predictor, seed
        self._baseline = None if baseline is None else baseline.to(device)
        self._controls = {name: one.to(device) for name, one in (controls or {}).items()}
        self._perceptual = LPIPS(JUDGE).to(device)
        self._videos = FVD(device=str(device), frames=fvd_frames, side=fvd_side)
        self._judges, self._plugins = judges, plugins
        self._inner = FVD(device=str(device), side=fvd_side) if tfvd else None
        if self._inner is not None:
            self._known_inner = KnownFeatures(self._inner, folder=real_features, device=device)
        self._known = KnownFeatures(self._videos, folder=real_features, device=device)

    @torch.inference_mode()
    def examine(self, x: Tensor, *, number: int, latent: bool) -> tuple[ItemRow, dict[str, Tensor]]:
        """The measurements of one clip (1, C, T, H, W) in [-1, 1], and the videos made from it.

        ``number`` is the clip's index in the draw. Videos are rounded to 8 bits before scoring.

        In the row: ``psnr ssim lpips`` (1, T) of each frame; ``features_of_…`` (1, 400) of I3D, for
        the original and the reconstruction; ``latent``, the posterior mean (1, c, t, h, w), if it
        is asked for. With a predictor, whose encoder sees the first half of the groups:
        ``prediction_psnr …`` (1, T) of its clip, ``observed`` () frames, and ``error_of_…`` (),
        squared error of the withheld frames, predicted and repeated.
        """
        recon, mean, _ = self.vae(x)
        recon = in_8_bits(recon)
        pictures = {"original": x, "reconstruction": recon}
        row = self._frames(recon, x) | self._plugin_row("", recon, x, mean)
        row |= self._plugin_row(REAL, x, x, mean)
        row["flat"], row["detail"] = flat_frames(to_uint8(x)[0]), detail(x)
        row["column_steps"] = column_steps(recon, stride=self.vae.backbone.stride.space)
        if self._baseline is not None:
            linear, components, _ = self._baseline(x)
            linear = in_8_bits(linear)
            if PCA not in self._controls:
                row |= self._plugin_row(f"{PCA}_", linear, x, components)
            row["pca_psnr"] = frame_psnr(to_unit(linear), to_unit(x))
        if latent:
            row["latent"] = mean
        for name, features_of in (
            ("original", self._known.of),
            ("reconstruction", self._videos.features_of),
        ):
            clip = _bytes(pictures[name])
            row[f"{FEATURES}{name}"] = features_of(clip)
            if self._judges is not None:
                row |= self._judges.row(clip, real=name == "original")
        if self._inner is not None:
            backbone = self.vae.backbone
            row[INNER] = self._known_inner.of(_bytes(inner_frames(x, backbone)))
            row[INTERPOLATED] = self._inner.features_of(_bytes(interpolated(backbone, mean)))
        pictures |= self._prediction(x, number)
        if "prediction" in pictures:
            row |= self._judged(pictures["prediction"], x, self.vae.latter_half(x.shape[2])[1])
        for name in self._controls:
            row |= self._control(name, x, number=number, predicts="prediction" in pictures)
        return row, pictures

    @torch.inference_mode()
    def videos(self, x: Tensor, *, number: int) -> dict[str, Tensor]:
        """The videos of :meth:`examine`, without their scores."""
        recon = in_8_bits(self.vae(x)[0])
        return {"original": x, "reconstruction": recon, **self._prediction(x, number)}

    def _prediction(self, x: Tensor, number: int) -> dict[str, Tensor]:
        if self.predictor is None or self.vae.backbone.latent_frames(x.shape[2]) == 1:
            return {}
        dropped, _ = self.vae.latter_half(x.shape[2])  # Figure 6
        noise = self.predictor.draw_pad(x, seed=self._seed, clips=[number])
        return {"prediction": in_8_bits(self.predictor(x, dropped, pad_noise=noise)[0])}

    @torch.inference_mode()
    def ball_positions(self, x: Tensor, *, number: int) -> ItemRow:
        """The errors () of the predicted position of a bouncing ball, and of its controls."""
        if self.predictor is None:
            return {}
        found = position_errors(self.predictor, x, seed=self._seed, number=number)
        if found and UNTRAINED in self._controls:
            start = position_errors(self._controls[UNTRAINED], x, seed=self._seed, number=number)
            found[f"{UNTRAINED}_{POSITION}"] = start[POSITION]
        return {name: torch.tensor(value) for name, value in found.items()}

    def _control(self, name: str, x: Tensor, *, number: int, predicts: bool) -> dict[str, Tensor]:
        vae = self._controls[name]
        recon, mean, _ = vae(x)
        recon = in_8_bits(recon)
        row = {f"{name}_{key}": value for key, value in self._frames(recon, x).items()}
        row[f"{FEATURES}{name}"] = self._videos.features_of(_bytes(recon))
        row |= self._plugin_row(f"{name}_", recon, x, mean)
        if predicts and name == UNTRAINED:
            dropped, seen = vae.latter_half(x.shape[2])
            noise = vae.draw_pad(x, seed=self._seed, clips=[number])
            predicted = in_8_bits(vae(x, dropped, pad_noise=noise)[0])
            row[f"{ERROR}{name}"] = prediction_error(to_unit(predicted), to_unit(x), seen)
            row |= predicted_flow_errors(predicted, x, seen=seen, prefix=f"{name}_")
        return row

    def _plugin_row(self, prefix: str, made: Tensor, x: Tensor, z: Tensor) -> dict[str, Tensor]:
        return self._plugins.row(made, prefix=prefix, target=x, latents=z) if self._plugins else {}

    def _frames(self, made: Tensor, x: Tensor) -> dict[str, Tensor]:
        return {
            "psnr": frame_psnr(to_unit(made), to_unit(x)),
            "ssim": frame_ssim(to_unit(made), to_unit(x)),
            "lpips": self._perceptual(made, x),
        }

    def _judged(self, prediction: Tensor, x: Tensor, seen: int) -> dict[str, Tensor]:
        last = x[:, :, seen - 1 : seen].expand(-1, -1, x.shape[2] - seen, -1, -1)
        repeated = torch.cat([x[:, :, :seen], last], dim=2)
        row = {f"{PREDICTION}{k}": v for k, v in self._frames(prediction, x).items()}
        for name, clip in (("predicted", prediction), ("repeated", repeated)):
            row[f"{ERROR}{name}"] = prediction_error(to_unit(clip), to_unit(x), seen)
        row["moving_errors"] = moving_errors(to_unit(prediction), to_unit(x), observed=seen)
        row |= predicted_flow_errors(prediction, x, seen=seen)
        return {**row, "observed": torch.tensor(seen)}


def _bytes(x: Tensor) -> Tensor:
    return torch.from_numpy(to_uint8(x))


@dataclass(frozen=True, kw_only=True)
class Summary:
    """The metrics over all clips, with their protocol and further facts for reports."""

    metrics: dict[str, Value]
    protocol: dict[str, Any]
    facts: dict[str, Any]


def summarise(
    rows: Sequence[ItemRow],
    *,
    frames: int,
    group: int,
    fvd_frames: str,
    seed: int,
    fvd_side: int = SIDE,
    psnr_frames: str = "nontrivial",
) -> Summary:
    """Metrics with intervals over clips, their protocol, and what else a report shows.

    Args:
        rows: the results of :meth:`ReconstructionScorer.examine`, in clip order.
        frames: number of frames in a clip.
        group: frames of a group, the stride in time.
        fvd_frames: see :class:`FVD`.
        seed: seed of the confidence intervals and the noise floor.
        fvd_side: as it was for the :class:`ReconstructionScorer`.
        psnr_frames: see :class:`RunConfig`.
    """
    metrics: dict[str, Value] = {}
    curves: dict[str, Curve] = {}
    for name in FRAMES:
        measure = _measured(row[name] for row in rows)
        metrics |= measure.values(name, seed=seed)
        curves[name] = measure.curve(group=group, larger_is_better=SCORES[name].better == "higher")

    def rfvd(made: str) -> VideoDistance | None:
        videos = FVD(frames=fvd_frames, side=fvd_side)
        for row in rows:
            for name in ("original", made):
                videos.add(row[f"{FEATURES}{name}"], frames=frames, real=name == "original")
        return videos.compute(paired=True, seed=seed) if len(rows) > 1 else None

    distance = rfvd("reconstruction")
    metrics |= (distance.values() if distance else {}) | _against_baselines(rows, seed=seed)
    for control in (UNTRAINED, PCA):
        if f"{FEATURES}{control}" in measured_in_all(rows):
            metrics |= _of_control(control, rows, rfvd(control), seed=seed)
    facts: dict[str, Any] = {
        "curves": {name: curve.frames for name, curve in curves.items()},
        "flicker": {name: _flicker(curve) for name, curve in curves.items()},
        "floor": {"fvd": distance and distance.floor, "clips": len(rows) // 2},
    }
    if f"{PREDICTION}psnr" in rows[0]:
        metrics |= _predictions(rows, seed=seed)
        facts["prediction"] = {
            "observed": int(rows[0]["observed"]),
            "curves": {
                name: _predicted(rows, name).curve(larger_is_better=True).frames for name in FRAMES
            },
        }
    protocol: dict[str, Any] = {
        **FRAME_PROTOCOL,
        "fvd": FVD(frames=fvd_frames, side=fvd_side).protocol(),
    }
    if psnr_frames != "all":
        metrics |= _without_trivial(metrics, rows, seed=seed)
        protocol["psnr"] = psnr_protocol(rows)
    if distance is not None:
        protocol["fvd"] = distance.protocol
    if INNER in rows[0]:
        sides = (torch.cat([row[key] for row in rows]) for key in (INNER, INTERPOLATED))
        metrics["tfvd"] = judged_distance(*sides, paired=True, seed=seed)
        protocol["tfvd"] = TFVD_PROTOCOL
    if "prediction" in facts:
        protocol["prediction"] = PREDICTION_PROTOCOL
    if POSITION in rows[0]:
        errors = [{key: row[key] for key in row if key.endswith(POSITION)} for row in rows]
        metrics |= tracking.summarise_scores(errors, seed=seed)
        protocol["balls"] = tracking.PROTOCOL
    latents = [row["latent"] for row in rows if "latent" in row]
    if latents and latents[0].shape[2] > 1:
        facts["latent_distance"] = _latent_distance(latents)
        protocol["latent_distance"] = {"clips": len(latents), "scale": "each channel's deviation"}
    return Summary(metrics=metrics, protocol=protocol, facts=facts)


def _without_trivial(
    metrics: Mapping[str, Value], rows: Sequence[ItemRow], *, seed: int
) -> dict[str, Value]:
    """Those of the PSNRs that change when flat or exact frames are left out."""
    found: dict[str, Value] = {}
    for name in ("psnr", f"{PCA}_psnr", f"{UNTRAINED}_psnr"):
        found |= without_trivial(metrics, name, rows, seed=seed, key=name)
    if found and "psnr_over_pca" in metrics:
        both = (torch.maximum(row["psnr"], row["pca_psnr"])[0] for row in rows)
        trivial = [trivial_frames(one, row["flat"]) for one, row in zip(both, rows, strict=True)]
        gains = counted_means([(row["psnr"] - row["pca_psnr"])[0] for row in rows], trivial)
        found["psnr_over_pca"] = Value(value=fmean(gains), interval=mean_interval(gains, seed=seed))
    seen, key = int(rows[0].get("observed", 0)), f"{PREDICTION}psnr"
    for name, part in (("psnr_observed", slice(seen)), ("psnr_predicted", slice(seen, None))):
        found |= without_trivial(metrics, name, rows, seed=seed, key=key, frames=part)
    return found


def _against_baselines(rows: Sequence[ItemRow], *, seed: int) -> dict[str, Value]:
    """PCA, seam and motion scores, if all rows have them."""
    found: dict[str, Value] = {}
    if "pca_psnr" in measured_in_all(rows):
        found |= _measured(row["pca_psnr"] for row in rows).values("pca_psnr", seed=seed)
        gains = (row["psnr"] - row["pca_psnr"] for row in rows)
        found |= _measured(gains).values("psnr_over_pca", seed=seed)
    for name, key in (("seam_ratio", "column_steps"), ("moving_error_ratio", "moving_errors")):
        if key in measured_in_all(rows):
            ratio = pooled_ratio(torch.stack([row[key].cpu() for row in rows]), seed=seed)
            found |= {} if ratio is None else {name: ratio}
    return found | predicted_motion(rows, seed=seed)


def _of_control(
    control: str, rows: Sequence[ItemRow], distance: VideoDistance | None, *, seed: int
) -> dict[str, Value]:
    """The scores of a control, under names that begin with its own."""
    found: dict[str, Value] = {}
    for name in (f"{control}_{name}" for name in FRAMES):
        found |= _measured(row[name] for row in rows).values(name, seed=seed)
    if distance is not None:
        found[f"{control}_rfvd"] = distance.values()["rfvd"]
    if f"{ERROR}{control}" in rows[0]:
        errors = (row[f"{ERROR}{control}"].reshape(1, 1) for row in rows)
        found |= _measured(errors).values(f"{control}_predicted_mse", seed=seed)
    return found | predicted_motion(rows, seed=seed, prefix=f"{control}_")


def _predictions(rows: Sequence[ItemRow], *, seed: int) -> dict[str, Value]:
    """Values of the prediction, for frames that the encoder saw and for those it did not."""
    found: dict[str, Value] = {}
    for name in FRAMES:
        values = _predicted(rows, name).values(name, seed=seed)
        found |= {key: value for key, value in values.items() if key != name}
    for name in ("predicted", "repeated"):
        errors = [row[f"{ERROR}{name}"].reshape(1, 1) for row in rows]
        found |= _measured(errors).values(f"{name}_mse", seed=seed)
    return found


def _predicted(rows: Sequence[ItemRow], name: str) -> PerFrame:
    """Measure ``name`` of the predicted clips, with the number of observed frames of each."""
    measure = PerFrame(_known)
    for row in rows:
        measure.add(row[f"{PREDICTION}{name}"], observed=row["observed"].reshape(1))
    return measure


def _measured(values: Iterable[Tensor]) -> PerFrame:
    """Collect the values (1, T) of each clip, with all frames counted as observed."""
    measure = PerFrame(_known)
    for value in values:
        measure.add(value)
    return measure


def _known(recon: Tensor, x: Tensor) -> Tensor:
    raise AssertionError("everything was measured when the clips were there")


def _flicker(curve: Curve) -> dict[str, Any]:
    """The statistics of a curve that show flicker between groups."""
    return {key: value for key, value in curve.plain().items() if key != "frames"}


def _latent_distance(latents: Sequence[Tensor]) -> dict[str, Any]:
    """Distances between latent frames (Figure 5c, d) of channel-normalised (1, c, t, h, w).

    Clip by clip: a thousand at once, in float64, would take gigabytes.
    """
    count = sum(z[:, 0].numel() for z in latents)
    zero = torch.zeros(1, dtype=torch.float64)
    cells = (0, 2, 3, 4)
    centre = sum((z.double().sum(cells, keepdim=True) for z in latents), zero) / count
    squares = ((z.double() - centre).square().sum(cells, keepdim=True) for z in latents)
    deviation = (sum(squares, zero) / (count - 1)).sqrt()
    distance = LatentDistance()
    for z in latents:
        distance.update((z.double() - centre) / deviation)
    found = distance.compute()
    return {
        "raw": found.raw,
        "normalised": found.normalised,
        "adjacent": found.adjacent.tolist(),
        "adjacent_median": found.adjacent_median,
        "clips": found.num_clips,
    }
