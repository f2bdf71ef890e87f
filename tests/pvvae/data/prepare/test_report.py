import numpy as np
import pytest

from pvvae.data.prepare.pack import pack
from pvvae.data.prepare.report import fewer_frames, grouped
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.shards.samples import Reject
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError
from pvvae.report.data_set import data_facts_of, write_page

SMALL = {"short_side": 32, "shards": 2, "clips_per_shard": 2}


def test_limits_that_cost_sources_say_which_ones_would_not(tmp_path, make_video):
    make_video(tmp_path / "videos" / "good.mp4", frames=20)
    make_video(tmp_path / "videos" / "tiny.mp4", size=(14, 30))
    make_video(tmp_path / "videos" / "small.mp4", size=(18, 30))
    make_video(tmp_path / "videos" / "short.mp4", frames=9)
    report = pack(tmp_path / "videos", tmp_path / "out", **SMALL)
    assert report.folders[0].num_sources == 2
    assert report.folders[0].advice == (
        "1 of 4 have less than 16 pixels on the shorter side: --min-side 14 takes them, enlarged",
        "1 of 4 have too few frames in a row: --frames 9 takes 1 of them",
    )
    assert "takes 1 of them, into a new folder\n" in str(report)
    told = pack(tmp_path / "videos", tmp_path / "fewer", min_side=14, frames=9, **SMALL)
    assert told.folders[0].num_sources == 4


def test_advice_on_length_obeys_stride_and_rate_and_is_only_given_where_it_helps() -> None:
    shots = [(16, 30.0), (12, 30.0), (3, 30.0)]
    assert fewer_frames(shots, PackSettings()) == "--frames 9 takes 2 of them"
    assert fewer_frames(shots, PackSettings(stride=2)) == "--frames 5 takes 2 of them"
    assert fewer_frames(shots, PackSettings(fps=10)) == "--frames 5 takes 1 of them"
    assert fewer_frames(shots[2:], PackSettings()) == ""


def test_sources_that_were_enlarged_are_counted_and_named_in_one_line(tmp_path, make_video):
    make_video(tmp_path / "videos" / "good.mp4", size=(32, 40))
    make_video(tmp_path / "videos" / "small.mp4", size=(18, 30))
    make_video(tmp_path / "videos" / "smaller.mp4", size=(30, 16))
    out = tmp_path / "out"
    note = (
        f"{out}: 2 of 3 were enlarged to 32 pixels on the shorter side, the smallest from 16; "
        "--min-side 32 leaves them out"
    )
    report = pack(tmp_path / "videos", out, **SMALL)
    assert note in report.notes
    assert f"\n  {note}\n" in f"{report}\n"
    facts = data_facts_of(out, name="out")
    assert facts.enlarged == 2
    page = write_page([facts], tmp_path / "page").read_text()
    assert "2 of 3 videos and images were enlarged when they were prepared." in page
    whole = pack(tmp_path / "videos", tmp_path / "whole", store="file", **SMALL)
    assert "enlarged" not in str(whole)


def test_a_pack_without_a_single_clip_is_an_error(tmp_path, make_video):
    make_video(tmp_path / "videos" / "short.mp4", frames=5)
    with pytest.raises(ConfigError, match=r"none of 1 videos .* short.mp4: has 5 .*; --frames 5"):
        pack(tmp_path / "videos", tmp_path / "out", short_side=32)


def test_rejects_of_one_reason_are_one_line_and_the_commonest_comes_first():
    reasons = {"a.txt": "not a video"}
    reasons |= {f"{n}.mp4": f"has {n} of the 17 frames" for n in (9, 3)}
    rejects = [Reject(source=source, reason=reason) for source, reason in reasons.items()]
    assert grouped(rejects) == [
        "2, such as 9.mp4: has 9 of the 17 frames",
        "a.txt: not a video",
    ]


def test_a_folder_counts_its_own_classes_and_rejects_no_video_that_it_uses(tmp_path):
    for name, shots in {"cat/a": [5, 3], "dog/b": [6], "fox/c": [7], "fox/d": [3]}.items():
        frames = [np.full((n, 16, 16, 3), 50 + 150 * i, np.uint8) for i, n in enumerate(shots)]
        write_video(tmp_path / f"in/{name}.mp4", np.concatenate(frames), fps=25)
    options = {"frames": 5, "short_side": 16, "drop_cuts": True, "held_out": ["dog/*"]}
    report = pack(tmp_path / "in", tmp_path / "out", **options)
    train, held_out = (str(folder).splitlines()[0] for folder in report.folders)
    assert train.endswith(", 2 classes, 1 rejected") and held_out.endswith(", 1 class")
    assert "rejected fox/d.mp4" in str(report) and "rejected cat" not in str(report)
    assert "skipped shots: cat/a.mp4: has 3 of the 5 frames" in str(report)
