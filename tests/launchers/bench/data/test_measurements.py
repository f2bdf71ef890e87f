"""What is opened for a time is what a training would open."""

from launchers.bench.data import measurements
from launchers.bench.data.measurements import make_videos
from pvvae.data.latents.shards import LatentDataset


def test_a_folder_of_many_latents_is_whole_though_most_are_names_of_others(tmp_path, monkeypatch):
    monkeypatch.setattr(measurements, "LINKS", 2)
    figures = measurements.latent_costs(tmp_path / "latents", 5)
    assert list(figures) == ["open 5 latent shards, s", "open 5 latent shards, cpu s"]
    latents = LatentDataset(tmp_path / "latents")
    assert (len(latents), latents.shards, latents.missing()) == (5, 5, 0)
    assert {latents[i][2] for i in range(5)} == {0}
    files = {latents.path_of(i).stat().st_ino for i in range(5)}
    assert len(files) == 3


def test_a_run_of_clips_is_taken_up_late(tmp_path, monkeypatch):
    monkeypatch.setattr(measurements, "LATE", 1000)
    shards = make_videos(tmp_path, frames=17, videos=1)
    figures = measurements.late_costs(shards, workers=0)
    assert list(figures) == [
        "first batch after 1,000 steps, s",
        "first batch after 1,000 steps, cpu s",
    ]
