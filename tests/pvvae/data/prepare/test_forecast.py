import shutil
from types import SimpleNamespace

import numpy as np
import pytest

from launchers import cli
from pvvae.data.prepare.pack import pack
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError
from pvvae.run import progress
from tests.launchers.squares import moving_squares


@pytest.fixture
def videos(tmp_path):
    for number in range(2):
        write_video(tmp_path / f"videos/{number}.mp4", moving_squares(35 + number, 48, 64), fps=25)
    return tmp_path / "videos"


@pytest.mark.parametrize("more", [{}, {"stride": 2}, {"fps": 12.5}, {"max_clips_per_video": 1}])
def test_the_forecast_is_what_is_written_and_nothing_the_second_time(more, videos, tmp_path):
    forecasts = []
    for _ in range(2):
        options = {"short_side": 64, "shards": 1, "on_forecast": forecasts.append} | more
        (folder,) = pack(videos, tmp_path / "out", **options).folders
    assert forecasts[0].size() == pytest.approx(folder.num_bytes, rel=0.03)
    assert forecasts[1].lines(tmp_path) == []


def test_enlarging_is_announced_with_cheaper_options_before_packing(videos, tmp_path, capsys):
    line = ["data", "prepare", str(videos), str(tmp_path / "out"), "--short-side", "96"]
    assert cli.main([*line, "--processes", "1"]) == 0
    before = capsys.readouterr().err.partition("packing:")[0]
    assert "will write about 2.5 MB" in before  # 4 clips of 17 x 96 x 128 x 3
    assert "2 of 2 sources will be enlarged to 96" in before
    assert "--short-side 48 writes about 641.0 kB, --store video" in before


def test_a_pack_that_does_not_fit_is_refused_before_it_writes(videos, tmp_path, monkeypatch):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(total=10**9, free=10**5))
    with pytest.raises(
        ConfigError, match=r"641.0 kB, but only 100.0 kB are free.*--store file writes"
    ):
        pack(videos, tmp_path / "out", short_side=48)
    assert not (tmp_path / "out").exists()
    assert pack(videos, tmp_path / "out", short_side=48, store="file").folders[0].num_clips == 2


def test_a_long_table_shows_progress_while_it_is_read(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(progress, "QUIET", 0.0)
    np.save(tmp_path / "0.npy", np.zeros((5, 8, 8, 3), np.uint8))
    (tmp_path / "list.csv").write_text("\n".join(["path", *(f"{i}.npy" for i in range(300))]))
    report = pack(tmp_path / "list.csv", tmp_path / "out", frames=5, short_side=8)
    assert (report.folders[0].num_clips, len(report.rejects)) == (1, 299)
    said = capsys.readouterr().err
    assert all(step in said for step in ("rows of list.csv", "finding files", "reading headers"))
