import io
import json
import os
import tarfile
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import torch

from pvvae.config import decode, encode
from pvvae.data import loader
from pvvae.data.clips import DataConfig, TrainingClips
from pvvae.data.held_out import held_out_clips
from pvvae.data.loader import Patience
from pvvae.data.prepare.pack import pack
from pvvae.data.schedule import Bucket, MoreData
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.subset import join_shards
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError

VIDEO = Bucket(frames=9, height=24, width=24, batch=2)
WIDE = Bucket(frames=5, height=16, width=32, batch=3)
IMAGE = Bucket(frames=1, height=32, width=32, batch=4)
STEPS = 12


@pytest.fixture(params=["frames", "file"])
def shards(request, dataset, tmp_path) -> str:
    pack(dataset, tmp_path / "shards", short_side=32, shards=2, store=request.param)
    return str(tmp_path / "shards")


def config(shards: str, **options) -> DataConfig:
    options = {"slots": 4, "buckets": (VIDEO, WIDE, IMAGE), "image_ratio": 0.4} | options
    return DataConfig(train=shards, **options)


def same(a, b) -> bool:
    return (
        torch.equal(a.x, b.x)
        and torch.equal(a.positions, b.positions)
        and (a.labels is b.labels or torch.equal(a.labels, b.labels))
        and a.keys == b.keys
    )


def test_a_batch_has_the_shape_of_its_bucket_and_pixels_in_range(shards):
    clips = TrainingClips(config(shards), steps=STEPS, seed=0)
    shapes = set()
    for step in range(STEPS):
        for micro_batch in range(4):
            batch = clips.batch(step, micro_batch)
            assert batch.x.dtype == torch.float32
            assert batch.x.abs().max() <= 1
            assert batch.x.std() > 0.1  # pixels, not padding
            assert len(batch.positions) == len(batch.labels) == len(batch.keys) == len(batch.x)
            shapes.add(tuple(batch.x.shape))
    assert shapes == {(2, 3, 9, 24, 24), (3, 3, 5, 16, 32), (4, 3, 1, 32, 32)}


@pytest.mark.parametrize("micro_batches", [[[0, 1, 2, 3]], [[0, 1], [2, 3]], [[0], [1], [2], [3]]])
def test_any_sharing_out_of_micro_batches_gives_the_same_batches(shards, micro_batches):
    clips = TrainingClips(config(shards), steps=STEPS, seed=0)
    for process in micro_batches:
        for step, batches in enumerate(clips.iterate(0, process)):
            assert all(
                same(batch, clips.batch(step, micro_batch))
                for batch, micro_batch in zip(batches, process, strict=True)
            )


def test_a_run_taken_up_in_the_middle_goes_on_with_the_same_batches(shards):
    clips = TrainingClips(config(shards), steps=STEPS, seed=0)
    later = list(TrainingClips(config(shards), steps=STEPS, seed=0).iterate(7, [2]))
    assert len(later) == STEPS - 7
    assert all(same(step[0], clips.batch(7 + i, 2)) for i, step in enumerate(later))


def test_workers_change_nothing_and_leave_the_global_generator_alone(shards):
    alone = TrainingClips(config(shards), steps=STEPS, seed=0)
    state = torch.get_rng_state()
    helped = TrainingClips(config(shards, workers=2), steps=STEPS, seed=0).iterate(3, [0, 3])
    for step in range(3, 6):
        batches = next(helped)
        assert all(same(b, alone.batch(step, s)) for b, s in zip(batches, (0, 3), strict=True))
    helped.close()
    assert torch.equal(state, torch.get_rng_state())


def test_every_clip_is_used_once_an_epoch(shards):
    clips = TrainingClips(config(shards), steps=STEPS, seed=0)
    batches = [b for step in clips.iterate(0, range(4)) for b in step]
    keys = [key for batch in batches for key in batch.keys]
    size = len(clips.index)
    assert torch.equal(torch.cat([b.positions for b in batches]), torch.arange(len(keys)))
    for start in range(0, len(keys) - size + 1, size):
        assert len(set(keys[start : start + size])) == size


def test_labels_are_those_of_the_classes(shards):
    clips = TrainingClips(config(shards), steps=STEPS, seed=0)
    known = {
        clips.index.sample(i).key: clips.index.sample(i).label for i in range(len(clips.index))
    }
    batch = clips.batch(0, 0)
    assert batch.labels.tolist() == [known[key] for key in batch.keys]


