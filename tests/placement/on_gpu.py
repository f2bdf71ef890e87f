"""Tests that need the simulated GPU; test_placement.py runs them."""

import importlib
import json
from pathlib import Path

import pytest
import torch

from arch.layers.attention import attention, kernels
from launchers import cli
from launchers.gpu_checks import inference
from launchers.gpu_checks import kernels as kernels_module
from launchers.gpu_checks import muon as muon_check
from launchers.gpu_checks import training as training_module
from launchers.gpu_checks.checks import TINY_LATTE, TINY_SPEEDS
from launchers.gpu_checks.measurements import MODULES, measurement_named
from pvvae import distributed
from pvvae.config import encode
from pvvae.denoiser.trainer import DenoiserTrainer
from pvvae.engine import Engine, EngineConfig
from pvvae.engine.optimizers import muon
from pvvae.engine.settings import OptimizerConfig
from pvvae.evaluate.timing import speed
from pvvae.plan.trials.synthetic_data import on_made_up_data
from pvvae.plan.trials.trial import for_trials, take_trial
from pvvae.run.folder import is_finished
from pvvae.run.fragments import FragmentReader
from pvvae.run.processes import STOP_FILE_VARIABLE
from pvvae.training.monitoring.monitor import Monitor
from pvvae.vae.objective import Objective
from stages import program
from tests.arch.published_wan import WAN22
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.stages.curves import in_words
from tests.stages.short import STAGES, THIN, overrides, run_stage
from tests.stages.toy_runs import online
from tests.support.objective_plugins import all_terms, small_rae, write_small_dino, write_small_jepa
from tests.support.simulated_gpu import GPU, WAITS, PlacementError
from tests.support.tiny import CONFIGS

pytestmark = pytest.mark.usefixtures("group")

BF16 = ["engine.precision=bf16", "engine.zero_stage=2"]
SELDOM = ["loop={log_every: 9, evaluate_every: 9, checkpoint_every: 9}"]
VAE = [*BF16, *SELDOM, "held_out.clips=1", "data.slots=1", "objective.lpips_frames=1"]
GAN = [*VAE, "objective.gan_start=0", "discriminator_engine={precision: bf16, zero_stage: 1}"]
FAST = ["engine.deterministic=false"]
MISTAKES = {
    "arithmetic": lambda x: x + torch.ones(2),
    "concatenation": lambda x: torch.cat([x, torch.ones(2)]),
    "weights": lambda x: torch.nn.Linear(2, 2)(x),
    "indices": lambda x: torch.ones(2)[x.long()],
    "numpy": lambda x: x.numpy(),
    "generator": lambda x: torch.rand(2, device=x.device, generator=torch.Generator()),
    "collective": lambda x: distributed.sum_(x.cpu()),
}


@pytest.mark.parametrize("name", MISTAKES)
def test_the_simulation_refuses_what_cuda_refuses(name):
    with pytest.raises(PlacementError):
        MISTAKES[name](torch.ones(2, device=GPU))


def test_the_simulation_counts_reads_and_blocking_copies():
    WAITS.clear()
    x = torch.ones(2).to(GPU, non_blocking=True) * 2
    assert WAITS == []
    float(x[0]), bool(x[0]), x.tolist(), x.cpu(), x.new_tensor(1), torch.ones(2).to(GPU)
    assert len(WAITS) == 6


@pytest.mark.parametrize("dtype", [torch.float32, torch.int64])
def test_a_non_blocking_copy_reaches_the_host_only_at_the_next_wait(dtype):
    x = torch.ones(2, dtype=dtype, device=GPU)
    copies = [
        x.to("cpu", non_blocking=True),
        torch.ones(2, dtype=dtype).copy_(x, non_blocking=True),
    ]
    too_early = torch.cat(copies)
    torch.cuda.synchronize()
    assert 1 not in too_early.tolist() and torch.cat(copies).tolist() == [1] * 4


def test_a_snapshot_waits_for_its_copies(tmp_path, monkeypatch):
    config = EngineConfig(zero_stage=2, precision="bf16")
    engine = Engine(
        torch.nn.Linear(4, 4), config=config, optimizer=OptimizerConfig(lr=0.1), accumulation=1
    )
    # Reading the fused optimizer's step count happens to wait too, which would hide a mistake.
    monkeypatch.setattr(type(engine._sharding), "steps", 0)
    engine.snapshot()(tmp_path)
    saved = FragmentReader(tmp_path).network(averaged=False)
    assert all(torch.equal(saved[name], value) for name, value in engine.weights().items())


@pytest.fixture(scope="module")
def runs(shards: Path, tmp_path_factory: pytest.TempPathFactory, group: None) -> Path:
    folder = tmp_path_factory.mktemp("stages")
    training = {"image_pretrain": VAE, "predictive": GAN, "decoder_finetune": GAN, "latte": BF16}
    with small_i3d():
        for stage in STAGES:
            words = [*training[stage], "steps=2"] if stage in training else []
            run_stage(stage, shards, folder, *words, arch="cnn")
    return folder


