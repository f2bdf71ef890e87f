import numpy as np
import pytest

from pvvae.data import schedule as schedule_module
from pvvae.data.schedule import Bucket, Schedule, permuted, shuffled
from pvvae.distributed.micro_batches import accumulation_steps
from pvvae.errors import ConfigError

SMALL = Bucket(frames=17, height=64, width=64, batch=5, weight=3.0)
LARGE = Bucket(frames=17, height=128, width=128, batch=2)
IMAGE = Bucket(frames=1, height=64, width=64, batch=7)

# Recorded: another answer would change the data of every run that is taken up again.
DRAWS = [5, 5, 5, 5, 5, 2, 5, 5]
IDS = [8, 18, 13, 14, 10]
MIXED = [7, 7, 7, 7, 5, 2, 5, 5, 5, 5, 5, 5, 2, 2, 5, 5]


def schedule(*buckets, micro_batches=4, steps=50, num_samples=37, seed=0, **options):
    return Schedule(
        buckets or (SMALL, LARGE),
        micro_batches=micro_batches,
        steps=steps,
        num_samples=num_samples,
        seed=seed,
        **options,
    )


def dealt(plan, step, *, sp_groups):
    """The batches of all sequence-parallel groups."""
    batches = accumulation_steps(plan.micro_batches, sp_groups) * sp_groups
    return [plan.draw(step, number, sp_groups=sp_groups) for number in range(batches)]


