"""Crops that are cut from YUV planes, against those that Pillow makes of whole RGB frames."""

import io
from fractions import Fraction

import av
import cv2
import numpy as np
import pytest

from pvvae.data.prepare.cutting import ShotFile
from pvvae.data.video.crops import Crop
from pvvae.data.video.planar import PlanarCrop
from pvvae.data.video.video import PREPARED, read_frames

RANDOM = np.random.default_rng(0)
COLOURS = cv2.resize(RANDOM.uniform(20, 100, (8, 8, 3)), (160, 160))
TEXTURE = cv2.resize(RANDOM.uniform(0, 140, (40, 40)), (160, 160))
SCENE = (COLOURS + TEXTURE[..., None]).astype(np.uint8)


def frames(rows=64, columns=114):
    return [SCENE[i : i + rows, i : i + columns].copy() for i in range(14)]


def prepared(*size, fast_decode=True):
    file = ShotFile(fps=25, group=8, quality=18, fast_decode=fast_decode)
    for frame in frames(*size):
        file.add(frame)
    return file.close()


def foreign(*size, container="mp4", turned=False, **tags):
    file = io.BytesIO()
    with av.open(file, "w", format=container) as out:
        stream = out.add_stream("libx264", rate=25, options={"g": "8", "bf": "2"})
        stream.cctx.height, stream.cctx.width = frames(*size)[0].shape[:2]
        for name, value in tags.items():
            setattr(stream.codec_context, name, value)
        if turned:
            stream.set_display_matrix((0, 1 << 16, 0, -(1 << 16), 0, 0, 0, 0, 1 << 30))
        for frame in frames(*size):
            out.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        out.mux(stream.encode(None))
    return file.getvalue()


def difference(video, crop, wanted=range(3, 12, 2), *, mirrored=False, way="looked"):
    """Levels by which the two ways differ, and whether the planes were used."""
    out, expected = np.zeros((2, len(wanted), crop.height, crop.width, 3), np.uint8)
    looked = getattr(crop, way)
    crop.write(read_frames(video, wanted, looked=looked), expected, mirrored=mirrored)
    planar = PlanarCrop(out, box=crop.box, looked=looked, mirrored=mirrored)
    if (clip := read_frames(video, wanted, looked=planar)) is not out:
        crop.write(clip, out, mirrored=mirrored)
    return out.astype(int) - expected, clip is out


PLANAR = {
    "prepared": prepared,
    "prepared before 0.7": lambda: prepared(fast_decode=False),
    "upright": lambda: prepared(114, 64),
    "square": lambda: prepared(64, 64),
    "B-frames": foreign,
    "Matroska": lambda: foreign(container="matroska"),
    "BT.709": lambda: foreign(colorspace=1),
    "full range": lambda: foreign(pix_fmt="yuvj420p"),
    "ten bits": lambda: foreign(pix_fmt="yuv420p10le"),
}
OTHERS = {
    "turned": lambda: foreign(turned=True),
    "4:4:4": lambda: foreign(pix_fmt="yuv444p"),
    "HDR": lambda: foreign(pix_fmt="yuv420p10le", color_trc=18),
    "wide pixels": lambda: foreign(sample_aspect_ratio=Fraction(4, 3)),
}


@pytest.mark.parametrize("name", PLANAR)
def test_pixels_are_within_a_level_of_pillows_wherever_the_crop_lies(name):
    video = PLANAR[name]()
    for side, scale in ((64, 1), (48, 1), (32, 1), (32, 0.75), (31, 0.1)):
        for i, place in enumerate((0, 0.01, 0.31, 0.52, 0.99, 1)):
            crop = Crop(height=side, width=side, scale=scale, left=place, top=1 - place)
            levels, is_planar = difference(video, crop, range(2 * i, 2 * i + 3), mirrored=i % 2)
            assert is_planar and abs(levels).mean() < 1 and abs(levels.mean()) < 0.2, crop


@pytest.mark.parametrize("name", OTHERS)
def test_other_videos_get_exactly_pillows_pixels(name):
    levels, is_planar = difference(OTHERS[name](), Crop(height=32, width=32, left=0.31))
    assert not is_planar and not levels.any()


def test_a_video_that_changes_its_size_gets_exactly_pillows_pixels():
    video = foreign(container="mpegts") + foreign(48, 80, container="mpegts")
    assert not difference(video, Crop(height=32, width=32), range(20))[0].any()


def test_a_crop_of_odd_size_is_rounded_only_if_swscale_was_asked_for():
    crop = Crop(height=32, width=32, scale=51 / 64, left=0.31)
    for way in ("looked", "shrunk"):
        levels, is_planar = difference(prepared(), crop, way=way)
        assert is_planar == (way == "shrunk") and not levels.any()


def test_only_prepared_videos_are_opened_without_decoding():
    assert PREPARED.match(prepared()) and PREPARED.match(prepared(fast_decode=False))
    assert not PREPARED.match(foreign())
