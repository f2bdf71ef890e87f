"""Each setting of a user's DeepSpeed config reaches DeepSpeed, or is refused with our own key."""

import json
from pathlib import Path

import pytest

from launchers.jobs.command import StageCommand, read_command
from launchers.pipelines.pipeline import read_pipeline
from launchers.studies.request import read
from pvvae.config.deepspeed_file import PASSED, ZERO, deepspeed_keys
from pvvae.config.overrides import apply_values, dotted
from pvvae.errors import ConfigError
from stages import program
from tests.stages.curves import SHARDED, curve
from tests.stages.short import run_stage
from tests.support.processes import ROOT, run_group

VAE = ROOT / "configs/vit/predictive.yaml"
USUAL = {
    "fp16": {"enabled": "auto", "loss_scale": 0, "hysteresis": 2},
    "bf16": {"enabled": True},
    "optimizer": {"type": "AdamW", "params": {"lr": 3e-4, "betas": "auto"}},
    "zero_optimization": {
        "stage": 1,
        "offload_param": {"device": "none", "pin_memory": True},
        "reduce_bucket_size": 2e4,
        "allgather_bucket_size": 4e4,
        "overlap_comm": "auto",
    },
    "gradient_clipping": 0.5,
    "steps_per_print": 2000,
    "train_batch_size": "auto",
    "gradient_accumulation_steps": "auto",
}


@pytest.fixture(autouse=True)
def _beside_the_file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("ds.json").write_text(json.dumps(USUAL), "utf-8-sig")


def test_a_run_stores_what_each_engine_received(shards, group, tmp_path):
    run_stage("predictive", shards, tmp_path, "init=null", "steps=1", "deepspeed_config=ds.json")
    main, second = (
        dotted(json.loads(Path(f"predictive/deepspeed/{name}.json").read_text()))
        for name in ("generator", "discriminator")
    )
    given = {k: v for k, v in dotted(USUAL).items() if v != "auto"}
    given = {k: v for k, v in given.items() if "fp16" not in k and "offload_param" not in k}
    assert given.items() <= main.items() and main["optimizer.params.betas"] == [0.9, 0.999]
    assert second[ZERO + "allgather_bucket_size"] == 40_000 and second["gradient_clipping"] == 0.5
    Path("ds.json").unlink()
    assert program.load(Path("predictive/config.yaml"), [])[1].optimizer.lr == 3e-4


def test_the_flag_the_key_and_a_config_file_agree_and_typed_keys_win():
    Path("own").mkdir()
    Path("own/vae.yaml").write_text(f"extends: {VAE}\ndeepspeed_config: ../ds.json")
    lines = (f"{VAE} --deepspeed_config ds.json", f"{VAE} deepspeed_config=ds.json", "own/vae.yaml")
    first, *rest = (read_command(f"train {x} optimizer.lr=0.1".split()).load() for x in lines)
    assert rest == [first, first] and (first.engine.zero_stage, first.optimizer.lr) == (1, 0.1)


def test_it_reaches_every_training_of_a_pipeline_and_a_study():
    words = ["videos=toy:balls", "size=mini", "deepspeed_config=ds.json"]
    commands = read_pipeline(VAE.with_name("pipeline.yaml"), words).commands
    plains = [program.resolved(one.load()) for one in commands if isinstance(one, StageCommand)]
    study = read(ROOT / "configs/studies/prediction.yaml", words, seeds=[1], only=None)
    plains += [task.plain for task in study.expansion.tasks.values()]
    engines = [plain["engine"] for plain in plains if "engine" in plain]
    assert len(engines) > 8
    assert {(e["precision"], e["deepspeed"]["steps_per_print"]) for e in engines} == {
        ("bf16", 2000)
    }


@pytest.mark.parametrize(
    ("path", "value", "remedy"),
    [
        ("fp16.enabled", True, "engine.precision"),
        ("train_batch_size", 64, "data.slots"),
        ("scheduler.type", "WarmupLR", "optimizer.schedule"),
        ("optimizer.type", "Lamb", "optimizer.name"),
        (ZERO + "offload_param.device", "cpu", "engine.offload"),
        (ZERO + "offload_optimizer.device", "nvme", "engine.offload"),
        (ZERO + "stage", [3], "engine.zero_stage"),
        (ZERO + "sub_group_size", "many", "whole number"),
        ("activation_checkpointing.cpu_checkpointing", True, "engine.activation_checkpointing"),
        ("gradient_cliping", 1, "did you mean gradient_clipping"),
        ("prescale_gradients", True, "always false"),
    ],
)
def test_what_cannot_be_honoured_is_refused(path, value, remedy):
    Path("ds.json").write_text(json.dumps(apply_values({}, {path: value})))
    with pytest.raises(ConfigError, match=f"^deepspeed_config: ds.json: {path}: .*{remedy}"):
        program.load(VAE, ["deepspeed_config=ds.json"])


def test_our_own_settings_cannot_be_overridden_behind_the_loops_back():
    with pytest.raises(ConfigError, match="is not passed on"):
        program.load(VAE, ["engine.deepspeed.zero_optimization.stage=3"])


@pytest.mark.matrix
@pytest.mark.timeout(900)
def test_settings_that_are_passed_on_change_no_loss_and_resume_without_them(shards, tmp_path):
    jobs, common = [], ["init=null", "objective.weight_lpips=0", "optimizer.name=muon"]
    common += ["discriminator=null", *SHARDED]
    observers = {f"{name}.enabled": True for name in ("comms_logger", "flops_profiler")}
    for on in (True, False):
        values = {path: on if kind is bool else 10_000 for path, kind in PASSED.items()}
        Path(f"{on}.json").write_text(json.dumps(apply_values({}, values | observers)))
        for zero in (2, 3):
            job = " ".join([f"{on}{zero}", "predictive", *common, f"engine.zero_stage={zero}"])
            jobs += [f"{job} deepspeed_config={tmp_path}/{on}.json until=3", job]
    jobs.append(" ".join(["plain", "predictive", *common]))
    run_group(["-m", "tests.stages.worker", str(shards), str(tmp_path), *jobs], processes=2)
    for run in ("True2", "True3", "False2", "False3"):
        for name in ("mse", "gradient_norm"):
            assert curve(Path(run), name) == pytest.approx(curve(Path("plain"), name), rel=1e-3), (
                run
            )


def test_a_trailing_comma_changes_no_number_and_an_empty_file_is_refused(tmp_path):
    (path := tmp_path / "ds.json").write_text('{"zero_optimization": {"reduce_bucket_size": 5e8,}}')
    assert deepspeed_keys(str(path), has_discriminator=False) == {"engine.bucket_elements": 5e8}
    path.write_text("")
    with pytest.raises(ConfigError, match="is empty"):
        deepspeed_keys(str(path), has_discriminator=False)
