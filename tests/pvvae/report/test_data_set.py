import numpy as np
import pytest

from pvvae.data.prepare.pack import pack
from pvvae.data.schedule import Bucket
from pvvae.data.video.video import write_video
from pvvae.report.data_set import PricedBucket, data_facts_of, write_page


def test_a_page_counts_what_was_packed_and_names_what_was_not(tmp_path):
    generator = np.random.default_rng(0)
    for name, frames, size in (
        ("cats/a", 40, (36, 64)),
        ("dogs/b", 20, (64, 36)),
        ("dogs/c", 9, (36, 64)),
    ):
        picture = generator.integers(0, 255, (*size, 3), dtype=np.uint8)
        write_video(tmp_path / f"videos/{name}.mp4", [picture] * frames, fps=20)
    pack(tmp_path / "videos", tmp_path / "out", short_side=32)
    facts = data_facts_of(tmp_path / "out", name="out")
    assert (facts.sources, facts.seconds) == (2, pytest.approx(3 * 17 / 20))
    assert facts.lengths == {"below 5 s": 1, "below 2 s": 1, "below 1 s": 1}
    assert facts.shapes == {"16:9": 2, "9:16": 1}
    wide = Bucket(frames=17, height=32, width=48, batch=2)
    page = write_page([facts], tmp_path / "page", buckets=[PricedBucket(wide, 2e12)]).read_text()
    for words in (
        "17 frames of 48 x 32",
        "cats/a.mp4",
        "has 9 of the 17 frames that a clip needs",
        "20 frames a second",
    ):
        assert words in page


def test_a_copy_on_the_other_side_of_the_split_is_named(tmp_path):
    """The copy has other bytes, so that the split takes it for another video."""
    for name, frames, seed in (("a", 20, 0), ("b", 20, 1), ("copy", 21, 0)):
        picture = np.random.default_rng(seed).integers(0, 255, (36, 64, 3), dtype=np.uint8)
        write_video(tmp_path / f"videos/{name}.mp4", [picture] * frames, fps=20)
    pack(tmp_path / "videos", tmp_path / "out", short_side=32, held_out=["copy.mp4"])
    sides = [data_facts_of(tmp_path / "out" / side, name=side) for side in ("train", "held_out")]
    page = write_page(sides, tmp_path / "page").read_text()
    assert "In 1 of these groups, such as train/a.mp4, held_out/copy.mp4, a held-out video" in page
    assert "<li>train/a.mp4, held_out/copy.mp4</li>" in page
    assert "Near-duplicates" not in write_page(sides[:1], tmp_path / "one").read_text()
