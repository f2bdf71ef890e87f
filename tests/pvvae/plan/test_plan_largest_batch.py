"""The largest batch by few measurements, against trying every one."""

import pytest

from pvvae.plan.plan import BatchBytes


def straight(clips: int) -> int:
    return 1_000 + 30 * clips


def bent(clips: int) -> int:
    """What one moment needs is the most of few clips, what two others need that of many."""
    return max(5_000 + 2 * clips, 3_000 + 23 * clips, 100 * clips)


def spared(clips: int) -> int:
    """One clip alone needs no copies."""
    return straight(clips) - (500 if clips == 1 else 0)


ROOMS = [0, 520, 530, 1_030, 1_059, 1_060, 4_999, 5_002, 5_195, 5_200, 6_910, 9_999, 10_000, 99_950]


@pytest.mark.parametrize("near", [2, 5, 60])
@pytest.mark.parametrize("needed", [straight, bent, spared])
def test_it_fits_and_one_clip_more_does_not(needed, near):
    peaks = BatchBytes(needed)
    for room in reversed(ROOMS):
        largest = peaks.largest(room, near=near)
        assert needed(largest) <= room or largest == 0
        assert needed(largest + 1) > room


def test_on_a_straight_line_one_measurement_serves_all_smaller_batches():
    measured = []
    peaks = BatchBytes(lambda clips: measured.append(clips) or straight(clips))
    assert [peaks.largest(room, near=4) for room in (31_000, 16_000, 2_200)] == [1_000, 500, 40]
    assert sorted(measured) == [4, 5, 1_000]
