import numpy as np
import pytest

from pvvae.data.prepare.duplicates import alike, look
from pvvae.data.prepare.pack import pack
from pvvae.data.prepare.records import read_units
from pvvae.data.shards.index import RECORDS
from pvvae.data.video.crops import resize_short_side
from pvvae.data.video.video import read_video, write_video


@pytest.fixture
def scenes() -> list[np.ndarray]:
    """Three clips (20, 96, 128, 3) of coarse fields that slide."""
    generator = np.random.default_rng(0)
    fields = generator.integers(0, 255, (3, 6, 8, 3), dtype=np.uint8).repeat(16, 1).repeat(16, 2)
    return [np.stack([np.roll(one, i, axis=1) for i in range(20)]) for one in fields]


def test_a_video_that_was_resized_and_encoded_anew_looks_the_same(scenes, tmp_path):
    for number, scene in enumerate(scenes):
        write_video(tmp_path / f"videos/{number}.mp4", scene, fps=25)
    small = [resize_short_side(frame, 50) for frame in read_video(tmp_path / "videos/1.mp4")]
    write_video(tmp_path / "videos/copy.mp4", small, fps=25)
    pack(tmp_path / "videos", tmp_path / "out", short_side=32)
    records = [r for unit in read_units(tmp_path / "out" / RECORDS) for r in unit.sources]
    assert alike((record.name, record.looks) for record in records) == [("1.mp4", "copy.mp4")]


def test_flat_frames_have_no_look():
    black = np.zeros((32, 32, 3), np.uint8)
    assert look(black) == 0
    assert alike([("night", (look(black),)), ("fog", (look(black + 200),))]) == []


def test_black_bars_are_nothing_to_know_a_video_by():
    """Each video with bars was compared with all others: minutes for a few thousand."""
    inside = (0b1 << 16, 0b11 << 16)  # all other rows of the picture are black
    assert alike((f"{look}", (look,)) for look in inside) == []
