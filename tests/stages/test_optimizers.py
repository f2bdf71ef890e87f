"""Muon, and an optimizer from a plugin, in the training stages."""

import json
import re
import shutil

import pytest
import torch

from pvvae.errors import ConfigError
from pvvae.plan.plan import checkpoint_bytes
from pvvae.plan.stage import stage_of
from pvvae.pretrained.runs import load_vae
from pvvae.run.folder import checkpoint_folders, read_config, read_metrics
from tests.stages.curves import SHARDED, SMOOTH, curve, in_words, vit
from tests.stages.cuts import VAE, metrics, results
from tests.stages.equal_runs import assert_same, state
from tests.stages.short import run_stage
from tests.support.processes import run_group
from tests.support.tiny import CONFIGS

MUON = ["optimizer.name=muon", "optimizer.lr=auto"]
CHEAP = ["objective.weight_lpips=0", "engine.ema_decay=0.9"]


def resumed_copy(stage, shards, whole, run, words):
    """Repeat a run from its last checkpoint but one."""
    copy = shutil.copytree(run, run.with_name("resumed"))
    (copy / "finished.json").unlink(missing_ok=True)
    shutil.rmtree(checkpoint_folders(copy / "checkpoints")[-1])
    run_stage(stage, shards, whole, *words, f"run={copy}")
    return copy


@pytest.mark.parametrize(
    ("stage", "words"),
    [
        ("image_pretrain", CHEAP),
        ("predictive", [*CHEAP, "discriminator_optimizer.name=muon", "engine.zero_stage=3"]),
        ("decoder_finetune", CHEAP),
        ("latte", ["engine.precision=bf16", "engine.zero_stage=1"]),
    ],
)
def test_every_stage_trains_with_muon_and_resumes_exactly(stage, words, whole, shards, tmp_path):
    run = tmp_path / "run"
    run_stage(stage, shards, whole, *MUON, *words, f"run={run}")
    assert read_config(run)["optimizer"]["name"] == "muon"
    assert len(read_metrics(run, "train")) == 5
    assert_same(resumed_copy(stage, shards, whole, run, [*MUON, *words]), run)
    if stage == "decoder_finetune":
        before, after = (load_vae(one).backbone for one in (whole / "predictive", run))
        assert all(
            map(torch.equal, before.encoder.parameters(), after.encoder.parameters(), strict=True)
        )
        assert not torch.equal(before.decoder.embed.weight, after.decoder.embed.weight)


def test_a_branch_with_muon_equals_an_uninterrupted_run(whole, shards, tmp_path):
    common = ["optimizer={warmup: 2, schedule: cooldown, cooldown: 0.5}", *MUON]
    for name, words in {
        "trunk": ["steps=6", "loop.keep_steps=[2]"],
        "branch": ["steps=4", f"branch={tmp_path}/trunk"],
        "alone": ["steps=4"],
    }.items():
        run_stage("latte", shards, whole, *common, *words, f"run={tmp_path / name}")
    assert_same(tmp_path / "branch", tmp_path / "alone")


def test_resuming_with_another_optimizer_names_a_remedy_that_works(whole, shards, tmp_path):
    with pytest.raises(ConfigError, match=r"config: optimizer\.name: 'adamw' != 'muon'") as refusal:
        run_stage("latte", shards, whole, *MUON)
    remedy = re.search(r"init=\S+", str(refusal.value))[0]
    run_stage("latte", shards, whole, *MUON, remedy, f"run={tmp_path}/new")
    start = curve(tmp_path / "new", "flow", "held_out")[0]
    assert start == pytest.approx(curve(whole / "latte", "flow", "held_out")[-1])


def test_the_manuals_optimizer_is_trained_saved_and_planned(whole, shards, tmp_path, monkeypatch):
    from arch import registry

    monkeypatch.setattr(registry, "_members", {k: dict(v) for k, v in registry._members.items()})
    page = (CONFIGS.parent / "docs/api.md").read_text().partition("## Add an optimizer")[2]
    plugin, run = tmp_path / "signum.py", tmp_path / "run"
    plugin.write_text(re.search(r"```python\n(.*?)```", page, re.DOTALL)[1])
    words = [f"plugins={json.dumps([str(plugin)])}", "optimizer.name=signum"]
    config = run_stage("latte", shards, whole, *words, f"run={run}")
    assert_same(resumed_copy("latte", shards, whole, run, words), run)
    (saved,) = state(run).values()
    assert any("momentum" in key for key in saved) and not any("exp_avg" in key for key in saved)
    planned = checkpoint_bytes(stage_of(config, freeze_encoder=False, processes=1))
    assert planned == pytest.approx(sum(one.nbytes for one in saved.values()), rel=0.01)


@pytest.mark.matrix
@pytest.mark.timeout(900)
def test_muon_holds_under_sequence_parallelism_and_rollback(shards, tmp_path):
    smooth = f"predictive {vit()} {' '.join([*SMOOTH, *SHARDED, *MUON, *CHEAP])} optimizer.warmup=0"
    rollback = VAE | {"init": None, "steps": 6, "loop.max_skips": 2, "loop.max_rollbacks": 1}
    spoilt = " ".join(["predictive", *in_words(rollback), vit(), *MUON, *CHEAP, "spoilt=3,4"])
    jobs = [f"apart {smooth}", f"team {smooth} sequence_parallel=2"]
    jobs += [f"spoilt {spoilt}", f"cut {spoilt} until=4", f"cut {spoilt}"]
    run_group(["-m", "tests.stages.worker", str(shards), str(tmp_path), *jobs], processes=2)
    for name in ("mse", "kl", "gradient_norm"):
        expected = curve(tmp_path / "apart", name)
        assert curve(tmp_path / "team", name) == pytest.approx(expected, rel=1e-3)
    assert len(read_metrics(tmp_path / "spoilt", "rollback")) == 1
    assert metrics(tmp_path / "cut") == metrics(tmp_path / "spoilt")
    assert results(tmp_path / "cut") == results(tmp_path / "spoilt")
