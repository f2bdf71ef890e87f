"""The checkpoint of ``init`` is hashed once for all processes, and not when a run resumes."""

import shutil
from collections import Counter

import pytest

from pvvae import distributed, engine
from pvvae.denoiser.trainer import DenoiserTrainer
from pvvae.run import checkpoints
from pvvae.run.folder import checkpoint_folders
from pvvae.vae.trainer import VAETrainer
from stages import __main__ as stage_program
from tests.stages.cuts import Killed, dying, results
from tests.stages.short import overrides, run_stage
from tests.support.tiny import CONFIGS

SHORT = ("steps=4", "objective.weight_lpips=0", "objective.gan_start=0")


@pytest.fixture(scope="module")
def first(shards, tmp_path_factory, group):
    runs = tmp_path_factory.mktemp("first")
    run_stage("image_pretrain", shards, runs, "steps=2", "objective.weight_lpips=0")
    run_stage("predictive", shards, runs, *SHORT, "steps=2")
    return runs / "predictive"


@pytest.fixture(scope="module")
def denoiser(shards, first):
    run_stage("extract_latents", shards, first.parent, f"vae={first}")
    run_stage("latte", shards, first.parent, "steps=2")
    return first.parent / "latte"


@pytest.fixture
def hashed(monkeypatch):
    """How often each file of a checkpoint has been hashed."""
    counts, digest = Counter(), checkpoints.file_digest
    monkeypatch.setattr(checkpoints, "_verified", {})
    monkeypatch.setattr(checkpoints, "file_digest", lambda p: counts.update([p]) or digest(p))
    return counts


@pytest.mark.parametrize(
    ("stage", "again"), [("predictive", 0), ("decoder_finetune", 1), ("latte", 0)]
)
def test_init_is_hashed_once_and_on_resuming_only_for_a_frozen_encoder(
    stage, again, first, shards, hashed, tmp_path, monkeypatch, request
):
    trainer, short = VAETrainer, SHORT
    if stage == "latte":
        trainer, short = DenoiserTrainer, ["steps=4", f"latents={first.parent}/extract_latents"]
        first = request.getfixturevalue("denoiser")

    def times_hashed(name):
        hashed.clear()
        checkpoints._verified.clear()
        words = [*overrides(stage, shards, tmp_path / name, backbone="vit"), *short]
        config = str(CONFIGS / f"tiny/vit/{stage}.yaml")
        assert stage_program.main([config, *words, f"init={first}"]) == 0
        return max((n for path, n in hashed.items() if first in path.parents), default=0)

    monkeypatch.setattr(engine, "stop", lambda: None)  # other tests need the group
    monkeypatch.setattr(stage_program, "keep_freed_memory", lambda: None)
    assert times_hashed("whole") == 1
    with monkeypatch.context() as patch:
        patch.setattr(trainer, "step", dying(trainer.step, calls=3))
        with pytest.raises(Killed):
            times_hashed("cut")
    assert times_hashed("cut") == again
    assert results(tmp_path / "cut" / stage) == results(tmp_path / "whole" / stage)


def test_other_processes_take_the_main_ones_word_until_a_file_changes(
    first, hashed, tmp_path, monkeypatch
):
    run = shutil.copytree(first, tmp_path / "run")
    last = checkpoint_folders(run / "checkpoints")[-1]
    assert checkpoints.verify_once(run)
    sent = dict(checkpoints._verified)
    checkpoints._verified.clear()
    hashed.clear()
    monkeypatch.setattr(distributed, "from_main", lambda make: sent)
    assert checkpoints.verify_once(run)
    assert (checkpoints.damage(last), hashed) == (None, {})
    part = next(last.rglob("*.safetensors"))
    part.write_bytes(bytes(part.stat().st_size))
    assert "is not what was written" in checkpoints.damage(last)
