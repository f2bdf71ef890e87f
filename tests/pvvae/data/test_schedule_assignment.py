"""All sequence-parallel groups get equally many batches, and the costliest is minimal."""

import pytest

from pvvae.data.schedule import GroupBatch, MicroBatchSize, assign_batches

LARGE, SMALL = (
    MicroBatchSize(bucket=0, clips=1, pixels=4),
    MicroBatchSize(bucket=1, clips=4, pixels=1),
)
"""They cost the same."""
BOTH = (LARGE, SMALL) * 8


def costs(micro_batches: tuple[MicroBatchSize, ...], sp_groups: int) -> list[int]:
    """What each sequence-parallel group has to do."""
    batches = assign_batches(micro_batches, sp_groups=sp_groups, mixed=True)
    return [sum(batch.cost for batch in batches[first::sp_groups]) for first in range(sp_groups)]


def sizes(batches: tuple[GroupBatch, ...]) -> list[tuple[int, int]]:
    return [(batch.bucket, len(batch.places)) for batch in batches]


@pytest.mark.parametrize("sp_groups", [1, 16])
def test_micro_batches_of_one_sp_group_or_of_an_sp_group_each_stay_as_they_are(
    sp_groups: int,
) -> None:
    assert sizes(assign_batches(BOTH, sp_groups=sp_groups, mixed=True)) == [(0, 1), (1, 4)] * 8


@pytest.mark.parametrize("sp_groups", [1, 2, 4, 8])
def test_micro_batches_of_one_shape_stay_in_their_order(sp_groups: int) -> None:
    batches = assign_batches((SMALL,) * 8, sp_groups=sp_groups, mixed=True)
    assert [batch.first for batch in batches] == list(range(0, 32, 4))


@pytest.mark.parametrize("sp_groups", [2, 4, 8])
def test_all_sp_groups_have_clips_of_one_size_at_a_time(sp_groups: int) -> None:
    """They wait for each other after each batch, and equal pixels are not equal work."""
    assert (
        sizes(assign_batches(BOTH, sp_groups=sp_groups, mixed=True)) == [(0, 1)] * 8 + [(1, 4)] * 8
    )


@pytest.mark.parametrize(
    ("micro_batches", "sp_groups", "most"),
    [
        ((SMALL,) * 8, 9, 4),  # 32 clips: four each, and fewer for the last
        ((SMALL,) * 8, 11, 3),
        ((SMALL,) * 8, 32, 1),
        (BOTH, 24, 4),  # a clip cannot be cut
        (BOTH, 12, 6),  # eight sequence-parallel groups have a large clip and two small ones
    ],
)
def test_the_busiest_sp_group_has_as_little_to_do_as_can_be(
    micro_batches: tuple[MicroBatchSize, ...], sp_groups: int, most: int
) -> None:
    assert max(costs(micro_batches, sp_groups)) == most


@pytest.mark.parametrize("micro_batches", [BOTH, (SMALL,) * 16, (LARGE,) * 16])
def test_more_sp_groups_are_never_slower(micro_batches: tuple[MicroBatchSize, ...]) -> None:
    busiest = [max(costs(micro_batches, sp_groups)) for sp_groups in range(1, 70)]
    assert busiest == sorted(busiest, reverse=True)


def test_an_sp_group_without_a_clip_of_its_own_gets_a_copy_of_the_cheapest() -> None:
    batches = assign_batches(BOTH, sp_groups=64, mixed=True)
    copies = tuple(batch for batch in batches if not batch.counted)
    assert sizes(copies) == [(1, 1)] * (64 - 8 - 32)
