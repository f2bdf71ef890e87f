"""Sampling long videos window by window, each conditioned on the end of the previous one.

A window is generated given its first groups (``rectified_flow.continuing``). These come from
encoding the last frames of the video so far, so every window starts with a one-frame group, like
the training clips. The VAE's error in that round trip would add up over the windows, so it is
measured and subtracted. The paper generates only single clips; rollouts are our addition.
"""

from collections.abc import Callable, Sequence

import torch
from torch import Tensor

from arch.interface import Backbone
from pvvae.data.clip_shape import latent_grid
from pvvae.data.latents.metadata import LatentScale
from pvvae.errors import ConfigError
from pvvae.metrics.i3d import MIN_FRAMES
from pvvae.pretrained.generator_files import GeneratorFacts

MOST_PIXELS = 4096 * 4096
"""The most pixels in a sample's frame. Ours: twice a 4K frame, and 256 times the paper's."""

Denoise = Callable[[Tensor | None, int], Tensor]
"""(known (B, c, k, h, w) or None, window index) -> (B, c, t, h, w), both normalised."""


def check_window(known: int, *, groups: int) -> None:
    """Check that a window has at least one given group and one to generate.

    Raises:
        ConfigError: naming the valid range.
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
    """Latent shape (c, t, h, w) of one window. Sizes that are None default to the training clips'.

    Raises:
        ConfigError: for a length or size that the backbone cannot encode, or an invalid ``known``.
    """
    c, t, h, w = latents.shape
    size = height or h * backbone.stride.space, width or w * backbone.stride.space
    check_frame(*size)
    grid = latent_grid(backbone, clip=(frames or frames_of(t, backbone), *size))
    if not known:
        return c, *grid
    check_window(known, groups=t)
    return c, t, *grid[1:]


def check_frame(height: int, width: int) -> None:
    """Raise ConfigError if samples of this size have more than ``MOST_PIXELS`` a frame."""
    if height * width > MOST_PIXELS:
        raise ConfigError(
            f"height and width: {height} x {width} is too large; a sample's frame has at most "
            f"4096 x 4096 = {MOST_PIXELS:,} pixels"
        )


def check_room(frames: int, *, given: int) -> None:
    """Raise ConfigError unless a video of ``frames`` is longer than its given beginning."""
    if frames <= given:
        raise ConfigError(
            f"frames: {frames} leave nothing to generate after the {given} that are given; ask "
            "for more frames, or a smaller known"
        )


def default_known(facts: GeneratorFacts, *, first: bool, frames: int | None) -> int:
    """Default number of given groups: two, the fewest that show motion, or the nearest it learned.

    0 if there is no ``first`` to continue, unless ``frames`` is set and the generator can roll out.
    """
    rolls_out = first or (frames is not None and facts.history > 0)
    learned = facts.history_groups or range(1, max(2, facts.shape[1]))
    return min(learned, key=lambda count: (abs(count - 2), -count)) if rolls_out else 0


def learned_groups(groups: int, learned: Sequence[int] | None) -> int:
    """The largest number in ``learned`` that is at most ``groups``; ``groups`` if there is none."""
    return max((count for count in learned or () if count <= groups), default=groups)


def roll_out(
    backbone: Backbone,
    latents: LatentScale,
    denoise: Denoise,
    *,
    frames: int,
    known: int,
    first: Tensor | None = None,
    learned: Sequence[int] | None = None,
) -> Tensor:
    """A video (B, 3, frames, H, W), generated window by window.

    Args:
        backbone: decodes each window, and encodes the frames that the next one is given.
        latents: the normalisation that the denoiser was trained with.
        denoise: generates a window.
        frames: length of the whole video.
        known: number of groups that each window is given.
        first: initial frames (B, 3, T, H, W), of at most ``known`` groups.
        learned: the numbers of groups that the denoiser was given in training; None for any.
    """
    video = first
    window = 0
    while video is None or video.shape[2] < frames:
        given, taken = None, 0
        if video is not None:
            groups = min(known, 1 + (video.shape[2] - 1) // backbone.stride.time)
            taken = frames_of(learned_groups(groups, learned), backbone)
            z = backbone.encode(video[:, :, -taken:]).mean
            if window:  # these frames were decoded, so they carry the error of a round trip
                z = 2 * z - backbone.encode(backbone.decode(z)).mean
            given = latents.normalize(z)
        made = backbone.decode(latents.denormalize(denoise(given, window))).clamp(-1.0, 1.0)
        video = made if video is None else torch.cat([video, made[:, :, taken:]], dim=2)
        window += 1
    return video[:, :, :frames]
