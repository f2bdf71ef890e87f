"""LeRobot data sets, written here in the layouts of versions 2.1 and 3.0."""

import json
import shutil

import numpy as np
import polars
import pytest

from pvvae.data.prepare.layouts.find import find_any
from pvvae.data.prepare.pack import pack
from pvvae.data.prepare.records import read_units
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import RECORDS, ShardIndex
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError

CAMERAS = ("observation.images.front", "observation.images.wrist")
LENGTHS = (7, 9, 6, 8, 12)
TASKS = ("Push the cube", "Lift it, then put it down")
FPS = 30
PATHS = {
    2: "videos/chunk-{episode_chunk:03d}/{video_key}/episode_{episode_index:06d}.mp4",
    3: "videos/{video_key}/chunk-{chunk_index:03d}/file-{file_index:03d}.mp4",
}


def frames_of(episode, camera):
    """The level of the top rows says which episode it is, that of the bottom rows which camera."""
    frames = np.full((LENGTHS[episode], 32, 48, 3), 40 + 40 * episode, np.uint8)
    frames[:, 16:] = 60 + 100 * CAMERAS.index(camera)
    return frames


def write_data_set(root, version, *, episodes=5, per_file=3, **info):
    rows = [{"episode_index": i, "tasks": [TASKS[i % 2]]} for i in range(episodes)]
    for camera in CAMERAS:
        files = {}
        for i, row in enumerate(rows):
            slots = {"episode_chunk": i // 3, "chunk_index": 0, "file_index": i // per_file}
            path = root / PATHS[version].format(video_key=camera, episode_index=i, **slots)
            frames = files.setdefault(path, [])
            slots["from_timestamp"] = float(np.float32(len(frames) / FPS))
            frames.extend(frames_of(i, camera))
            slots["to_timestamp"] = float(np.float32(len(frames) / FPS))
            row |= {f"videos/{camera}/{k}": v for k, v in slots.items()} if version == 3 else {}
        for path, frames in files.items():
            write_video(path, frames, fps=FPS)
    (root / "meta").mkdir()
    if version == 2:
        (root / "meta/episodes.jsonl").write_text("\n".join(map(json.dumps, rows)))
    else:
        (root / "meta/episodes/chunk-000").mkdir(parents=True)
        for number, part in enumerate(filter(None, (rows[:2], rows[2:]))):
            table = root / f"meta/episodes/chunk-000/file-{number:03d}.parquet"
            polars.DataFrame(part).write_parquet(table)
    features = {camera: {"dtype": "video"} for camera in CAMERAS} | {"action": {"dtype": "float32"}}
    usual = {"codebase_version": f"v{version}.0", "chunks_size": 3, "video_path": PATHS[version]}
    (root / "meta/info.json").write_text(json.dumps(usual | {"features": features} | info))
    return root


def contents(folder):
    """Episode, camera and class of each clip, read from all of its frames."""
    index = ShardIndex.open(folder)
    found = []
    for i in range(len(index)):
        clip = read_clip(index, i, frames=index.sample(i).frames)
        (episode,) = {round(frame[:12].mean() / 40) - 1 for frame in clip}
        camera = round((clip[:, 20:].mean() - 60) / 100)
        assert index.caption(i) == index.classes[index.sample(i).label]
        found.append((episode, camera, index.classes[index.sample(i).label]))
    return sorted(found)


def prepared(source, out, **more):
    usual = {"frames": 5, "short_side": 32, "held_out_fraction": None, "drop_copies": True}
    return pack(source, out, shards=1, **usual | more)


@pytest.mark.parametrize(("version", "store"), [(2, "frames"), (3, "frames"), (3, "file")])
def test_clips_stay_in_their_episode_and_its_cameras_on_one_side(version, store, tmp_path):
    report = prepared(write_data_set(tmp_path / "robot", version), tmp_path / "out", store=store)
    train, held_out = contents(tmp_path / "out/train"), contents(tmp_path / "out/held_out")
    assert sorted(train + held_out) == [
        (episode, camera, TASKS[episode % 2])
        for episode, length in enumerate(LENGTHS)
        for camera in (0, 1)
        for _ in range(length // 5 if store == "frames" else 1)
    ]
    (episode,) = {episode for episode, _, _ in held_out}
    assert episode not in {episode for episode, _, _ in train}
    assert not report.rejects and not report.same


@pytest.mark.parametrize("version", [2, 3])
def test_the_data_sets_own_split_is_kept(version, tmp_path):
    root = write_data_set(tmp_path / "robot", version, splits={"train": "0:3", "test": "3:5"})
    prepared(root, tmp_path / "out")
    assert {episode for episode, _, _ in contents(tmp_path / "out/held_out")} == {3, 4}


def test_the_cameras_of_a_single_episode_are_not_split(tmp_path):
    report = prepared(write_data_set(tmp_path / "robot", 3, episodes=1), tmp_path / "out")
    assert [folder.num_clips for folder in report.folders] == [2]


def test_a_folder_may_hold_several_data_sets_or_be_one_camera(tmp_path, monkeypatch):
    write_data_set(tmp_path / "ann/old", 2, episodes=2)
    new = write_data_set(tmp_path / "bob/new", 3, episodes=3)
    sources = find_any(tmp_path).sources
    assert (len(sources), len({source.video for source in sources})) == (10, 5)
    monkeypatch.chdir(new / "videos" / CAMERAS[1])
    prepared(".", tmp_path / "out", held_out_fraction=0.0)
    assert contents(tmp_path / "out") == [(i, 1, TASKS[i % 2]) for i in range(3)]


def test_missing_and_unlisted_videos_are_named(tmp_path):
    root = write_data_set(tmp_path / "robot", 2)
    folder = root / "videos/chunk-000" / CAMERAS[0]
    (folder / "episode_000001.mp4").rename(folder / "copy.mp4")
    report = prepared(root, tmp_path / "out")
    assert [reject.source[-18:] for reject in report.rejects] == ["episode_000001.mp4"]
    assert "passed over 1 files of no episode" in str(report)


def test_an_episode_beyond_the_end_of_its_file_does_not_become_the_whole_file(tmp_path):
    root = write_data_set(tmp_path / "robot", 3, episodes=2)
    table, column = root / "meta/episodes/chunk-000/file-000.parquet", f"videos/{CAMERAS[0]}/"
    times = {column + "from_timestamp": [0.0, 5.0], column + "to_timestamp": [7 / FPS, 6.0]}
    polars.read_parquet(table).with_columns(polars.DataFrame(times)).write_parquet(table)
    (reject,) = prepared(root, tmp_path / "out", held_out_fraction=0.0).rejects
    assert reject.source.endswith("episode 1")


def retimed(root, change):
    """Apply ``change`` to the times of the episodes in the second file."""
    table = root / "meta/episodes/chunk-000/file-001.parquet"
    times = polars.col(r"^.*_timestamp$")
    late = polars.when(polars.col("episode_index") >= 3).then(change(times)).otherwise(times)
    polars.read_parquet(table).with_columns(late.name.keep()).write_parquet(table)
    return root


def test_times_that_go_on_from_the_file_before_are_counted_from_their_own(tmp_path):
    root = write_data_set(tmp_path / "robot", 3)
    prepared(root, tmp_path / "right", held_out_fraction=0.0)
    report = prepared(retimed(root, lambda t: t + 7 / FPS), tmp_path / "out", held_out_fraction=0.0)
    assert contents(tmp_path / "out") == contents(tmp_path / "right")
    assert "do not fit the file, but begin 0.233333 s late" in str(report)


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda t: 2 * t + 0.2, "do not fit the file"),
        (lambda t: t - (polars.col("episode_index") == 4) * LENGTHS[3] / FPS, "overlap"),
    ],
)
def test_times_that_cannot_be_corrected_are_refused(change, message, tmp_path):
    with pytest.raises(ConfigError, match=rf"file-001.mp4: the times of its episodes {message}"):
        find_any(retimed(write_data_set(tmp_path, 3), change))


