"""The jobs of ``size=overfit``, and the clips that its first stage picks."""

from pathlib import Path

import numpy as np
import pytest

from launchers.machines.pipeline import read_pipeline
from launchers.machines.shipped_configs import ROOT
from launchers.studies.request import read
from pvvae.data.clips import held_out_clips
from pvvae.data.picked_clips import PickedClips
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


def picked(*words):
    config = configs_of(paper("size=overfit", *words, network="vit"))["pick_clips"]
    pick_clips.run(config)
    return PickedClips.read(Path(config.run)), config


def test_jobs_on_gpus_have_the_real_precision_and_wait_for_their_clips():
    def on_slurm(*words):
        return read_pipeline(ROOT / "vit/pipeline.yaml", ["size=overfit", *words], on_slurm=True)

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


@pytest.mark.parametrize(
    ("word", "step"), [("seed=1", 1), ("fps=12", 2), ("data.frame_stride=2", 2)]
)
def test_one_video_gives_separate_clips_with_the_frames_that_they_name(word, step):
    ramp("one.mp4", frames=110)
    clips, config = picked("videos=one.mp4", word)
    assert len(clips.frames) == 110 // (17 * step) - 1
    stored = held_out_clips(f"{config.run}/train", frames=17, height=64, width=64)
    by_class = {stored.classes[clip.label]: clip.frames for clip in stored}
    for (name, origin), frames in zip(clips.origins.items(), clips.frames, strict=True):
        first, last = map(int, origin.split("frames ")[1].split(" to "))
        expected = 20 + 2 * np.arange(first, last + 1, step)
        assert frames.mean(axis=(1, 2, 3)) == pytest.approx(expected, abs=1.5)
        assert min(recall(by_class[name], frames)) > 0.9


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
        read(ROOT / "studies/optimizers.yaml", ["size=overfit"], seeds=[0], only=None)
