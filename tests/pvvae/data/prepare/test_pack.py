import io
import json
import os
import shutil
import signal
from fractions import Fraction
from itertools import accumulate
from pathlib import Path

import av
import numpy as np
import pytest
from PIL import Image

from pvvae.data.prepare import folder as folder_module
from pvvae.data.prepare import writing
from pvvae.data.prepare.pack import pack
from pvvae.data.prepare.sources import Source
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video import seeking, video
from pvvae.data.video.crops import resize_short_side
from pvvae.data.video.decoding import decoded
from pvvae.data.video.images import read_image
from pvvae.data.video.scene_cuts import hard_cuts
from pvvae.data.video.video import read_video, write_video
from pvvae.errors import ConfigError

SMALL = {"short_side": 32, "shards": 2, "clips_per_shard": 2}


def contents(folder: Path) -> dict[str, bytes]:
    return {
        path.relative_to(folder).as_posix(): path.read_bytes()
        for path in sorted(folder.rglob("*"))
        if path.is_file()
    }


def array(index: ShardIndex, i: int) -> np.ndarray:
    data = index.read(i)
    header = 128  # what np.save writes for so small a shape
    return np.frombuffer(data[header:], np.uint8).reshape(-1, 32, index.sample(i).width, 3)


def test_clips_are_the_resized_frames_of_their_video_without_loss(dataset, tmp_path):
    report = pack(dataset, tmp_path / "out", **SMALL)
    assert [(f.num_clips, f.num_sources, f.num_shards) for f in report.folders] == [(6, 4, 3)]
    assert report.rejects == ()
    index = ShardIndex.open(tmp_path / "out")
    assert index.classes == ("cats", "dogs")
    found = [index.sample(i) for i in range(len(index))]
    assert [(s.source, s.start, s.label) for s in found] == [
        ("cats/a.mp4", 0, 0),
        ("cats/a.mp4", 17, 0),
        ("cats/b.mp4", 0, 0),
        ("cats/b.mp4", 17, 0),
        ("dogs/c.mp4", 0, 1),
        ("dogs/d.mp4", 0, 1),
    ]
    for i, sample in enumerate(found):
        frames = read_video(dataset / sample.source, start=sample.start, frames=17)
        expected = np.stack([resize_short_side(frame, 32) for frame in frames])
        assert np.array_equal(array(index, i), expected)
        assert (sample.frames, sample.height, sample.width, sample.fps) == (17, 32, 43, 25.0)


def test_packing_twice_gives_the_same_bytes(dataset, tmp_path):
    for name in ("one", "two"):
        pack(dataset, tmp_path / name, **SMALL)
    assert contents(tmp_path / "one") == contents(tmp_path / "two")


def killed_after(units: int, dataset: Path, out: Path) -> None:
    """Pack in a process that kills itself, as a scheduler would, after ``units`` units."""
    child = os.fork()
    if child == 0:
        try:
            pack(
                dataset,
                out,
                **SMALL,
                on_progress=lambda done, _: done < units or os.kill(os.getpid(), signal.SIGKILL),
            )
        finally:
            os._exit(0)
    _, status = os.waitpid(child, 0)
    assert os.WIFSIGNALED(status)


@pytest.mark.parametrize("units", [1, 2, 3, 4])
def test_a_killed_pack_goes_on_to_the_same_bytes(dataset, tmp_path, units):
    pack(dataset, tmp_path / "whole", **SMALL)
    killed_after(units, dataset, tmp_path / "cut")
    assert contents(tmp_path / "cut") != contents(tmp_path / "whole")
    assert not pack(dataset, tmp_path / "cut", **SMALL).folders[0].already_done
    assert contents(tmp_path / "cut") == contents(tmp_path / "whole")


def test_what_a_killed_pack_half_wrote_is_overwritten(dataset, tmp_path):
    pack(dataset, tmp_path / "whole", **SMALL)
    killed_after(2, dataset, tmp_path / "cut")
    for name in ("000002-000.tar", "000002-001.tar", ".000002.jsonl.partial"):
        (tmp_path / "cut" / ".unfinished" / name).write_bytes(b"half a shard")
    pack(dataset, tmp_path / "cut", **SMALL)
    assert contents(tmp_path / "cut") == contents(tmp_path / "whole")


