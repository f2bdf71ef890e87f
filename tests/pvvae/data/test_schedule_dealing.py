"""Any number of teams gets equally many batches, and the costliest are as small as can be."""

import pytest

from pvvae.data.schedule import Hand, SlotSize, deal

LARGE, SMALL = SlotSize(bucket=0, clips=1, pixels=4), SlotSize(bucket=1, clips=4, pixels=1)
"""They cost the same."""
BOTH = (LARGE, SMALL) * 8


def costs(slots: tuple[SlotSize, ...], teams: int) -> list[int]:
    """What each team has to do."""
    hands = deal(slots, teams=teams, mixed=True)
    return [sum(hand.cost for hand in hands[team::teams]) for team in range(teams)]


def sizes(hands: tuple[Hand, ...]) -> list[tuple[int, int]]:
    return [(hand.bucket, len(hand.places)) for hand in hands]


@pytest.mark.parametrize("teams", [1, 16])
def test_slots_of_one_team_or_of_a_team_each_stay_as_they_are(teams: int) -> None:
    assert sizes(deal(BOTH, teams=teams, mixed=True)) == [(0, 1), (1, 4)] * 8


@pytest.mark.parametrize("teams", [1, 2, 4, 8])
def test_slots_of_one_shape_stay_in_their_order(teams: int) -> None:
    hands = deal((SMALL,) * 8, teams=teams, mixed=True)
    assert [hand.first for hand in hands] == list(range(0, 32, 4))


@pytest.mark.parametrize("teams", [2, 4, 8])
def test_all_teams_have_clips_of_one_size_at_a_time(teams: int) -> None:
    """They wait for each other after each batch, and equal pixels are not equal work."""
    assert sizes(deal(BOTH, teams=teams, mixed=True)) == [(0, 1)] * 8 + [(1, 4)] * 8


@pytest.mark.parametrize(
    ("slots", "teams", "most"),
    [
        ((SMALL,) * 8, 9, 4),  # 32 clips: four each, and fewer for the last
        ((SMALL,) * 8, 11, 3),
        ((SMALL,) * 8, 32, 1),
        (BOTH, 24, 4),  # a clip cannot be cut
        (BOTH, 12, 6),  # eight teams have a large clip and two small ones
    ],
)
def test_the_busiest_team_has_as_little_to_do_as_can_be(
    slots: tuple[SlotSize, ...], teams: int, most: int
) -> None:
    assert max(costs(slots, teams)) == most


@pytest.mark.parametrize("slots", [BOTH, (SMALL,) * 16, (LARGE,) * 16])
def test_more_teams_are_never_slower(slots: tuple[SlotSize, ...]) -> None:
    busiest = [max(costs(slots, teams)) for teams in range(1, 70)]
    assert busiest == sorted(busiest, reverse=True)


def test_a_team_without_a_clip_of_its_own_gets_a_copy_of_the_cheapest() -> None:
    hands = deal(BOTH, teams=64, mixed=True)
    copies = tuple(hand for hand in hands if not hand.counted)
    assert sizes(copies) == [(1, 1)] * (64 - 8 - 32)
