"""What the studies on latents and scaling build on: moving crops, subsets and effects."""

import json
from fractions import Fraction

import numpy as np
import pytest
import torch
from safetensors.torch import load_file, save_file

from pvvae.data.held_out import held_out_clips
from pvvae.data.latents.batches import CachedLatents, Demand
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.subset import make_subset
from pvvae.errors import ConfigError
from pvvae.pretrained.runs import checkpoint_of
from pvvae.run.folder import read_metrics
from stages import program
from tests.stages.short import run_stage
from tests.stages.toy_runs import vae_run
from tests.support.tiny import CONFIGS

pytestmark = pytest.mark.usefixtures("group")
SIZE = {"frames": 17, "height": 32, "width": 32}
DEMAND = Demand(batch=2, micro_batches=1, steps=12, seed=0, validated=1, sp_size=1)


def run_shared(stage, run, *words):
    sized = [f"run={run}", "height=32", "width=32", *words]
    start, config = program.load(CONFIGS / f"shared/{stage}.yaml", sized)
    start(config)
    return config


def facts(run):
    return json.loads((run / "data.json").read_text())


@pytest.fixture(scope="module")
def half(shards, tmp_path_factory):
    out = tmp_path_factory.mktemp("subset") / "half"
    make_subset(shards / "train", out, fraction=Fraction(1, 2), seed=1, videos=True)
    return out


def test_stored_crops_are_the_drawn_ones_and_keep_their_videos(shards, tmp_path):
    folders = [f"train={shards}/train", f"held_out={shards}/held_out", "num=5"]
    config = run_shared("add_camera_motion", tmp_path, *folders)
    for name, drawn in config.splits().items():
        stored = held_out_clips(tmp_path / name, **SIZE)
        for ours, theirs in zip(stored, drawn, strict=True):
            assert np.array_equal(ours.frames, theirs.frames)
            assert (ours.source, ours.label) == (theirs.source, theirs.label)
    assert len(ShardIndex.open(tmp_path / "train")) == 5
    index = (tmp_path / "train/index.json").read_bytes()
    for lost in ("finished.json", "train/index.json", "train/00000.tar"):
        (tmp_path / lost).unlink()
    run_shared("add_camera_motion", tmp_path, *folders)
    assert (tmp_path / "train/index.json").read_bytes() == index


def test_frames_that_leave_the_camera_no_room_are_refused_unless_it_stands_still(shards, tmp_path):
    words = [f"train={shards}/train", f"held_out={shards}/held_out", "num=2", "height=48"]
    with pytest.raises(ConfigError, match=r"^train: .* 48 x 48, .* no room .* --short-side 96"):
        run_shared("add_camera_motion", tmp_path / "moving", *words)
    run_shared("add_camera_motion", tmp_path / "still", *words, "camera_motion=0")
    assert len(ShardIndex.open(tmp_path / "still/train")) == 2


def test_few_held_out_clips_give_several_different_crops_each(shards, tmp_path):
    num = len(ShardIndex.open(shards / "held_out"))
    words = ["train=null", f"held_out={shards}/held_out", f"num_held_out={2 * num}", "repeat=true"]
    run_shared("add_camera_motion", tmp_path, *words)
    stored = held_out_clips(tmp_path / "held_out", **SIZE)
    assert len({clip.frames.tobytes() for clip in stored}) == 2 * num
    assert not (tmp_path / "train").exists()


def test_a_subset_of_latents_is_what_encoding_the_subset_gives(shards, whole, half, tmp_path):
    run_stage("extract_latents", shards, whole, f"run={tmp_path}", f"train={half}")
    own, everything = (CachedLatents(run, DEMAND) for run in (tmp_path, whole / "extract_latents"))
    part = CachedLatents(whole / "extract_latents", DEMAND, subset=str(half))
    assert part.unique == own.unique < everything.unique
    for ours, theirs in zip(part.iterate(0, [0]), own.iterate(0, [0]), strict=True):
        torch.testing.assert_close(ours.posterior.mean, theirs.posterior.mean, atol=2e-3, rtol=0)
    torch.testing.assert_close(part.preview(99), own.preview(99), atol=2e-3, rtol=0)
    assert torch.equal(part.preview_of_all(3), everything.preview(3))
    assert torch.equal(part.scale.deviation, everything.scale.deviation)