def test_a_finished_pack_says_so_and_touches_nothing(dataset, tmp_path):
    first = pack(dataset, tmp_path / "out", **SMALL)
    before = {path: path.stat().st_mtime_ns for path in (tmp_path / "out").iterdir()}
    units = []
    again = pack(dataset, tmp_path / "out", **SMALL, on_progress=lambda *u: units.append(u))
    assert again.folders[0].already_done
    assert not first.folders[0].already_done
    assert again.folders[0].num_clips == first.folders[0].num_clips
    assert before == {path: path.stat().st_mtime_ns for path in (tmp_path / "out").iterdir()}
    assert units == [(4, 4)]


def test_another_pack_is_never_mixed_in(dataset, tmp_path, make_video):
    pack(dataset, tmp_path / "out", **SMALL)
    with pytest.raises(ConfigError, match=r"holds another pack \(stride: 1 != 2\)"):
        pack(dataset, tmp_path / "out", **SMALL, stride=2)
    make_video(tmp_path / "others" / "new.mp4")
    with pytest.raises(ConfigError, match="holds another pack, of 4 other videos and images; choo"):
        pack(tmp_path / "others", tmp_path / "out", **SMALL)


def test_a_folder_that_has_grown_is_packed_on_without_reading_the_old_files(
    dataset, tmp_path, make_video
):
    pack(dataset, tmp_path / "out", **SMALL)
    before = contents(tmp_path / "out")
    (dataset / "cats" / "a.mp4").rename(dataset / "cats" / "another name.mp4")
    (dataset / "dogs" / "d.mp4").unlink()
    make_video(dataset / "birds" / "new.mp4", frames=18)
    read = []
    report = pack(dataset, tmp_path / "out", **SMALL, on_progress=lambda *u: read.append(u))
    assert read == [(3, 4), (4, 4)]
    index = ShardIndex.open(tmp_path / "out")
    assert dict(zip(*np.unique(index.column("source"), return_counts=True), strict=True)) == {
        b"birds/new.mp4": 1,
        b"cats/another name.mp4": 2,
        b"cats/b.mp4": 2,
        b"dogs/c.mp4": 1,
    }
    after = contents(tmp_path / "out")
    assert all(after[name] == before[name] for name in before if name.endswith(".tar"))
    assert report.folders[0].num_shards == 4


def test_any_number_of_processes_makes_the_same_bytes(dataset, tmp_path):
    for processes in (0, 2):
        pack(dataset, tmp_path / str(processes), **SMALL, processes=processes)
    assert contents(tmp_path / "0") == contents(tmp_path / "2")


def test_parts_that_share_the_work_make_the_same_bytes(dataset, tmp_path):
    pack(dataset, tmp_path / "whole", **SMALL, held_out=["cats/b.mp4"])
    reports = [
        pack(dataset, tmp_path / "out", **SMALL, held_out=["cats/b.mp4"], part=(k, 3))
        for k in (3, 1, 2, 2)
    ]
    assert [len(report.folders) for report in reports] == [0, 0, 2, 2]
    assert reports[0].notes[-1].startswith("this part is done, others are not yet; ")
    assert contents(tmp_path / "out") == contents(tmp_path / "whole")


def test_videos_encoded_anew_are_small_and_reached_at_key_frames(tmp_path):
    scene = np.random.default_rng(0).integers(0, 255, (8, 12, 1), dtype=np.uint8)
    scene = scene.repeat(8, 0).repeat(8, 1).repeat(3, 2)  # grey, as 4:2:0 halves colours
    moving = [np.roll(scene, i, axis=1) for i in range(60)]
    write_video(tmp_path / "videos" / "a.mp4", moving, fps=30)
    options = {"short_side": 32, "frames": 9, "store": "video", "fps": 15, "group": 4}
    pack(tmp_path / "videos", tmp_path / "out", **options)
    index = ShardIndex.open(tmp_path / "out")
    sample = index.sample(0)
    assert (len(index), sample.frames, sample.fps) == (1, 30, 15)
    assert (sample.height, sample.width) == (32, 48)
    clip = read_clip(index, 0, frames=9, choose=lambda starts: 7).astype(int)
    wanted = np.stack([resize_short_side(frame, 32) for frame in moving[14:32:2]])
    assert np.abs(clip - wanted).mean() < 6
    with av.open(io.BytesIO(index.read(0))) as container:
        keys = [p.is_keyframe for p in container.demux(video=0) if p.size]
    assert keys == [i % 4 == 0 for i in range(30)]
    assert sample.key_every == 4