def test_augmentation_is_drawn_for_the_place_not_for_the_bucket(shards):
    """Two runs whose micro-batches hold other numbers of clips cut clip 5 the same way."""
    one, two = (
        TrainingClips(
            config(shards, buckets=(Bucket(frames=9, height=24, width=24, batch=size),)),
            steps=STEPS,
            seed=0,
        )
        for size in (2, 3)
    )
    assert torch.equal(one.batch(0, 2).x[1], two.batch(0, 1).x[2])
    assert one.batch(0, 2).positions[1] == two.batch(0, 1).positions[2] == 5


def test_flips_and_crops_stay_off_when_switched_off(shards):
    whole = Bucket(frames=17, height=32, width=43, batch=1)
    clips = TrainingClips(config(shards, buckets=(whole,), flip=0.0), steps=STEPS, seed=0)
    flipped = TrainingClips(config(shards, buckets=(whole,), flip=1.0), steps=STEPS, seed=0)
    for step in range(3):
        assert torch.equal(clips.batch(step, 0).x, flipped.batch(step, 0).x.flip(-1))


def test_clips_that_are_all_too_short_for_a_bucket_are_refused_by_name(shards):
    long = Bucket(frames=17, height=24, width=24, batch=1)
    with pytest.raises(ConfigError, match=r"too few frames: \w+-0000000 .*65 are needed"):
        TrainingClips(config(shards, buckets=(long,), frame_stride=4), steps=1, seed=0)


def test_a_damaged_shard_is_one_line_from_a_worker_too(shards, tmp_path):
    clips = TrainingClips(config(shards, workers=1), steps=STEPS, seed=0)
    for shard in clips.index.shards:
        (tmp_path / "shards" / shard.name).unlink()
    with pytest.raises(ConfigError, match=r"^\S+\.tar: cannot be read: No such file or directory$"):
        next(clips.iterate(0, [0]))


def test_a_clip_that_the_training_process_waits_for_is_named(shards, tmp_path, monkeypatch):
    clips, said = TrainingClips(config(shards), steps=STEPS, seed=0), []
    paths = [tmp_path / "shards" / shard.name for shard in clips.index.shards]
    for path in paths:
        path.unlink()
        os.mkfifo(path)  # whoever opens it waits

    def say(text):
        said.append(text)
        for path in paths if len(said) == 1 else ():
            writer = os.open(path, os.O_RDWR)  # lets them go on
            path.unlink()
            os.close(writer)

    monkeypatch.setattr(loader, "OWN", Patience(named=0.01))
    monkeypatch.setattr(loader, "say_here", say)
    with pytest.raises(ConfigError, match=r"\.tar: "):
        next(clips.iterate(0, [0]))
    assert said[0].startswith(f"waiting for data: {paths[0].parent}/")


ONE = Bucket(frames=17, height=24, width=24, batch=2)


def foreign(folder: Path, *, bad: Mapping[int, bytes], count: int = 8) -> DataConfig:
    """Shards of another program: videos of 17 frames, some of which are something else."""
    frames = np.arange(17, dtype=np.uint8)[:, None, None, None]
    folder.mkdir()
    with tarfile.open(folder / "00000.tar", "w") as tar:
        for i in range(count):
            write_video(folder / "x.mp4", frames * 8 + np.full((17, 32, 32, 3), i, np.uint8), fps=9)
            data = bad.get(i, (folder / "x.mp4").read_bytes())
            member = tarfile.TarInfo(f"a{i}.mp4")
            member.size = len(data)
            tar.addfile(member, io.BytesIO(data))
    return config(str(folder), buckets=(ONE,), image_ratio=0.0, slots=2)


