"""Measuring the latents of several VAEs on the same clips, in two passes.

The first pass encodes each clip and stores its latents, so an interrupted analysis can be resumed.
The second measures them as a denoiser would see them: normalised by each channel's mean and
deviation over all clips.
"""

import math
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import batched
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor

from arch.interface import PeerConfig, Posterior
from pvvae import distributed, seeding
from pvvae.data.clip_shape import latent_grid
from pvvae.data.latents.metadata import ChannelStatistics, LatentScale, encoder_digest
from pvvae.data.video.pixels import to_pixels
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.lab.clips import AnalysedClips
from pvvae.lab.flow import Flow, speed
from pvvae.lab.latents.statistics import (
    FactoredCovariance,
    factored_covariance,
    motion_matches,
    motion_of_cells,
    neighbour_cosines,
    time_path,
)
from pvvae.metrics.intervals import jackknife_interval, mean_interval
from pvvae.metrics.latent_statistics import (
    RHOS,
    channel_scatter,
    dct_energy,
    energy_beyond,
    latent_distance,
    on_grid,
    rank_of_scatters,
    ring_spectrum,
    spectrum_facts,
    spectrum_mismatch,
    time_energy,
)
from pvvae.metrics.results import Results, Value
from pvvae.model import PredictiveVAE
from pvvae.pretrained.vae_source import open_vae
from pvvae.run.items import ItemResults, ItemRow
from pvvae.run.progress import progress
from pvvae.training.monitoring.latent_health import ACTIVE, latent_moments

# --- Statistics of one clip

MATCHES = ("activation_pearson", "activation_spearman", "change_pearson", "change_spearman")


@torch.inference_mode()
def encoded(
    vae: PredictiveVAE, frames: Frames, flow: Flow, *, device: torch.device, seed: int, number: int
) -> ItemRow:
    """The first pass over clip ``number``: its latents, their moments, and its motion.

    ``latent`` (c, t, h, w) is drawn from the posterior by ``seed`` and ``number``, since a denoiser
    learns what is drawn. ``sum_mean``, ``sum_square`` (c,) are sums of moments; ``kl`` (c,) is the
    mean KL of each channel's elements; ``motion`` (t - 1, h, w) pixels a frame; ``pixel_energy``
    (h, w) energy of the pixels' frequencies on the latents' grid.
    """
    posterior = vae.backbone.encode(to_pixels(frames).to(device))
    mean, logvar = posterior.mean.float().cpu(), posterior.logvar.float().cpu()
    noise = torch.randn(mean.shape, generator=seeding.torch_generator(seed, "analysis", number))
    sums = ChannelStatistics.of(mean, logvar)
    stride, channels = vae.backbone.stride, mean.shape[1]
    moments = latent_moments(Posterior(mean, logvar))
    motion = motion_of_cells(speed(flow), time=stride.time, space=stride.space)
    energy = dct_energy(on_grid(frames, height=mean.shape[3], width=mean.shape[4]))
    return {
        "latent": Posterior(mean, logvar).sample(noise)[0],
        "sum_mean": sums.sum_mean,
        "sum_square": sums.sum_square,
        "kl": moments[:channels] / moments[channels],
        "motion": torch.from_numpy(motion),
        "pixel_energy": torch.from_numpy(energy),
    }


@dataclass(frozen=True)
class KeptLatents:
    """The results of one VAE's first pass, on disk."""

    kept: ItemResults
    keys: Sequence[int]
    """Key of every clip's row, in the order of the clips."""

    def rows(self, chosen: Iterable[int] | None = None) -> Iterator[ItemRow]:
        """Yield the rows of the chosen clips, or of all."""
        for number in range(len(self.keys)) if chosen is None else chosen:
            yield self.kept.row(self.keys[number])

    def scale(self) -> LatentScale:
        """Mean and deviation of each channel, as they would be handed to Latte.

        A channel that never varies keeps its zeros: its deviation counts as 1.
        """
        total: ChannelStatistics | None = None
        shape: tuple[int, ...] = ()
        for row in self.rows():
            shape = tuple(row["latent"].shape)
            cells = row["latent"][0].numel()
            part = ChannelStatistics(1, cells, row["sum_mean"], row["sum_square"])
            total = part if total is None else total + part
        assert total is not None  # a set of clips is never empty
        c, t, h, w = shape
        deviation = torch.where(total.deviation > 0, total.deviation, 1.0)
        return LatentScale(
            mean=total.mean.tolist(),
            deviation=deviation.tolist(),
            shape=(c, t, h, w),
            classes=(),
            encoder="",
        )

    def batches(
        self, scale: LatentScale, *, chosen: Sequence[int] | None = None, size: int = 16
    ) -> Iterator[Tensor]:
        """Normalised latents (N, c, t, h, w), ``size`` clips at a time.

        Sixteen are ours: 5 MB of latents at paper size, and few calls.
        """
        for rows in batched(self.rows(chosen), size, strict=False):
            yield torch.stack([scale.normalize(row["latent"]) for row in rows])


