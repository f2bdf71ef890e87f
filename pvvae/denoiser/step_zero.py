"""A generator's denoiser before its first update, which evaluations use as a control."""

from contextlib import suppress
from pathlib import Path
from typing import Any

import torch
from torch import Tensor

from arch.interface import Denoiser
from pvvae.data.latents.batches import spread
from pvvae.data.latents.shards import LatentDataset, latent_subset
from pvvae.denoiser.config import fresh_denoiser
from pvvae.denoiser.data_fit import FIT_CELLS, clips_with, fitted_start
from pvvae.denoiser.generator import Generator
from pvvae.errors import ConfigError
from pvvae.pretrained.denoisers import start_denoiser
from pvvae.run.fingerprints import path_in_run
from pvvae.run.folder import is_run, read_config
from pvvae.run.progress import say


def untrained_denoiser(generator: Generator) -> Denoiser:
    """The denoiser at step 0, on the CPU and in evaluation mode: with its seed, its ``init`` and
    everything that was fitted to its latents.

    For a run whose cached latents still exist, these are its initial weights. Exports do not know
    their seed and ``init``. Without cached latents, fitted parameters have their trained values.
    """
    run, config = Path(generator.name), generator.facts.denoiser.portable()
    plain = read_config(run) if is_run(run) else {}
    denoiser = fresh_denoiser(config, seed=plain.get("seed", 0))
    fine_tuned = False
    if (init := plain.get("init")) is not None:
        try:
            start_denoiser(denoiser, config, path_in_run(run, init), classes=generator.classes)
            fine_tuned = True
        except ConfigError as error:
            say(f"{run}: its control starts from scratch, since init does not open: {error}")
    if denoiser.starts_from_data:
        trained = generator.denoiser().state_dict()
        start = {n: trained[n] for n, _ in denoiser.named_buffers() if n in trained}
        if not fine_tuned:
            fitted = _fitted_again(denoiser, generator, plain) or trained
            start |= {name: fitted[name] for name in denoiser.fitted_parameters}
        denoiser.load_state_dict(start, strict=False)
    return denoiser.eval().requires_grad_(False)


def _fitted_again(
    denoiser: Denoiser, generator: Generator, plain: dict[str, Any]
) -> dict[str, Tensor]:
    """Recompute a run's data-fitted initial weights; empty without its cached latents."""
    run, scale = Path(generator.name), generator.scale
    if not isinstance(plain.get("latents"), str):
        return {}
    with suppress(ConfigError):
        latents = LatentDataset(path_in_run(run, plain["latents"]) / "train")
        if torch.equal(latents.mean, scale.mean):
            among = list(range(len(latents)))
            if (subset := plain.get("subset")) is not None:
                among = latent_subset(latents, str(path_in_run(run, subset))).indices.tolist()
            chosen = spread(among, clips_with(FIT_CELLS, scale))
            z = torch.stack([latents[i][0].float() for i in chosen])
            return fitted_start(denoiser, z, scale, lambda: generator.vae().backbone, trained=False)
    return {}
