"""The jobs of ``size=overfit``, and the clips that its first stage picks."""

import re
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from launchers.pipelines.pipeline import read_pipeline
from launchers.studies.request import read
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.data.held_out import held_out_clips
from pvvae.data.prepare import easy_clips
from pvvae.data.prepare.easy_clips import PickedClips
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError
from pvvae.metrics.recall import recall
from stages import pick_clips
from tests.launchers.recipe.conftest import configs_of, paper


def ramp(name, *, frames, rise=2):
    """A grey video whose frame n has the level 20 + rise * n."""
    levels = (20 + rise * np.arange(frames)).astype(np.uint8)
    write_video(
        name, np.broadcast_to(levels[:, None, None, None], (frames, 48, 80, 3)).copy(), fps=24
    )


def blobs(seed, *, frames=17, speed=3, cell=24):
    """A smooth coloured picture that slides sideways."""
    cells = np.random.default_rng(seed).integers(256, size=(96 // cell, 400 // cell, 1))
    tinted = (cells * np.array([1.0, 0.8, 0.6])).astype(np.uint8)
    picture = np.asarray(Image.fromarray(tinted).resize((400, 96), Image.Resampling.BICUBIC))
    return np.stack([picture[:, speed * t : speed * t + 96] for t in range(frames)])


def first_frame(origin):
    return int(re.search(r"frames (\d+) to", origin)[1])


def picked(*words):
    config = configs_of(paper("size=overfit", *words, network="vit"))["pick_clips"]
    pick_clips.run(config)
    return PickedClips.read(Path(config.run)), config


def test_jobs_on_gpus_have_the_real_precision_and_wait_for_their_clips():
    def on_slurm(*words):
        return read_pipeline(
            SHIPPED_CONFIGS / "vit/pipeline.yaml", ["size=overfit", *words], on_slurm=True
        )

    pipeline = on_slurm()
    assert (pipeline.slurm["nodes"], pipeline.folder) == (2, Path("runs/vit_overfit"))
    assert pipeline.jobs[1].after == (0,)
    real, cpu = configs_of(paper("size=base")), configs_of(on_slurm("slurm.gpus-per-node=0"))
    for name in ("image_pretrain", "predictive", "decoder_finetune", "latte"):
        own = configs_of(pipeline)[name]
        own.check_processes(2)
        assert (own.engine.precision, own.engine.zero_stage) == (
            "bf16",
            real[name].engine.zero_stage,
        )
        assert (cpu[name].engine.precision, own.optimizer.name) == ("fp32", "muon")


@pytest.mark.parametrize("network", ["vit", "cnn"])
@pytest.mark.parametrize("word", ["optimizer=adamw", "optimizer.name=adamw"])
def test_adamw_has_its_own_rates_steps_and_folder(network, word):
    muon, adamw = (paper("size=overfit", *words, network=network) for words in ([], [word]))
    assert adamw.folder == Path(f"runs/{network}_overfit_adamw")
    theirs, own = configs_of(muon), configs_of(adamw)
    for name in ("image_pretrain", "predictive", "decoder_finetune", "latte"):
        assert own[name].optimizer.name == "adamw"
        assert own[name].optimizer.lr < theirs[name].optimizer.lr
        assert own[name].steps >= theirs[name].steps
    for name in ("predictive", "decoder_finetune"):
        assert own[name].objective.gan_start == own[name].steps - 3


@pytest.mark.parametrize(
    ("words", "expected"), [([], (400, 397)), (["predictive.steps=250"], (250, 197))]
)
def test_another_latent_learns_to_predict_for_longer_unless_steps_are_given(words, expected):
    own = configs_of(paper("size=overfit", "latent=t4s8c16", *words))["predictive"]
    assert (own.steps, own.objective.gan_start) == expected


def test_the_users_keys_come_before_those_for_adamw():
    own = configs_of(paper("size=overfit", "optimizer=adamw", "optimizer.lr=1e-5", network="vit"))
    assert {own[name].optimizer.lr for name in ("predictive", "decoder_finetune", "latte")} == {
        1e-5
    }


@pytest.mark.parametrize(
    ("word", "step"), [("seed=1", 1), ("fps=12", 2), ("data.frame_stride=2", 2)]
)
def test_one_video_gives_separate_clips_with_the_frames_that_they_name(word, step, monkeypatch):
    monkeypatch.setattr(easy_clips, "MOST_GAIN", 1.0)  # the levels identify the frames
    ramp("one.mp4", frames=110)
    clips, config = picked("videos=one.mp4", word)
    assert len(clips.frames) == 110 // (17 * step) - 1
    stored = held_out_clips(f"{config.run}/train", frames=17, height=64, width=64)
    by_class = {stored.classes[clip.label]: clip.frames for clip in stored}
    for (name, origin), frames in zip(clips.origins.items(), clips.frames, strict=True):
        first, last = map(int, re.search(r"frames (\d+) to (\d+)", origin).groups())
        expected = 20 + 2 * np.arange(first, last + 1, step)
        assert frames.mean(axis=(1, 2, 3)) == pytest.approx(expected, abs=1.5)
        assert min(recall(by_class[name], frames)) > 0.9


def test_clips_come_from_where_a_long_video_moves():
    moving = blobs(0, frames=68)
    write_video("late.mp4", np.concatenate([moving[[0] * 272], moving]), fps=30)
    clips, _ = picked("videos=late.mp4", "optimizer=adamw")
    assert len(clips.origins) == 3 and min(map(first_frame, clips.origins.values())) >= 272


@pytest.mark.parametrize("count", [1, 2, 5, 64, 100, 1000])
def test_a_search_that_ends_early_has_covered_the_whole_video(count):
    order = easy_clips._spread(count)
    assert sorted(order) == list(range(count))
    assert np.diff(sorted([*order[:8], count])).max() <= count / 8 + 1


def test_a_dim_clip_gets_the_contrast_of_the_others_and_says_so():
    for seed, brightness in enumerate([1, 1, 0.3]):
        write_video(f"videos/{seed}.mp4", (blobs(seed) * brightness).astype(np.uint8), fps=30)
    sources = pick_clips.Config(run="run", clips="videos").sources()
    found = easy_clips.moving_clips(sources, PackSettings(frames=17), size=(64, 64), wanted=3)
    dim = next(clip for clip in found if clip.source == "2.mp4")
    assert dim.frames.std(axis=(0, 1, 2)).mean() == pytest.approx(easy_clips.CONTRAST, rel=0.15)
    assert "contrast raised" in pick_clips._origin(dim, pick_clips.Config(run="run"))


def test_a_small_moving_thing_is_zoomed_in_on():
    frames = blobs(1, speed=0).repeat(3, axis=1).repeat(3, axis=2)
    frames[:, 200:272, 20:92] = blobs(2, speed=2, cell=16)[:, :72, :72]
    whole = easy_clips.MovingClip(source="a", shot=0, span=range(17), fps=30, frames=frames)
    crop = easy_clips.easiest_crop(whole, (64, 64))
    assert crop.zoom > 1 and crop.ease >= easy_clips.EASY and crop.motion > 1.8 * whole.motion


def test_noise_is_not_memorised_if_other_clips_are_there():
    noise = np.random.default_rng(0).integers(256, size=(34, 256, 256, 3), dtype=np.uint8)
    write_video("videos/noise.mp4", noise, fps=30)
    for seed in range(3):
        write_video(f"videos/{seed}.mp4", blobs(seed), fps=30)
    clips, _ = picked("videos=videos")
    assert sorted(origin[:5] for origin in clips.origins.values()) == ["0.mp4", "1.mp4", "2.mp4"]


@pytest.mark.parametrize(("frames", "rise", "found"), [(60, 0, 0), (40, 2, 2)])
def test_still_or_short_videos_get_one_line(frames, rise, found):
    ramp("videos/a.mp4", frames=frames, rise=rise)
    with pytest.raises(ConfigError, match=f"^videos: found {found} clips of 17 frames with motion"):
        picked("videos=videos")


@pytest.mark.parametrize("word", ["text=true", "images=photos", "prepare.store=frames"])
def test_what_the_test_cannot_use_is_refused(word):
    with pytest.raises(ConfigError, match=r"the overfitting test .*; leave it out"):
        paper("size=overfit", word)


def test_a_study_refuses_the_size():
    with pytest.raises(ConfigError, match="overfit is a test for pipelines"):
        read(SHIPPED_CONFIGS / "studies/optimizers.yaml", ["size=overfit"], seeds=[0], only=None)