def test_latents_that_do_not_fit_a_subset_are_refused(shards, whole, half, tmp_path):
    run_stage("extract_latents", shards, whole, f"run={tmp_path}")
    with pytest.raises(ConfigError, match=r"^subset: no clip of .* has a latent"):
        CachedLatents(tmp_path, DEMAND, subset=f"{shards}/held_out")
    shard = tmp_path / "train/00000.safetensors"
    save_file({k: v.clone() for k, v in load_file(shard).items() if k != "clip"}, shard)
    with pytest.raises(ConfigError, match="does not name its clips"):
        CachedLatents(tmp_path, DEMAND, subset=str(half))


@pytest.mark.parametrize(("stage", "key"), [("predictive", "data.train"), ("latte", "subset")])
def test_a_stage_on_a_subset_ends_at_its_best_step_and_counts_its_videos(
    shards, whole, half, tmp_path, stage, key
):
    every = [f"loop.{name}_every=1" for name in ("log", "evaluate")]
    # This rate overshoots within a few steps.
    words = [f"run={tmp_path}", f"{key}={half}", "steps=30", "loop.patience=1", "optimizer.lr=0.03"]
    words += ["optimizer.warmup=0", *["objective.gan_start=0"] * (stage == "predictive")]
    run_stage(stage, shards, whole, *words, *every)
    looks, (end,) = read_metrics(tmp_path, "held_out"), read_metrics(tmp_path, "best")
    best = max(looks, key=lambda line: line["score"])["step"]
    assert checkpoint_of(tmp_path).step == facts(tmp_path)["steps"] == best
    assert end["trained_until"] == best + 1
    videos = len(set(ShardIndex.open(half).column("source").tolist()))
    assert (facts(tmp_path)["videos"], facts(tmp_path)["at_limit"]) == (videos, False)


def test_the_effect_of_no_change_is_none_and_that_of_a_change_is_signed(shards, whole, tmp_path):
    def measured(name, vae, control):
        words = [f"vae={vae}", f"control={control}", f"clips={shards}/train", "num=8"]
        words += ["score_on=all"]
        run_shared("evaluate_effect", tmp_path / name, *words)
        metrics = json.loads((tmp_path / name / "results.json").read_text())["metrics"]
        return {key: found["value"] for key, found in metrics.items()}

    one, other = whole / "predictive", vae_run(tmp_path / "other")
    same, changed = measured("same", one, one), measured("changed", other, one)
    assert (same["psnr_lost"], same["linear_share"]) == (0, pytest.approx(1, abs=1e-3))
    assert changed["psnr_lost"] == pytest.approx(same["psnr"] - changed["psnr"], abs=1e-4)
    assert changed["psnr_lost"] != 0
    assert changed["predicted_motion_explained"] < 0.1
    assert changed["moving_error_ratio"] > 1  # an untrained VAE predicts worse than a blur


@pytest.mark.parametrize(("stage", "loss"), [("predictive", "mse"), ("latte", "flow")])
def test_validation_and_test_clips_divide_the_held_out_ones(
    shards, whole, half, tmp_path, stage, loss
):
    held_out = shards / "train"  # the toy held-out clips are of a single video
    count, taken = (len(ShardIndex.open(folder)) for folder in (held_out, half))
    words = [f"data.held_out={held_out}", f"held_out.clips={count}"]
    words += [f"data.train={shards}/held_out", "init=null"]  # so that it has seen none of them
    if stage == "latte":
        sides = f"train={shards}/held_out", f"held_out={held_out}"
        run_stage("extract_latents", shards, whole, f"run={tmp_path}/z", *sides)
        words = [f"latents={tmp_path}/z", f"validation_clips={count}"]

    def last(name, *more):
        run_stage(stage, shards, whole, f"run={tmp_path / name}", "steps=1", *words, *more)
        return read_metrics(tmp_path / name, "held_out")[-1]

    both, split = last("both", "score_on=all"), last("split", f"validation={half}")
    assert split[loss] != split[f"test_{loss}"]
    total = taken * split[loss] + (count - taken) * split[f"test_{loss}"]
    assert total / count == pytest.approx(both[loss])
    if stage == "predictive":
        alone = last("alone", f"data.held_out={half}", "score_on=all")
        assert alone["score"] == pytest.approx(split["score"])
        pilot = last("pilot", f"validation={half}", "score_on=validation")
        assert pilot["score"] == pytest.approx(split["score"]) and "test_mse" not in pilot
    with pytest.raises(ConfigError, match=f"^validation: .* has 0 of the {count} held-out clips"):
        last("refused", f"validation={shards}/held_out")
