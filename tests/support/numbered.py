"""Videos whose frames show their own number, readable after scaling, cropping and mirroring."""

from pathlib import Path

import numpy as np

from pvvae.data.video.video import write_video

BITS = 16
"""Horizontal stripes: ten for the frame's number, and six for the video's."""


def write_numbered(folder, lengths, *, fps=30, size=(64, 96)):
    height, width = size
    for video, length in enumerate(lengths):
        bits = ((video << 10) + np.arange(length))[:, None] >> np.arange(BITS) & 1
        rows = (48 + 160 * bits).astype(np.uint8).repeat(height // BITS, axis=1)
        frames = np.broadcast_to(rows[:, :, None, None], (length, height, width, 3))
        write_video(Path(folder, f"{video}.mp4"), frames.copy(), fps=fps)


def numbers_in(clip):
    """The video and the frame numbers of a clip (T, H, W, 3)."""
    stripes = np.asarray(clip).reshape(len(clip), BITS, -1).mean(axis=2)
    videos, frames = divmod((stripes > 128) @ (1 << np.arange(BITS)), 1 << 10)
    (video,) = set(videos.tolist())
    return video, tuple(frames.tolist())
