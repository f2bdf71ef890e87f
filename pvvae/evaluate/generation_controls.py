"""Baselines for generated samples: those of the untrained denoiser, and VAE reconstructions."""

from dataclasses import replace
from pathlib import Path

import torch
from torch import Tensor

from arch.interface import PeerConfig
from pvvae import config as codec
from pvvae import distributed
from pvvae.autoencoder.tiling import with_tile_key
from pvvae.data.clip_shape import latent_grid
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.denoiser.generator import open_generator
from pvvae.denoiser.rectified_flow import SamplerConfig
from pvvae.denoiser.rollout import frames_of
from pvvae.denoiser.samples import PROMPTS, read_labels
from pvvae.denoiser.sampling import Generation, Labels, Prompts
from pvvae.denoiser.step_zero import untrained_denoiser
from pvvae.errors import ConfigError
from pvvae.run.declarations import interface_of
from pvvae.run.folder import is_run, read_config
from pvvae.run.trust import check_stored_vae


@torch.inference_mode()
def without_idle_steps(generation: Generation) -> Generation:
    """Sample in one step if the velocity is zero, as in a fresh Latte; samples are unchanged."""
    denoiser, device = generation.denoiser, generation.device
    x = torch.randn(1, *generation.shape, generator=torch.Generator().manual_seed(0)).to(device)
    label = torch.zeros(1, dtype=torch.int64, device=device) if denoiser.num_classes else None
    if denoiser(x, torch.full((1,), 0.5, device=device), label).any():
        return generation
    return replace(generation, sampler=replace(generation.sampler, steps=1, guidance=1.0))


class Controls:
    """Makes the controls one clip at a time; clips are uint8 (1, T, H, W, C)."""

    def __init__(self, samples: Path, *, size: tuple[int, int, int]) -> None:
        """Open the VAE of the run in ``samples``, whose clips have ``size`` (T, H, W).

        Raises:
            ConfigError: if it is no run of stage generate, or its Latte or VAE is gone.
        """
        stored = read_config(samples) if is_run(samples) else {}
        if interface_of(stored, samples).output != "samples":
            raise ConfigError(
                f"controls: {samples} is no run of stage generate, so its VAE is unknown; set "
                "controls=false"
            )
        latte, vae, seed = Path(stored["latte"]), stored["vae"], stored["seed"]
        self._known, self._continued = stored.get("known", 0), stored.get("first") is not None
        device, generator = distributed.device(), open_generator(latte)
        source = codec.decode(PeerConfig, vae, "vae") if isinstance(vae, dict) else vae
        check_stored_vae(source, folder=samples)
        (source, whole), scale = generator.vae_with_source(source), generator.scale
        groups, rows, columns = latent_grid(whole.backbone, clip=size)
        tile = generator.facts.tile_for(stored.get("tile"), (rows, columns))
        backbone = with_tile_key(whole.to(device), source, tile, frame=size[1:]).backbone
        denoiser = untrained_denoiser(generator).to(device)
        # A sample without a class has the null label.
        numbers = {name: label for label, name in enumerate(generator.classes)}
        given = [numbers.get(name or "", denoiser.num_classes) for name in read_labels(samples)]
        prompts = None
        if texts := [text or "" for text in read_labels(samples, PROMPTS)]:
            encoder, negative = generator.text_encoder(device), stored["negative_prompt"]
            prompts = Prompts(encoder=encoder, texts=texts, negatives=[negative])
        generation = Generation(
            denoiser=denoiser,
            dtype=torch.float32,
            backbone=backbone,
            scale=scale,
            shape=(scale.shape[0], scale.shape[1] if self._known else groups, rows, columns),
            sampler=codec.decode(SamplerConfig, stored["sampler"], "sampler"),
            labels=Labels(seed=seed, choices=[denoiser.num_classes], given=given or None),
            seed=seed,
            device=device,
            prompts=prompts,
            history_groups=generator.facts.history_groups,
        )
        self._generation = without_idle_steps(generation)

    @torch.inference_mode()
    def untrained(self, index: int, sample: Tensor) -> Tensor:
        """The untrained denoiser's sample, from the noise and given frames of sample ``index``."""
        generation, block = self._generation, range(index, index + 1)
        if not self._known:
            return torch.from_numpy(to_uint8(generation.begin(block, done=lambda _: None)()))
        first = None
        if self._continued:
            first = to_pixels(sample[0, : frames_of(self._known, generation.backbone)].numpy())
        video = generation.roll_out(
            block, first, frames=sample.shape[1], known=self._known, done=lambda _: None
        )
        return torch.from_numpy(to_uint8(video))

    @torch.inference_mode()
    def reconstruction(self, clip: Tensor) -> Tensor:
        """A real clip, decoded from its posterior mean."""
        backbone = self._generation.backbone
        x = to_pixels(clip[0].numpy()).to(self._generation.device)
        return torch.from_numpy(to_uint8(backbone.decode(backbone.encode(x).mean)))
