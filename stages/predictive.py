"""Stage 2: predictive reconstruction of video (sections 3.1 and 3.2)."""

from dataclasses import dataclass
from typing import Any

from arch.ranges import Steps
from pvvae.plan.flops import micro_batch_counter, step_planner
from pvvae.pretrained.inherited import inherited_from
from pvvae.run.interface import Interface
from pvvae.vae.config import VAE_INPUTS, VAETrainingConfig
from pvvae.vae.objective import ObjectiveConfig
from pvvae.vae.teacher import teacher_facts
from pvvae.vae.trainer import train


@Interface(inputs=VAE_INPUTS, output="video_vae", trains=True, clip_section="data")
@dataclass(frozen=True, kw_only=True)
class Config(VAETrainingConfig):
    """Future groups are withheld from the encoder, and the decoder reconstructs the whole clip."""

    steps: Steps = 50_000
    """Number of training steps (section 3.2)."""
    objective: ObjectiveConfig = ObjectiveConfig()

    def inherited(self) -> dict[str, Any] | None:
        if self.teacher is not None:
            return teacher_facts(self.teacher)
        return inherited_from(self.init, frozen_encoder=False)


def run(config: Config) -> None:
    """Train to the last step, resuming from the latest checkpoint if there is one."""
    train(
        config, stage="predictive", count=micro_batch_counter(config), planned=step_planner(config)
    )
