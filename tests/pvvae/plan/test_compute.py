"""FLOPs of micro-batches and steps."""

from pathlib import Path
from typing import cast

import pytest

from pvvae.data.schedule import Bucket, BucketPer, MicroBatchSize, assign_batches
from pvvae.plan.compute import (
    MicroBatchFlops,
    micro_batch_flops,
    schedule_of,
    step_flops,
    total_flops,
)
from pvvae.plan.plan import Machines, make_plan
from pvvae.plan.stage import Rehearsal, Stage, stage_of
from pvvae.training.loop import LoopConfig
from pvvae.training.monitoring.gpus import device_named
from stages import program
from tests.pvvae.plan.stages import config_of, stage

TINY = Path(__file__).parents[3] / "configs/tiny"


BUCKETS = (
    "data.buckets=[{frames: 17, height: 32, width: 32, batch: 2}, "
    "{frames: 17, height: 48, width: 48, batch: 2}]"
)
SHORT = "data.buckets=[{frames: 9, height: 32, width: 32, batch: 2}]"
PLAIN = "objective.weight_lpips=0"
"""LPIPS costs the same whatever is asked here."""
WHOLE = (PLAIN, "objective.max_drop_ratio=0")
"""Nothing dropped: one rehearsal of a bucket, not one for each number of groups."""


@pytest.mark.parametrize("freeze", [False, True], ids=["whole", "decoder alone"])
def test_it_is_what_the_plan_says(freeze: bool) -> None:
    _, config = program.load(TINY / "cnn/predictive.yaml", ["steps=40", SHORT, *WHOLE])
    machines = Machines(nodes=1, gpus=1, device=device_named("h800"), fraction=0.4)
    plan = make_plan(stage_of(config, freeze_encoder=freeze, processes=1), machines)
    assert total_flops(config, freeze_encoder=freeze) == 40 * plan.step.all_processes > 0


def test_dropping_groups_saves_the_encoder_s_work() -> None:
    made = stage("tiny/cnn/predictive.yaml", BUCKETS, PLAIN)
    flops = micro_batch_flops(made, made.buckets[0])
    assert len(flops.by_dropped) == 5
    assert list(flops.by_dropped) == sorted(flops.by_dropped, reverse=True)
    assert flops.total == pytest.approx(sum(flops.by_dropped) / 5)


def test_a_frozen_encoder_costs_no_backward_pass() -> None:
    name = "tiny/cnn/decoder_finetune.yaml"
    trained, frozen = (stage(name, SHORT, PLAIN, freeze_encoder=freeze) for freeze in (False, True))
    one, other = (micro_batch_flops(each, each.buckets[0]).phases for each in (trained, frozen))
    assert one["forward"] == other["forward"]
    assert one["backward"] > other["backward"]


def test_steps_without_the_gan_count_for_their_part() -> None:
    found = []
    for start in (0, 75, 150):  # of 150 steps
        made = stage("tiny/cnn/predictive.yaml", BUCKETS, *WHOLE, f"objective.gan_start={start}")
        micro_batches = [micro_batch_flops(made, bucket) for bucket in made.buckets]
        found.append(step_flops(made, micro_batches, processes=1).all_processes)
    assert found[0] > found[1] > found[2]
    assert found[1] == pytest.approx((found[0] + found[2]) / 2)


def test_processes_wait_for_the_slowest() -> None:
    made = stage("tiny/cnn/predictive.yaml", BUCKETS, *WHOLE, "objective.gan_weighting=fixed")
    micro_batches = [micro_batch_flops(made, bucket) for bucket in made.buckets]
    alone, two = (step_flops(made, micro_batches, processes=n) for n in (1, 2))
    assert alone.slowest_process == pytest.approx(alone.all_processes)
    assert two.all_processes == alone.all_processes
    assert two.all_processes / 2 < two.slowest_process < two.all_processes


def bare(buckets: tuple[Bucket, ...], *, micro_batches: int, per: BucketPer = "slot") -> Stage:
    """A stage whose work is counted elsewhere."""
    return Stage(
        rehearsal=cast(Rehearsal, None),
        rehearsals={},
        buckets=buckets,
        image_ratio=0.0,
        micro_batches=micro_batches,
        sp_size=1,
        steps=50,
        seed=0,
        engines={},
        helper=None,
        gan_steps=0,
        adaptive=False,
        loop=LoopConfig(),
        bucket_per=per,
    )


def costing(flops: float) -> MicroBatchFlops:
    return MicroBatchFlops({"forward": flops}, (flops,), forward=(flops,), without_gan=flops)


def test_with_one_bucket_a_step_no_process_waits_for_costlier_clips() -> None:
    """Equal pixels, and a quarter more FLOPs where attention sees more of them at once."""
    small, large = (
        Bucket(frames=17, height=side, width=side, batch=batch)
        for side, batch in ((32, 4), (64, 1))
    )
    micro_batches = [costing(4.0), costing(5.0)]
    found: dict[BucketPer, list[float]] = {"slot": [], "step": []}
    for per, ratios in found.items():
        made = bare((small, large), micro_batches=8, per=per)
        for n in (2, 4, 8):
            ratios.append(step_flops(made, micro_batches, processes=n).most_over_mean(processes=n))
    assert found["step"] == [1.0, 1.0, 1.0]
    assert 1.0 < found["slot"][0] < found["slot"][1] < found["slot"][2]


