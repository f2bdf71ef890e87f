"""FLOPs of the batches that a stage really had, for its throughput monitor."""

from typing import TYPE_CHECKING

from pvvae.data.schedule import Bucket
from pvvae.planning.training_configs import Training
from pvvae.training.monitoring.flops import CountFlops, SlotWork

if TYPE_CHECKING:
    from pvvae.planning.stage import Rehearsal


def slot_counter(config: Training, *, freeze_encoder: bool = False) -> CountFlops:
    """Count as ``pvvae plan`` does: the slot's work on tensors without memory.

    The networks are built (without weights) at the first count, so without a count they
    cost nothing.
    """
    built: list[Rehearsal] = []

    def count(slot: SlotWork) -> float:
        from pvvae.planning.measure import flops_of
        from pvvae.planning.stage import rehearsal_of

        if not built:
            built.append(rehearsal_of(config, freeze_encoder=freeze_encoder))
        batch, frames, height, width = slot.shape
        bucket = Bucket(frames=frames, height=height, width=width, batch=batch)
        phases = flops_of(lambda: built[0].phases(bucket, dropped=slot.dropped, gan=slot.gan))
        return sum(phases.values()) + (slot.forward_passes - 1) * phases["forward"]

    return count