@pytest.mark.parametrize("store", ["frames", "video"])
def test_a_variable_rate_gives_frames_at_even_moments(tmp_path, store):
    steps = [Fraction(1, 40)] * 40 + [Fraction(1, 10)] * 20 + [Fraction(4)] + [Fraction(1, 10)] * 19
    frames = (np.full((32, 32, 3), 3 * i, np.uint8) for i in range(len(steps)))
    path = tmp_path / "videos" / "a.mp4"
    write_video(path, frames, fps=25, times=[Fraction(0), *accumulate(steps)])
    options = {"frames": 9, "fps": 5, "short_side": 32, "store": store}
    assert pack(path.parent, tmp_path / "out", **options).rejects == ()
    index = ShardIndex.open(tmp_path / "out")
    clips = [read_clip(index, i, frames=n) for i, n in enumerate(index.column("frames").tolist())]
    shown = [(clip[:, 16, 16, 0] / 3).round().astype(int).tolist() for clip in clips]
    begin = [0, 8, 16, 24, 32, 40, 42, 44, 46, 48, 50, 52, 54, 56, 58]
    expected = {
        "frames": [begin[:9], [*begin[9:], 60, 60, 60], list(range(61, 79, 2))],
        "video": [[*begin, *[60] * 20, *range(61, 80, 2)]],
    }
    assert shown == expected[store]
    assert set(index.column("fps").tolist()) == {5.0}


def test_a_video_that_ends_the_process_that_reads_it_is_a_reject(dataset, tmp_path, monkeypatch):
    def reads(source: Source) -> None:
        if source.name == "cats/b.mp4":
            os.kill(os.getpid(), signal.SIGKILL)

    real = writing.Cutting
    monkeypatch.setattr(
        writing, "Cutting", lambda source, *a, **k: reads(source) or real(source, *a, **k)
    )
    report = pack(dataset, tmp_path / "out", **SMALL, processes=1)
    assert [(reject.source, reject.reason) for reject in report.rejects] == [
        ("cats/b.mp4", "ended the process that read it, twice (exit status -9)")
    ]
    assert report.folders[0].num_clips == 4


def test_a_kill_while_all_is_put_in_place_is_mended(dataset, tmp_path, monkeypatch):
    def killed(*_: object) -> None:
        raise KeyboardInterrupt

    pack(dataset, tmp_path / "whole", **SMALL)
    steps = ((folder_module, "write_atomic"), (folder_module, "write_index"), (shutil, "rmtree"))
    for module, name in steps:
        with monkeypatch.context() as patch:
            patch.setattr(module, name, killed)
            with pytest.raises(KeyboardInterrupt):
                pack(dataset, tmp_path / name, **SMALL)
        pack(dataset, tmp_path / name, **SMALL)
        assert contents(tmp_path / name) == contents(tmp_path / "whole")


