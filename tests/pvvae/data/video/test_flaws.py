import numpy as np
import pytest
from PIL import Image

from launchers import cli
from pvvae.data.video.flaws import Flaws, flaws_of
from pvvae.data.video.video import read_video, write_video

COARSE = np.random.default_rng(0).integers(40, 256, (8, 40, 3), np.uint8)
SCENE = np.asarray(Image.fromarray(COARSE).resize((320, 64), Image.Resampling.BICUBIC))


def pan(positions):
    return np.stack([SCENE[:, 3 * x : 3 * x + 96] for x in positions])


def encoded(clip, tmp_path):
    write_video(tmp_path / "clip.mp4", clip, fps=30)
    return read_video(tmp_path / "clip.mp4")


@pytest.mark.parametrize(
    "box", [(96, 40, 0, 12), (64, 64, 16, 0), (64, 40, 16, 12), (96, 48, 0, 0)]
)
def test_bars_are_found_on_any_side(box, tmp_path):
    width, height, left, top = box
    clip = np.zeros((6, 64, 96, 3), np.uint8)
    clip[1:, top : top + height, left : left + width] = pan(range(5))[:, :height, :width]
    assert flaws_of(encoded(clip, tmp_path)).picture == box


def test_darkness_is_no_bar():
    dusk = np.broadcast_to(np.arange(64, dtype=np.uint8)[:, None, None], (3, 64, 96, 3))
    assert flaws_of(dusk) == flaws_of(dusk * 0) == Flaws()


@pytest.mark.parametrize(("shot", "stored"), [(24, 30), (25, 30), (15, 30), (12, 60), (24, 25)])
def test_frames_that_a_higher_rate_repeats_are_counted(shot, stored, tmp_path):
    positions = [-1, *(i * shot // stored for i in range(78)), 90]  # motion at both ends
    expected = len(positions) - len(set(positions))
    clip = np.stack([np.roll(SCENE, 3 * x, axis=1)[:, :96] for x in positions])
    assert flaws_of(clip).repeats == (expected, len(positions))
    found, _ = flaws_of(encoded(clip, tmp_path)).repeats
    assert 0.9 * expected <= found <= expected  # an encoder may sharpen a repeat


def test_pauses_and_still_scenes_are_no_repeats():
    steps = [1] * 9 + [0] * 12 + [1] * 6 + [0] + [1] * 17 + [0, 0] + [1] * 9
    assert flaws_of(pan(np.cumsum(steps))) == flaws_of(pan([0] * 20)) == Flaws()


@pytest.mark.parametrize("store", ["frames", "video", "file"])
def test_packing_or_inspecting_names_both(store, tmp_path, capsys):
    clip = pan([i * 4 // 5 for i in range(1, 41)])
    clip[:, :12] = clip[:, -12:] = 0
    write_video(tmp_path / "in/a.mp4", clip, fps=30)
    out, page = str(tmp_path / "out"), tmp_path / "page"
    options = ["--short-side", "64", "--store", store, "--processes", "1"]
    assert cli.main(["data", "pack", str(tmp_path / "in"), out, *options]) == 0
    packing = capsys.readouterr().out
    assert cli.main(["data", "inspect", out, "--out", str(page)]) == 0
    texts = [capsys.readouterr().out, (page / "index.html").read_text()]
    for text in texts if store == "file" else [packing, *texts]:
        assert "black bars in 1 of 1" in text and "crop=96:40:0:12" in text
        assert "repeated frames in 1 of 1" in text
