"""The page about a folder here or at an address, and the bucket table of a config."""

from pathlib import Path

from launchers import cli
from pvvae.data.prepare.pack import pack
from pvvae.data.video.video import write_video
from tests.launchers.squares import FPS, moving_squares
from tests.support.processes import ROOT
from tests.support.web_server import Server, url


def packed(folder: Path, frames: int) -> Path:
    write_video(folder / "videos/a.mp4", moving_squares(frames, 70, 80), fps=FPS)
    pack(folder / "videos", folder / "shards", frames=frames, short_side=64)
    return folder / "shards"


def test_the_page_of_an_address_is_that_of_its_folder(
    shards: Path, server: Server, tmp_path: Path
) -> None:
    server.folder = shards
    places = {"here": f"{shards}/train", "there": f"{url(server)}/train"}
    for name, place in places.items():
        assert cli.main(["data", "inspect", place, "--out", str(tmp_path / name)]) == 0
    here, there = ((tmp_path / name / "index.html").read_text() for name in places)
    assert there.replace(places["there"], places["here"]) == here
    assert "Width x height" in here


def test_the_bucket_table_obeys_rate_and_mixture_of_the_config(tmp_path: Path) -> None:
    for name in ("mine", "other"):
        (tmp_path / name / "videos").mkdir(parents=True)
    mine, other = packed(tmp_path / "mine", 17), packed(tmp_path / "other", 49)
    config = tmp_path / "config.yaml"
    config.write_text(
        f"extends: {ROOT}/configs/tiny/cnn/predictive.yaml\nrun: {tmp_path}/run\n"
        f"data: {{fps: 4, more: [{{train: {other}}}], bucket_per: step}}\n"
    )
    page = tmp_path / "page"
    assert (
        cli.main(["data", "inspect", str(mine), "--config", str(config), "--out", str(page)]) == 0
    )
    text = (page / "index.html").read_text()
    # 17 frames at 4 a second last four seconds: of 17 at 12 a second there are not enough.
    head = "<tr><th>17 frames of 48 x 48 from "
    assert f"{head}{mine}</th><td>0</td><td>1</td><td>0</td>" in text
    assert f"{head}{other}</th><td>1</td><td>0</td><td>0</td>" in text
    assert "the busiest process of a step computes 1.00 times the mean FLOPs.</p>" in text