def test_every_stage_runs(runs):
    assert all(is_finished(runs / stage) for stage in STAGES)


def test_wans_vae_trains(shards, tmp_path):
    parts = [f"{CONFIGS}/tiny/{p}.yaml" for p in ("shared/predictive", "discriminator/patchgan3d")]
    (tmp_path / "wan.yaml").write_text(json.dumps({"extends": parts, "backbone": encode(WAN22)}))
    words = [*overrides("predictive", shards, tmp_path, backbone="wan"), *GAN]
    run, config = program.load(tmp_path / "wan.yaml", [*words, "init=null", "steps=1"])
    run(config)
    assert is_finished(tmp_path / "predictive")


@pytest.mark.parametrize(
    ("stage", "arch", "words"),
    [
        ("predictive", "cnn", [*GAN, "objective.lpips_precision=bf16"]),
        ("predictive", "vit", [*GAN, "init=null", "objective.drop=sample", "pad=repeat"]),
        ("latte", "cnn", [*BF16, *SELDOM, "slots=2", "denoiser.positions=rope", "history=0.5"]),
    ],
    ids=["cnn", "vit", "latte"],
)
def test_a_step_waits_for_finiteness_norms_and_stop_requests_only(
    stage, arch, words, shards, runs, tmp_path, monkeypatch
):
    marks = []
    monkeypatch.setenv(STOP_FILE_VARIABLE, str(tmp_path / "stop"))
    monkeypatch.setattr(Monitor, "before", lambda *_: marks.append(len(WAITS)))
    run_stage(stage, shards, runs, *words, *FAST, "steps=3", f"run={tmp_path}/run", arch=arch)
    waits = WAITS[marks[1] : marks[2]]
    assert len(waits) == 3, "\n".join(waits)


@pytest.mark.parametrize(
    "words", [[], ["engine.zero_stage=3", "engine.offload=optimizer"]], ids=["zero2", "offload"]
)
def test_muon_iterates_on_the_gpu_in_bf16_and_adds_no_wait(words, shards, tmp_path, monkeypatch):
    marks, seen, iterate = [], set(), muon.orthogonalised

    def watched(matrices, *, eps):
        seen.add((matrices.device.type, matrices.dtype))
        return iterate(matrices, eps=eps)

    monkeypatch.setattr(muon, "orthogonalised", watched)
    monkeypatch.setenv(STOP_FILE_VARIABLE, str(tmp_path / "stop"))
    monkeypatch.setattr(Monitor, "before", lambda *_: marks.append(len(WAITS)))
    keys = [*VAE, *FAST, *words, "optimizer.name=muon", "steps=3"]
    run_stage("image_pretrain", shards, tmp_path, *keys)
    assert is_finished(tmp_path / "image_pretrain") and seen == {("cuda", torch.bfloat16)}
    waits = WAITS[marks[1] : marks[2]]
    assert words or len(waits) <= 3, "\n".join(waits)  # offloading copies to the CPU and back


def test_the_doctors_check_of_muon_passes(monkeypatch):
    at_cpu_sizes(muon_check, monkeypatch)
    figures = [*muon_check.iteration(), *muon_check.steps()]
    assert [figure.right for figure in figures] == [True] * 6


def test_plugins_of_the_objective_add_no_wait(shards, tmp_path, monkeypatch):
    marks = []
    monkeypatch.setenv(STOP_FILE_VARIABLE, str(tmp_path / "stop"))
    monkeypatch.setattr(Monitor, "before", lambda *_: marks.append(len(WAITS)))
    objective = all_terms(write_small_dino(tmp_path / "dino"))
    objective |= {"masking": {"name": "tubes"}, "weight_predicted": 0.5, "max_padded_ratio": 0.75}
    bucket = {"frames": 5, "height": 48, "width": 48, "batch": 1}
    words = in_words({"objective": objective, "data.buckets": [bucket], "pad": "repeat"})
    run_stage("predictive", shards, tmp_path, *GAN, *FAST, *words, "init=null", "steps=3")
    waits = WAITS[marks[1] : marks[2]]
    assert len(waits) == 3, "\n".join(waits)


