"""How long a step waits for its clips, which come to the GPU while the step before computes."""

from collections.abc import Callable, Iterable, Iterator
from statistics import median

import numpy as np
import torch

from launchers.lab.gpu_checks.figure import Figure
from pvvae import distributed
from pvvae.data.clips import SentClips, one_ahead
from pvvae.data.video.pixels import to_pixels
from pvvae.training.monitoring.throughput import ForwardTime

COPY_SIZES = {"cuda": ((8, 17, 256, 256, 3), 8192), "cpu": ((1, 5, 32, 32, 3), 64)}
"""A batch, and the edge of the matrices that stand for a step. Ours: on a GPU these take some
milliseconds, and the copy half of one."""
STEPS = 8
MOST_COPY_WAIT = {"cuda": 0.5, "cpu": None}
"""Share of a copy's time that a step may wait. Ours: nearly all of it should be hidden. On a CPU
nothing is copied meanwhile."""


def copied_ahead() -> Iterator[Figure]:
    """Batches that are sent when their step begins, then batches that are sent one ahead."""
    most = MOST_COPY_WAIT[distributed.device().type]
    late, _ = waits(iter)
    early, wrong = waits(one_ahead)
    yield Figure(name="a step waits for clips sent as it begins:", value=1000 * late, unit="ms")
    yield Figure(name="of that, for clips sent one ahead:", value=early / late, most=most)
    yield Figure(name="batches that did not arrive as they were:", value=wrong, most=0)


def waits(order: Callable[[Iterable[SentClips]], Iterator[SentClips]]) -> tuple[float, int]:
    """Median seconds that a step waits for its clips, by the GPU's clock; how many were wrong.

    Args:
        order: hands over the batches; taking one from it sends it.
    """
    device = distributed.device()
    shape, edge = COPY_SIZES[device.type]
    batches = np.random.default_rng(0).integers(0, 256, (STEPS, *shape), np.uint8)
    matrix = torch.ones(edge, edge, device=device)
    clock, waited, wrong = ForwardTime(), [], 0
    sent = order(SentClips(clips, device) for clips in batches)
    for clips, coming in zip(batches, sent, strict=True):
        with clock.measured():
            coming.arrived()
        waited.append(clock.take())
        x = coming.pixels()
        float((matrix @ matrix).sum())  # as a step does, it ends when the device has
        wrong += not torch.equal(x.cpu(), to_pixels(clips))
    return median(waited[1:]), wrong  # the first allocates
