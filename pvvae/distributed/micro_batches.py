"""Slots: the parts of a training step, and their assignment to processes.

A slot belongs to a team: to one process, or to as many as share each clip (``sequence_parallel``).
"""

from collections.abc import Callable
from typing import TypeVar, cast

from arch.interface import Shareable
from pvvae import distributed
from pvvae.distributed.collectives import alive
from pvvae.errors import ConfigError


def process_slots(slots: int, *, team: int) -> range:
    """The batches of this process's team in a step, by number, as ``Schedule.draw`` deals them.

    Each is a slot, where those can be shared evenly.
    """
    mine, teams = teams_of(team)
    return range(mine, turns(slots, teams) * teams, teams)


def turns(slots: int, teams: int) -> int:
    """Batches that each team passes through its networks in a step."""
    return -(-slots // teams)


def teams_of(team: int) -> tuple[int, int]:
    """Which team this process is in, and how many there are, of ``team`` processes each."""
    return distributed.rank() // team, distributed.world_size() // team


def check_clips(clips: int, processes: int, *, key: str, team: int) -> None:
    """Refuse more processes than could ever have a clip each.

    Args:
        clips: in a step, at most.
        processes: in all.
        key: the config's, that gives a step more clips.
        team: processes that share a clip.

    Raises:
        ConfigError: naming the key.
    """
    teams = check_teams(processes, team=team)
    if teams > clips:
        larger = next(n for n in _divisors(processes) if processes // n <= clips)
        raise ConfigError(
            f"{key}: a step has at most {clips} clips, too few for {processes} processes"
            f"{f' in teams of {team}' if team > 1 else ''}; use at most {clips * team}, a larger "
            f"{key}, or sequence_parallel={larger} where the network can share a clip"
        )


def check_teams(processes: int, *, team: int) -> int:
    """Refuse processes that cannot be parted into teams; how many teams they are.

    Raises:
        ConfigError: naming ``sequence_parallel``.
    """
    if processes % team:
        who = f"{processes} processes" if processes > 1 else "one process"
        raise ConfigError(
            f"sequence_parallel: {who} cannot be parted into teams of {team}; "
            f"use {_either(_divisors(processes))}, or a multiple of {team} processes"
        )
    return processes // team


def check_sharing(network: Shareable, *, team: int) -> None:
    """Refuse teams that cannot compute the network's clips together.

    Raises:
        ConfigError: naming ``sequence_parallel``.
    """
    try:
        network.check_sharing(team)
    except ValueError as error:
        raise ConfigError(f"sequence_parallel: {error}") from None


def _divisors(number: int) -> list[int]:
    return [n for n in range(1, number + 1) if number % n == 0]


def _either(numbers: list[int]) -> str:
    return " or ".join(map(str, numbers))


T = TypeVar("T")


def numbers_of_team(count: int, *, team: int) -> list[int]:
    """Which of 0 to ``count`` - 1 this process's team works on in :func:`map_over_teams`, in order.

    All teams have equally many: the last one is repeated where they cannot be shared evenly.
    """
    mine, teams = teams_of(team)
    return [min(number, count - 1) for number in range(mine, -(-count // teams) * teams, teams)]


def map_over_teams(count: int, work: Callable[[int], T], *, team: int) -> list[T]:
    """``work(0)`` to ``work(count - 1)``, in this order, on every process; a collective call.

    Every process works equally often, some once more for nothing: ZeRO 3 gathers weights in step.

    Args:
        count: at least 1.
        work: done for each number by one team, by all of its processes alike.
        team: processes that share each piece.
    """
    mine, teams = teams_of(team)
    done: dict[int, T] = {}
    for turn, number in enumerate(numbers_of_team(count, team=team)):
        found = work(number)
        alive()
        if turn * teams + mine == number:
            done[number] = found
    whole: dict[int, T] = {}
    for part in distributed.gather_objects(done):
        whole |= cast(dict[int, T], part)
    return [whole[index] for index in range(count)]
