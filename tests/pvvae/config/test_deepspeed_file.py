"""Each setting of a user's DeepSpeed config reaches DeepSpeed, or is refused with our own key."""

import json
import sys
from pathlib import Path

import pytest
import yaml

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
    lines += (f"{VAE} --deepspeed ds.json", f"{VAE} --deepspeed --deepspeed_config ds.json")
    first, *rest = (read_command(f"train {x} optimizer.lr=0.1".split()).load() for x in lines)
    assert rest == [first] * 4 and (first.engine.zero_stage, first.optimizer.lr) == (1, 0.1)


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
        ("optimizer.type", "Muon", "optimizer.name=muon"),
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


def keys_of(content, name="file.json", **saving):
    Path(name).parent.mkdir(exist_ok=True)
    Path(name).write_text(content if isinstance(content, str) else json.dumps(content), **saving)
    return deepspeed_keys(name, has_discriminator=False)


@pytest.mark.parametrize(
    "idle",
    [
        {
            "scheduler": {
                "type": "WarmupLR",
                "params": {"warmup_max_lr": "auto", "warmup_min_lr": 0},
            }
        },
        {"activation_checkpointing": {"profile": False, "number_checkpoints": 4}},
        {"fp16": {"loss_scale_window": 500}, "bf16": {"enabled": "auto", "hysteresis": 2}},
        {"fp16": {"enabled": "false", "hysteresis": 2}, "wandb": {"enabled": False, "team": "a"}},
        {"gradient_accumulation_steps": 1, "steps_per_print": "inf", "_comment": "for one node"},
        {"aio": {"queue_depth": 4}, ZERO + "offload_param": {"device": "cpu", "pin_memory": True}},
        {ZERO + "zero_quantized_weights": False, ZERO + "zero_hpz_partition_size": 1},
        {"optimizer": {"params": {"torch_adam": False, "adam_w_mode": False, "amsgrad": False}}},
        {"hybrid_engine": {"enabled": False, "inner": {"size": 2}}, "pipeline": {}},
    ],
)
def test_what_is_auto_or_off_is_no_reason_to_refuse(idle):
    assert keys_of(apply_values({}, idle | {ZERO + "stage": 1})) == {"engine.zero_stage": 1}


def test_deepspeeds_other_names_for_a_setting_are_taken(capsys):
    zero = {"max_live_parameters": 0, "param_persistence_threshold": 1e4}
    zero |= {"stage3_gather_fp16_weights_on_model_save": True, "round_robin_gradients": True}
    assert keys_of({"zero_optimization": zero, "optimizer": {"type": "FusedAdam"}}) == {
        f"engine.deepspeed.{ZERO}stage3_max_live_parameters": 0,
        "engine.persistent_elements": 10_000,
        f"engine.deepspeed.{ZERO}stage3_gather_16bit_weights_on_model_save": True,
        "optimizer.name": "adamw",
    }
    assert capsys.readouterr().err == ""


def test_one_message_lists_all_that_must_change(monkeypatch):
    monkeypatch.setitem(sys.modules, "tensorboard", None)
    wrong = {
        "fp16.enabled": True,
        "train_batch_size": 64,
        "scheduler.params.warmup_num_steps": 500,
        ZERO + "offload_param.device": "cpu",
        "steps_per_print": 0,
        "gradient_clipping": -1,
        "tensorboard.enabled": True,
        "optimizer.params.adam_w_mode": False,
    }
    rest = {"fp16.hysteresis": 2, "scheduler.type": "WarmupLR", ZERO + "stage": 3}
    rest |= {ZERO + "offload_param.pin_memory": True, "optimizer.params.weight_decay": 0.1}
    with pytest.raises(ConfigError, match="pip install tensorboard") as refusal:
        keys_of(apply_values({}, wrong | rest))
    assert [path for path in wrong | rest if path in str(refusal.value)] == list(wrong)
    assert keys_of(apply_values({}, dict.fromkeys(wrong, "auto") | rest))["engine.zero_stage"] == 3


