"""Overlapping clips come from every store, and never span a cut, a gap or two videos."""

import shutil
from pathlib import Path

import numpy as np
import pytest

from launchers import cli
from pvvae.data.held_out import held_out_clips
from pvvae.data.prepare import cutting
from pvvae.data.prepare.recorded_shots import recorded_shots
from pvvae.data.random_crops import RandomCrops
from pvvae.data.video.video import write_video
from tests.support.web_server import url

SHOTS = ((27, 18, 31), (4, 36, 18))
"""The lengths of each video's shots. Some are multiples of 9, so that only a cut ends them."""


@pytest.fixture(autouse=True)
def _videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(cutting, "LONGEST", 18)
    for video, lengths in enumerate(SHOTS):
        shades = np.repeat(40 + 160 * (np.arange(len(lengths)) % 2), lengths)
        frames = np.empty((len(shades), 64, 64, 3), np.uint8)
        frames[:] = shades[:, None, None, None]
        bits = ((video << 7) + np.arange(len(frames)))[:, None] >> np.arange(8) & 1
        frames[:, :4] = (48 + 160 * bits).repeat(8, axis=1)[:, None, :, None]  # too small for a cut
        write_video(Path(f"videos/{video}.mp4"), frames, fps=30)


def numbers_in(clip):
    """The numbers of a clip's frames, which are 128 higher in the second video."""
    blocks = clip.frames[:, :3].reshape(len(clip.frames), 3, 8, -1).mean(axis=(1, 3))
    return tuple(((blocks > 128) @ (1 << np.arange(8))).tolist())


def pack(store, *more, frames=9, out="data"):
    options = f"--short-side 64 --frames {frames} --shards 2 --processes 1 --drop-cuts"
    assert cli.main(["data", "pack", "videos", out, *options.split(), "--store", store, *more]) == 0


def clips_of(folder="data", *, frames=9, **more):
    shape = {"frames": frames, "height": 64, "width": 64}
    return held_out_clips(folder, **shape, windows="all", find_shots=recorded_shots, **more)


def shots():
    """The first frame number and the length of every shot."""
    for video, lengths in enumerate(SHOTS):
        yield from zip((video << 7) + np.cumsum([0, *lengths[:-1]]), lengths, strict=True)


def expected(store, *, step, span=9, stride=1, piece=9):
    """All clips of ``span`` frames in what a store keeps of each shot."""
    found = []
    for first, length in shots():
        rest = {"frames": length % piece, "video": length % 18 * (length % 18 < piece), "file": 0}
        starts = range(first, first + length - rest[store] - span + 1, step)
        found += [tuple(range(start, start + span, stride)) for start in starts]
    return found


@pytest.mark.parametrize("store", ["frames", "video", "file"])
def test_clips_start_at_every_step_of_every_shot(store):
    pack(store)
    for step, frames, stride in ((1, 9, 1), (4, 9, 1), (3, 5, 2), (11, 3, 4)):
        clips = clips_of(step=step, frames=frames, stride=stride)
        assert sorted(map(numbers_in, clips)) == expected(store, step=step, stride=stride)
    at_a_rate = clips_of(step=3, frames=5, fps=15)
    assert sorted(map(numbers_in, at_a_rate)) == expected(store, step=3, stride=2)


@pytest.mark.parametrize("store", ["frames", "video"])
def test_videos_that_were_stored_at_a_lower_rate_are_joined_within_their_shots(store):
    pack(store, "--fps", "20", frames=3)
    found = [numbers_in(clip) for clip in clips_of(step=1, frames=3)]
    assert len(found) > 2 * len(clips_of(frames=3))
    for clip in found:
        assert clip[2] - clip[0] == 3
        assert any(first <= clip[0] and clip[2] < first + length for first, length in shots())


def test_the_cuts_of_a_part_of_a_file_are_respected():
    rows = ["file,start_frame,end_frame", "0.mp4,9,63", "1.mp4,2,22", "1.mp4,22,58"]
    Path("videos/parts.csv").write_text("\n".join(rows))
    options = "--short-side 64 --frames 9 --processes 1 --store frames --held-out-fraction 0"
    assert cli.main(["data", "prepare", "videos/parts.csv", "data", *options.split()]) == 0
    starts = sorted(numbers_in(clip)[0] for clip in clips_of(step=1))
    firsts = (9, 27, 45, 128 + 4, 128 + 22, 128 + 40)  # each begins 18 frames without a cut
    assert starts == [first + i for first in firsts for i in range(10)]


def test_samples_are_not_joined_after_a_stride_or_without_their_records():
    pack("frames", "--stride", "2", frames=5, out="strided")
    pack("frames")
    Path("data/sources.jsonl").unlink()
    for folder, frames in (("strided", 5), ("data", 9)):
        overlapping, consecutive = (clips_of(folder, frames=frames, step=s) for s in (1, None))
        assert list(map(numbers_in, overlapping)) == list(map(numbers_in, consecutive))


def test_subsets_and_unions_join_only_the_samples_that_they_have():
    pack("frames")
    shutil.copytree("data", "other")
    assert cli.main(["data", "subset", "data", "--fraction", "2/3", "--out", "part"]) == 0
    assert cli.main(["data", "join", "part", "other", "--out", "both"]) == 0
    kept = {number for clip in clips_of("part") for number in numbers_in(clip)}
    everything = expected("frames", step=1)
    inside = [clip for clip in everything if kept.issuperset(clip)]
    assert len(clips_of("part")) < len(inside) < len(everything)
    assert sorted(map(numbers_in, clips_of("both", step=1))) == sorted(inside + everything)


def test_crops_start_near_their_clip_and_a_limit_is_spread_over_the_videos():
    pack("frames")
    clips = clips_of(step=4)
    crops = RandomCrops(clips, per_clip=2, min_scale=1, camera_motion=0, flips=False, seed=0)
    assert set(map(numbers_in, crops)) <= set(expected("frames", step=1))
    shifts = {numbers_in(crops[i])[0] - numbers_in(clip)[0] for i, clip in enumerate(clips)}
    assert len(shifts) > 1 and max(map(abs, shifts)) < 4
    assert sorted(numbers_in(clip)[0] >> 7 for clip in clips_of(step=1, limit=4)) == [0, 0, 1, 1]


def test_a_folder_on_a_server_gives_the_same_clips(server):
    pack("frames")
    server.folder = Path("data").resolve()
    assert sorted(map(numbers_in, clips_of(url(server), step=4))) == expected("frames", step=4)