def looked_at(
    row: ItemRow, scale: LatentScale, *, stride: int, short_side: int
) -> dict[str, Tensor]:
    """The second pass over one clip: the statistics of its normalised latents.

    ``distance`` (t - 1,) LTD; ``matches`` (4,) in the order of ``MATCHES``; ``scatter`` (c c,);
    ``energy``, ``pixel_energy`` (h, w), ``time_energy`` (t,); ``beyond`` and ``pixel_beyond``
    (len(RHOS) + 1,), energy that SEC counts and the whole; ``lds``, ``cds``,
    ``straightness``, ``efficiency`` ().
    """
    z = scale.normalize(row["latent"])
    matches, path = motion_matches(z, row["motion"]), time_path(z[None])
    found = {
        "scatter": channel_scatter(z).flatten(),
        "time_energy": torch.from_numpy(time_energy(z)),
        "distance": latent_distance(z[None])[0],
        "matches": torch.tensor([matches[name] for name in MATCHES], dtype=torch.float64),
        "straightness": path.straightness[0],
        "efficiency": path.efficiency[0],
    }
    for name, energy in (("", dct_energy(z)), ("pixel_", row["pixel_energy"].numpy())):
        beyond = [energy_beyond(energy, rho) for rho in RHOS]
        found[f"{name}energy"] = torch.from_numpy(energy)
        found[f"{name}beyond"] = torch.tensor([*beyond, energy.sum()], dtype=torch.float64)
    near = neighbour_cosines(z[None], stride=stride, short_side=short_side)
    return found | {"lds": near.lds[0], "cds": near.cds[0]}


# --- Statistics over all clips

FEWEST_CLASS_CLIPS = 4
"""Clips that a class must have for a covariance of its own ("Diffusing in the Right Space")."""
SHAPED = "depends on the latent's size: compare with latents of the same size alone"
BY_CHANNELS = "depends on the number of channels: compare with latents of as many alone"
BY_GROUPS = "depends on the number of groups: compare with clips of as many alone"
BY_CELLS = "depends on the grid of cells of a frame: compare with latents of the same alone"
STILL = "clips without any motion, or with the same everywhere, have no correlation"
FEW_CELLS = "too few cells for such pairs"


@dataclass(frozen=True)
class LatentNumbers:
    """A VAE's latent statistics, with intervals over clips, and the data for their plots."""

    metrics: dict[str, Value]
    facts: dict[str, Any]


def latent_numbers(
    kept: KeptLatents,
    labels: Sequence[int | None],
    *,
    stride: int,
    short_side: int,
    seed: int,
    on_clip: Callable[[], None] = lambda: None,
) -> LatentNumbers:
    """Compute all statistics of one VAE's latents.

    Args:
        kept: the results of the first pass.
        labels: class of each clip.
        stride: the VAE's spatial stride.
        short_side: pixels of a frame's shorter side.
        seed: the seed of the confidence intervals.
        on_clip: called after each clip.

    Raises:
        ConfigError: with fewer than two clips.
    """
    scale = kept.scale()
    looks: dict[str, list[Tensor]] = {}
    for row in kept.rows():
        look = looked_at(row, scale, stride=stride, short_side=short_side)
        for name, value in (look | {"kl": row["kl"]}).items():
            looks.setdefault(name, []).append(value)
        on_clip()
    table = {name: torch.stack(values) for name, values in looks.items()}
    covariance = factored_covariance(lambda: kept.batches(scale))
    metrics = (
        _channels(table, seed) | _covariance(covariance) | _within(kept, scale, labels, covariance)
    )
    metrics |= _frequencies(table, seed) | _neighbours(table, seed)
    metrics = _motion(table, seed) | metrics
    facts: dict[str, Any] = {
        "latent_shape": list(scale.shape),
        "scale": {"mean": scale.mean.tolist(), "std": scale.deviation.tolist()},
        "channel_kl": table["kl"].mean(dim=0).tolist(),
        "spectra": _spectra(table, covariance),
        "latent_distance": _distance_facts(table["distance"], seed),
    }
    return LatentNumbers(metrics=metrics, facts=facts)


def _mean(values: Tensor, seed: int, note: str | None = None) -> Value:
    """The mean and interval over clips, ignoring NaN; ``note`` is attached if any is NaN."""
    known = values[~values.isnan()]
    missing = len(values) - len(known)
    told = f"{note} ({missing} of {len(values)} clips)" if missing and note else None
    if not len(known):
        return Value(value=None, note=told)
    mean = math.fsum(known.tolist()) / len(known)
    return Value(value=mean, interval=mean_interval(known, seed=seed), note=told)