def test_every_sample_is_seen_once_an_epoch():
    plan = schedule()
    positions = [
        plan.draw(step, micro_batch).positions for step in range(50) for micro_batch in range(4)
    ]
    joined = np.concatenate(positions)
    assert np.array_equal(joined, np.arange(len(joined)))  # no gap, no overlap, in order
    epochs = plan.sample_ids(joined)[: len(joined) // 37 * 37].reshape(-1, 37)
    assert all(sorted(epoch) == list(range(37)) for epoch in epochs.tolist())
    assert len({tuple(epoch) for epoch in epochs.tolist()}) == len(epochs)  # in ever new order


def test_a_batch_across_two_epochs_has_both_their_orders():
    plan = schedule(num_samples=37)
    ids = plan.sample_ids(np.arange(30, 45))
    first, second = shuffled(37, seed=0, epoch=0), shuffled(37, seed=0, epoch=1)
    assert ids.tolist() == [*first[30:].tolist(), *second[:8].tolist()]


@pytest.mark.parametrize("sp_groups", [1, 3, 30])
@pytest.mark.parametrize("over", ["clips", "pixels"])
def test_clips_or_pixels_count_alike_in_a_step(over, sp_groups):
    plan = schedule()
    for step in range(50):
        draws = dealt(plan, step, sp_groups=sp_groups)
        shares = [plan.share(draw, step, over=over) for draw in draws]
        assert sum(shares) == pytest.approx(1.0)
        of_one = [
            share / (len(draw.positions) * (draw.bucket.pixels if over == "pixels" else 1))
            for share, draw in zip(shares, draws, strict=True)
            if draw.counted
        ]
        assert of_one == pytest.approx([of_one[0]] * len(of_one))


def test_a_longer_run_begins_with_the_shorter_one():
    short, long = schedule(steps=20), schedule(steps=3_000)
    for step in range(20):
        for micro_batch in range(4):
            a, b = short.draw(step, micro_batch), long.draw(step, micro_batch)
            assert a.bucket == b.bucket
            assert np.array_equal(a.positions, b.positions)


def test_another_seed_is_another_run():
    one, other = schedule(seed=0), schedule(seed=1)
    buckets = [[p.draw(s, 0).bucket for s in range(50)] for p in (one, other)]
    assert buckets[0] != buckets[1]
    assert not np.array_equal(one.sample_ids(np.arange(37)), other.sample_ids(np.arange(37)))


def test_buckets_are_drawn_by_their_weights():
    plan = schedule(micro_batches=16, steps=5_000)
    draws = [
        plan.draw(step, micro_batch).bucket for step in range(5_000) for micro_batch in range(16)
    ]
    share = draws.count(SMALL) / 80_000
    assert abs(share - 0.75) < 4 * (0.75 * 0.25 / 80_000) ** 0.5  # four standard errors


def test_a_step_is_of_images_or_of_videos_in_all_micro_batches():
    plan = schedule(SMALL, LARGE, IMAGE, steps=4_000, image_ratio=0.25)
    kinds = [{plan.draw(step, s).bucket.is_image for s in range(4)} for step in range(4_000)]
    assert all(len(kind) == 1 for kind in kinds)
    share = sum(True in kind for kind in kinds) / 4_000
    assert abs(share - 0.25) < 4 * (0.25 * 0.75 / 4_000) ** 0.5
    assert {plan.draw(step, 0).bucket for step in range(200)} == {SMALL, LARGE, IMAGE}


def test_all_micro_batches_of_a_step_can_have_the_bucket_of_the_first():
    options = {"steps": 4_000, "image_ratio": 0.25}
    own, one = (
        schedule(SMALL, LARGE, IMAGE, bucket_per=per, **options) for per in ("slot", "step")
    )
    buckets = [
        [one.draw(step, micro_batch).bucket for micro_batch in range(4)] for step in range(4_000)
    ]
    assert buckets == [[own.draw(step, 0).bucket] * 4 for step in range(4_000)]
    share = buckets.count([SMALL] * 4) / 4_000
    assert abs(share - 0.75 * 0.75) < 4 * (0.5625 * 0.4375 / 4_000) ** 0.5


def test_with_one_bucket_a_step_too_no_sample_is_left_out_and_a_longer_run_begins_the_same():
    short, long = schedule(bucket_per="step"), schedule(bucket_per="step", steps=3_000)
    places = [(step, micro_batch) for step in range(50) for micro_batch in range(4)]
    joined = np.concatenate([short.draw(*place).positions for place in places])
    assert np.array_equal(joined, np.arange(len(joined)))
    assert np.array_equal(joined, np.concatenate([long.draw(*p).positions for p in places]))


def test_images_alone_need_no_ratio():
    plan = schedule(IMAGE)
    assert {plan.draw(*place).bucket for place in np.ndindex(plan.steps, plan.micro_batches)} == {
        IMAGE
    }


def test_the_draws_are_these_forever():
    plan = schedule()
    assert [
        plan.draw(step, micro_batch).bucket.batch for step in range(2) for micro_batch in range(4)
    ] == DRAWS
    assert plan.sample_ids(np.arange(5)).tolist() == IDS
    mixed = schedule(SMALL, IMAGE, LARGE, image_ratio=0.3)
    assert [mixed.draw(*divmod(i, 4)).bucket.batch for i in range(16)] == MIXED
    assert mixed.drawn == 973


def test_the_order_of_a_large_set_is_computed_place_by_place(monkeypatch):
    monkeypatch.setattr(schedule_module, "MOST_SORTED", 36)
    plan = schedule()
    whole = plan.sample_ids(np.arange(74))
    assert sorted(whole[:37]) == sorted(whole[37:]) == list(range(37))
    assert plan.sample_ids(np.array([40, 3])).tolist() == [whole[40], whole[3]]


def test_a_schedule_over_no_samples_is_refused():
    with pytest.raises(ConfigError, match="there are no clips in it"):
        schedule(num_samples=0)


def test_a_bucket_that_could_never_be_drawn_is_refused():
    with pytest.raises(ConfigError, match="no image bucket is ever used"):
        schedule(SMALL, IMAGE)
    with pytest.raises(ConfigError, match="weight must be above 0"):
        Bucket(frames=1, height=8, width=8, batch=1, weight=0.0)


def test_places_outside_the_run_are_an_error():
    for step, micro_batch in ((50, 0), (0, 4), (-1, 0)):
        with pytest.raises(IndexError):
            schedule().draw(step, micro_batch)


@pytest.mark.parametrize("mixed", [True, False])
@pytest.mark.parametrize("sp_groups", [1, 2, 3, 5, 6, 20, 30])
def test_any_number_of_sp_groups_gets_the_clips_of_a_step_each_once(sp_groups, mixed):
    plan = schedule(mixed=mixed)
    for step in range(10):
        whole, parts = dealt(plan, step, sp_groups=1), dealt(plan, step, sp_groups=sp_groups)
        shapes = {p: draw.bucket for draw in whole for p in draw.positions.tolist()}
        places = np.concatenate([part.positions for part in parts if part.counted])
        assert sorted(places) == sorted(shapes)
        for part in parts:
            assert 0 < len(part.positions) <= part.bucket.batch
            assert {shapes[p] for p in part.positions.tolist()} == {part.bucket}
        common = {(part.step_position, part.kind_position) for part in parts}
        assert common == {(whole[0].step_position, whole[0].kind_position)}


@pytest.mark.parametrize("sp_groups", [3, 6])
def test_clips_with_draws_in_common_stay_apart_from_those_of_other_micro_batches(sp_groups):
    plan = schedule(mixed=False)
    for step in range(10):
        micro_batches = {
            draw.micro_batch_position: draw.positions for draw in dealt(plan, step, sp_groups=1)
        }
        for part in dealt(plan, step, sp_groups=sp_groups):
            assert set(part.positions) <= set(micro_batches[part.micro_batch_position])


def test_a_rollback_changes_positions_and_clips_but_no_shape():
    plan = schedule()
    steps = [
        (step, micro_batch)
        for step in range(plan.steps)
        for micro_batch in range(plan.micro_batches)
    ]
    streams = [[plan.draw(*place, rollbacks=n) for place in steps] for n in range(3)]
    assert [draw.bucket for draw in streams[2]] == [draw.bucket for draw in streams[0]]
    positions = [np.concatenate([draw.positions for draw in stream]) for stream in streams]
    assert len(np.unique(np.concatenate(positions))) == 3 * len(positions[0])
    ids = [plan.sample_ids(each).tolist() for each in positions]
    assert ids[0] != ids[1] != ids[2] != ids[0]


def test_an_order_that_is_not_sorted_is_the_same_for_any_piece_of_it():
    count = 2**20 + 7
    plan = schedule(num_samples=count, seed=5)
    positions = np.array([3, 511, 512, 1023, 70_000, count - 1, count, count + 513])
    found = plan.sample_ids(positions)
    first, second = (
        permuted(positions[chosen] % count, count, seed=5, epoch=epoch)
        for epoch, chosen in enumerate((slice(0, 6), slice(6, 8)))
    )
    assert found.tolist() == [*first, *second]
