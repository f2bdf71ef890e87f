"""FLOPs of a stage's steps, as its schedule of buckets draws them."""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

from pvvae.data.schedule import Bucket, Schedule
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.distributed.slots import turns
from pvvae.planning.measure import flops_of
from pvvae.planning.stage import Stage, stage_of
from pvvae.vae.config import VAETrainingConfig

DRAWN_STEPS = 500
"""Steps of the real schedule that means are taken over. Ours: 8,000 slots of 16, within 1%."""


@dataclass(frozen=True)
class SlotFlops:
    """One slot with the GAN on; where a team shares it, one process's part."""

    phases: dict[str, float]
    """By phase, mean over the numbers of dropped groups."""
    by_dropped: tuple[float, ...]
    """All phases, for each number of dropped groups."""
    forward: tuple[float, ...]
    """The forward pass alone, for each number of dropped groups."""
    without_gan: float
    """All phases before the GAN starts, mean over the numbers of dropped groups."""

    @property
    def total(self) -> float:
        return sum(self.phases.values())


@dataclass(frozen=True)
class StepFlops:
    """FLOPs of a step, as a mean over the stage: the GAN counts for the part that has it."""

    all_processes: float
    slowest_process: float
    """FLOPs of the process with the most work, for which the others wait."""
    pixels: float
    """Pixels of all clips; cells of latents where those are read."""

    def most_over_mean(self, *, processes: int) -> float:
        """FLOPs of the process with the most work over the mean of all; 1 where none waits."""
        return self.slowest_process * processes / self.all_processes


def slot_flops(stage: Stage, bucket: Bucket) -> SlotFlops:
    """Measured on every number of dropped groups."""
    rehearsal = stage.rehearsal
    drops = rehearsal.drops(bucket)
    first, *others = (
        flops_of(lambda k=k: rehearsal.phases(bucket, dropped=k, gan=k == 0))  # type: ignore[misc]
        for k in range(max(drops) + 1)
    )
    gan = 0
    if "discriminator" in first:
        plain = (
            others[0]
            if others
            else flops_of(lambda: _until_losses(rehearsal.phases(bucket, gan=False)))
        )
        gan = first["discriminator"] + first["losses"] - plain["losses"]
    # A reconstruction is whole whatever was dropped, and is judged at the same cost.
    judged = {name: first[name] for name in ("losses", "discriminator") if name in first}
    found = [first, *(each | judged for each in others)]
    phases = {name: sum(found[k][name] for k in drops) / len(drops) for name in first}
    total = sum(phases.values())
    return SlotFlops(
        phases,
        by_dropped=tuple(float(sum(each.values())) for each in found),
        forward=tuple(float(each["forward"]) for each in found),
        without_gan=total - gan,
    )


def _until_losses(phases: Iterator[str]) -> Iterator[str]:
    for name in phases:
        yield name
        if name == "losses":
            return


def schedule_of(stage: Stage) -> Schedule:
    """The first steps that the stage's own schedule draws."""
    return Schedule(
        stage.buckets,
        slots=stage.slots,
        steps=min(stage.steps, DRAWN_STEPS),
        num_samples=1,  # which clips does not matter here
        seed=stage.seed,
        image_ratio=stage.image_ratio,
        bucket_per=stage.bucket_per,
        mixed=stage.mixed,
    )


def step_flops(stage: Stage, slots: list[SlotFlops], *, processes: int) -> StepFlops:
    """Means over the steps of :func:`schedule_of`."""
    schedule = schedule_of(stage)
    part = stage.gan_steps / stage.steps
    teams = processes // stage.team
    batches = turns(stage.slots, teams) * teams
    work = np.empty((schedule.steps, batches))
    pixels = np.empty_like(work)
    # A look at all batches before the first backward pass.
    twice = stage.adaptive and batches > teams
    for step in range(schedule.steps):
        for number in range(batches):
            draw = schedule.draw(step, number, teams=teams)
            of, clips = slots[schedule.buckets.index(draw.bucket)], len(draw.positions)
            most = len(of.by_dropped) - 1
            k = min(stage.skipped(draw), most) if most and stage.skipped else 0
            flops = of.by_dropped[k] - (1.0 - part) * (of.total - of.without_gan)
            flops += part * of.forward[k] if twice else 0.0
            work[step, number] = flops * clips / draw.bucket.batch
            pixels[step, number] = clips * (stage.clip_pixels or draw.bucket.pixels)
    shares = [work[:, mine::teams].sum(axis=1) for mine in range(teams)]
    return StepFlops(
        float(work.sum(axis=1).mean()) * stage.team,
        float(np.max(shares, axis=0).mean()),
        float(pixels.sum(axis=1).mean()),
    )


def total_flops(
    config: VAETrainingConfig | DenoiserTrainingConfig, *, freeze_encoder: bool
) -> float:
    """FLOPs of all steps of a training stage, as ``pvvae plan`` counts them.

    Raises:
        ConfigError: for shapes that do not fit the network.
    """
    team = config.sequence_parallel
    stage = stage_of(config, freeze_encoder=freeze_encoder, processes=team)
    slots = [slot_flops(stage, bucket) for bucket in stage.buckets]
    return stage.steps * step_flops(stage, slots, processes=team).all_processes
