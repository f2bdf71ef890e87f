"""Every shipped training config takes steps through DeepSpeed, saves, and resumes.

Only sizes shrink (see shrunk.py), and toy clips and fresh weights replace what a config reads from
disk. Configs with the same ``recipe`` share one run.
"""

import functools
import json
import math
from pathlib import Path
from unittest import mock

import pytest
import torch
import yaml

from arch.interface import BackboneConfig, PeerConfig
from pvvae import config as codec
from pvvae.engine import Engine
from pvvae.model import PredictiveVAE
from pvvae.run.folder import is_finished
from stages import program
from tests.stages.curves import curve
from tests.stages.short import run_stage
from tests.stages.shrunk import LATENT_CHANNELS, MOST_PARAMETERS, SIDE, STEPS, shrunk
from tests.stages.toy_runs import save
from tests.stages.worker import Killed, dying_at
from tests.support.objective_plugins import write_small_dino
from tests.support.shipped_training import study_files, training_files, training_runs

pytestmark = [pytest.mark.matrix, pytest.mark.usefixtures("group")]

SCHEDULE = ("warmup", "schedule", "final_ratio", "weight_decay")
SMALL_WAN = {"base_dim": 8, "decoder_base_dim": 8, "num_res_blocks": 1}
SMALL_WAN |= {"z_dim": LATENT_CHANNELS}
SMALL_WAN |= {"latents_mean": [0.0] * LATENT_CHANNELS, "latents_std": [1.0] * LATENT_CHANNELS}


def recipe(config):
    """What two configs must agree in to share a run.

    For a VAE: the kinds of network, teacher and optimizer, precision, ZeRO stage, EMA, GAN,
    plugins, and whether the encoder is frozen. A denoiser's run is short, so all its choices count.
    """
    if "denoiser" in config:
        kept = {k: v for k, v in config.items() if k not in ("run", "init", "latents", "early")}
    else:
        objective, backbone = config["objective"], config["backbone"]
        kept = {key: objective.get(key) for key in ("masking", "regularizers", "pixel_losses")}
        kept |= {key: config.get(key) for key in ("engine", "discriminator", "plugins")}
        kept |= {
            "backbone": backbone.get("decoder", backbone)["name"],
            "teacher": config.get("teacher") is not None,
            "frozen": config["stage"] == "decoder_finetune",
            "drops_by_clip": objective["drop"] == "sample",
            "optimizer": {k: v for k, v in config["optimizer"].items() if k not in SCHEDULE},
            "discriminator_engine": config["discriminator"] and config["discriminator_engine"],
        }
    return json.dumps(_choices(kept), sort_keys=True)


def _choices(value, key=None):
    """Plain data in which a number, other than a ZeRO stage, only says whether it is 0."""
    if isinstance(value, dict):
        return {name: _choices(item, name) for name, item in value.items()}
    if isinstance(value, list | tuple):
        return [_choices(item) for item in value]
    return bool(value) if isinstance(value, int | float) and key != "zero_stage" else value


