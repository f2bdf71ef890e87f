"""A denoiser's passes as one CUDA graph, against the same network as it is."""

from collections.abc import Iterator

import torch

from arch.interface import Denoiser
from launchers.lab.gpu_checks.figure import Figure
from launchers.lab.gpu_checks.shipped_networks import shipped_denoiser
from pvvae import distributed
from pvvae.engine import compile_whole
from pvvae.workflows.evaluate.timing.speed import now

BATCHES = (1, 16)
"""Ours: where starting kernels is most of the time, and where it is none."""
LATENTS = (5, 16, 16)
"""Groups, rows and columns of 17 x 256 x 256 pixels."""
ROUNDS = 10
MOST_GRAPH_ERROR = 1e-3
"""Relative error in float32. Ours: fused kernels add in another order, layer by layer."""


def sampling_graph() -> Iterator[Figure]:
    """Latte-XL/1's velocity at both batches: the error, and how much faster it is."""
    torch.manual_seed(0)
    config = shipped_denoiser("latte")
    network, channels = config.build().eval().to(distributed.device()), config.latent_channels
    for weights in network.parameters():  # a fresh Latte predicts zero
        if not weights.any():
            torch.nn.init.normal_(weights, std=0.02)
    before = {batch: _pass(network, batch, channels) for batch in BATCHES}
    compile_whole(network)
    for batch in BATCHES:
        (velocity, seconds), (exact, slower) = _pass(network, batch, channels), before[batch]
        far = float((velocity - exact).abs().max() / exact.abs().max())
        yield Figure(name=f"batch {batch}, error:", value=far, most=MOST_GRAPH_ERROR)
        yield Figure(name=f"batch {batch}, times as fast:", value=slower / seconds)


@torch.inference_mode()
def _pass(network: Denoiser, batch: int, channels: int) -> tuple[torch.Tensor, float]:
    """A velocity, and the seconds of the fastest pass."""
    device, generator = distributed.device(), torch.Generator().manual_seed(batch)
    noisy = torch.randn(batch, channels, *LATENTS, generator=generator).to(device)
    time = torch.full((batch,), 0.5, device=device)
    label = torch.zeros(batch, dtype=torch.long, device=device) if network.num_classes else None
    network(noisy, time, label)  # compiles, if it does
    spent = []
    for _ in range(ROUNDS):
        began = now()
        velocity = network(noisy, time, label).clone()
        spent.append(now() - began)
    return velocity, min(spent)
