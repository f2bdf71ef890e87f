"""Stage 1: pretrain the VAE on images at several resolutions (section 3.2)."""

from dataclasses import dataclass
from typing import Any

from arch.interface import DiscriminatorConfig
from arch.ranges import Steps
from pvvae.plan.flops import micro_batch_counter, step_planner
from pvvae.pretrained.inherited import inherited_from
from pvvae.run.interface import Interface
from pvvae.vae.config import VAE_INPUTS, VAETrainingConfig
from pvvae.vae.objective import ObjectiveConfig
from pvvae.vae.trainer import train


@Interface(
    inputs=VAE_INPUTS, output="image_vae", trains=True, clip_section="data", short_name="images"
)
@dataclass(frozen=True, kw_only=True)
class Config(VAETrainingConfig):
    """Images are one-frame clips, so nothing is dropped and the temporal-difference loss is 0."""

    steps: Steps = 300_000
    """Number of training steps (section 3.2)."""
    objective: ObjectiveConfig = ObjectiveConfig(max_drop_ratio=0.0)
    discriminator: DiscriminatorConfig | None = None
    """The discriminator network; by default, image training has no GAN. Section 3.2 starts the GAN
    at step 5,000 "during training", without naming the stage. We assume the video stage: from
    scratch, other VAEs wait 20,000 to 50,000 steps, while 5,000 is plausible after a long image
    pretraining."""

    def inherited(self) -> dict[str, Any] | None:
        return inherited_from(self.init, frozen_encoder=False)


def run(config: Config) -> None:
    """Train to the last step, resuming from the latest checkpoint if there is one."""
    train(
        config,
        stage="image_pretrain",
        count=micro_batch_counter(config),
        planned=step_planner(config),
    )