class Inputs:
    """Small replacements for the clips, weights and latents that configs name."""

    def __init__(self, shards, factory):
        self.shards, self.folder = shards, factory.mktemp
        self.latents = functools.cache(self._latents)
        self.peer = functools.cache(self._peer)

    def placed(self, config):
        """The config with every path pointing at a replacement."""
        config = config | {"run": str(self.folder("run") / "run"), "init": None}
        config |= {"branch": None, "validation": None}
        # Chance decides whether three steps of a warm-up beat step 0, to which patience returns.
        config["loop"] = config["loop"] | {"patience": None}
        if "denoiser" in config:
            latents = self.latents(config["denoiser"]["latent_channels"])
            subset = config.get("subset") and str(self.shards / "train")
            return config | {"latents": latents, "subset": subset, "early": {}}
        config["data"] |= {"more": None, "workers": 0, "fps": None, "frame_stride": 1}
        config["data"] |= {part: str(self.shards / part) for part in ("train", "held_out")}
        if config["backbone"]["name"] == "paired":  # the stage pairs student and teacher itself
            config["backbone"] = config["backbone"]["decoder"]
        if isinstance(config.get("teacher"), dict):
            config["teacher"] |= {"weights": self.peer(config["teacher"]["name"])}
        elif config.get("teacher"):
            config["teacher"] = self.vae(config["backbone"])
        elif config["stage"] == "decoder_finetune":
            config["init"] = self.vae(config["backbone"], pad=config["pad"])
        for family in ("regularizers", "pixel_losses"):
            for plugin in (config["objective"].get(family) or {}).values():
                if plugin and "model" in plugin:
                    plugin["model"] = write_small_dino(self.folder("dino"))
        return config

    def vae(self, backbone, pad="learnable"):
        """A run folder with an untrained VAE."""
        run = self.folder("vae")
        plain = {"stage": "predictive", "run": str(run), "backbone": backbone, "pad": pad}
        (run / "config.yaml").write_text(yaml.safe_dump(plain))
        torch.manual_seed(0)
        vae = PredictiveVAE(codec.decode(BackboneConfig, backbone).build(), pad=pad)
        save(run, "vae", vae.state_dict(), step=1)
        return str(run)

    def _peer(self, name):
        folder = self.folder("peer")
        peer = codec.decode(PeerConfig, {"name": name, "weights": None, "sizes": SMALL_WAN})
        peer.build().network.save_pretrained(folder)
        return str(folder)

    def _latents(self, channels):
        backbone = {"name": "lapped_cnn", "latent_channels": channels, "channels": [8, 32, 128]}
        backbone |= {"encoder_blocks": [0] * 3, "decoder_blocks": [0] * 3}
        vae = self.vae(backbone | {"predictor_blocks": 1, "expansion": 1})
        size = "frames=17", f"height={SIDE}", f"width={SIDE}"
        return run_stage("extract_latents", self.shards, self.folder("l"), f"vae={vae}", *size).run


def train_and_resume(plain):
    run, config = program.decode(plain, Path("shrunk.yaml"))
    network = config.denoiser if "denoiser" in plain else config.backbone
    with torch.device("meta"):
        parameters = sum(p.numel() for p in network.build().parameters())
    assert parameters < MOST_PARAMETERS, f"add the sizes of {network.name} to shrunk.LARGEST"
    with pytest.raises(Killed), dying_at(STEPS - 1):
        run(config)
    with mock.patch.object(Engine, "load", autospec=True, side_effect=Engine.load) as load:
        run(config)
    folder, engines = Path(config.run), [call.args[0] for call in load.call_args_list]
    assert is_finished(folder)
    gan = plain.get("discriminator") is not None
    assert [engine.config for engine in engines] == [
        config.engine,
        *([config.discriminator_engine] if gan else []),
    ]
    assert {p.dtype for p in engines[0].network.parameters()} == {engines[0].dtype}
    norms = curve(folder, "gradient_norm")
    assert len(norms) == STEPS and all(0 < norm < math.inf for norm in norms)
    assert not gan or math.isfinite(curve(folder, "gan")[-1])


@pytest.fixture(scope="module")
def check(shards, tmp_path_factory, group):
    inputs, passed = Inputs(shards, tmp_path_factory), set()

    def checked(plain):
        config = shrunk(plain)
        if (key := recipe(config)) not in passed:
            train_and_resume(inputs.placed(config))
            passed.add(key)

    return checked


@pytest.mark.parametrize("name", [*training_files(), *study_files()])
def test_a_shipped_config_steps_saves_and_resumes(name, check):
    for plain in training_runs(name):
        check(plain)


def test_configs_share_a_run_only_if_their_recipes_agree():
    (plain,) = training_runs("own/24gb.yaml")

    def changed(part, **values):
        return recipe(plain | {part: (plain[part] or {}) | values}) != recipe(plain)

    assert not changed("optimizer", lr=1.0) and not changed("backbone", predictor_blocks=1)
    assert changed("engine", precision="fp32") and changed("engine", zero_stage=3)
    assert changed("engine", ema_decay=None if plain["engine"]["ema_decay"] else 0.9)
    assert changed("discriminator", name="patchgan2d") and changed("backbone", name="lapped_vit")
    assert changed("objective", regularizers={"noise": {"name": "latent_noise"}})