def test_what_cannot_be_used_is_listed_with_its_reason(tmp_path, make_video):
    source = tmp_path / "videos"
    make_video(source / "good.mp4", frames=20)
    make_video(source / "short.mp4", frames=16)
    make_video(source / "tiny.mp4", size=(14, 16))
    data = make_video(source / "truncated.mp4").read_bytes()
    (source / "truncated.mp4").write_bytes(data[: len(data) // 2])
    (source / "text.avi").write_text("no video")
    report = pack(source, tmp_path / "out", **SMALL)
    reasons = {reject.source: reject.reason for reject in report.rejects}
    assert reasons["short.mp4"] == "has 16 of the 17 frames that a clip needs"
    assert reasons["tiny.mp4"] == (
        "is 16 x 14 pixels (width x height), the shorter side must have 16"
    )
    assert reasons["truncated.mp4"].startswith("truncated, ")
    assert reasons["text.avi"].startswith("cannot be decoded")
    assert len(reasons) == 4
    assert ShardIndex.open(tmp_path / "out").rejects == report.rejects
    assert "rejected short.mp4: has 16 of" in str(report)


def test_a_held_out_video_has_no_clip_in_training(dataset, tmp_path):
    pack(dataset, tmp_path / "out", **SMALL, held_out=["cats/b.mp4", "dogs/d*"])
    train, held_out = (ShardIndex.open(tmp_path / "out" / n) for n in ("train", "held_out"))
    sources = [set(index.column("source").tolist()) for index in (train, held_out)]
    assert sources == [{b"cats/a.mp4", b"dogs/c.mp4"}, {b"cats/b.mp4", b"dogs/d.mp4"}]
    assert train.classes == held_out.classes == ("cats", "dogs")


def test_a_class_that_is_only_held_out_comes_after_those_of_training(dataset, tmp_path):
    pack(dataset, tmp_path / "out", **SMALL, held_out=["cats/*"])
    assert ShardIndex.open(tmp_path / "out" / "train").classes == ("dogs",)
    assert ShardIndex.open(tmp_path / "out" / "held_out").classes == ("dogs", "cats")


def test_a_held_out_fraction_counts_videos(dataset, tmp_path):
    report = pack(dataset, tmp_path / "out", **SMALL, held_out_fraction=0.25)
    assert [folder.num_sources for folder in report.folders] == [3, 1]
    with pytest.raises(ConfigError, match="--held-out: no video matches 'cat'"):
        pack(dataset, tmp_path / "out", held_out=["cat"])
    with pytest.raises(ConfigError, match="none is left to train on"):
        pack(dataset, tmp_path / "out", held_out=["*"])


def test_original_files_are_kept_byte_for_byte(dataset, tmp_path, image):
    (dataset / "cats" / "picture.png").write_bytes(image.read_bytes())
    pack(dataset, tmp_path / "out", **SMALL, store="file")
    index = ShardIndex.open(tmp_path / "out")
    assert len(index) == 5
    for i in range(5):
        sample = index.sample(i)
        assert index.read(i) == (dataset / sample.source).read_bytes()
        assert (sample.height, sample.width) == (48, 64)
    assert index.column("frames").tolist() == [40, 34, 1, 20, 17]
    assert index.column("key_every").tolist() == [40, 34, 1, 20, 17]


def test_an_image_is_a_clip_of_one_frame(tmp_path, image):
    pack(image.parent, tmp_path / "out", **SMALL)
    index = ShardIndex.open(tmp_path / "out")
    assert index.classes == ()
    assert np.array_equal(array(index, 0), resize_short_side(read_image(image), 32)[None])


def test_a_folder_of_frames_can_be_one_video(tmp_path):
    frames = np.random.default_rng(0).integers(0, 255, (5, 32, 32, 3), dtype=np.uint8)
    for clip in ("x", "y"):
        (tmp_path / "frames" / clip).mkdir(parents=True)
        for i, frame in enumerate(frames):
            Image.fromarray(frame).save(tmp_path / "frames" / clip / f"{i:04d}.png")
    pack(tmp_path / "frames", tmp_path / "out", **SMALL, frames=5, frame_folders=True)
    index = ShardIndex.open(tmp_path / "out")
    assert [index.sample(i).source for i in range(len(index))] == ["x", "y"]
    assert np.array_equal(array(index, 1), frames)


@pytest.mark.parametrize("is_whole", [False, True])
def test_a_folder_of_frames_is_read_to_its_end_before_it_is_used(tmp_path, image, is_whole):
    for clip in ("x", "y"):
        (tmp_path / "frames" / clip).mkdir(parents=True)
        for i in range(4):
            Image.new("RGB", (32, 32)).save(tmp_path / "frames" / clip / f"{i}.png")
    last = tmp_path / "frames" / "y" / "3.png"
    last.write_bytes(image.read_bytes() if is_whole else b"")  # whole, but of another size
    report = pack(tmp_path / "frames", tmp_path / "out", **SMALL, frames=2, frame_folders=True)
    assert [reject.source for reject in report.rejects] == ["y"]
    assert report.folders[0].num_clips == 2


def test_there_are_no_fewer_shards_than_asked_for_if_there_are_as_many_clips(dataset, tmp_path):
    counts = {}
    for shards in (1, 4, 6, 100):
        out = tmp_path / str(shards)
        counts[shards] = pack(dataset, out, short_side=32, shards=shards).folders[0].num_shards
    assert counts == {1: 1, 4: 6, 6: 6, 100: 6}


def test_stride_and_limit_choose_the_first_frames(dataset, tmp_path):
    options = {"frames": 5, "stride": 3, "max_clips_per_video": 1}
    pack(dataset, tmp_path / "out", **SMALL, **options)
    index = ShardIndex.open(tmp_path / "out")
    assert len(index) == 4
    assert index.sample(0).fps == pytest.approx(25 / 3)
    frames = read_video(dataset / "cats" / "a.mp4")[0:15:3]
    assert np.array_equal(array(index, 0), np.stack([resize_short_side(f, 32) for f in frames]))


def test_no_clip_lies_across_a_hard_cut(tmp_path):
    dark, bright = (np.full((32, 48, 3), value, np.uint8) for value in (20, 200))
    path = tmp_path / "videos" / "a.mp4"
    write_video(path, [dark] * 20 + [bright] * 30, fps=25)
    assert hard_cuts(read_video(path)) == ([20], 50)
    report = pack(path.parent, tmp_path / "out", **SMALL, frames=9, drop_cuts=True)
    starts = ShardIndex.open(tmp_path / "out").column("start").tolist()
    assert starts == [0, 9, 20, 29, 38]
    assert report.rejects == ()
    pack(path.parent, tmp_path / "files", **SMALL, frames=9, drop_cuts=True, store="file")
    index = ShardIndex.open(tmp_path / "files")
    assert index.column("start").tolist() == [0, 20]
    assert index.column("frames").tolist() == [20, 30]
    assert index.read(0) == index.read(1) == path.read_bytes()
    assert (read_clip(index, 1, frames=9) > 150).all()


def test_a_part_of_a_video_can_be_a_source(dataset, tmp_path):
    path = dataset / "cats" / "a.mp4"
    parts = [
        Source(path=path, name="first", stop=20),
        Source(path=path, name="second", start=20),
    ]
    pack(parts, tmp_path / "out", **SMALL, frames=10)
    index = ShardIndex.open(tmp_path / "out")
    assert index.column("start").tolist() == [0, 10, 20, 30]
    whole = np.stack([resize_short_side(frame, 32) for frame in read_video(path)])
    assert np.array_equal(np.concatenate([array(index, i) for i in range(4)]), whole)


def test_a_file_that_is_kept_whole_is_there_once_for_all_of_its_parts(dataset, tmp_path):
    one, other = dataset / "cats" / "a.mp4", dataset / "cats" / "b.mp4"
    parts = [
        Source(path=path, name=f"{path.stem} from {start}", start=start, stop=start + 10)
        for start in (20, 0, 10)
        for path in (one, other)
    ]
    pack(parts, tmp_path / "out", **SMALL, frames=10, store="file")
    index = ShardIndex.open(tmp_path / "out")
    assert [index.sample(i).source for i in range(6)] == [
        *("a from 0", "a from 10", "a from 20", "b from 0", "b from 10", "b from 20")
    ]
    assert index.column("start").tolist() == [0, 10, 20] * 2
    assert len(set(zip(index.column("shard"), index.column("offset"), strict=True))) == 2
    for i in range(6):
        clip = read_clip(index, i, frames=10)
        assert np.array_equal(clip, read_video((one, other)[i // 3])[i % 3 * 10 :][:10])


def test_believed_headers_give_the_clips_that_decoding_does(dataset, tmp_path, make_video, image):
    make_video(dataset / "cats" / "short.mkv", frames=16)
    make_video(dataset / "cats" / "long.mkv", frames=18)
    make_video(dataset / "dogs" / "tiny.mp4", size=(14, 16))
    make_video(dataset / "dogs" / "old.avi", codec="mpeg4")
    (dataset / "dogs" / "picture.png").write_bytes(image.read_bytes())
    reports = [
        pack(dataset, tmp_path / check, **SMALL, store="file", check=check)
        for check in ("frames", "headers")
    ]
    assert reports[0].rejects == reports[1].rejects != ()
    assert reports[1].notes[-1].startswith("videos were not decoded: ")
    before, after = (ShardIndex.open(tmp_path / check) for check in ("frames", "headers"))
    assert len(after) == len(before) == 7
    assert [after.sample(i) for i in range(7)] == [before.sample(i) for i in range(7)]
    assert [shard.name for shard in after.shards if shard.sha256] == ["00003.tar"]  # AVI, picture
    for shard in before.shards:
        tars = [(tmp_path / check / shard.name).read_bytes() for check in ("frames", "headers")]
        assert tars[0] == tars[1]


def test_parts_of_files_whose_headers_are_believed_are_the_same(dataset, tmp_path):
    path = dataset / "cats" / "a.mp4"
    times = [(0.0, 0.8), (0.8, None), (1.0, 1.2), (9.0, None)]
    parts = [Source(path=path, name=str(part), seconds=part) for part in times]
    for check in ("frames", "headers"):
        pack(parts, tmp_path / check, **SMALL, store="file", check=check)
    one, other = (ShardIndex.open(tmp_path / check) for check in ("frames", "headers"))
    assert [other.sample(i) for i in range(2)] == [one.sample(i) for i in range(len(one))]
    assert one.rejects == other.rejects


@pytest.mark.parametrize("options", [{}, {"store": "file", "drop_cuts": True}])
def test_what_needs_frames_is_refused_where_headers_are_believed(dataset, tmp_path, options):
    with pytest.raises(ConfigError, match=r"only with --store file; --\S+( frames)? decodes every"):
        pack(dataset, tmp_path / "out", **SMALL, **options, check="headers")


@pytest.mark.parametrize("options", [{}, {"max_clips_per_video": 1}, {"store": "file"}])
def test_each_frame_is_decoded_once(dataset, tmp_path, monkeypatch, options):
    numbers = []

    def counted(*words, **options):
        for frame in decoded(*words, **options):
            numbers.append(frame.pts)
            yield frame

    for module in (seeking, video):
        monkeypatch.setattr(module, "decoded", counted)
    pack(dataset, tmp_path / "whole", **SMALL, **options)
    assert len(numbers) == 40 + 34 + 20 + 17
    numbers.clear()
    path = tmp_path / "keys" / "a.mp4"
    write_video(path, np.zeros((250 + 40, 32, 32, 3), np.uint8), fps=25)
    parts = [Source(path=path, name=str(n), start=n, stop=n + 18) for n in (250, 271)]
    pack(parts, tmp_path / "parts", **SMALL, **options)
    assert len(numbers) == 18 + 21 + 18  # the second is reached from the key frame at 250


def test_a_full_disk_leaves_whole_files_only_and_says_so(dataset, tmp_path):
    out = tmp_path / "out"
    full = out / ".unfinished" / "000001-000.tar"
    full.parent.mkdir(parents=True)
    full.symlink_to("/dev/full")  # where every write finds no space
    with pytest.raises(ConfigError, match="the disk is full"):
        pack(dataset, out, **SMALL)
    assert [p.name for p in out.iterdir()] == [".unfinished"]
    full.unlink()
    pack(dataset, out, **SMALL)
    pack(dataset, tmp_path / "whole", **SMALL)
    assert contents(out) == contents(tmp_path / "whole")


def test_mistakes_are_one_line(dataset, tmp_path):
    with pytest.raises(ConfigError, match="no such folder"):
        pack(tmp_path / "nothing", tmp_path / "out")
    (tmp_path / "empty").mkdir()
    with pytest.raises(ConfigError, match=r"nothing to pack in it; known files: \.3g2 \.3gp"):
        pack(tmp_path / "empty", tmp_path / "out")
    with pytest.raises(ConfigError, match="frames must be at least 1"):
        pack(dataset, tmp_path / "out", frames=0)
    (tmp_path / "a_file").write_text("")
    with pytest.raises(ConfigError, match="cannot be written"):
        pack(dataset, tmp_path / "a_file" / "out", **SMALL)


def test_the_index_is_json_that_others_can_read(dataset, tmp_path):
    pack(dataset, tmp_path / "out", **SMALL)
    data = json.loads((tmp_path / "out" / "index.json").read_text())
    assert data["settings"]["short_side"] == 32
    assert [shard["name"] for shard in data["shards"]] == ["00000.tar", "00001.tar", "00002.tar"]
    assert all(len(shard["sha256"]) == 64 for shard in data["shards"])


@pytest.mark.parametrize("held_out", [(), ("short.mp4",)])
def test_a_pack_that_failed_is_in_nobodys_way(tmp_path, make_video, held_out):
    videos = tmp_path / "videos"
    make_video(videos / "short.mp4", frames=5)
    if held_out:
        make_video(videos / "long.mp4", frames=20)
    with pytest.raises(ConfigError, match=r"none of 1 videos and images can be used"):
        pack(videos, tmp_path / "new" / "out", short_side=32, held_out=held_out)
    assert not (tmp_path / "new").exists()
    (tmp_path / "mine").mkdir()
    with pytest.raises(ConfigError, match=r"none of 1 videos and images can be used"):
        pack(videos, tmp_path / "mine", short_side=32, held_out=held_out)
    assert list((tmp_path / "mine").iterdir()) == []
    report = pack(videos, tmp_path / "mine", short_side=32, frames=5, held_out=held_out)
    assert [folder.num_sources for folder in report.folders] == [1] * (1 + len(held_out))
