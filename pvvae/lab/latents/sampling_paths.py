"""Straightness of the path from noise to data that a trained denoiser takes.

Over image tokenizers, straightness and efficiency of the denoiser's own Euler path predict gFID
with r = .83 and .90 ("Diffusing in the Right Space", arXiv 2606.03578).
"""

import time
from collections.abc import Mapping
from functools import partial
from pathlib import Path

import torch
from torch import Tensor

from arch.interface import Denoiser
from pvvae import distributed, seeding
from pvvae.data.latents.metadata import LatentScale
from pvvae.denoiser.latte_latents import latte_scale
from pvvae.denoiser.rectified_flow import SamplerConfig, guided, sample
from pvvae.denoiser.sampling import Labels
from pvvae.errors import ConfigError
from pvvae.lab.latents.statistics import PathShape
from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.results import Results, Value
from pvvae.pretrained.denoisers import holds_denoiser, load_denoiser
from pvvae.run.progress import progress

BATCH = 16
"""Samples at once, as stage generate makes by default."""


def sampled_paths(
    denoiser: Denoiser, scale: LatentScale, sampler: SamplerConfig, *, num: int, seed: int
) -> Tensor:
    """(num, 2) straightness and efficiency of samples 0 .. num - 1.

    Noise and class are those that stage generate draws for these numbers and this seed.
    """
    device = distributed.device()
    choices = scale.learned if denoiser.num_classes else ()
    labels = Labels(seed=seed, choices=choices, clips=scale.class_clips)
    rows = []
    with progress("paths", num) as bar:
        for first in range(0, num, BATCH):
            block = range(first, min(first + BATCH, num))
            generators = (seeding.torch_generator(seed, "sample", i) for i in block)
            noise = torch.stack([torch.randn(scale.shape, generator=g) for g in generators])
            label = None
            if denoiser.num_classes:
                label = torch.tensor([labels.of(i) for i in block], device=device)
            velocity = guided(
                denoiser, label=label, null_label=denoiser.num_classes, config=sampler
            )
            path = PathShape(noise.to(device))
            told = partial(_add_point, path)
            with torch.inference_mode():
                sample(velocity, noise.to(device), sampler, on_step=told)
            rows.append(torch.stack([path.straightness, path.efficiency], dim=1))
            bar.update(len(block))
    return torch.cat(rows)


def _add_point(path: PathShape, step: int, x: Tensor) -> None:
    path.add(x)


def analyse_paths(
    runs: Mapping[str, Path], sampler: SamplerConfig, *, num: int, seed: int
) -> dict[str, Results]:
    """Straightness and efficiency of every Latte, with 95% intervals over samples.

    Args:
        runs: by label, run folders of stage latte, or ``box:NAME``.
        sampler: steps, method and guidance.
        num: the number of samples.
        seed: the seed of noise, classes and intervals.

    Raises:
        ConfigError: if a run holds no Latte, or its latents are gone.
    """
    found = {}
    for label, run in runs.items():
        began = time.monotonic()
        denoiser, scale = _opened(run)
        denoiser = denoiser.to(distributed.device())
        shapes = sampled_paths(denoiser, scale, sampler, num=num, seed=seed)
        found[label] = Results(
            metrics={
                name: Value(value=float(column.mean()), interval=mean_interval(column, seed=seed))
                for name, column in zip(("straightness", "efficiency"), shapes.T, strict=True)
            },
            protocol={
                "steps": sampler.steps,
                "method": sampler.solver.name,
                "guidance": sampler.guidance,
                "latent": list(scale.shape),
                "num": num,
            },
            counts={"samples": num},
            seeds={"samples": seed, "intervals": seed},
            times={"seconds": time.monotonic() - began},
        )
    return found


def _opened(run: Path) -> tuple[Denoiser, LatentScale]:
    """A trained Latte and the scale of its latents."""
    if not holds_denoiser(run):
        raise ConfigError(f"{run}: holds no Latte; name a run of stage latte, or box:vit_latte")
    return load_denoiser(run), latte_scale(run)
