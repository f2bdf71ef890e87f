"""Trimmed and mirrored copies of held-out videos are not trained on."""

import numpy as np
from PIL import Image

from pvvae.data.prepare.pack import pack
from pvvae.data.video.video import write_video


def pan(seed, frames=60):
    """A camera that moves along a smooth random picture."""
    coarse = np.random.default_rng(seed).integers(0, 255, (4, 4 + frames // 10, 3), dtype=np.uint8)
    wide = np.asarray(Image.fromarray(coarse).resize((64 + frames, 48), Image.Resampling.BICUBIC))
    return np.stack([wide[:, at : at + 64] for at in range(frames)])


def prepared(tmp_path, held_out, train, held_out_fps=25):
    others = {f"other{seed}": pan(seed, 20) for seed in range(10, 14)}
    for side, videos in (("test", held_out), ("rest", train | others)):
        for name, frames in videos.items():
            fps = held_out_fps if side == "test" else 25
            write_video(tmp_path / f"in/{side}/{name}.mp4", np.ascontiguousarray(frames), fps=fps)
    options = {"short_side": 32, "frames": 9, "shards": 1, "drop_copies": True}
    return pack(tmp_path / "in", tmp_path / "out", held_out=["test/*"], **options)


def test_excerpts_and_mirror_images_are_left_out(tmp_path):
    one, two = pan(0), pan(1)
    train = {
        "trim": one[21:50],
        "mirror": one[:, :, ::-1],
        "both": one[5:30, :, ::-1],
        "whole": two,
    }
    report = prepared(tmp_path, {"one": one, "part": two[11:41]}, train)
    assert {reject.source for reject in report.rejects} == {f"rest/{name}.mp4" for name in train}


def test_the_same_scene_with_other_motion_stays(tmp_path):
    one = pan(0)
    train = {"slow": one[10:25].repeat(2, axis=0), "still": one[[40] * 30], "back": one[50:20:-1]}
    assert prepared(tmp_path, {"one": one}, train).rejects == ()


def test_a_common_opening_is_named_and_costs_no_video(tmp_path):
    one, two = (np.concatenate([pan(0, 28), pan(seed, 80)]) for seed in (1, 2))
    report = prepared(tmp_path, {"one": one}, {"two": two})
    assert report.rejects == ()
    assert "share a short stretch with a held-out one, such as rest/two.mp4 with" in str(report)


def test_an_excerpt_that_was_slowed_is_left_out(tmp_path):
    fast = pan(0, 240)[::4]
    report = prepared(tmp_path, {"one": fast}, {"slow": fast[7:50]}, held_out_fps=30)
    assert [reject.source for reject in report.rejects] == ["rest/slow.mp4"]


def take(row, side=8):
    """A square that crosses one room in front of a fixed camera."""
    frames = pan(0)[[0] * 40]
    for at, frame in enumerate(frames):
        frame[row : row + side, at : at + side] = 255
    return frames


def test_takes_of_a_fixed_camera_stay_and_their_copies_do_not(tmp_path):
    train = {"second": take(14), "third": take(26), "copy": take(2).repeat(2, 1).repeat(2, 2)}
    report = prepared(tmp_path, {"first": take(2)}, train)
    assert [reject.source for reject in report.rejects] == ["rest/copy.mp4"]
    assert report.same == () and "may be copies" not in str(report)


def test_a_take_with_too_little_motion_to_tell_is_named_and_kept(tmp_path):
    report = prepared(tmp_path, {"first": take(2, 2)}, {"second": take(26, 2)})
    assert report.rejects == ()
    assert "such as rest/second.mp4 with test/first.mp4; they stay" in str(report)
