"""Pictures of latents: their principal components as colours or decoded, and their trajectories."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Literal

import numpy as np
import torch
from numpy.typing import NDArray
from PIL import Image
from torch import Tensor

from pvvae import distributed
from pvvae.data.latents.metadata import LatentScale
from pvvae.data.video.pixels import to_uint8
from pvvae.data.video.video import SAMPLE_FPS, Frames, write_video
from pvvae.errors import ConfigError
from pvvae.files import write_atomic
from pvvae.lab.clips import AnalysedClips
from pvvae.lab.flow import in_colours, speed
from pvvae.lab.latents.analysis import AnalysedVAE, Sources, opened
from pvvae.model import PredictiveVAE
from pvvae.pages import film
from pvvae.pages.svg import INK, small_plot, stand_in, svg_of

# --- Principal components as colours

RgbImages = NDArray[np.uint8]
EDGES = (2.0, 98.0)
"""Percentiles of a component that become 0 and 255. Ours: a few outliers would grey the rest."""


@dataclass(frozen=True)
class ColourBasis:
    """A map from three principal components of latents to RGB (Figures 1c and 4).

    The paper shows "the top three principal components as RGB images" (section 4.3), not how they
    are scaled. Public code (SpectrumMatching, ``latent_analysis.py``) fits one basis for each model
    on 64 images and stretches each image by its own smallest and largest value; here limits belong
    to the basis, so that a colour means the same latent in every picture that is painted with it.
    """

    centre: NDArray[np.float64]
    """The mean latent (c,), which is subtracted before projection."""
    axes: NDArray[np.float64]
    """(c, 3) directions of the largest variance, at right angles; zeros beyond c."""
    low: NDArray[np.float64]
    """(3,) value of each component that is shown as 0."""
    high: NDArray[np.float64]
    """(3,) value of each component that is shown as 255."""
    share: float
    """Part of the variance that the three components hold."""

    def paint(self, latents: NDArray[np.float32], *, stride: tuple[int, int] = (1, 1)) -> RgbImages:
        """Draw latents (c, t, h, w) as frames (T, H, W, 3); similar latents get similar colours.

        Args:
            latents: one clip's latents, of any length and size.
            stride: the temporal and spatial strides; the first latent frame stays one frame.
        """
        time, space = stride
        parts = self.axes.T @ (_cells(latents) - self.centre[:, None])  # (3, t h w)
        span = np.maximum(self.high - self.low, 1e-12)[:, None]
        levels = ((parts - self.low[:, None]) / span).clip(0, 1) * 255
        picture = levels.round().astype(np.uint8).reshape(3, *latents.shape[1:])
        groups = picture.transpose(1, 2, 3, 0).repeat(space, axis=1).repeat(space, axis=2)
        frames: RgbImages = np.concatenate([groups[:1], groups[1:].repeat(time, axis=0)])
        return frames


def colour_basis(clips: Sequence[NDArray[np.float32]]) -> ColourBasis:
    """Fit a PCA colour basis to clips' latents (c, t, h, w), of any lengths and sizes.

    Clips of several runs share one basis where the runs have as many channels; where they do not,
    give each run its own. The sign of a component is that of its largest coefficient.
    """
    cells = np.concatenate([_cells(latents) for latents in clips], axis=1)  # (c, N)
    centre = cells.mean(axis=1)
    centred = cells - centre[:, None]
    found, variances, _ = np.linalg.svd(centred @ centred.T)
    axes = found[:, :3]
    largest = np.abs(axes).argmax(axis=0)
    axes = axes * np.sign(axes[largest, range(axes.shape[1])])  # else the library decides the sign
    axes = np.pad(axes, ((0, 0), (0, 3 - axes.shape[1])))
    low, high = np.percentile(axes.T @ centred, EDGES, axis=1)
    whole = float(variances.sum())
    share = float(variances[:3].sum()) / whole if whole else 1.0
    return ColourBasis(centre=centre, axes=axes, low=low, high=high, share=share)


def _cells(latents: NDArray[np.float32]) -> NDArray[np.float64]:
    return latents.reshape(len(latents), -1).astype(np.float64)  # (c, t h w)


# --- Decoding single components

DecodeLatents = Callable[[Tensor], Tensor]
"""Latents (1, c, t, h, w) to pixels (1, C, T, H, W)."""


@dataclass(frozen=True)
class Response:
    """Pixels (C, T, H, W) that one component adds to a clip."""

    content: Tensor
    """The contribution of the component's mean over time at each cell."""
    motion: Tensor
    """The contribution of its variation around that mean."""