@pytest.fixture(params=["cut", "short", "small"])
def bad(request, tmp_path) -> bytes:
    """A video that a bucket of 17 frames of 24 x 24 cannot take."""
    shape = {"cut": (17, 32, 32), "short": (10, 32, 32), "small": (17, 16, 32)}[request.param]
    noise = np.random.default_rng(0).integers(0, 256, (*shape, 3), np.uint8)
    write_video(tmp_path / "bad.mp4", noise, fps=9)
    data = (tmp_path / "bad.mp4").read_bytes()
    return data[: len(data) // 2] if request.param == "cut" else data


def test_a_run_goes_on_without_a_clip_that_it_cannot_use_and_says_so_once(bad, tmp_path, capsys):
    clips = TrainingClips(foreign(tmp_path / "data", bad={3: bad}), steps=9, seed=0)
    steps = list(clips.iterate(0, [0, 1]))
    keys = {key for step in steps for batch in step for key in batch.keys}
    assert keys == {f"a{i}" for i in range(8) if i != 3}  # four and a half epochs
    (line,) = capsys.readouterr().err.splitlines()[-1:]
    assert line.startswith("left out, and another clip takes its place: ") and "a3" in line


@pytest.mark.parametrize(
    ("workers", "processes", "start"), [(0, 2, 0), (0, 4, 2), (1, 1, 0), (3, 1, 1), (1, 2, 0)]
)
def test_what_takes_a_clip_s_place_is_the_same_for_all_workers_processes_and_cuts(
    workers, processes, start, tmp_path
):
    bad = {3: b"nothing", 5: b"", 6: b"?"}
    data = replace(foreign(tmp_path / "data", bad=bad), slots=4)
    whole = list(TrainingClips(data, steps=3, seed=0).iterate(0, range(4)))
    assert {"a3", "a5", "a6"}.isdisjoint(key for step in whole for b in step for key in b.keys)
    for rank in range(processes):
        part = TrainingClips(replace(data, workers=workers), steps=3, seed=0)
        micro_batches = range(rank, 4, processes)
        for step, batches in enumerate(part.iterate(start, micro_batches), start):
            wanted = [whole[step][micro_batch] for micro_batch in micro_batches]
            assert all(same(a, b) for a, b in zip(batches, wanted, strict=True))


def test_a_clip_whose_place_is_taken_is_in_the_quarantine(tmp_path):
    clips = TrainingClips(foreign(tmp_path / "data", bad={3: b"nothing"}), steps=9, seed=0)
    taken = list(clips.iterate(0, [0, 1]))
    assert clips.quarantine.settle(tmp_path, 9, share=0.0) == 5  # its turn in each of five epochs
    (line,) = map(json.loads, (tmp_path / "quarantine.jsonl").read_text().splitlines())
    keys = [key for step in taken for batch in step for key in batch.keys]
    assert (line["key"], line["shard"], line["step"]) == ("a3", "00000.tar", 9)
    assert keys[line["position"]] == line["instead"] != "a3"


def test_what_is_read_ahead_counts_when_its_turn_comes(tmp_path):
    """A run that is cut knows no more than it has seen."""
    data = foreign(tmp_path / "data", bad={3: b"nothing"})
    ahead, alone = (TrainingClips(data, steps=9, seed=0) for _ in range(2))
    counts = []
    for step, _ in enumerate(ahead.iterate(0, [0, 1])):
        alone.batch(step, 0), alone.batch(step, 1)
        counts.append(
            [clips.quarantine.settle(tmp_path, step, share=1.0) for clips in (ahead, alone)]
        )
    assert all(one == other for one, other in counts)
    assert {one for one, _ in counts} == {0, 1}


def test_clips_that_shrink_as_they_become_rgb_are_the_same_but_for_roundings(tmp_path):
    data = foreign(tmp_path / "data", bad={})
    quick, usual = (
        TrainingClips(replace(data, resize=way), steps=1, seed=0).batch(0, 0)
        for way in ("swscale", None)
    )
    assert quick.keys == usual.keys
    torch.testing.assert_close(quick.x, usual.x, rtol=0, atol=1.01 / 127.5)


def test_with_key_frames_an_image_is_any_key_frame_and_no_other(tmp_path):
    levels = range(0, 200, 10)
    frames = [np.full((32, 32, 3), level, np.uint8) for level in levels]
    write_video(tmp_path / "videos/a.mp4", frames, fps=25)
    pack(tmp_path / "videos", tmp_path / "clips", frames=20, short_side=32, store="video")
    bucket = Bucket(frames=1, height=32, width=32, batch=40)
    data = DataConfig(train=str(tmp_path / "clips"), slots=1, buckets=(bucket,), key_frames=True)
    means = TrainingClips(data, steps=1, seed=0).batch(0, 0).x.flatten(1).mean(1)
    assert set(((means + 1) * 12.75).round().tolist()) == {0, 8, 16}


def test_images_and_videos_each_come_from_their_own_folder(shards, image, tmp_path):
    (tmp_path / "pictures").mkdir()
    image.rename(tmp_path / "pictures" / image.name)
    pack(tmp_path / "pictures", tmp_path / "images", short_side=32, frames=1)
    own = MoreData(train=str(tmp_path / "images"), buckets="image")
    other = MoreData(train=shards, weight=3.0)
    for more, videos in (((own,), {0}), ((own, other), {0, 2})):
        clips = TrainingClips(
            config(shards, buckets=(VIDEO, IMAGE), more=more), steps=STEPS, seed=0
        )
        found: dict[int, set[int]] = {}
        for draws in (clips.schedule.draw(*place) for place in np.ndindex(STEPS, 4)):
            folders = {clips.samples.folder_of(int(i)) for i in clips._choose(draws)}
            found.setdefault(draws.bucket.frames, set()).update(folders)
        assert found == {1: {1}, 9: videos}
        first = next(clips.iterate(0, range(4)))
        assert all(
            same(batch, clips.batch(0, micro_batch)) for micro_batch, batch in enumerate(first)
        )


@pytest.fixture
def mixed(dataset, image, tmp_path) -> str:
    """One folder of clips of 17 frames of 32 x 43, of 9 frames of 24 x 32, and a picture."""
    (tmp_path / "pictures").mkdir()
    image.rename(tmp_path / "pictures" / image.name)
    pack(dataset, tmp_path / "long", short_side=32, frames=17)
    pack(dataset, tmp_path / "short", short_side=24, frames=9)
    pack(tmp_path / "pictures", tmp_path / "images", short_side=32, frames=1)
    join_shards([tmp_path / name for name in ("long", "short", "images")], tmp_path / "mixed")
    return str(tmp_path / "mixed")


def test_of_a_mixed_folder_each_bucket_gets_what_fits_and_all_else_is_as_ever(
    mixed, tmp_path, capsys
):
    buckets = (Bucket(frames=17, height=32, width=32, batch=3), VIDEO, IMAGE)
    data = config(mixed, buckets=buckets)
    clips = TrainingClips(data, steps=STEPS, seed=0)
    said = capsys.readouterr().err.splitlines()
    assert len(said) == len(buckets)
    assert said[1] == (
        f"{mixed}: 1 of {len(clips.index)} samples are left out where 9 frames of 24 x 24 "
        "(width x height) are needed: 1 have fewer than 9 frames"
    )
    others = 0
    for step, micro_batch in np.ndindex(STEPS, 4):
        draw = clips.schedule.draw(step, micro_batch)
        turns, chosen = clips.schedule.sample_ids(draw.positions), clips._choose(draw)
        for turn, found in zip(turns.tolist(), chosen.tolist(), strict=True):
            fits = [
                clips.index.sample(i).frames >= draw.bucket.frames
                and clips.index.sample(i).height >= draw.bucket.height
                for i in (turn, found)
            ]
            assert fits[1]
            assert found == turn or not fits[0]
            others += found != turn
    assert others > 10
    helped = TrainingClips(replace(data, workers=2), steps=STEPS, seed=0).iterate(3, [1, 2])
    for step in range(3, 6):
        assert all(same(b, clips.batch(step, s)) for b, s in zip(next(helped), (1, 2), strict=True))
    helped.close()
    assert clips.quarantine.settle(tmp_path, 1, share=0.0) == 0


def test_clips_too_short_or_too_slow_for_the_rate_are_left_out_and_not_damaged(tmp_path, capsys):
    """Each folder has a second at 24 frames a second, half of one, and four at 4."""
    noise = np.random.default_rng(0).integers(0, 255, (25, 32, 32, 3), np.uint8)
    for folder in ("one", "other"):
        for name, frames, rate in (("fits", 25, 24), ("short", 12, 24), ("slow", 17, 4)):
            write_video(tmp_path / folder / f"{name}.mp4", noise[:frames], fps=rate)
        pack(tmp_path / folder, tmp_path / f"{folder}.out", frames=9, short_side=32, store="file")
    more = (MoreData(train=str(tmp_path / "other.out")),)
    data = config(str(tmp_path / "one.out"), buckets=(VIDEO,), image_ratio=0.0, more=more, fps=8)
    clips = TrainingClips(data, steps=STEPS, seed=0)
    assert capsys.readouterr().err.count("2 of 3 samples are left out where 9 frames at 8 a") == 2
    keys = {key for step in clips.iterate(0, [0, 1]) for batch in step for key in batch.keys}
    sources = clips.index.column("source").tolist()
    assert keys == {clips.index.sample(sources.index(b"fits.mp4")).key}  # equal content, equal key
    assert clips.quarantine.settle(tmp_path, 1, share=0.0) == 0


def test_where_all_clips_fit_the_sequence_is_that_of_the_schedule(shards):
    clips = TrainingClips(config(shards), steps=STEPS, seed=0)
    for place in np.ndindex(STEPS, 4):
        draw = clips.schedule.draw(*place)
        assert np.array_equal(clips._choose(draw), clips.schedule.sample_ids(draw.positions))


def test_held_out_clips_of_a_mixed_folder_are_those_that_fit(mixed):
    size = {"frames": 17, "height": 32, "width": 32}
    with pytest.raises(ConfigError, match="have too few frames"):
        held_out_clips(mixed, **size)
    found = held_out_clips(mixed, **size, partly=True)
    assert [clip.key[:3] for clip in found] == ["00-"] * 6
    assert len(held_out_clips(mixed, **size, partly=True, limit=4)) == 4


def test_held_out_clips_are_the_first_frames_at_the_centre(shards):
    clips = held_out_clips(shards, frames=5, height=32, width=32)
    index = ShardIndex.open(shards)
    assert [clip.key for clip in clips] == [index.sample(i).key for i in range(len(index))]
    assert clips.classes == ("cats", "dogs")
    assert clips[0].frames.shape == (5, 32, 32, 3)
    assert (clips[0].source, clips[0].label) == ("cats/a.mp4", 0)
    if index.sample(0).extension == "npy":
        stored = np.frombuffer(index.read(0)[128:], np.uint8).reshape(17, 32, 43, 3)
        assert np.array_equal(clips[0].frames, stored[:5, :, 6:38])


def test_a_limit_is_spread_over_the_videos(dataset, tmp_path):
    pack(dataset, tmp_path / "out", short_side=32)
    chosen = {
        limit: [
            (clip.source[-5], int(clip.key.rpartition("-")[2]))
            for clip in held_out_clips(tmp_path / "out", frames=1, height=8, width=8, limit=limit)
        ]
        for limit in (1, 2, 4, 5, 6, 100)
    }
    assert chosen[1] == [("a", 0)]
    assert chosen[2] == [("a", 0), ("c", 0)]
    assert chosen[4] == [("a", 0), ("b", 0), ("c", 0), ("d", 0)]
    assert chosen[5] == [("a", 0), ("a", 17), ("b", 0), ("c", 0), ("d", 0)]
    assert chosen[100] == chosen[6]
    assert len(chosen[6]) == 6


def test_pixels_and_bytes_are_inverses():
    values = torch.arange(256, dtype=torch.uint8).reshape(1, 1, 16, 16, 1).expand(2, 3, 16, 16, 3)
    x = to_pixels(values)
    assert x.shape == (2, 3, 3, 16, 16)
    assert (x.min(), x.max()) == (-1, 1)
    assert np.array_equal(to_uint8(x), values.numpy())
    assert torch.equal(to_pixels(values[0].numpy()), x[:1])


def test_pixels_out_of_range_are_clamped_and_others_rounded():
    x = torch.tensor([-3.0, -1.0, 0.0, 0.5 / 127.5 - 1 + 1e-4, 1.0, 2.0]).reshape(1, 1, 1, 1, 6)
    assert to_uint8(x).ravel().tolist() == [0, 0, 128, 1, 255, 255]


def test_the_config_survives_yaml():
    data = config("somewhere")
    assert decode(DataConfig, encode(data)) == data


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ({"slots": 0}, "slots must be at least 1, got 0"),
        ({"flip": 2.0}, r"flip must be in \[0, 1\], got 2.0"),
        ({"min_scale": 0.0}, r"min_scale must be in \(0, 1\], got 0.0"),
        ({"image_ratio": 1.5}, r"image_ratio must be in \[0, 1\], got 1.5"),
    ],
)
def test_settings_without_sense_are_refused(option, message):
    with pytest.raises(ConfigError, match=message):
        config("somewhere", **option)