@pytest.mark.filterwarnings("ignore:.*Disabling autocast")  # the simulation has none
@pytest.mark.parametrize("write", [write_small_dino, write_small_jepa])
def test_rae_fsq_metrics_and_losses_on_hidden_features_run_in_bf16(write, shards, tmp_path):
    model = write(tmp_path / "model")
    aligned = {"name": "alignment", "model": model, "block": 0, "weight": 0.2}
    keys = {"backbone": small_rae(model, bottleneck={"name": "fsq"}), "init": None, "steps": 2}
    keys["objective"] = {"regularizers": {"aligned": aligned}, "drop": "sample"}
    keys["held_out.metrics"] = metrics = {"bends": {"name": "latent_curvature"}}
    run_stage("predictive", shards, tmp_path, *GAN, *in_words(keys))
    repa = {"loss.terms.repa": {"name": "repa", "model": model}, "denoiser.latent_channels": 8}
    repa["early"] = {"num": 2, "real": f"{shards}/held_out", "fvd": False, "metrics": metrics}
    repa["early"] |= {"sampler": {"steps": 1}}
    latents = online(shards, tmp_path / "predictive")
    run_stage("latte", shards, tmp_path, *BF16, *SELDOM, *in_words(repa), latents, "steps=2")
    assert is_finished(tmp_path / "predictive") and is_finished(tmp_path / "latte")


def flags() -> tuple[bool, ...]:
    cudnn, matmul = torch.backends.cudnn, torch.backends.cuda.matmul
    deterministic = torch.are_deterministic_algorithms_enabled()
    return cudnn.benchmark, cudnn.allow_tf32, matmul.allow_tf32, deterministic


@pytest.mark.parametrize("exact", [False, True])
@pytest.mark.parametrize(
    ("stage", "owner", "method"),
    [("image_pretrain", Objective, "_further_losses"), ("latte", DenoiserTrainer, "_losses")],
)
def test_training_takes_the_fast_path_and_validation_does_not(
    stage, owner, method, exact, shards, runs, tmp_path, monkeypatch
):
    before, seen, compute = flags(), {}, getattr(owner, method)

    def watched(*args, **kwargs):
        seen["training" if torch.is_grad_enabled() else "validation"] = flags()
        return compute(*args, **kwargs)

    monkeypatch.setattr(owner, method, watched)
    words = ["steps=1", f"run={tmp_path}/run", f"engine.deterministic={str(exact).lower()}"]
    run_stage(stage, shards, runs, *words)
    assert seen == {"training": (*[not exact] * 3, exact), "validation": (*[False] * 3, exact)}
    assert flags() == before


@pytest.mark.parametrize(("tokens", "calls"), [(5, []), (16, [2, 2, 1])])
def test_short_sequences_avoid_fused_kernels_and_large_batches_are_split(
    tokens, calls, monkeypatch
):
    batches = []
    monkeypatch.setattr(kernels, "SEQUENCES", 2)
    monkeypatch.setattr(kernels, "_unmasked", lambda q, k, v: batches.append(len(q)) or q)
    attention(*torch.randn(3, 5, 1, tokens, 8, device=GPU))
    assert batches == calls


@pytest.mark.parametrize(
    "name",
    [
        *("kernels", "many_sequences", "block_causal", "channels_last", "packed", "precision"),
        *("matrix_product", "background_checkpoints", "copied_ahead", "hidden_decoding"),
        *("large_clips", "wan_pipeline"),
    ],
)
def test_the_doctor_measures(name, monkeypatch):
    module = importlib.import_module(f"launchers.gpu_checks.{MODULES[name]}")
    at_cpu_sizes(module, monkeypatch)
    monkeypatch.setitem(speed.SIDES, "cuda", 64)
    monkeypatch.delitem(kernels.KERNELS, "flex")  # needs Triton
    monkeypatch.setattr(inference, "_exported", lambda *_: 0.0)  # export needs a CUDA build
    monkeypatch.setattr(training_module, "stop", lambda: None)  # later tests need the group
    for constant, small in {"MANY": 8, "GROUPS": (2,), "ROUNDS": 1}.items():
        monkeypatch.setattr(kernels_module, constant, small)
    assert list(measurement_named(name)())


@pytest.mark.parametrize("words", [TINY_LATTE, TINY_SPEEDS], ids=["latte", "vae"])
def test_the_doctors_benchmarks_run_in_bf16(words, monkeypatch):
    monkeypatch.setitem(speed.SIDES, "cuda", 64)
    assert "--bf16" in words
    assert cli.main(list(words)) == 0


def test_a_trial_takes_steps_with_zero_3_and_offloading(tmp_path):
    words = [*THIN, *BF16, "engine.zero_stage=3", "engine.overlap=true", "engine.offload=optimizer"]
    words += ["data.slots=1", "data.buckets=[{frames: 5, height: 32, width: 32, batch: 1}]"]
    config = for_trials(program.load(CONFIGS / "tiny/vit/predictive.yaml", words)[1], tmp_path)
    config = on_made_up_data(config, tmp_path, processes=1)
    assert take_trial(config, freeze_encoder=False, seconds=0.0, steps=1).numbers["mse"]


def at_cpu_sizes(module, monkeypatch) -> None:
    for table in vars(module).values():
        if isinstance(table, dict) and table.keys() == {"cuda", "cpu"}:
            monkeypatch.setitem(table, "cuda", table["cpu"])