@torch.inference_mode()
def responses(decode: DecodeLatents, z: Tensor, axes: Tensor) -> tuple[Tensor, list[Response]]:
    """Decode a clip, and measure the effect of each component's static and varying parts.

    Args:
        decode: takes one clip at a time, so that memory does not grow with the components.
        z: latents (c, t, h, w), every channel with mean 0 over many clips.
        axes: (c, K) directions of length 1, one for each component.

    Returns:
        Pixels (C, T, H, W), and a response for each component. Of a decoder that is linear, the two
        parts of all components of a basis add up to what it makes of ``z``.
    """
    whole = decode(z[None])[0]

    def lost(axis: Tensor, part: Tensor) -> Tensor:
        """The pixel change due to ``part`` (t, h, w) of the component along ``axis`` (c,)."""
        return whole - decode((z - axis[:, None, None, None] * part)[None])[0]

    found = []
    for axis in axes.T:
        amount = torch.einsum("c,cthw->thw", axis, z)
        still = amount.mean(dim=0, keepdim=True).expand_as(amount)
        found.append(Response(content=lost(axis, still), motion=lost(axis, amount - still)))
    return whole, found


# --- Clips beside their flow and latents

Basis = Literal["own", "shared"]
FITTED = 64
"""Clips that a basis is fitted on; as many images as Spectrum Matching's ``latent_analysis.py``."""
FAST = 99.0
"""Percentile of a clip's speeds that has full colour. Ours: one wild vector would pale the rest."""


@dataclass(frozen=True)
class Picture:
    """A clip and its visualisations, shown side by side, all (T, H, W, 3)."""

    title: str
    columns: Mapping[str, Frames]
    """By caption: the clip, its flow, and every VAE's latents."""

    @property
    def film(self) -> Frames:
        """All columns side by side in one video."""
        return film.beside([film.enlarged(clip) for clip in self.columns.values()])

    @property
    def stills(self) -> tuple[int, int]:
        """Two frames that are not adjacent, as Figure 4 shows: at a third and at the end."""
        count = len(next(iter(self.columns.values())))
        return count // 3, count - 1


def pictures(
    found: Sequence[AnalysedVAE], clips: AnalysedClips, *, shown: int, basis: Basis
) -> list[Picture]:
    """Draw each of the first ``shown`` clips beside its flow and every VAE's latents.

    Raises:
        ConfigError: if a shared basis is asked for latents of different channels.
    """
    bases = bases_of(found, shared=basis == "shared")
    made = []
    for number in range(min(shown, len(clips))):
        frames = clips.frames(number)
        columns = {"clip": frames, "flow": flow_picture(clips, number, frames)}
        for one in found:
            z = normalised(one, [number])[0]
            columns[one.label] = bases[one.label].paint(z, stride=one.stride)
        made.append(Picture(clips.title(number), columns))
    return made


def flow_picture(clips: AnalysedClips, number: int, frames: Frames) -> Frames:
    """A clip's flow in colours (T, H, W, 3); the last picture is repeated to fill T frames."""
    flow = clips.flow(number, frames)
    fastest = float(np.percentile(speed(flow), FAST))
    made = in_colours(flow, fastest=fastest)
    return np.concatenate([made, made[-1:]])


def write_pictures(made: Sequence[Picture], folder: Path, *, prefix: str = "") -> None:
    """Every picture as FOLDER/NN.mp4, and its stills as FOLDER/NN_FRAME.png, after ``prefix``.

    Raises:
        ConfigError: if the disk is full or refuses.
    """
    if not distributed.is_main():
        return
    for number, picture in enumerate(made):
        write_video(folder / f"{prefix}{number:02d}.mp4", picture.film, fps=SAMPLE_FPS)
        for still in picture.stills:
            image = Image.fromarray(np.ascontiguousarray(picture.film[still]))
            name = f"{prefix}{number:02d}_{still + 1}.png"
            write_atomic(folder / name, partial(image.save, format="PNG"))


def bases_of(found: Sequence[AnalysedVAE], *, shared: bool) -> dict[str, ColourBasis]:
    """The colour basis of each VAE, by label.

    Raises:
        ConfigError: if one is to be shared by latents of different channels.
    """
    fitted = {one.label: normalised(one, range(min(FITTED, len(one.kept.keys)))) for one in found}
    if not shared:
        return {label: colour_basis(latents) for label, latents in fitted.items()}
    channels = {latents[0].shape[0] for latents in fitted.values()}
    if len(channels) > 1:
        raise ConfigError(
            f"--basis shared: the latents have {', '.join(map(str, sorted(channels)))} channels; "
            "give each its own"
        )
    one_for_all = colour_basis([z for latents in fitted.values() for z in latents])
    return dict.fromkeys(fitted, one_for_all)