def test_a_file_that_has_grown_adds_its_new_episodes_alone(tmp_path):
    out = tmp_path / "out"
    prepared(write_data_set(tmp_path / "before", 3, episodes=3, per_file=9), out)
    before = [contents(out / side) for side in ("train", "held_out")]
    report = prepared(write_data_set(tmp_path / "after", 3, per_file=9), out)
    train, held_out = (contents(out / side) for side in ("train", "held_out"))
    assert [clip for clip in train if clip[0] < 3] == before[0]
    assert held_out == before[1]
    assert {episode for episode, _, _ in train + held_out} == set(range(5))
    units = [unit for side in report.folders for unit in read_units(side.folder / RECORDS)]
    assert sum(len(unit.sources) for unit in units) == 5 * len(CAMERAS)
    assert all(side.already_done for side in prepared(tmp_path / "after", out).folders)


def test_a_grown_file_that_is_stored_whole_is_named(tmp_path):
    out = tmp_path / "out"
    prepared(write_data_set(tmp_path / "before", 3, episodes=2), out, store="file")
    with pytest.raises(ConfigError, match=r"file-000.mp4 episode \d has changed since it was pack"):
        prepared(write_data_set(tmp_path / "after", 3, episodes=3), out, store="file")


@pytest.mark.parametrize("where", ["info", "video_info"])
@pytest.mark.parametrize("key", ["video.is_depth_map", "is_depth_map"])
def test_depth_is_left_out_with_a_note(where, key, tmp_path):
    depth = {"dtype": "video", "info": {"video.fps": FPS}} | {where: {key: True}}
    features = {CAMERAS[0]: {"dtype": "video"}, CAMERAS[1]: depth}
    found = find_any(write_data_set(tmp_path, 2, episodes=2, features=features))
    assert len(found.sources) == 2
    assert f"depth maps are left out: {CAMERAS[1]}" in found.notes


@pytest.mark.parametrize(
    ("info", "removed", "message"),
    [
        ({"codebase_version": "v1.6"}, None, "LeRobot 'v1.6' is not read; convert"),
        ({"video_path": "../{video_key}.mp4"}, None, "names no file of the data set"),
        ({"video_path": "{camera}.mp4"}, None, "names no file of the data set"),
        ({"features": None}, None, "info.json: LeRobot's description is damaged"),
        ({}, "meta/episodes", "LeRobot's episodes are missing"),
        ({"features": {"image": {"dtype": "image"}}}, "videos", "inside parquet files are not"),
    ],
)
def test_what_cannot_be_read_is_refused_by_name(info, removed, message, tmp_path):
    root = write_data_set(tmp_path, 3, episodes=1, **info)
    if removed:
        shutil.rmtree(root / removed)
    with pytest.raises(ConfigError, match=message):
        find_any(root)


def test_a_data_set_with_an_empty_description_is_not_packed_as_plain_files(tmp_path):
    (write_data_set(tmp_path, 3, episodes=1) / "meta/info.json").write_text("")
    with pytest.raises(ConfigError, match="LeRobot's description is damaged"):
        find_any(tmp_path)