@pytest.mark.parametrize(("processes", "ratio"), [(4, 1.03), (8, 1.05), (16, 1.12)])
def test_how_long_processes_wait_for_one_with_larger_clips(processes: int, ratio: float) -> None:
    """With one micro-batch each, the most work is that of one clip, however clips are assigned."""
    buckets = config_of("vit/predictive.yaml").data.buckets
    made = bare(buckets, micro_batches=16)
    step = step_flops(made, [costing(4.0), costing(5.0)], processes=processes)
    assert step.most_over_mean(processes=processes) < ratio
    if processes == made.micro_batches:
        assert step.slowest_process == 5.0  # every step has such a clip


RATIOS = {
    "image_pretrain": (1.01, 1.13, 1.13, 1.12),
    "predictive": (1.0, 1.5, 2.0, 2.9),
    "decoder_finetune": (1.0, 1.5, 2.0, 2.9),
}
"""The most pixels over the mean, on 16, 24, 32 and 64 GPUs: half the videos of a step are too large
for its mean, and cannot be cut."""


@pytest.mark.parametrize("name", RATIOS)
def test_the_paper_s_steps_on_more_gpus(name: str) -> None:
    data = config_of(f"cnn/{name}.yaml").data
    flops = [costing(bucket.batch * bucket.pixels) for bucket in data.buckets]
    found, slowest = [], []
    for n in (16, 24, 32, 64):
        step = step_flops(bare(data.buckets, micro_batches=data.slots), flops, processes=n)
        found.append(step.most_over_mean(processes=n))
        slowest.append(step.slowest_process)
        larger = step_flops(bare(data.buckets, micro_batches=n), flops, processes=n)
        assert larger.most_over_mean(processes=n) < 1.05  # with a micro-batch for each
    assert found == pytest.approx(RATIOS[name], abs=0.03)
    assert slowest == sorted(slowest, reverse=True)  # never slower than with fewer


SHALLOW = ("backbone.encoder_blocks=1", "backbone.decoder_blocks=1")
"""Quicker to count. A video of 512 x 512 then has 1.16 times the FLOPs of four of 256 x 256; with
all blocks it has 1.22 times."""


@pytest.mark.parametrize(("name", "gain"), [("image_pretrain", 0.01), ("predictive", 0.0)])
def test_dealt_by_flops_the_busiest_process_would_have_hardly_less_to_do(
    name: str, gain: float
) -> None:
    """In the ViT, whose FLOPs are the least like pixels; so pixels are enough to deal by."""
    made = stage(f"vit/{name}.yaml", *WHOLE, *SHALLOW)
    flops = [round(micro_batch_flops(made, bucket).total / bucket.batch) for bucket in made.buckets]
    schedule = schedule_of(made)

    def busiest(costs: list[int], processes: int) -> int:
        """FLOPs of the process with the most, over some steps dealt by the ``costs`` of a clip."""
        sizes = [MicroBatchSize(i, b.batch, costs[i]) for i, b in enumerate(made.buckets)]
        found = 0
        for step in range(50):
            drawn = (
                schedule.draw(step, micro_batch).bucket for micro_batch in range(made.micro_batches)
            )
            micro_batches = tuple(sizes[made.buckets.index(bucket)] for bucket in drawn)
            hands = assign_batches(micro_batches, sp_groups=processes, mixed=made.mixed)
            work = [len(hand.places) * flops[hand.bucket] for hand in hands]
            found += max(sum(work[mine::processes]) for mine in range(processes))
        return found

    for n in (2, 4, 8, 16, 24, 32):
        by_pixels = busiest([bucket.pixels for bucket in made.buckets], n)
        assert by_pixels <= (1.0 + gain) * busiest(flops, n)


@pytest.mark.parametrize("name", ["image_pretrain", "predictive", "decoder_finetune"])
@pytest.mark.parametrize("network", ["cnn", "vit"])
def test_batches_of_paper_size_use_the_pixel_budget(network: str, name: str) -> None:
    buckets = config_of(f"{network}/{name}.yaml").data.buckets
    pixels = [bucket.batch * bucket.pixels for bucket in buckets]
    assert min(pixels) >= 0.95 * max(pixels)


def test_several_micro_batches_to_a_process_are_looked_at_twice_for_the_adaptive_weight() -> None:
    found = {}
    for weighting in ("adaptive", "fixed"):
        words = (
            BUCKETS,
            *WHOLE,
            "data.slots=2",
            "objective.gan_start=0",
            f"objective.gan_weighting={weighting}",
        )
        made = stage("tiny/cnn/predictive.yaml", *words)
        micro_batches = [micro_batch_flops(made, bucket) for bucket in made.buckets]
        for n in (1, 2):
            found[weighting, n] = step_flops(made, micro_batches, processes=n).all_processes
    assert found["fixed", 1] == found["fixed", 2]
    more = found["adaptive", 1] - found["adaptive", 2]
    assert 0 < more < found["adaptive", 2] / 3  # a forward pass of a step that has a backward too
