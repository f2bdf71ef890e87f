"""What looks like a held-out video is not trained on."""

from pathlib import Path

import numpy as np
import pytest

from launchers import cli
from pvvae.data.prepare import pack as pack_module
from pvvae.data.prepare.pack import pack
from pvvae.data.prepare.records import COPY
from pvvae.data.prepare.report import PackReport
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.video import write_video
from pvvae.report.data_set import data_facts_of, write_page
from tests.support.documented import ROOT


def write_scene(path: Path, number: int, *, scale: int = 8) -> None:
    """Coarse fields that only ``number`` decides, in ``scale`` times as many pixels."""
    fields = np.random.default_rng(number).integers(0, 255, (6, 8, 3), dtype=np.uint8)
    write_video(path, [fields.repeat(scale, 0).repeat(scale, 1)] * 17, fps=25)


@pytest.fixture
def videos(tmp_path: Path) -> Path:
    """Four scenes, and a larger copy of the first."""
    for number in range(4):
        write_scene(tmp_path / f"videos/{number}.mp4", number)
    write_scene(tmp_path / "videos/copy.mp4", 0, scale=12)
    return tmp_path / "videos"


def packed(videos: Path, out: Path, *held_out: str, **options: object) -> PackReport:
    small = {"short_side": 32, "shards": 1, "drop_copies": True}
    return pack(videos, out, held_out=held_out, **small | options)


def trained(out: Path) -> list[str]:
    return sorted(name.decode() for name in ShardIndex.open(out / "train").column("source"))


def files(folder: Path) -> dict[str, bytes]:
    found = (path for path in folder.rglob("*") if path.is_file())
    return {str(path.relative_to(folder)): path.read_bytes() for path in found}


def test_a_copy_of_a_held_out_video_is_left_out_and_counted(videos: Path, tmp_path: Path) -> None:
    out = tmp_path / "out"
    report = packed(videos, out, "0.mp4")
    assert trained(out) == ["1.mp4", "2.mp4", "3.mp4"]
    assert report.notes == (
        "left out of training: 1 clips of 1 videos and images that look like held-out ones; "
        "--keep-copies keeps them in",
    )
    assert [(reject.source, reject.reason) for reject in report.rejects] == [("copy.mp4", COPY)]
    assert (report.folders[0].num_clips, report.same) == (3, ())
    assert ShardIndex.open(out / "train").rejects == report.rejects
    facts = [data_facts_of(out / side, name=side) for side in ("train", "held_out")]
    page = write_page(facts, tmp_path / "page").read_text()
    assert "1 clips are left out, since they look like held-out ones." in page
    assert "resembles a training video" not in page


def test_the_manual_streams_no_copy(videos: Path, tmp_path: Path, monkeypatch) -> None:
    packed(videos, tmp_path / "data/mine", "0.mp4")
    block = (ROOT / "docs/shards.md").read_text().partition("```python\n")[2].partition("```")[0]
    monkeypatch.chdir(tmp_path)
    names = {"seen": []}
    exec(block + "    seen.append(sample['json']['source'])", names)
    assert sorted(names["seen"]) == ["1.mp4", "2.mp4", "3.mp4"]


def test_a_finished_folder_stays_as_it_is_until_copies_are_wanted(
    videos: Path, tmp_path: Path
) -> None:
    out = tmp_path / "out"
    packed(videos, out, "0.mp4")
    before = files(out)
    assert all(folder.already_done for folder in packed(videos, out, "0.mp4").folders)
    assert files(out) == before
    packed(videos, out, "0.mp4", drop_copies=False)
    assert trained(out) == ["1.mp4", "2.mp4", "3.mp4", "copy.mp4"]
    packed(videos, out, "0.mp4")
    assert "copy.mp4" in trained(out)  # runs may have begun on it


