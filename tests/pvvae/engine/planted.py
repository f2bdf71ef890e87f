"""Muon on planted gradients, through the engine and in a plain loop.

python -m tests.pvvae.engine.planted FOLDER EARLIER NUMBER...: each of these ENGINES trains, saves
into FOLDER, and continues from its own checkpoint and from one in EARLIER.
"""

import sys
from pathlib import Path

import torch
from torch import nn

from arch.layers.parameters import fused
from pvvae import distributed
from pvvae.engine import Engine, EngineConfig, matrices, start, step_all_or_none, stop
from pvvae.engine import engine as engine_module
from pvvae.engine.optimizers.muon import MuonConfig

MUON = MuonConfig(lr=1e-2, betas=(0.95, 0.99))
ENGINES = [
    (0, "fp32", "none"),
    (1, "bf16", "none"),
    (1, "fp32", "optimizer"),
    (2, "fp32", "none"),
    (2, "bf16", "optimizer"),
    (3, "bf16", "none"),
    (3, "fp32", "optimizer"),
]
STEPS, SAVED, SPOILT, CLIP, DECAY = 6, 3, 1, 20.0, 0.9
PARTS = {"wide": 1, "twin": 1, "tall": 1, "qkv": 3, "kernel": 1, "point": 1, "silent": 1}
"""The layers whose weights Muon takes, with the matrices in each."""


class Dot:
    """Makes a layer return the product of its parameters with given tensors, their gradients."""

    def forward(self, planted):
        return sum((p.float() * planted[name]).sum() for name, p in self.named_parameters())


class Planted(nn.ModuleDict):
    def __init__(self):
        torch.manual_seed(0)
        layers = {
            "wide": nn.Linear(13, 6),
            "kernel": nn.Conv3d(3, 5, 3),
            "frozen": nn.Linear(4, 4).requires_grad_(False),
            "qkv": fused(nn.Linear(7, 21), parts=3),
            "tall": nn.Linear(5, 17),
            "twin": nn.Linear(13, 6),
            "point": nn.Conv3d(2, 2, 1),
            "silent": nn.Linear(4, 4),
            "table": nn.Embedding(5, 4),
            "depthwise": nn.Conv2d(4, 4, 3, groups=4),
            "score": nn.Linear(6, 1),
        }
        for layer in layers.values():
            layer.__class__ = type("Dotted", (Dot, type(layer)), {})
        super().__init__(layers)
        self.bfloat16().float()

    def forward(self, planted):
        return sum(layer(planted[name]) for name, layer in self.items())


def gradients(seed):
    """Small multiples of 3/8, which sum and divide exactly in bf16 over up to three processes."""
    draw = torch.Generator().manual_seed(seed)
    found = {
        name: {
            key: torch.randint(-4, 5, p.shape, generator=draw) * 0.375
            for key, p in layer.named_parameters()
        }
        for name, layer in Planted().items()
    }
    found["silent"]["weight"].zero_()
    found["kernel"]["weight"][:, :, :2] = 0  # the earlier time taps, in image training
    return found


def build(stage, precision, offload):
    config = EngineConfig(
        zero_stage=stage,
        precision=precision,
        offload=offload,
        gradient_clipping=CLIP,
        ema_decay=DECAY,
        persistent_elements=0 if precision == "fp32" else 100,
    )
    network = Planted()
    return Engine(network, config=config, optimizer=MUON, accumulation=2, frozen=network["frozen"])


def train(engine, steps):
    """Each pass of each process has its own gradient, and their mean is ``gradients(step)``."""
    for step in steps:
        for part in range(2):
            share = 2 * distributed.rank() + 1 - distributed.world_size() + 2 * part - 1
            mean, noise = gradients(step), gradients(100 + step)
            planted = {n: {k: g + share * noise[n][k] for k, g in mean[n].items()} for n in mean}
            if step == SPOILT and distributed.is_main():
                planted["tall"]["weight"][0, 0] = torch.nan
            engine.backward(engine(planted))
            step_all_or_none({engine: MUON.lr / (step + 1)}, losses=[])
    return engine.weights(), engine.weights(averaged=True)


def by_singular_values(matrix):
    u, values, v = torch.linalg.svd(matrix, full_matrices=False)
    values = values / values.norm().clamp(min=1e-8)
    for _ in range(5):
        values = 3.4445 * values - 4.775 * values**3 + 2.0315 * values**5
    return 0.2 * max(matrix.shape) ** 0.5 * (u * values) @ v


def plain_loop():
    network = Planted().double()
    named = dict(network.named_parameters())
    rest = [p for name, p in named.items() if name.removesuffix(".weight") not in PARTS]
    adam = torch.optim.AdamW(rest, betas=MUON.betas, weight_decay=0.0)
    momenta = dict.fromkeys(PARTS, 0.0)
    average = {name: p.detach().clone() for name, p in named.items()}
    for step in (step for step in range(STEPS) if step != SPOILT):
        network.zero_grad()
        network(gradients(step)).backward()
        assert nn.utils.clip_grad_norm_(network.parameters(), CLIP) > CLIP
        adam.param_groups[0]["lr"] = lr = MUON.lr / (step + 1)
        adam.step()
        for name, parts in PARTS.items():
            weight = network[name].weight
            momenta[name] = 0.95 * momenta[name] + weight.grad
            ahead = (weight.grad + 0.95 * momenta[name]).flatten(1)
            update = torch.cat([by_singular_values(one) for one in ahead.chunk(parts)])
            weight.data -= lr * (update.view_as(weight) + MUON.weight_decay * weight.data)
        for name, p in named.items():
            average[name].lerp_(p.detach(), 1 - DECAY)
    return dict(network.state_dict()), average


def check(way, folder, earlier=None):
    def resumed(source):
        engine = build(*way)
        engine.load(source)
        return train(engine, range(SAVED, STEPS))

    engine = build(*way)
    train(engine, range(SAVED))
    folder.mkdir(parents=True, exist_ok=True)
    engine.snapshot()(folder)
    distributed.barrier()
    whole = train(engine, range(SAVED, STEPS))
    torch.testing.assert_close(resumed(folder), whole, rtol=0, atol=0)
    for found in [whole, *([resumed(earlier)] if earlier else [])]:
        if distributed.is_main():
            torch.testing.assert_close(found, plain_loop(), rtol=0, atol=1e-6, check_dtype=False)


def main():
    start()
    settings = engine_module.deepspeed_settings

    def in_groups(*arguments, **named):
        found = settings(*arguments, **named)
        found["zero_optimization"]["sub_group_size"] = 200
        return found

    # Several rounds and several groups of ZeRO 3, as a large network has.
    engine_module.deepspeed_settings, matrices.ROUND_ELEMENTS = in_groups, 160
    folder, earlier = map(Path, sys.argv[1:3])
    for number in map(int, sys.argv[3:]):
        way = ENGINES[number]
        other = str((number + 3) % len(ENGINES))
        check(way, folder / str(number), earlier / other)
        print("equal", *way)
    stop()
    distributed.leave(0)


if __name__ == "__main__":
    main()
