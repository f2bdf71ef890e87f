"""Every layout is found as what it is, packed, and trained on."""

import json
from collections.abc import Sequence
from pathlib import Path

import pytest

from pvvae.data.prepare.layouts.find import find_any
from pvvae.data.prepare.pack import pack
from pvvae.data.shards.index import ShardIndex
from tests.pvvae.data.prepare.layouts.trees import CHOSEN, FRAMES, LAYOUTS, Tree, camera
from tests.stages.short import run_stage


@pytest.mark.parametrize("layout", LAYOUTS, ids=lambda layout: layout.__name__)
def test_a_layout_is_packed_as_it_lies_and_trained_on(layout, tmp_path, make_video, group):
    tree = Tree(tmp_path / "source", make_video)
    train, held_out = layout(tree)
    pack(tree.root, tmp_path / "out", short_side=32, held_out_fraction=None)
    sides = [classes_of(tmp_path / "out" / side) for side in ("train", "held_out")]
    if layout in CHOSEN:
        assert sides[0] | sides[1] == train | held_out
        assert all(sides)
        assert not sides[0].keys() & sides[1].keys()
    else:
        assert sides == [train, held_out]
    frames = FRAMES.get(layout, (17,))
    steps = steps_on(tmp_path / "out/train", tmp_path / "run", frames)
    assert {step["diff"] > 0 for step in steps} == {length > 1 for length in frames}


@pytest.mark.parametrize("layout", LAYOUTS, ids=lambda layout: layout.__name__)
def test_what_a_mac_leaves_beside_every_file_changes_no_layout(layout, tmp_path, make_video):
    tree = Tree(tmp_path, make_video)
    layout(tree)
    found = find_any(tmp_path)
    for path in [path for path in tmp_path.rglob("*") if path.is_file()]:
        for left in (path.parent, tmp_path / "__MACOSX" / path.parent.relative_to(tmp_path)):
            left.mkdir(parents=True, exist_ok=True)
            (left / f"._{path.name}").write_bytes(b"\0\5\x16\7\0\2\0\0Mac OS X        ")
    (tmp_path / "__MACOSX/notes.txt").write_text("no camera")
    again = find_any(tmp_path)
    assert (again.sources, again.held_out) == (found.sources, found.held_out)


def test_kinetics_of_academic_torrents_has_its_own_split(tmp_path, make_video):
    tree = Tree(tmp_path, make_video)
    tree.videos("train_256/hurling_-sport-/-Ab_c_000003_000013.mp4", "val_256/yoga/0wR5jVB.mkv")
    found = find_any(tmp_path)
    assert found.held_out == {"val_256/yoga/0wR5jVB.mkv"}
    assert [source.label for source in found.sources] == ["hurling_-sport-", "yoga"]


def test_replacements_of_kinetics_come_before_the_corrupted_videos(tmp_path, make_video):
    tree = Tree(tmp_path, make_video)
    row = ["yoga", "-Ab_c", 3, 13, "train"]
    tree.table("train.csv", "label,youtube_id,time_start,time_end,split", row)
    clip = "-Ab_c_000003_000013.mp4"
    tree.videos(f"train/{clip}", f"replacement/replacement_for_corrupted_k400/{clip}")
    (source,) = find_any(tmp_path).sources
    assert source.path.parent.name == "replacement_for_corrupted_k400"


def test_clips_of_realestate10k_by_recording_have_no_classes(tmp_path, make_video):
    tree = Tree(tmp_path, make_video)  # as CameraCtrl cuts them
    for name, video in (("0000cc6d8b108390", "00ccbtp2aSQ"), ("00028da87cc5a4c4", "00rMZpGSeOI")):
        tree.text(f"pose_files/{name}.txt", *camera(f"https://www.youtube.com/watch?v={video}"))
        tree.videos(f"video_clips/{video}/{name}.mp4")
    assert [(source.label, source.video) for source in find_any(tmp_path).sources] == [
        (None, "https://www.youtube.com/watch?v=00ccbtp2aSQ"),
        (None, "https://www.youtube.com/watch?v=00rMZpGSeOI"),
    ]


def steps_on(shards: Path, run: Path, frames: Sequence[int]) -> list[dict[str, float]]:
    """What four steps of a tiny Transformer log; clips of both lengths are drawn equally often."""
    stage = "image_pretrain" if max(frames) == 1 else "predictive"
    buckets = ", ".join(f"{{frames: {n}, height: 32, width: 32, batch: 2}}" for n in frames)
    run_stage(
        stage,
        shards,
        run,
        *(f"run={run}", f"data.train={shards}", "data.held_out=null", "data.slots=1", "steps=4"),
        *(f"data.buckets=[{buckets}]", f"data.image_ratio={0.5 if len(frames) == 2 else 0}"),
        *("init=null", "discriminator=null", "objective.weight_lpips=0"),
    )
    return [json.loads(line) for line in (run / "metrics.jsonl").read_text().splitlines()]


def classes_of(folder: Path) -> dict[str, str | None]:
    index = ShardIndex.open(folder)
    samples = [index.sample(i) for i in range(len(index))]
    return {s.source: index.classes[s.label] if s.label >= 0 else None for s in samples}
