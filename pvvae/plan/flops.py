"""What a training stage asks of the planner: the FLOPs of its batches, and a step's planned time.

The planner is imported when they are first asked for. FLOPs are counted only on a known device, and
a step is planned only after ten minutes of training.
"""

from typing import TYPE_CHECKING

from pvvae.data.schedule import Bucket
from pvvae.plan.training_configs import Training
from pvvae.training.monitoring.alerts import Planned
from pvvae.training.monitoring.throughput import CountFlops, MicroBatchWork

if TYPE_CHECKING:
    from pvvae.plan.stage import Rehearsal


def micro_batch_counter(config: Training, *, freeze_encoder: bool = False) -> CountFlops:
    """A function that counts a micro-batch's FLOPs on the meta device, as ``pvvae plan`` does.

    The networks are built (without weights) at the first count, so without a count they
    cost nothing.
    """
    built: list[Rehearsal] = []

    def count(micro_batch: MicroBatchWork) -> float:
        from pvvae.plan.counting import flops_of
        from pvvae.plan.stage import rehearsal_of

        if not built:
            built.append(rehearsal_of(config, freeze_encoder=freeze_encoder))
        batch, frames, height, width = micro_batch.shape
        bucket = Bucket(frames=frames, height=height, width=width, batch=batch)
        phases = flops_of(
            lambda: built[0].phases(bucket, dropped=micro_batch.dropped, gan=micro_batch.gan)
        )
        return sum(phases.values()) + (micro_batch.forward_passes - 1) * phases["forward"]

    return count


def step_planner(config: Training, *, freeze_encoder: bool = False) -> Planned:
    """A function that returns the planned seconds of a step, as ``cost.planned_step`` does."""

    def planned() -> float | None:
        from pvvae.plan.cost import planned_step

        return planned_step(config, freeze_encoder=freeze_encoder)

    return planned
