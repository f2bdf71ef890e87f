"""HDR, interlaced and transparent sources give the pixels that a player shows."""

import io

import av
import numpy as np
import pytest
from PIL import Image

from pvvae.data.prepare.pack import pack
from pvvae.data.video.corrections import HLG, PQ, announce, filtered
from pvvae.data.video.video import read_frames, read_video

TO_BT2020 = [[0.6274, 0.3293, 0.0433], [0.0691, 0.9195, 0.0114], [0.0164, 0.0880, 0.8956]]


def encoded(pictures, layout, codec, container="matroska", order="prog", **settings):
    file = io.BytesIO()
    with av.open(file, "w", format=container) as output:
        stream = output.add_stream(codec, rate=1)
        stream.cctx.height, stream.cctx.width = pictures[0].shape[:2]
        for name, value in settings.items():
            setattr(stream.codec_context, name, value)
        for time, picture in enumerate(pictures):
            frame = av.VideoFrame.from_ndarray(picture, format=layout)
            frame.pts = time
            if order != "prog":
                frame = next(
                    filtered([frame.reformat(format=stream.cctx.pix_fmt)], "setfield", order)
                )
            output.mux(stream.encode(frame))
        output.mux(stream.encode(None))
    return file.getvalue()


def hdr_colour(colour, transfer):
    """What is read of an SDR colour that was stored as BT.2100 says, with white at 203 nits."""
    nits = 203 * np.dot(TO_BT2020, (np.array(colour) / 255) ** 2.4)
    weights = [0.2627, 0.678, 0.0593]
    if transfer == PQ:
        power = (nits / 10_000) ** 0.1593018
        signal = ((0.8359375 + 18.85156 * power) / (1 + 18.6875 * power)) ** 78.84375
    else:
        scene = nits / 1000 * (nits @ weights / 1000) ** (-1 / 6)
        upper = 0.178833 * np.log(np.maximum(12 * scene, 1) - 0.284669) + 0.559911
        signal = np.where(scene <= 1 / 12, np.sqrt(3 * scene), upper)
    luma = signal @ weights
    chroma = (signal[[2, 0]] - luma) / [1.8814, 1.4746]
    picture = np.full((16, 16, 3), 256 * np.r_[16 + 219 * luma, 128 + 224 * chroma], np.uint16)
    tags = {"color_trc": transfer, "color_primaries": 9, "colorspace": 9, "options": {"qp": "0"}}
    video = encoded([picture] * 2, "yuv444p16le", "libx264", pix_fmt="yuv420p10le", **tags)
    assert np.array_equal(read_frames(video, [1]), read_video(video)[1:])
    return read_video(video)[0, 8, 8].astype(int)


@pytest.mark.parametrize("transfer", [HLG, PQ])
def test_hdr_keeps_midtones_and_compresses_highlights(transfer, capsys):
    announce.cache_clear()
    for colour in ((180, 50, 50), (60, 180, 70), (50, 60, 180), (128, 128, 128)):
        np.testing.assert_allclose(hdr_colour(colour, transfer), colour, atol=4)
    white, brighter, peak = (hdr_colour([level] * 3, transfer)[0] for level in (255, 340, 495))
    assert 220 < white < brighter < peak == 255
    assert capsys.readouterr().err.count("HDR video is tone-mapped") == 1


@pytest.mark.parametrize("order", ["tff", "bff"])
def test_an_interlaced_bar_stands_where_its_first_field_shows_it(order):
    fields = np.zeros((12, 64, 128, 3), np.uint8)
    for time, field in enumerate(fields):
        field[:, 8 * time : 8 * time + 12] = 200
    woven, second = fields[::2].copy(), slice(order == "tff", None, 2)
    woven[:, second] = fields[1::2, second]
    options = {"x264-params": f"{order}=1", "qp": "4"}
    video = encoded(woven, "rgb24", "libx264", order=order, pix_fmt="yuv420p", options=options)
    assert np.abs(read_video(video).astype(int) - fields[::2]).mean() < 1.5


@pytest.mark.parametrize(
    ("codec", "container", "layout"),
    [
        ("qtrle", "mov", "argb"),
        ("prores_ks", "mov", "yuva444p10le"),
        ("libvpx-vp9", "webm", "yuva420p"),
    ],
)
def test_transparent_video_is_shown_on_white(codec, container, layout):
    bands = np.array([[[200, 0, 0, alpha] for alpha in (0, 128, 255)]], np.uint8)
    video = encoded(
        [bands.repeat(32, 0).repeat(32, 1)] * 3, "rgba", codec, container, pix_fmt=layout
    )
    for clip in (read_video(video), read_frames(video, [2])):
        shown = [[255, 255, 255], [227, 127, 127], [200, 0, 0]]
        np.testing.assert_allclose(clip[-1, 16, 16::32], shown, atol=4)


def test_deinterlacing_keeps_the_colour_matrix_and_range():
    pictures = [np.full((64, 64, 3), (180, 60, 40), np.uint8)] * 3
    tags = {"pix_fmt": "yuv420p", "colorspace": 1, "color_range": 2}
    plain, interlaced = (
        read_video(encoded(pictures, "rgb24", "libx264", options={"qp": "4"} | more, **tags))
        for more in ({}, {"x264-params": "bff=1"})
    )
    assert np.array_equal(plain, interlaced)


def test_every_documented_image_format_is_packed(tmp_path):
    (tmp_path / "in").mkdir()
    red, blue = (Image.new("RGB", (32, 32), colour) for colour in ("red", "blue"))
    for suffix in ("jpg", "png", "webp", "bmp", "tif", "TIFF", "gif", "avif"):
        red.save(tmp_path / f"in/a.{suffix}")
    red.save(tmp_path / "in/moving.gif", save_all=True, append_images=[blue])
    report = pack(tmp_path / "in", tmp_path / "out", short_side=32)
    assert (report.folders[0].num_clips, report.notes[0]) == (8, "passed over 1: 1 animated .gif")
