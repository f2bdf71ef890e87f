"""Train a denoiser, such as Latte, on the latents with rectified flow (section 4.1)."""

from dataclasses import dataclass
from pathlib import Path

from arch.ranges import Count, Share, Steps
from pvvae import distributed
from pvvae.data.latents.clip_timing import first_windows_note
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.denoiser.trainer import train_denoiser
from pvvae.engine import EngineConfig
from pvvae.engine.settings import OptimizerConfig
from pvvae.plan.flops import micro_batch_counter, step_planner
from pvvae.run.interface import OPTIONAL_CLIPS, OPTIONAL_WEIGHTS, UNRECORDED, Input, Interface
from pvvae.run.progress import say


@Interface(
    inputs={
        "init": Input("weights", use="start"),
        "branch": UNRECORDED,
        "latents": Input("latents"),
        "latents.vae": Input("encoder"),
        "latents.train": Input("shards"),
        "latents.held_out": Input("shards", use="validation"),
        "subset": OPTIONAL_CLIPS,
        "validation": OPTIONAL_CLIPS,
        "text.model": OPTIONAL_WEIGHTS,
        "early.vae": Input("weights", use="monitoring", required="early.num"),
        "early.real": Input("clips", use="monitoring", required="early.num"),
    },
    output="denoiser",
    trains=True,
    clip_section="latents",
)
@dataclass(frozen=True, kw_only=True)
class Config(DenoiserTrainingConfig):
    """The defaults are the paper's, or those of Latte's public code where the paper gives none."""

    steps: Steps = 250_000
    """Number of training steps (section 4.1)."""
    batch: Count = 64
    """Global batch size (section 4.1)."""
    slots: Count = 16
    """Micro-batches per step; by default one for each of the paper's 16 processes."""
    label_dropout: Share = 0.1
    """Probability of dropping the class or caption, for guidance; as in Latte's public code."""
    validation_clips: Count = 64
    """Number of validation latents, and of test latents, for the held-out loss."""
    optimizer: OptimizerConfig = OptimizerConfig(lr=1e-4, schedule="constant", warmup=0)
    """Optimizer and schedule; lr is from section 4.1. We take that section's warm-up and cosine
    decay to apply only to the VAE, since Latte's code has neither."""
    engine: EngineConfig = EngineConfig(zero_stage=1, ema_decay=0.9999)
    """DeepSpeed settings; ema_decay is from Latte's public code."""


def run(config: Config) -> None:
    """Train to the last step, resuming from the latest checkpoint if there is one."""
    cached = [Path(config.latents)] if isinstance(config.latents, str) else []
    if distributed.is_main() and (note := first_windows_note(cached)):
        say(note)
    train_denoiser(
        config, stage="latte", count=micro_batch_counter(config), planned=step_planner(config)
    )
