"""Layers with state or randomness in real runs, with the plugins of docs/layers.md."""

import re
from pathlib import Path

import pytest
import torch

from arch import registry
from arch.interface import BackboneConfig, DiscriminatorConfig
from launchers import cli
from pvvae import config as codec
from pvvae.autoencoder import Autoencoder
from pvvae.data.latents.metadata import encoder_digest
from pvvae.denoiser.rectified_flow import SamplerConfig, guided, sample
from pvvae.diffusers import AutoencoderPV
from pvvae.pretrained.denoisers import denoiser_config
from pvvae.pretrained.runs import load_vae
from pvvae.testing import check_network
from tests.stages.curves import EPSILON, SHARDED, curve, in_words, vit
from tests.stages.short import run_stage
from tests.stages.toy_runs import SMALL, online
from tests.support.processes import ROOT, run_group

pytestmark = pytest.mark.usefixtures("group")

VIT = codec.read_overrides(vit().split())["backbone"]
NOISY = VIT | {"name": "vit_with_noise", "bottleneck": {"name": "ema_vq", "codes": 8}}
PLUS = VIT | {"name": "vit_plus", "spatial_window": 32}
ZERO3 = ["engine.zero_stage=3", "discriminator_engine.zero_stage=3"]
ZERO3 += ["discriminator_engine.persistent_elements=0", "engine.activation_checkpointing=all"]


@pytest.fixture(scope="module")
def plugins(tmp_path_factory):
    folder, page = tmp_path_factory.mktemp("plugins"), (ROOT / "docs/layers.md").read_text()
    _, *examples = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    for name, text in zip(("ema_vq.py", "forcing.py"), examples, strict=True):
        assert len(text.splitlines()) <= 50
        (folder / name).write_text(text)
    files = [*map(str, folder.glob("*.py")), str(Path(__file__).with_name("stateful_layers.py"))]
    codec.load_plugins({"plugins": files})
    yield files
    for table in registry._members.values():  # other tests list the known names
        for name in ("ema_vq", "forcing", "staggered", "vit_with_noise", "spectral"):
            table.pop(name, None)


@pytest.fixture(scope="module")
def words(plugins):
    keys = {"plugins": plugins, "init": None, "steps": 4, "backbone": NOISY, "data.slots": 2}
    keys |= {"data.buckets": [{"frames": 9, "height": 32, "width": 48, "batch": 2}]}
    keys |= {
        "held_out.frames": 9,
        "objective.weight_lpips": 0,
        "objective.gan_weighting": "adaptive",
    }
    return [*EPSILON, *in_words(keys | {"discriminator": {"name": "spectral"}})]


@pytest.fixture(scope="module")
def runs(words, shards, tmp_path_factory, group):
    folder, plus = tmp_path_factory.mktemp("runs"), in_words({"backbone": PLUS})
    for name, more in {"alone": [], "watched": ["loop.evaluate_every=1"], "plus": plus}.items():
        run_stage("predictive", shards, folder, *words, *more, f"run={folder / name}")
    jobs = [
        ("zero2", "engine.zero_stage=2"),
        ("zero3", *ZERO3),
        ("resumed", *ZERO3, "until=2"),
        ("resumed", *ZERO3),
        ("plus_zero3", *ZERO3, *plus),
        ("local", "backbone.fault=local"),
        ("local_resumed", "backbone.fault=local", "until=2"),
        ("local_resumed", "backbone.fault=local"),
    ]
    lines = [" ".join([name, "predictive", *words, *SHARDED, *more]) for name, *more in jobs]
    run_group(["-m", "tests.stages.worker", str(shards), str(folder), *lines], processes=2)
    return folder


@pytest.mark.parametrize("pair", ["alone zero2", "alone zero3", "plus plus_zero3"])
def test_two_processes_give_the_losses_of_one(runs, pair):
    one, two = (runs / name for name in pair.split())
    for term in ("mse", "gan", "discriminator", "gradient_norm"):
        assert curve(two, term) == pytest.approx(curve(one, term), rel=1e-4) != []


@pytest.mark.parametrize("pair", ["zero3 resumed", "local local_resumed", "alone watched"])
def test_resuming_and_validating_change_no_weight(runs, pair):
    one, other = (runs / name for name in pair.split())
    torch.testing.assert_close(
        *(load_vae(run).state_dict() for run in (one, other)), rtol=0, atol=0
    )
    assert curve(one, "discriminator") == curve(other, "discriminator")


def test_each_micro_batch_updates_the_state_once(runs):
    for name, passes in (("alone", 8), ("zero3", 4)):
        state = load_vae(runs / name).state_dict()
        assert [value for key, value in state.items() if key.endswith("passes")] == [passes] * 4
        assert state["backbone.encoder.bottleneck.counts"].max() > 1


def test_exports_hold_the_buffers_and_the_tied_weights(runs):
    trained = load_vae(runs / "zero3").state_dict()
    assert cli.main(["export", str(runs / "zero3"), str(runs / "vae.safetensors")]) == 0
    for kind in (Autoencoder, AutoencoderPV):
        kind.from_run(runs / "zero3").save_pretrained(runs / kind.__name__)
    for name in ("vae.safetensors", "Autoencoder", "AutoencoderPV"):
        torch.testing.assert_close(load_vae(runs / name).state_dict(), trained, rtol=0, atol=0)


def test_a_frozen_encoder_stays_as_it_is_in_bf16_and_under_a_new_head(runs, words, shards):
    more = ["engine.precision=bf16", "discriminator_engine.precision=bf16", "backbone.head=cells"]
    run_stage("decoder_finetune", shards, runs, *words, *more, f"init={runs}/alone", "steps=2")
    before, after = (load_vae(runs / name).backbone for name in ("alone", "decoder_finetune"))
    assert encoder_digest(before.encoder) == encoder_digest(after.encoder)
    assert type(after.head).__name__ == "BlendedSquares"


def test_diffusion_forcing_trains_and_samples(runs, plugins, shards):
    keys = {"plugins": plugins, "times.name": "forcing", "denoiser.target": "clean", "history": 0.5}
    run_stage(
        "latte",
        shards,
        runs,
        *SMALL,
        online(shards, runs / "plus"),
        *in_words(keys | {"denoiser.latent_channels": 32}),
    )
    assert len(curve(runs / "latte", "flow")) == 5
    check_network(denoiser_config(runs / "latte"))
    config, times = SamplerConfig(method="staggered", steps=3, guidance=2.0), []

    def constant(x, time, label):
        times.append(time[0].tolist())
        return torch.ones_like(x)

    velocity = guided(constant, label=torch.zeros(2), null_label=1, config=config)
    ones = torch.ones(2, 1, 3, 1, 1)
    torch.testing.assert_close(sample(velocity, ones, config), 0 * ones)
    assert times[1] == pytest.approx([0.5, 0.75, 1.0])


@pytest.mark.usefixtures("plugins")
def test_the_public_check_passes_these_networks_and_names_each_planted_fault():
    check_network(codec.decode(BackboneConfig, NOISY))
    check_network(codec.decode(DiscriminatorConfig, {"name": "spectral"}))
    faults = {
        "eval": "passes changes in evaluation mode",
        "local": "passes follows the clips of one process",
        "attribute": "differs after its state_dict is loaded",
        "causal": "declared causal",
    }
    for fault, line in faults.items():
        with pytest.raises(AssertionError, match=line):
            check_network(
                codec.decode(BackboneConfig, VIT | {"name": "vit_with_noise", "fault": fault})
            )
