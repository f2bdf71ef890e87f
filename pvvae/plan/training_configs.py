"""The two kinds of config that are planned, without importing the denoiser for a VAE's plan.

A VAE's training process plans its own steps. So the planner imports the denoiser's code only in
the branches that have a denoiser's config.
"""

from typing import TYPE_CHECKING, TypeGuard

from pvvae.vae.config import VAETrainingConfig

if TYPE_CHECKING:
    from pvvae.denoiser.config import DenoiserTrainingConfig

type Training = VAETrainingConfig | DenoiserTrainingConfig


def is_training(config: object) -> TypeGuard[Training]:
    """Whether a stage's config trains a VAE or a denoiser."""
    if isinstance(config, VAETrainingConfig):
        return True
    from pvvae.denoiser.config import DenoiserTrainingConfig

    return isinstance(config, DenoiserTrainingConfig)