def normalised(one: AnalysedVAE, chosen: Sequence[int]) -> list[np.ndarray]:
    """Latents (c, t, h, w) of some clips, each channel with mean 0 and deviation 1."""
    facts = one.results.facts
    c, t, h, w = facts["latent_shape"]
    scale = LatentScale(
        mean=facts["scale"]["mean"],
        deviation=facts["scale"]["std"],
        shape=(c, t, h, w),
        classes=(),
        encoder="",
    )
    return [scale.normalize(row["latent"]).numpy() for row in one.kept.rows(chosen)]


# --- Clips beside decoded components

COMPONENT_CLIPS = 2
"""Clips shown of each VAE. Ours: every one is decoded seven times."""
GAIN = 2.0
"""The factor that amplifies differences for display. Ours: the largest span half of the range."""


def component_pictures(
    found: Sequence[AnalysedVAE],
    sources: Sources,
    clips: AnalysedClips,
    *,
    shown: int,
    basis: Basis,
) -> list[Picture]:
    """Draw each VAE's reconstructions beside its top three principal components, decoded.

    Raises:
        ConfigError: if a VAE can no longer be loaded.
    """
    bases, made = bases_of(found, shared=basis == "shared"), []
    for one in found:
        decode = partial(_decoded, opened(sources, one.label), one.kept.scale())
        axes = torch.from_numpy(bases[one.label].axes).float()
        axes = axes[:, axes.abs().sum(dim=0) > 0]  # latents of fewer channels have fewer
        for number in range(min(shown, COMPONENT_CLIPS, len(clips))):
            z = torch.from_numpy(normalised(one, [number])[0])
            whole, parts = responses(decode, z, axes)
            columns = {f"{one.label}, rebuilt": to_uint8(whole[None])[0]}
            for place, part in enumerate(parts, start=1):
                for what, change in (("content", part.content), ("motion", part.motion)):
                    columns[f"{place}, {what}: {_strength(change):z.1f}"] = _on_grey(change)
            made.append(Picture(f"{one.label}: {clips.title(number)}", columns))
    return made


def _decoded(vae: PredictiveVAE, scale: LatentScale, z: Tensor) -> Tensor:
    """Normalised latents as pixels, on the CPU."""
    return vae.backbone.decode(scale.denormalize(z).to(distributed.device())).cpu()


def _strength(change: Tensor) -> float:
    """Root mean square in levels of 255; pixels are in [-1, 1]."""
    return float(change.square().mean().sqrt()) * 127.5


def _on_grey(change: Tensor) -> Frames:
    """Draw a pixel difference (C, T, H, W), amplified, as frames (T, H, W, 3); zero is grey."""
    shown: Frames = to_uint8((GAIN * change)[None])[0]
    return np.ascontiguousarray(shown)


# --- Trajectories

TRAJECTORY_CLIP = 0
"""Number of the clip that is drawn."""


def trajectory_plot(found: Sequence[AnalysedVAE]) -> str:
    """Plot one clip's trajectory for each VAE in its principal plane, starting at a large dot."""
    with small_plot("trajectory") as axes:
        for colour, one in enumerate(found):
            x, y = trajectory(normalised(one, [TRAJECTORY_CLIP])[0]).T
            ink = stand_in(colour % 6)
            axes.plot(x, y, color=ink, linewidth=1.4, marker="o", markersize=3)
            axes.plot(x[:1], y[:1], color=ink, marker="o", markersize=7)
        axes.set_aspect("equal", adjustable="datalim")
        axes.set_xlabel("widest direction", color=INK, labelpad=2)
        return svg_of(axes.figure, "trajectory")


def trajectory(latents: NDArray[np.float32]) -> NDArray[np.float64]:
    """Project a clip's latent frames (c, t, h, w) onto their top two principal axes, as (t, 2).

    Distances are root mean squares over a group's elements, so that latents of any size compare;
    the signs are chosen so that it begins where neither is negative.
    """
    groups = latents.swapaxes(0, 1).reshape(latents.shape[1], -1).astype(np.float64)
    centred = groups - groups.mean(axis=0)
    left, sizes, _ = np.linalg.svd(centred, full_matrices=False)
    places = np.zeros((len(groups), 2))
    known = min(2, len(sizes))
    places[:, :known] = (left * sizes)[:, :known] / np.sqrt(groups.shape[1])
    found: NDArray[np.float64] = places * np.where(places[0] < 0, -1.0, 1.0)
    return found
