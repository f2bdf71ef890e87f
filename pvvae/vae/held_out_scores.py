"""Validation scores beyond pixel errors: statistics of the latents, and the predicted motion."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from statistics import fmean

import torch
from torch import Tensor

from arch.interface import Posterior
from pvvae.data.latents.metadata import ChannelStatistics, LatentScale
from pvvae.data.video.pixels import to_uint8
from pvvae.distributed.micro_batches import map_over_sp_groups
from pvvae.metrics.latent_statistics import (
    RHOS,
    channel_scatter,
    dct_energy,
    energy_beyond,
    latent_distance,
    rank_of_scatters,
)
from pvvae.metrics.motion import FLOW_END, future_flow_errors
from pvvae.metrics.tracks import track_errors, true_tracks
from pvvae.model import PredictiveVAE
from pvvae.run.folder import is_in_overfitting_test, read_metrics

# --- Statistics of the latents


@dataclass(frozen=True)
class _ClipStatistics:
    """One clip's contribution to the statistics of the normalised latents."""

    scatter: Tensor
    beyond: float
    energy: float
    distance: float | None


@dataclass
class HeldOutLatents:
    """Latents of the clips that this process has validated."""

    _mine: dict[int, Posterior] = field(default_factory=dict)

    def keep(self, index: int, mean: Tensor, logvar: Tensor) -> None:
        """Store the posterior mean and log-variance (1, c, t, h, w) of one clip."""
        self._mine[index] = Posterior(mean.float().cpu(), logvar.float().cpu())

    def numbers(
        self, count: int, *, sp_size: int, places: Sequence[int] | None = None
    ) -> dict[str, float]:
        """Statistics over ``count`` clips, or over those at ``places``; a collective call.

        Every channel of the posterior means is brought to the scale that Latte would see.
        ``latent_rank``: effective rank over channels; ``latent_sec``: SEC at rho = 0.25;
        ``latent_ltd``: LTD between adjacent groups, of video alone. NaN where latents are not
        finite: that must not end a run.
        """
        parts = map_over_sp_groups(
            count,
            lambda i: ChannelStatistics.of(self._mine[i].mean, self._mine[i].logvar),
            sp_size=sp_size,
        )
        places = places or range(count)
        total = parts[places[0]]
        for place in places[1:]:
            total = total + parts[place]
        # Collapsed or NaN latents must still give statistics: those of zeros, or NaN.
        deviation = torch.where(total.deviation > 0, total.deviation, 1.0)
        scale = LatentScale(
            mean=total.mean.tolist(),
            deviation=deviation.tolist(),
            shape=(len(deviation), 1, 1, 1),
            classes=(),
            encoder="",
        )
        clips = map_over_sp_groups(count, lambda i: self._statistics(i, scale), sp_size=sp_size)
        clips = [clips[place] for place in places]
        scatters = torch.stack([clip.scatter for clip in clips])
        energy = sum(clip.energy for clip in clips)
        found = {
            "latent_rank": rank_of_scatters(scatters) if scatters.isfinite().all() else torch.nan,
            "latent_sec": sum(clip.beyond for clip in clips) / energy if energy else torch.nan,
        }
        distances = [clip.distance for clip in clips if clip.distance is not None]
        return found | ({"latent_ltd": fmean(distances)} if distances else {})

    def _statistics(self, index: int, scale: LatentScale) -> _ClipStatistics:
        z = scale.normalize(self._mine[index].mean)
        energy = dct_energy(z)
        return _ClipStatistics(
            scatter=channel_scatter(z[0]).flatten(),
            beyond=energy_beyond(energy, RHOS[0]),
            energy=float(energy.sum()),
            distance=float(latent_distance(z)[0, 0]) if z.shape[2] > 1 else None,
        )


# --- Predicted motion, measured as in evaluations

EXPLAINED, FROZEN = "predicted_motion_explained", "frozen_motion_explained"
FLOW_ERROR, FLOW_LENGTH = "flow_error", "flow_length"
"""A clip's sums over its moving pixels: the prediction's endpoint error, and the true motion."""
TRACKED, FROZEN_TRACKED = "predicted_displacement_explained", "frozen_displacement_explained"
TRACK_ERROR, TRACK_LENGTH = "track_error", "track_length"
"""A clip's means over its tracked points: the error of position, and the true displacement."""
POSITION, FROZEN_POSITION = "position_error", "frozen_position_error"


