"""Scores of videos that a denoiser continues from their first frames, beside four controls.

Only the frames after the given ones are judged. The controls are the denoiser at step 0, the
reconstruction (a perfect denoiser), and the last given frame, frozen: as it is, and decoded.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import torch
from torch import Tensor

from arch.interface import Denoiser
from pvvae import distributed
from pvvae.data.video.pixels import in_8_bits, to_uint8
from pvvae.denoiser.rollout import frames_of
from pvvae.denoiser.sampling import Generation
from pvvae.evaluate.futures import moving_errors, predicted_flow_errors, predicted_motion
from pvvae.evaluate.generation_controls import without_idle_steps
from pvvae.evaluate.judges import Judges, distance
from pvvae.metrics.fvd import FVD, KnownFeatures
from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.motion import flow_errors, future_flow, motion_explained, pooled_ratio
from pvvae.metrics.per_frame import to_unit
from pvvae.metrics.pixel_errors import clip_psnrs, prediction_error
from pvvae.metrics.plugin_scorer import REAL, PluginScorer
from pvvae.metrics.results import Value
from pvvae.metrics.tracks import track_errors, true_tracks
from pvvae.model import PredictiveVAE
from pvvae.run.items import ItemRow
from pvvae.stored.steps import measured_in_all

PREFIXES = {
    "generated": "",
    "untrained": "untrained_",
    "reconstruction": "reconstruction_",
    "frozen": "frozen_",
    "decoded_frozen": "decoded_frozen_",
}
"""The kinds of clip that are scored, each with the prefix of its metrics."""
JUDGED = ("generated", "frozen")
"""The kinds of clip that also get the additional Fréchet distances of ``judges.py``."""
SHARED = ("real", "frozen")
"""The kinds that are the same for all models, whose features are cached."""
STEP_ZERO = {"weights": "as training began, with all that is fitted", "sampler": "the same"}
"""Protocol of the untrained denoiser. Before 0.4 it lacked the fitted start, and took 4 steps."""


class Continuer:
    """Makes the continuations of a batch of clips, and their controls."""

    def __init__(self, trained: Generation, untrained: Denoiser, *, known: int) -> None:
        """``untrained`` is the denoiser as training would begin it; ``known`` groups are given."""
        self._trained, self._known = trained, known
        self._untrained = without_idle_steps(replace(trained, denoiser=untrained))
        self.seen = frames_of(known, trained.backbone)

    @torch.inference_mode()
    def clips(self, x: Tensor, block: range) -> dict[str, Tensor]:
        """Continuations and controls of ``x`` (B, 3, T, H, W), by kind; ``block`` seeds noise.

        ``KIND/latents`` has a kind's latent frames after the given ones.
        """
        backbone, scale = self._trained.backbone, self._trained.scale
        # Encoded alone, since an encoder that is not causal would leak the future into them.
        given = scale.normalize(backbone.encode(x[:, :, : self.seen]).mean)
        latents = {"reconstruction": backbone.encode(x).mean}
        for kind, generation in (("generated", self._trained), ("untrained", self._untrained)):
            z = generation.latents(block, given, 0, done=lambda _: None)
            latents[kind] = scale.denormalize(z)
        frozen = x[:, :, torch.arange(x.shape[2]).clamp(max=self.seen - 1)]
        latents["decoded_frozen"] = backbone.encode(frozen).mean
        made = {"real": x, "frozen": frozen} | {k: backbone.decode(z) for k, z in latents.items()}
        latents["real"] = latents["reconstruction"]
        future = {f"{kind}/latents": z[:, :, self._known :] for kind, z in latents.items()}
        return {kind: in_8_bits(clip) for kind, clip in made.items()} | future

    @torch.inference_mode()
    def predicted(self, vae: PredictiveVAE, x: Tensor, block: range, *, seed: int) -> Tensor:
        """What a VAE predicts from the same frames, without a denoiser."""
        dropped = vae.backbone.latent_frames(x.shape[2]) - self._known
        noise = vae.draw_pad(x, seed=seed, clips=block)
        return in_8_bits(vae(x, dropped, pad_noise=noise)[0])


class Scorer:
    """Scores each continuation and its controls, and aggregates the scores over clips."""

    def __init__(
        self,
        videos: FVD,
        judges: Judges,
        plugins: PluginScorer,
        *,
        seen: int,
        cache: Path | None,
        psnr_frames: str = "nontrivial",
    ) -> None:
        """``cache`` is the folder for the features of ``SHARED``."""
        self._videos, self._judges, self._seen, self._cache = videos, judges, seen, cache
        self._plugins, self._psnr_frames = plugins, psnr_frames
        self._cached = KnownFeatures(videos, folder=cache, device=distributed.device())

    def rows(self, clips: Mapping[str, Tensor]) -> list[ItemRow]:
        """Measurements, named ``kind/what``, of each clip in batches (B, 3, T, H, W) by kind."""
        real = to_unit(clips["real"])
        columns = {
            "psnr": clip_psnrs(to_unit(clips["reconstruction"]), real, frames=self._psnr_frames)
        }
        columns["step_zero"] = torch.ones(len(real))  # marks rows that follow STEP_ZERO
        flows, tracks = {}, true_tracks(to_uint8(clips["real"]), seen=self._seen)
        for kind in ("real", *PREFIXES):
            future = torch.from_numpy(to_uint8(clips[kind][:, :, self._seen :]))
            found = self._features(future, kind)
            found["error"] = prediction_error(to_unit(clips[kind]), real, self._seen)
            flows[kind] = future_flow(future)
            found["flow_errors"] = flow_errors(flows[kind], flows["real"])
            if tracks and kind != "real":
                found["track_errors"] = track_errors(to_uint8(clips[kind]), tracks)
            columns |= {f"{kind}/{name}": values for name, values in found.items()}
        if "prediction" in clips:
            pairs = zip(to_unit(clips["prediction"]), real, strict=True)
            errors = [moving_errors(a[None], b[None], observed=self._seen) for a, b in pairs]
            columns["moving"] = torch.stack(errors)
            columns |= predicted_flow_errors(clips["prediction"], clips["real"], seen=self._seen)
        return [
            {name: values[i : i + 1].clone() for name, values in columns.items()}
            | self._plugin_row({kind: batch[i : i + 1] for kind, batch in clips.items()})
            for i in range(len(real))
        ]

    def _plugin_row(self, clip: Mapping[str, Tensor]) -> dict[str, Tensor]:
        row: dict[str, Tensor] = {}
        for kind, prefix in (PREFIXES | {"real": REAL}).items():
            video, target = (clip[one][:, :, self._seen :] for one in (kind, "real"))
            z = clip.get(f"{kind}/latents")
            row |= self._plugins.row(video, prefix=prefix, target=target, latents=z)
        return row

    def _features(self, clips: Tensor, kind: str) -> dict[str, Tensor]:
        found, singles = {}, torch.split(clips, 1)
        if kind in SHARED:
            found["i3d"] = torch.cat([self._cached.of(clip) for clip in singles])
        else:
            found["i3d"] = self._videos.features_of(clips)
        if kind in ("real", *JUDGED):
            cache = self._cache if kind in SHARED else None
            rows = [self._judges.row(clip, real=kind == "real", cache=cache) for clip in singles]
            found |= {name: torch.cat([row[name] for row in rows]) for name in rows[0]}
        return found

    def summary(self, rows: Sequence[ItemRow], *, seed: int) -> dict[str, Value]:
        """All metrics, with intervals over clips."""
        real = _of_kind(rows, "real")
        metrics = {"psnr": _mean(torch.cat([row["psnr"] for row in rows]), seed)}
        for kind, prefix in PREFIXES.items():
            made = _of_kind(rows, kind)
            found = {
                "fvd": distance(real["i3d"], made["i3d"], paired=True, seed=seed),
                "future_mse": _mean(made["error"], seed),
                "motion_explained": motion_explained(made["flow_errors"], seed=seed),
            }
            if "track_errors" in made:
                found["displacement_explained"] = motion_explained(made["track_errors"], seed=seed)
            if kind in JUDGED:
                found |= self._judges.distances([real, made], paired=True, seed=seed)
            metrics |= {prefix + name: value for name, value in found.items()}
        if "moving" in rows[0]:
            ratio = pooled_ratio(torch.cat([row["moving"] for row in rows]), seed=seed)
            metrics |= {} if ratio is None else {"moving_error_ratio": ratio}
        return metrics | predicted_motion(rows, seed=seed)


def _of_kind(rows: Sequence[ItemRow], kind: str) -> dict[str, Tensor]:
    """The measurements of one kind that all rows have."""
    names = [name for name in measured_in_all(rows) if name.startswith(f"{kind}/")]
    return {name.partition("/")[2]: torch.cat([row[name] for row in rows]) for name in names}


def _mean(values: Tensor, seed: int) -> Value:
    return Value(value=float(values.double().mean()), interval=mean_interval(values, seed=seed))
