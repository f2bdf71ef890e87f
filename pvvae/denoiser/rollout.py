"""Sampling long videos window by window, each conditioned on the end of the last.

A window is generated given its first groups (``rectified_flow.continuing``). They are the last
frames of what there is, encoded anew: so every window begins as clips in training did, with a group
of one frame, whatever the length of the video. The paper generates single clips; this is ours.
"""

from collections.abc import Callable

import torch
from torch import Tensor

from arch.interface import Backbone
from pvvae.data.clip_shape import latent_grid
from pvvae.data.latent_scale import LatentScale
from pvvae.errors import ConfigError
from pvvae.metrics.i3d import MIN_FRAMES
from pvvae.pretrained.generator_facts import GeneratorFacts

Denoise = Callable[[Tensor | None, int], Tensor]
"""(known (B, c, k, h, w) or None, number of the window) -> (B, c, t, h, w), both normalised."""


def check_window(known: int, *, groups: int) -> None:
    """Refuse a window that takes over nothing, or leaves nothing to generate.

    Raises:
        ConfigError: in one line.
    """
    if not 0 < known < groups:
        raise ConfigError(
            f"known: videos of {groups} groups of frames can continue 1 to {groups - 1} of them, "
            f"got {known}"
        )


def check_continued(known: int, backbone: Backbone, *, groups: int, key: str = "known") -> None:
    """Raise ConfigError unless the frames after ``known`` groups are enough for FVD."""
    if (left := max(groups - known, 0) * backbone.stride.time) < MIN_FRAMES:
        raise ConfigError(
            f"{key}: {known} of {groups} groups leave {left} frames, and FVD needs {MIN_FRAMES}; "
            "give fewer groups, or train on longer clips"
        )


def frames_of(groups: int, backbone: Backbone) -> int:
    """Number of frames in the first ``groups`` groups."""
    return 1 + (groups - 1) * backbone.stride.time


def window_shape(
    backbone: Backbone,
    latents: LatentScale,
    *,
    frames: int | None,
    height: int | None,
    width: int | None,
    known: int,
) -> tuple[int, int, int, int]:
    """(c, t, h, w) of what is generated at once; None stands for the size of the training clips.

    Raises:
        ConfigError: for a length or a size that the backbone does not have, or a wrong ``known``.
    """
    c, t, h, w = latents.shape
    size = height or h * backbone.stride.space, width or w * backbone.stride.space
    grid = latent_grid(backbone, clip=(frames or frames_of(t, backbone), *size))
    if not known:
        return c, *grid
    check_window(known, groups=t)
    return c, t, *grid[1:]


def check_room(frames: int, *, given: int) -> None:
    """Raise ConfigError unless a video of ``frames`` is longer than its given beginning."""
    if frames <= given:
        raise ConfigError(
            f"frames: {frames} leave nothing to generate after the {given} that are given; ask "
            "for more frames, or a smaller known"
        )


def default_known(facts: GeneratorFacts, *, first: bool, frames: int | None) -> int:
    """Groups to condition on unless the user says. Ours: two are the fewest that show motion.

    0 without a ``first`` to continue, unless a length is asked of a generator that can roll out.
    """
    rolls_out = first or (frames is not None and facts.history > 0)
    return max(1, min(2, facts.shape[1] - 1)) if rolls_out else 0


def roll_out(
    backbone: Backbone,
    latents: LatentScale,
    denoise: Denoise,
    *,
    frames: int,
    known: int,
    first: Tensor | None = None,
) -> Tensor:
    """A video (B, 3, frames, H, W), generated window by window.

    Args:
        backbone: decodes, and encodes what a window goes on from.
        latents: whose scale the denoiser knows.
        denoise: generates a window.
        frames: of the whole video.
        known: groups that a window takes over.
        first: frames (B, 3, T, H, W) that the video begins with, of ``known`` groups or fewer.
    """
    seen = frames_of(known, backbone)
    video = first
    window = 0
    while video is None or video.shape[2] < frames:
        given, taken = None, 0
        if video is not None:
            taken = min(seen, video.shape[2])
            given = latents.normalize(backbone.encode(video[:, :, -taken:]).mean)
        made = backbone.decode(latents.denormalize(denoise(given, window))).clamp(-1.0, 1.0)
        video = made if video is None else torch.cat([video, made[:, :, taken:]], dim=2)
        window += 1
    return video[:, :, :frames]