def motion_sums(predicted: Tensor, x: Tensor, *, seen: int) -> dict[str, float]:
    """A clip's errors and lengths of flow and tracks, if enough frames follow the ``seen`` ones.

    ``predicted`` and ``x`` are (1, 3, T, H, W).
    """
    made, real = (to_uint8(clip.nan_to_num(nan=0.0)) for clip in (predicted, x))
    sums: dict[str, float] = {}
    errors = future_flow_errors(*(torch.from_numpy(clip[:, seen:]) for clip in (made, real)))
    if errors is not None:
        sums[FLOW_ERROR], sums[FLOW_LENGTH] = errors[0].tolist()
    if truth := true_tracks(real, seen=seen):
        sums[TRACK_ERROR], sums[TRACK_LENGTH] = track_errors(made, truth)[0].tolist()
    return sums


def position_errors(vae: PredictiveVAE, x: Tensor, *, seed: int, number: int) -> dict[str, float]:
    """The ball's position error in a clip (1, 3, T, H, W), for the prediction and a frozen frame.

    The VAE sees the fewest groups that hold five frames. The result is empty if no frame follows
    them. ``seed`` and the clip's ``number`` decide the noise of a Gaussian pad.
    """
    from pvvae.toy.tracking import OBSERVED, position_error  # real videos never need it

    stride, frames = vae.backbone.stride.time, x.shape[2]
    dropped = (frames - OBSERVED) // stride
    if dropped < 1:
        return {}
    seen, noise = frames - dropped * stride, vae.draw_pad(x, seed=seed, clips=[number])
    predicted = to_uint8(vae(x, dropped, pad_noise=noise)[0].float().nan_to_num(nan=0.0))[0]
    clip = to_uint8(x.float())[0]
    return {
        POSITION: position_error(predicted, clip, seen=seen),
        FROZEN_POSITION: position_error(clip[[seen - 1] * frames], clip, seen=seen),
    }


def with_motion_explained(means: Mapping[str, float]) -> dict[str, float]:
    """Replace the errors and lengths by the shares that are explained, if anything moves."""
    found = dict(means)
    for sums, score, frozen in (
        ((TRACK_ERROR, TRACK_LENGTH), TRACKED, FROZEN_TRACKED),
        ((FLOW_ERROR, FLOW_LENGTH), EXPLAINED, FROZEN),
    ):
        error, length = (found.pop(name, 0.0) for name in sums)
        if length:  # a frozen frame's error is the true length, so its score is 0
            found |= {score: 1 - error / length, frozen: 0.0}
    return found


def motion_line(values: Mapping[str, float], *, run: Path, step: int, withheld: int) -> str | None:
    """The console message on predicted motion, for a validation that predicts ``withheld`` frames.

    Why there is no score is said only at step 0. Later steps read that step's score from ``run``.
    """
    if is_in_overfitting_test(run):
        return None
    if POSITION in values:
        return (
            f"validation at step {step:,}: PSNR {values['psnr']:.1f} dB, and the predicted ball "
            f"errs by {values[POSITION]:.2f} pixels (frozen frame: {values[FROZEN_POSITION]:.2f})"
        )
    if name := next((one for one in (TRACKED, EXPLAINED) if one in values), None):
        what = "the moving points' displacement" if name == TRACKED else "the motion"
        lines = read_metrics(run, "held_out") if step else []
        start = [line[name] for line in lines if line["step"] == 0 and name in line]
        beside = f"step 0: {start[0]:z.2f}, " if start else ""
        return (
            f"validation at step {step:,}: PSNR {values['psnr']:.1f} dB, and the prediction "
            f"explains {values[name]:z.2f} of {what} ({beside}frozen frame: 0)"
        )
    if step:
        return None
    why = (
        f"it needs {FLOW_END + 1} withheld frames, and held_out.frames leaves {withheld}"
        if withheld <= FLOW_END
        else "nothing moves in the held-out clips"
    )
    return f"validation does not measure the motion that the prediction explains: {why}"
