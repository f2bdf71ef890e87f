"""What a container says of a video is what decoding finds."""

from dataclasses import replace
from fractions import Fraction
from itertools import accumulate
from pathlib import Path

import av
import numpy as np
import pytest

from pvvae.data.video.seeking import key_every
from pvvae.data.video.timeline import Listing, read_list, read_listing
from pvvae.data.video.video import count_frames, iterate_video, probe, write_video

DATA = Path("tests/data")
CODECS = {
    "a.mp4": ("libx264", {}),
    "open.mp4": ("libx264", {"g": "8", "bf": "3", "x264-params": "open-gop=1:b-pyramid=2"}),
    "whole.mov": ("mjpeg", {}),
    "four.mp4": ("mpeg4", {"g": "5", "bf": "2"}),
    "five.mp4": ("libx265", {"x265-params": "log-level=none:keyint=10"}),
    "a.mkv": ("libx264", {"g": "8", "bf": "3"}),
    "a.webm": ("libvpx-vp9", {"g": "8", "cpu-used": "8", "deadline": "realtime"}),
    "eight.webm": ("libvpx", {"auto-alt-ref": "1", "lag-in-frames": "10"}),
    "a.avi": ("mpeg4", {}),
    "a.mpg": ("mpeg2video", {}),
    "parts.mp4": ("libx264", {"g": "8"}),
}
NOT_TOLD = ("eight.webm", "a.avi", "a.mpg", "parts.mp4")
"""Files of which only decoding says how many frames there are."""
TURNED = (0, 1 << 16, 0, -1 << 16, 0, 0, 0, 0, 1 << 30)


def decoded(path: Path, *, is_listed: bool) -> Listing:
    height, width, _ = next(iterate_video(path)).shape
    return Listing(
        frames=count_frames(path),
        fps=probe(path).fps,
        height=height,
        width=width,
        key_every=key_every(path),
        is_listed=is_listed,
    )


def written(
    path: Path,
    codec: str,
    options: dict[str, str],
    *,
    matrix: tuple[int, ...] | None = None,
    aspect: Fraction = Fraction(1),
) -> Path:
    noise = np.random.default_rng(0).integers(0, 255, (6, 8, 3), np.uint8).repeat(8, 0).repeat(8, 1)
    form = {"movflags": "frag_keyframe+empty_moov"} if path.name == "parts.mp4" else {}
    with av.open(str(path), "w", options=form) as container:
        stream = container.add_stream(codec, rate=Fraction(30000, 1001), options=options)
        stream.cctx.height, stream.cctx.width = 48, 64
        stream.cctx.pix_fmt = "yuvj420p" if codec == "mjpeg" else "yuv420p"
        stream.codec_context.sample_aspect_ratio = aspect
        if matrix:
            stream.set_display_matrix(matrix)
        for i in range(20):
            picture = av.VideoFrame.from_ndarray(np.roll(noise, 2 * i, axis=1), format="rgb24")
            container.mux(stream.encode(picture))
        container.mux(stream.encode(None))
    return path


@pytest.mark.parametrize("name", CODECS)
def test_what_is_told_of_a_file_is_what_decoding_finds(name, tmp_path):
    path = written(tmp_path / name, *CODECS[name])
    found = read_listing(path)
    if name in NOT_TOLD:
        assert found is None
    else:
        assert found == decoded(path, is_listed=name.endswith((".mp4", ".mov")))
    assert read_listing(path.read_bytes()) == found
    with path.open("rb") as file:
        told = read_list(file, name=name)
    if found is None or not found.is_listed:
        assert told is None
    elif name == "four.mp4":  # its codec alone knows the size
        assert told == replace(found, height=0, width=0)
    else:
        assert told == found


@pytest.mark.parametrize("how", [{"matrix": TURNED}, {"aspect": Fraction(4, 3)}])
def test_the_size_is_the_one_that_a_video_is_seen_at(how, tmp_path):
    path = written(tmp_path / "a.mp4", "libx264", {}, **how)
    found = read_listing(path)
    assert found == decoded(path, is_listed=True)
    assert (found.height, found.width) != (48, 64)
    with path.open("rb") as file:
        assert read_list(file, name="a") == replace(found, height=0, width=0)


@pytest.mark.parametrize("name", ["edit_list", "mirrored", "plain"])
def test_files_of_others_are_told_as_they_are_decoded(name):
    path = DATA / f"{name}.mp4"
    assert read_listing(path) == decoded(path, is_listed=True)


def test_a_variable_rate_is_told_as_it_is_decoded(tmp_path):
    path = tmp_path / "a.mp4"
    times = [Fraction(0), *accumulate([Fraction(1, 40)] * 10 + [Fraction(1, 7)] * 10)]
    write_video(path, np.zeros((20, 33, 47, 3), np.uint8), fps=25, times=times)
    assert read_listing(path) == decoded(path, is_listed=True)
