"""Muon as a GPU computes it: its iteration in bf16, and its steps through DeepSpeed."""

import json
import math
from collections.abc import Iterator
from dataclasses import asdict
from typing import Literal

import torch
from torch import Tensor, nn

from launchers.gpu_checks.comparing import error
from launchers.gpu_checks.declarations import Figure
from launchers.gpu_checks.process_group import told_by_group
from pvvae import distributed
from pvvae.engine import Engine, EngineConfig, start, stop
from pvvae.engine.optimizers.muon import ADAMW_RMS, MuonConfig, orthogonalised

SHAPES = {"cuda": ((1152, 4608), (4608, 1152), (48, 1296)), "cpu": ((24, 96), (96, 24))}
"""Rows and columns; on a GPU, those of Latte-XL's MLP and of the CNN's narrowest convolution."""
LOW_RANK = 6
"""The rank of a linear layer's gradient for six inputs, as in the overfitting test."""
MOST_ERROR = 0.1
"""Relative error of an update of full rank. Ours: five times what bf16 gives on a CPU."""
MOST_GAIN = 1.3
"""The largest allowed singular value of an update; the exact iteration reaches 1.2."""
RATE = 0.01
FIGURE = "figure: "
"""Begins the lines in which a group's first process passes on its figures."""


def muon() -> Iterator[Figure]:
    """Check Muon's orthogonalisation, then a step on all the node's GPUs or two CPU processes."""
    yield from iteration()
    if torch.cuda.device_count() == 1:
        start()
        yield from steps()
        stop()
        return
    lines = told_by_group("launchers.gpu_checks.muon")
    yield from (Figure(**json.loads(x.removeprefix(FIGURE))) for x in lines if x.startswith(FIGURE))


def iteration() -> Iterator[Figure]:
    """The iteration in bf16 against double precision.

    At a low rank, it also amplifies the noise of rounding, so only the directions of the gradient
    are compared, and the rest must stay bounded.
    """
    device, generator = distributed.device(), torch.Generator().manual_seed(0)
    full, low, gains = [], [], []
    for rows, columns in SHAPES[device.type]:
        dense = torch.randn(rows, columns, generator=generator)
        found, exact = _both_ways(dense, device)
        full.append(error([found], [exact]))
        left = torch.linalg.qr(torch.randn(rows, LOW_RANK, generator=generator))[0]
        right = torch.linalg.qr(torch.randn(columns, LOW_RANK, generator=generator))[0]
        found, exact = _both_ways(left * torch.linspace(1.0, 0.2, LOW_RANK) @ right.T, device)
        inside = [left.double().T @ update @ right.double() for update in (found, exact)]
        low.append(error(inside[:1], inside[1:]))
        scale = ADAMW_RMS * math.sqrt(max(rows, columns))
        gains.append(float(torch.linalg.matrix_norm(found.nan_to_num(1e9), 2)) / scale)
    yield Figure(name="bf16 iteration, error:", value=_worst(full), most=MOST_ERROR)
    yield Figure(name=f"at rank {LOW_RANK}:", value=_worst(low), most=2 * MOST_ERROR)
    yield Figure(name="its largest singular value:", value=_worst(gains), most=MOST_GAIN)


def _both_ways(gradient: Tensor, device: torch.device) -> tuple[Tensor, Tensor]:
    """The update in bf16 and in double precision, both in the CPU's memory."""
    found, exact = (
        orthogonalised(gradient[None].to(device, dtype), eps=MuonConfig().eps)[0].cpu().double()
        for dtype in (torch.bfloat16, torch.float64)
    )
    return found, exact


def _worst(values: list[float]) -> float:
    return float(torch.tensor(values).max())  # NaN if any is


class _Layers(nn.Module):
    """Matrices under a linear loss, whose gradients are therefore known exactly."""

    def __init__(self, shapes: tuple[tuple[int, int], ...]) -> None:
        super().__init__()
        self.layers = nn.ModuleList(nn.Linear(c, r, bias=False) for r, c in shapes)
        for weight in self.parameters():
            nn.init.zeros_(weight)

    def forward(self, *gradients: Tensor) -> Tensor:
        pairs = zip(self.layers, gradients, strict=True)
        eyes = ((one, g, torch.eye(g.shape[1], dtype=g.dtype, device=g.device)) for one, g in pairs)
        return torch.stack([(one(eye).T * g).float().sum() for one, g, eye in eyes]).sum()


def steps() -> Iterator[Figure]:
    """The first step under each ZeRO stage against the formula; a collective call."""
    device, generator = distributed.device(), torch.Generator().manual_seed(0)
    shapes, optimizer = SHAPES[device.type], MuonConfig()
    gradients = [torch.randn(shape, generator=generator).bfloat16() for shape in shapes]
    exact = [-RATE * _both_ways(gradient, device)[1] for gradient in gradients]
    # Training iterates in bf16 only on a GPU that has it.
    is_half = device.type == "cpu" or torch.cuda.is_bf16_supported(including_emulation=False)
    precision: Literal["fp32", "bf16"] = "bf16" if is_half else "fp32"
    stages: tuple[Literal[1, 2, 3], ...] = (1, 2, 3)
    for stage in stages:
        config = EngineConfig(precision=precision, zero_stage=stage)
        network = _Layers(shapes).to(device)
        engine = Engine(network, config=config, optimizer=optimizer, accumulation=1)
        engine.backward(engine(*(gradient.to(device, engine.dtype) for gradient in gradients)))
        engine.step(lr=RATE)
        weights = engine.weights(averaged=False)
        if distributed.is_main():
            found = [weights[f"layers.{number}.weight"].cpu() for number in range(len(shapes))]
            name = f"a step under ZeRO {stage}, error:"
            yield Figure(name=name, value=error(found, exact), most=MOST_ERROR)


if __name__ == "__main__":
    start()
    for figure in steps():
        print(FIGURE + json.dumps(asdict(figure)), flush=True)
    stop()
    distributed.leave(0)
