"""The comparison of the loader with that of release 0.6.0."""

from argparse import Namespace

from launchers.bench.data import loader, measurements
from pvvae import accelerator
from pvvae.data.video.video import write_video
from tests.launchers.squares import moving_squares


def test_every_bucket_is_read_in_both_ways_from_every_kind_of_storage(tmp_path, monkeypatch):
    monkeypatch.setattr(measurements, "SIZES", {"full": (32, 64)})
    monkeypatch.setattr(measurements, "CLIPS_PER_SAMPLE", 1)
    monkeypatch.setattr(accelerator, "keep_freed_memory", lambda: None)
    write_video(tmp_path / "a.mp4", moving_squares(20, 96, 128), fps=25)
    result = loader.run(Namespace(video=tmp_path / "a.mp4", only_clips=True, blocks=2))
    assert len(result["clips"]) == 6 and all(row["levels"] > 0 for row in result["clips"])
    head, first, *_, last = loader.table(result).splitlines()
    assert "73809de2" in head and first.endswith("across encodings")
    assert last.startswith("full, 64 pixels, original file")
