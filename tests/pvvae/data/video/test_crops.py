"""Crops of clips, and the pixels that they are computed from."""

import numpy as np
import pytest
from PIL import Image

from pvvae.data.video.crops import Crop, resize_frames
from pvvae.data.video.video import read_frames, write_video
from pvvae.errors import ConfigError


def test_a_crop_of_the_size_asked_for_keeps_its_pixels() -> None:
    clip = np.random.default_rng(0).integers(0, 255, (2, 20, 30, 3), dtype=np.uint8)
    assert np.array_equal(Crop(height=20, width=20)(clip), clip[:, :, 5:25])
    assert np.array_equal(Crop(height=20, width=20, left=1.0)(clip), clip[:, :, 10:])
    small = Crop(height=10, width=10, scale=0.1, left=0.0, top=0.0)(clip)
    assert np.array_equal(small, clip[:, :10, :10])  # never enlarged
    with pytest.raises(
        ConfigError, match=r"it is 30 x 20 pixels .* but 24 x 24 are needed; .* --short-side 24"
    ):
        Crop(height=24, width=24, where="it")(clip)


@pytest.mark.parametrize("scale", [0.3, 0.6, 1.0])
@pytest.mark.parametrize("left", [0.0, 0.37, 1.0])
def test_nothing_but_what_is_looked_at_matters(scale: float, left: float) -> None:
    clip = np.random.default_rng(0).integers(0, 255, (2, 90, 121, 3), dtype=np.uint8)
    crop = Crop(height=16, width=24, scale=scale, left=left, top=0.2)
    part = crop.looked(90, 121)
    other = np.zeros_like(clip)
    other[:, *part] = clip[:, *part]
    assert np.array_equal(crop(other), crop(clip))


@pytest.mark.parametrize("size", [20, 10])
def test_a_mirrored_crop_is_the_crop_mirrored(size: int) -> None:
    clip = np.random.default_rng(0).integers(0, 255, (2, 20, 30, 3), dtype=np.uint8)
    crop = Crop(height=size, width=size)
    out = np.empty((2, size, size, 3), np.uint8)
    crop.write(clip, out, mirrored=True)
    assert np.array_equal(out, crop(clip)[:, :, ::-1])


@pytest.mark.parametrize("size", [(96, 128), (95, 128), (96, 127)])
@pytest.mark.parametrize("scale", [0.1, 0.75, 1.0])
def test_a_part_that_shrinks_as_it_becomes_rgb_is_that_of_pillow_nearly(size, scale, tmp_path):
    """Odd sizes, and parts that need not shrink, are the same to the last bit."""
    rows, columns = np.indices(size) / 9
    frame = np.stack([np.sin(rows), np.cos(columns), np.sin(rows + columns)], axis=-1)
    clip = np.rint(127.5 + 100 * frame).astype(np.uint8)[None].repeat(3, axis=0)
    write_video(tmp_path / "x.mp4", clip, fps=8)
    data = (tmp_path / "x.mp4").read_bytes()
    crop = Crop(height=24, width=32, scale=scale, left=0.25, top=0.25)
    shrunk, whole = (read_frames(data, range(3), looked=way) for way in (crop.shrunk, crop.looked))
    small = size == (96, 128) and scale > 0.25
    assert shrunk.shape == ((3, 24, 32, 3) if small else whole.shape)
    apart = np.abs(crop(shrunk).astype(int) - crop(whole))
    assert apart.mean() < 1 if small else not apart.any()


@pytest.mark.parametrize("kernel", [Image.Resampling.BICUBIC, Image.Resampling.BOX])
def test_frames_that_are_resized_together_equal_pillows_of_each(kernel):
    chance = np.random.default_rng(0)
    for _ in range(300):
        count, rows, columns, height, width = chance.integers(1, (20, 170, 170, 60, 60)).tolist()
        frames = chance.integers(0, 256, (count, rows, columns, 3), np.uint8)
        box = (chance.uniform((0, 0, 0.6, 0.6), (0.4, 0.4, 1, 1)) * ((columns, rows) * 2)).tolist()
        box, grey = tuple(box) if chance.random() < 0.5 else None, chance.random() < 0.5
        images = (Image.fromarray(one).convert("L" if grey else "RGB") for one in frames)
        each = np.stack([image.resize((width, height), kernel, box) for image in images])
        found = resize_frames(frames, height=height, width=width, box=box, kernel=kernel, grey=grey)
        assert np.array_equal(found, each), (frames.shape, height, width, box)