def _motion(table: Mapping[str, Tensor], seed: int) -> dict[str, Value]:
    adjacent = table["distance"][:, 0]
    found = {
        "ltd": replace(_mean(adjacent, seed), note=BY_CHANNELS),
        "ltd_median": Value(value=float(np.median(adjacent.numpy())), note=BY_CHANNELS),
    }
    for name, values in zip(MATCHES, table["matches"].T, strict=True):
        found[name] = _mean(values, seed, STILL)
    for name in ("straightness", "efficiency"):
        value = _mean(table[name], seed, "no step to compare")
        found[f"time_{name}"] = replace(value, note=value.note or BY_GROUPS)
    return found


def _distance_facts(distance: Tensor, seed: int) -> dict[str, Any]:
    """Figure 5c and d: LTD of adjacent groups clip by clip, and its growth with the interval."""
    raw = [math.fsum(column.tolist()) / len(distance) for column in distance.T]
    return {
        "raw": raw,
        "normalised": [value / raw[0] if raw[0] else math.nan for value in raw],
        "intervals": [mean_interval(column, seed=seed) for column in distance.T],
        "adjacent": distance[:, 0].tolist(),
    }


def _channels(table: Mapping[str, Tensor], seed: int) -> dict[str, Value]:
    active = int((table["kl"].mean(dim=0) > ACTIVE).sum())
    rank = rank_of_scatters(table["scatter"])
    return {
        "channels_active": Value(value=active),
        "channels_dead": Value(value=table["kl"].shape[1] - active),
        "rank_channels": Value(
            value=rank,
            interval=jackknife_interval(rank, rank_of_scatters, table["scatter"], seed=seed),
            note=BY_CHANNELS,
        ),
    }


def _covariance(found: FactoredCovariance) -> dict[str, Value]:
    return {
        "viv": Value(value=found.viv, interval=found.interval, note=SHAPED),
        "viv_by_size": Value(value=found.by_size, note=SHAPED),
        "rank_space": Value(value=spectrum_facts(found.space)["effective_rank"], note=SHAPED),
        "rank_time": Value(value=spectrum_facts(found.time)["effective_rank"], note=SHAPED),
    }


def _within(
    kept: KeptLatents,
    scale: LatentScale,
    labels: Sequence[int | None],
    whole: FactoredCovariance,
) -> dict[str, Value]:
    """VIV of the clips of one class, mean over classes, and how much variance stays in a class."""
    members: dict[int, list[int]] = {}
    for number, label in enumerate(labels):
        if label is not None:
            members.setdefault(label, []).append(number)
    chosen = [numbers for numbers in members.values() if len(numbers) >= FEWEST_CLASS_CLIPS]
    if len(chosen) < 2:
        return {}

    def of(numbers: list[int]) -> FactoredCovariance:
        return factored_covariance(lambda: kept.batches(scale, chosen=numbers))

    found = [of(numbers) for numbers in chosen]
    count = sum(part.clips for part in found)
    variance = math.fsum(part.variance * part.clips for part in found) / count
    return {
        "viv_within_classes": Value(
            value=math.fsum(part.viv for part in found) / len(found),
            note=f"{len(found)} of {len(members)} classes have {FEWEST_CLASS_CLIPS} clips or "
            f"more; {SHAPED}",
        ),
        "variance_within_classes": Value(value=variance / whole.variance),
    }


def _ratio(column: int) -> Callable[[Tensor], float]:
    def ratio(rows: Tensor) -> float:
        sums = rows.sum(dim=0)
        return float(sums[column] / sums[-1])

    return ratio


def _frequencies(table: Mapping[str, Tensor], seed: int) -> dict[str, Value]:
    found = {}
    for name, rows in (("", table["beyond"]), ("pixel_", table["pixel_beyond"])):
        for column, rho in enumerate(RHOS):
            value = _ratio(column)(rows)
            interval = jackknife_interval(value, _ratio(column), rows, seed=seed)
            found[f"{name}sec_{round(100 * rho)}"] = Value(
                value=value, interval=interval, note=BY_CELLS
            )
    pixels, latents = (table[name].mean(dim=0).numpy() for name in ("pixel_energy", "energy"))
    found["spectrum_mismatch"] = Value(value=spectrum_mismatch(pixels, latents), note=BY_CELLS)
    return found


def _neighbours(table: Mapping[str, Tensor], seed: int) -> dict[str, Value]:
    return {name: _mean(table[name], seed, FEW_CELLS) for name in ("lds", "cds")}


