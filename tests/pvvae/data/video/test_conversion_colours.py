"""Colours of a part of a frame are those that the whole frame has there, byte by byte."""

import io
from typing import Any

import av
import numpy as np
import pytest
from av.video.reformatter import VideoReformatter

from pvvae.data.video.conversion import EXACT, QUICK, Colours

HEIGHT, WIDTH = 46, 66
PARTS = [
    (slice(0, HEIGHT), slice(0, WIDTH)),
    (slice(0, 16), slice(0, 16)),
    (slice(7, 30), slice(13, 40)),
    (slice(30, HEIGHT), slice(49, WIDTH)),
    (slice(0, HEIGHT), slice(21, 53)),
    (slice(45, 46), slice(0, 1)),
]


def decoded(kind: str, *, height: int = HEIGHT, width: int = WIDTH) -> Any:
    """A frame of noise as a decoder gives it, which says where its colours lie."""
    file = io.BytesIO()
    noise = np.random.default_rng(0).integers(0, 256, (height, width, 3), np.uint8)
    with av.open(file, "w", format="mp4") as container:
        stream = container.add_stream("libx264", rate=25, options={"crf": "1"})
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = height, width, kind
        container.mux(stream.encode(av.VideoFrame.from_ndarray(noise, format="rgb24")))
        container.mux(stream.encode(None))
    file.seek(0)
    with av.open(file) as container:
        return next(container.decode(video=0))


def converted(frame: Any, *, height: int, width: int) -> np.ndarray:
    """What swscale makes of the whole frame."""
    rgb = VideoReformatter().reformat(frame, width, height, "rgb24", interpolation=EXACT, threads=1)
    return rgb.to_ndarray()


@pytest.mark.parametrize("kind", [*QUICK, "yuv422p", "yuv444p"])
def test_a_part_has_the_colours_of_the_whole(kind: str) -> None:
    frame, colours = decoded(kind), Colours()
    whole = converted(frame, height=HEIGHT, width=WIDTH)
    for part in PARTS:
        out = np.zeros_like(whole)
        colours.write(frame, out, part)
        assert np.array_equal(out[part], whole[part])


@pytest.mark.parametrize("size", [(45, 65), (46, 65), (45, 66)])
def test_odd_sizes_have_the_colours_of_swscale_too(size: tuple[int, int]) -> None:
    height, width = size
    frame = av.VideoFrame(width, height, "yuv420p")
    for plane in frame.planes:
        plane.update(np.random.default_rng(0).bytes(plane.buffer_size))
    out = np.zeros((height, width, 3), np.uint8)
    part = slice(3, 30), slice(20, 50)
    Colours().write(frame, out, part)
    assert np.array_equal(out[part], converted(frame, height=height, width=width)[part])


def test_a_frame_of_another_size_is_brought_to_that_asked_for() -> None:
    frame = decoded("yuv420p")
    out = np.zeros((32, 48, 3), np.uint8)
    Colours().write(frame, out, (slice(0, 32), slice(0, 48)))
    assert np.array_equal(out, converted(frame, height=32, width=48))
