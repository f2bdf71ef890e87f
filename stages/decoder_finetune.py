"""Stage 3: fine-tune the decoder with the encoder frozen (section 3.2).

The paper drops no frames here, so the decoder forgets how to predict. With ``max_drop_ratio`` above
0 it keeps training prediction. The latents are the same either way.
"""

from dataclasses import dataclass
from typing import Any

from arch.ranges import Steps
from pvvae.errors import ConfigError
from pvvae.plan.flops import micro_batch_counter, step_planner
from pvvae.pretrained.inherited import inherited_from
from pvvae.run.interface import Interface
from pvvae.vae.config import VAE_INPUTS, VAETrainingConfig
from pvvae.vae.objective import ObjectiveConfig
from pvvae.vae.regularized import refuse_latent_losses
from pvvae.vae.teacher import paired, teacher_facts
from pvvae.vae.trainer import train


@Interface(
    inputs=VAE_INPUTS, output="decoder", trains=True, clip_section="data", short_name="decoder"
)
@dataclass(frozen=True, kw_only=True)
class Config(VAETrainingConfig):
    """The encoder is frozen. By default the GAN is on from step 0 and nothing is dropped."""

    steps: Steps = 50_000
    """Number of training steps (section 3.2)."""
    objective: ObjectiveConfig = ObjectiveConfig(max_drop_ratio=0.0, gan_start=0)

    def __post_init__(self) -> None:
        super().__post_init__()
        refuse_latent_losses(self.objective.active_regularizers)
        if self.teacher is not None and self.backbone.name != "paired":
            # The run's config then describes the whole VAE, which loads without the teacher.
            object.__setattr__(self, "backbone", paired(self.teacher, self.backbone))
        if self.init is None and self.teacher is None:
            raise ConfigError(
                "init: this stage trains the decoder of a trained VAE; name its run folder or "
                "file of weights (init=RUN)"
            )

    @property
    def keeps_latents(self) -> bool:
        return True

    def inherited(self) -> dict[str, Any] | None:
        if self.teacher is not None:
            return teacher_facts(self.teacher)
        return inherited_from(self.init, frozen_encoder=True)


def run(config: Config) -> None:
    """Train to the last step, resuming from the latest checkpoint if there is one."""
    train(
        config,
        stage="decoder_finetune",
        count=micro_batch_counter(config, freeze_encoder=True),
        freeze_encoder=True,
        planned=step_planner(config, freeze_encoder=True),
    )