def _spectra(table: Mapping[str, Tensor], covariance: FactoredCovariance) -> dict[str, Any]:
    side = round(table["scatter"].shape[1] ** 0.5)
    channels = torch.linalg.eigvalsh(table["scatter"].mean(dim=0).reshape(side, side))
    return {
        "channels": spectrum_facts(channels.clamp_min(0.0)),
        "space": spectrum_facts(covariance.space),
        "time": spectrum_facts(covariance.time),
        "rings": ring_spectrum(table["energy"].mean(dim=0).numpy()).tolist(),
        "pixel_rings": ring_spectrum(table["pixel_energy"].mean(dim=0).numpy()).tolist(),
        "time_frequencies": table["time_energy"].mean(dim=0).tolist(),
    }


# --- Analysing several VAEs

FILE = "analysis.json"
MEASURED = "measured"
VERSION = 1
"""The version of the cached rows; increase it when their meaning changes."""
PROTOCOL = {
    "latents": "drawn from the posterior; each channel to mean 0 and deviation 1 over all clips",
    "distances": "LDS and CDS on the scale of a frame whose shorter side is 256",
    "covariance": "time x space x channels, 5 rounds of flip-flop; intervals by a jackknife over "
    "20 blocks of clips with the whitening of all",
}

Sources = Mapping[str, str | PeerConfig]
"""By label, the run folder of a VAE stage, or a peer with weights."""


@dataclass(frozen=True)
class AnalysedVAE:
    """One VAE's analysis results, with the cached latents from which pictures are drawn."""

    label: str
    results: Results
    kept: KeptLatents
    stride: tuple[int, int]


def analyse_latents(sources: Sources, clips: AnalysedClips, out: Path) -> list[AnalysedVAE]:
    """Encode every clip by every VAE, and write OUT/analysis.json.

    What is kept of each clip stays in OUT/measured until :func:`forget`; a later start with the
    same encoders and clips uses it.

    Raises:
        ConfigError: if a VAE cannot be loaded or rejects such clips, its latents are not finite,
            or a file cannot be written.
    """
    found = []
    for label, source in sources.items():
        found.append(_analyse(label, source, clips, out))
    plain = {one.label: one.results.plain() for one in found}
    paths = {label: source for label, source in sources.items() if isinstance(source, str)}
    write_json(out / FILE, {"kind": "latents", "runs": plain, "sources": paths})
    return found


def forget(out: Path) -> None:
    """Delete the per-clip cache, once all results are written."""
    ItemResults(out / MEASURED, remember=False).discard()


def _analyse(label: str, source: str | PeerConfig, clips: AnalysedClips, out: Path) -> AnalysedVAE:
    began = time.monotonic()
    vae = open_vae(source).to(distributed.device())
    q = clips.question
    latent_grid(vae.backbone, clip=(q.frames, q.height, q.width), where=label)
    kept = ItemResults(out / MEASURED, remember=False)
    digest, seed = encoder_digest(vae.backbone.encoder), clips.question.seed
    how: list[int | str] = [
        VERSION,
        digest,
        str(clips.protocol()["flow"]),
        str(clips.protocol()["size"]),
        seed,
    ]
    keys = [
        seeding.key("latents", *how, chosen.sha256, n)
        for n, chosen in enumerate(clips.drawn.chosen)
    ]
    looked = KeptLatents(kept, keys)
    done = sum(map(kept.has, keys))
    with progress(f"{label}: encoding", len(keys), start=done) as bar:
        for number, key in enumerate(keys):
            if kept.has(key):
                continue
            frames = clips.frames(number)
            flow = clips.flow(number, frames)
            row = encoded(vae, frames, flow, device=distributed.device(), seed=seed, number=number)
            if not row["latent"].isfinite().all():
                raise ConfigError(
                    f"{label}: the latents of {clips.title(number)} are infinite or "
                    "undefined, so this VAE is broken; use an earlier checkpoint"
                )
            kept.keep(key, row)
            bar.update()
    stride = vae.backbone.stride
    with progress(f"{label}: looking", len(keys)) as bar:
        numbers = latent_numbers(
            looked,
            [clips.label(n) for n in range(len(clips))],
            stride=stride.space,
            short_side=min(clips.question.height, clips.question.width),
            seed=seed,
            on_clip=bar.update,
        )
    facts: dict[str, Any] = {"latent": vae.backbone.latent_config, "encoder": digest}
    results = Results(
        metrics=numbers.metrics,
        protocol=clips.protocol() | PROTOCOL,
        counts={"clips": len(clips), "skipped": len(clips.drawn.skipped)},
        seeds={"clips": seed, "posterior": seed, "intervals": seed},
        facts=facts | numbers.facts,
        times={"seconds": time.monotonic() - began},
    )
    return AnalysedVAE(label, results, looked, (stride.time, stride.space))


def opened(sources: Mapping[str, str | PeerConfig], label: str) -> PredictiveVAE:
    """The VAE of a label, on this process's device."""
    return open_vae(sources[label]).to(distributed.device())
