"""Colours of written files, by what the files themselves say of them."""

import base64
import io

import av
import numpy as np
import pytest
from av.video.reformatter import ColorRange, Colorspace

from pvvae.data.prepare.cutting import ShotFile
from pvvae.data.video.video import read_video, write_video
from pvvae.pages.film import video_uri

COLOURS = ((200, 30, 30), (30, 200, 30), (30, 30, 200), (128, 128, 128))
"""Saturated ones are some 20 levels off where BT.601 is taken for BT.709."""


@pytest.mark.parametrize("writer", ["file", "odd", "page", "shards"])
def test_a_written_video_says_by_what_rule_its_colours_are_read(writer, tmp_path):
    side = 33 if writer == "odd" else 32
    clip = np.broadcast_to(np.uint8(COLOURS)[:, None, None], (len(COLOURS), side, side, 3))
    if writer == "page":
        data = base64.b64decode(video_uri(clip).partition(",")[2])
    elif writer == "shards":
        shot = ShotFile(fps=8, group=1, quality=18)
        for frame in clip:
            shot.add(frame)
        data = shot.close()
    else:
        write_video(tmp_path / "x.mp4", clip, fps=8)
        data = (tmp_path / "x.mp4").read_bytes()
    with av.open(io.BytesIO(data)) as container:
        frame = next(container.decode(video=0))
    assert (frame.colorspace, frame.color_range) == (Colorspace.ITU601, ColorRange.MPEG)
    assert np.abs(read_video(data).astype(int) - clip).max() <= 4