@pytest.mark.parametrize("saving", [{}, {"encoding": "utf-16", "newline": "\r\n"}])
@pytest.mark.parametrize(
    "text",
    [
        '// ours\n{"gradient_clipping": 0.5, // low\n"zero_optimization": {"stage": 3 /* all */}}',
        '{\n\t"gradient_clipping": 0.5\n\t"zero_optimization": {"stage": 3} # no comma\n}',
        '{"gradient_clipping": "auto", "zero_optimization": {"stage": 3},"gradient_clipping": 0.5}',
        "gradient_clipping: 0.5\nzero_optimization:\n  stage: 3\n",
    ],
)
def test_it_is_read_as_deepspeed_reads_it(text, saving):
    assert keys_of(text, **saving) == {"engine.gradient_clipping": 0.5, "engine.zero_stage": 3}


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ('{"gradient_clipping": 1, "gradient_clipping": 2}', "gradient_clipping: stands twice"),
        ('{"zero_optimization": {"stage": 1, "stage": 2,}}', "stage: stands twice"),
        ('{\n"gradient_clipping": 1, // cut\n"bf16": {', "file.json.*: not valid JSON"),
        ('{"gradient_clipping": 1 /* never closed', "not valid JSON"),
        ('{"gradient_cliping": 0}', "did you mean gradient_clipping"),
        ("distributed_type: FSDP", "a config of accelerate without a section deepspeed_config"),
        ("deepspeed_config: {zero_stage: 2}\nmixed_precision: fp16", "mixed_precision: cannot be"),
    ],
)
def test_a_faulty_file_gets_one_line(text, line):
    with pytest.raises(ConfigError, match=line):
        keys_of(text)


def test_the_config_of_accelerate_gives_its_settings_or_names_a_file(capsys):
    section = {"zero_stage": 3, "gradient_clipping": 0.5, "offload_optimizer_device": "cpu"}
    section |= {"offload_param_device": "none", "zero3_init_flag": True}
    launcher = {"distributed_type": "DEEPSPEED", "mixed_precision": "bf16", "num_processes": 8}
    assert keys_of(yaml.safe_dump(launcher | {"deepspeed_config": section}), "launcher.yaml") == {
        "engine.zero_stage": 3,
        "engine.gradient_clipping": 0.5,
        "engine.offload": "optimizer",
        "engine.precision": "bf16",
    }
    assert "num_processes: is not used" in capsys.readouterr().err
    keys_of({"bf16": {"enabled": "auto"}, "gradient_clipping": 2}, "other/zero.json")
    section = {"deepspeed_config_file": "scripts/zero.json"}  # relative to its own project
    assert keys_of(yaml.safe_dump(launcher | {"deepspeed_config": section}), "other/a.yaml") == {
        "engine.gradient_clipping": 2,
        "engine.precision": "bf16",
    }


def test_a_schedule_without_warm_up_is_translated_or_refused():
    def schedule(kind, **more):
        params = {"warmup_min_lr": 0, "warmup_num_steps": 0} | more
        return keys_of({"scheduler": {"type": kind, "params": params}})

    constant = schedule("WarmupLR", warmup_max_lr="auto")
    assert constant == {"optimizer.warmup": 0, "optimizer.schedule": "constant"}
    cosine = schedule("WarmupCosineLR", cos_min_ratio=0, total_num_steps="auto")
    assert cosine == constant | {"optimizer.schedule": "cosine", "optimizer.final_ratio": 0}
    with pytest.raises(ConfigError, match=r"warmup_num_steps: .*optimizer\.schedule"):
        schedule("WarmupDecayLR")
    with pytest.raises(ConfigError, match=r"cos_min_ratio: .*optimizer\.schedule"):
        schedule("WarmupCosineLR", warmup_num_steps="auto", cos_min_ratio=0)


def test_deterministic_mode_sets_our_key():
    Path("ds.json").write_text('{"deterministic_mode": true}')
    assert program.load(VAE, ["deepspeed_config=ds.json"])[1].engine.deterministic is True
