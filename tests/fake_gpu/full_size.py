"""The shipped networks that train in bf16, each with the first config that has it."""

import functools
import json
import sys

import torch

from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.plan.stage import stage_of
from stages import program
from tests.fake_gpu.device import CUDA, move
from tests.support.shipped_training import training_files, training_runs

SAME_CODE = ("latent_channels", "num_classes", "shortcut_channels")


@functools.cache
def _configs():
    plains = {name: training_runs(name)[0] for name in training_files()}
    plains = {name: p for name, p in plains.items() if p["engine"]["precision"] == "bf16"}
    # Predictive stages first: they run the most code.
    return dict(sorted(plains.items(), key=lambda item: item[1]["stage"] != "predictive"))


def _network(plain):
    return plain.get("denoiser") or plain["backbone"]


def _first_of_each(key):
    found = {}
    for name, plain in _configs().items():
        found.setdefault(json.dumps(key(plain), sort_keys=True), name)
    return list(found.values())


def one_for_each_network():
    """A config for each distinct network, teacher and way of dropping groups."""

    def key(plain):
        sizes = {k: v for k, v in _network(plain).items() if k not in SAME_CODE}
        return sizes, plain.get("teacher"), plain.get("objective", {}).get("drop") == "sample"

    return _first_of_each(key)


def one_for_each_architecture():
    """A config for each registered name of a network; a paired one has no blocks of its own."""
    names = _first_of_each(lambda plain: _network(plain)["name"])
    return [name for name in names if _network(_configs()[name])["name"] != "paired"]


def planned(name):
    """The stage as `pvvae plan` builds it: on the meta device, with the engine's precision."""
    config = program.load(SHIPPED_CONFIGS / name, [])[1]
    frozen = training_runs(name)[0]["stage"] == "decoder_finetune"
    return stage_of(config, freeze_encoder=frozen, processes=1)


def moved_rehearsal(name, monkeypatch):
    """A config's networks on the pretended device, and its first bucket."""
    return moved_stage(planned(name), monkeypatch)


def moved_stage(stage, monkeypatch):
    """A planned stage's networks on the pretended device, and its first bucket."""
    rehearsal, bucket = stage.rehearsal, stage.buckets[0]
    for path, module in list(sys.modules.items()):
        if path.startswith("pvvae.plan.") and "META" in vars(module):
            monkeypatch.setattr(module, "META", CUDA)
    # A frozen teacher follows its input by ``to``, which cannot replace fake parameters.
    monkeypatch.setattr(
        torch.nn.Module, "to", lambda net, like: move(net, getattr(like, "dtype", None))
    )
    for network in rehearsal.networks:
        move(network)
    adaptive = getattr(getattr(rehearsal, "objective", None), "_adaptive", None)
    if adaptive is not None:
        move(adaptive._copy)
    return rehearsal, bucket