def test_parts_and_kills_leave_out_the_same(
    videos: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def killed(*_: object, **__: object) -> None:
        raise KeyboardInterrupt

    packed(videos, tmp_path / "whole", "0.mp4")
    for k in (2, 1):
        packed(videos, tmp_path / "parts", "0.mp4", part=(k, 2))
    assert files(tmp_path / "parts") == files(tmp_path / "whole")
    with monkeypatch.context() as patch:
        patch.setattr(pack_module, "folder_report", killed)  # one side is in place by then
        with pytest.raises(KeyboardInterrupt):
            packed(videos, tmp_path / "killed", "0.mp4")
    assert not (tmp_path / "killed/held_out/index.json").exists()
    packed(videos, tmp_path / "killed", "0.mp4")
    assert files(tmp_path / "killed") == files(tmp_path / "whole")


def test_a_copy_that_is_held_out_later_ends_the_training_on_what_is_there(
    videos: Path, tmp_path: Path
) -> None:
    out = tmp_path / "out"
    packed(videos, out, "0.mp4")
    write_scene(videos / "later.mp4", 1, scale=12)
    for k in (1, 2):  # nothing is new on the side of training
        report = packed(videos, out, "0.mp4", "later.mp4", part=(k, 2))
    assert trained(out) == ["2.mp4", "3.mp4"]
    assert "2 clips of 2 videos" in report.notes[0]


def test_videos_of_one_camera_are_no_copies(tmp_path: Path) -> None:
    for number in range(3):
        write_scene(tmp_path / f"videos/{number}.mp4", 0, scale=8 + 2 * number)
    report = packed(tmp_path / "videos", tmp_path / "out", "0.mp4")
    assert trained(tmp_path / "out") == ["1.mp4", "2.mp4"]
    assert report.notes == (
        "2 of 2 videos and images to train on look like held-out ones, such as 1.mp4; they stay, "
        "since so large a part is no copies",
    )


def test_the_split_of_the_data_set_itself_loses_its_leak_unless_it_is_kept(tmp_path: Path) -> None:
    for name, number, scale in (("train/a", 0, 8), ("train/b", 1, 8), ("test/a", 0, 12)):
        write_scene(tmp_path / f"videos/{name}.mp4", number, scale=scale)
    packed(tmp_path / "videos", tmp_path / "out", held_out_fraction=None)
    assert trained(tmp_path / "out") == ["train/b.mp4"]
    packed(tmp_path / "videos", tmp_path / "kept", held_out_fraction=None, drop_copies=False)
    assert trained(tmp_path / "kept") == ["train/a.mp4", "train/b.mp4"]


def test_another_part_of_a_held_out_video_is_not_trained_on(videos: Path, tmp_path: Path) -> None:
    rows = ["path,url,split", "0.mp4,https://v/x,val", "1.mp4,https://v/x,train"]
    (videos / "some.csv").write_text("\n".join(rows))
    with pytest.raises(ValueError, match="every training clip is from a held-out video"):
        packed(videos / "some.csv", tmp_path / "none", held_out_fraction=None)
    (videos / "all.csv").write_text("\n".join([*rows, "2.mp4,https://v/y,train"]))
    packed(videos / "all.csv", tmp_path / "out", held_out_fraction=None)
    assert trained(tmp_path / "out") == ["2.mp4"]


def test_the_command_pack_leaves_copies_out_too(videos: Path, tmp_path: Path) -> None:
    options = ["--short-side", "32", "--processes", "1", "--held-out", "0.mp4"]
    assert cli.main(["data", "pack", str(videos), str(tmp_path / "out"), *options]) == 0
    assert trained(tmp_path / "out") == ["1.mp4", "2.mp4", "3.mp4"]


def test_videos_that_look_the_same_are_named_only_across_the_split(videos, tmp_path) -> None:
    assert packed(videos, tmp_path / "a", "1.mp4").same == ()
    (across,) = packed(videos, tmp_path / "b", "0.mp4", drop_copies=False).same
    assert set(across) == {"0.mp4", "copy.mp4"}
