"""One speed out of recordings of any rate."""

from fractions import Fraction
from pathlib import Path

import numpy as np
import pytest

from pvvae.data.prepare.pack import pack
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError

VARIABLE = [Fraction(n, 100) for n in (0, 3, 10, 14, 20, 24, 30, 41, 50, 52, 60, 70, 80, 84, 90)]


def shards(folder: Path, *, fps: float, frames: int, store: str, times=None) -> ShardIndex:
    """A video whose frame n is of level 8 n."""
    (folder / "videos").mkdir()
    levels = 8 * np.arange(frames, dtype=np.uint8)[:, None, None, None]
    clip = levels + np.zeros((frames, 32, 32, 3), np.uint8)
    write_video(folder / "videos" / "a.mp4", clip, fps=fps, times=times)
    pack(folder / "videos", folder / "out", frames=frames, short_side=32, store=store)
    return ShardIndex.open(folder / "out")


def numbers(clip: np.ndarray) -> list[int]:
    """Which frames these are."""
    return [round(float(frame.mean()) / 8) for frame in clip]


@pytest.mark.parametrize("store", ["frames", "file"])
@pytest.mark.parametrize(
    ("fps", "expected"), [(8.0, [0, 1, 2, 3]), (24.0, [0, 3, 6, 9]), (32.0, [0, 4, 8, 12])]
)
def test_frames_are_taken_by_their_times(store, fps, expected, tmp_path):
    index = shards(tmp_path, fps=fps, frames=17, store=store)
    assert numbers(read_clip(index, 0, frames=4, fps=8.0)) == expected


def test_frames_at_variable_times_give_an_even_speed(tmp_path):
    times = [*VARIABLE, Fraction(1)]
    index = shards(tmp_path, fps=15.0, frames=15, store="file", times=times)
    assert numbers(read_clip(index, 0, frames=5, fps=10.0)) == [0, 2, 4, 6, 7]
    last = read_clip(index, 0, frames=5, fps=10.0, choose=lambda starts: starts - 2)
    assert numbers(last) == [8, 10, 11, 12, 14]


def test_what_is_too_short_or_too_slow_is_named(tmp_path):
    index = shards(tmp_path, fps=8.0, frames=17, store="file")
    with pytest.raises(ConfigError, match=r"lasts 2.00 s; 9 frames at 2 a second need 4.00"):
        read_clip(index, 0, frames=9, fps=2.0)
    with pytest.raises(ConfigError, match="shows fewer frames a second than 16"):
        read_clip(index, 0, frames=9, fps=16.0)
