"""Micro-batches: the parts of a training step, and their assignment to processes.

A micro-batch belongs to a sequence-parallel group: to one process, or to as many as share each clip (``sequence_parallel``).
"""

from collections.abc import Callable
from typing import TypeVar, cast

from arch.interface import Shareable
from pvvae import distributed
from pvvae.distributed.collectives import alive
from pvvae.errors import ConfigError


def own_micro_batches(micro_batches: int, *, sp_size: int) -> range:
    """The batches of this process's sequence-parallel group in a step, by number, as ``Schedule.draw`` deals them.

    Each is a micro-batch, where those can be shared evenly.
    """
    mine, sp_groups = sp_group_and_count(sp_size)
    return range(mine, turns(micro_batches, sp_groups) * sp_groups, sp_groups)


def turns(micro_batches: int, sp_groups: int) -> int:
    """Batches that each sequence-parallel group passes through its networks in a step."""
    return -(-micro_batches // sp_groups)


def sp_group_and_count(sp_size: int) -> tuple[int, int]:
    """Which sequence-parallel group this process is in, and how many there are, of ``sp_size`` processes each."""
    return distributed.rank() // sp_size, distributed.world_size() // sp_size


def check_clips(clips: int, processes: int, *, key: str, sp_size: int) -> None:
    """Refuse more processes than could ever have a clip each.

    Args:
        clips: in a step, at most.
        processes: in all.
        key: the config's, that gives a step more clips.
        sp_size: processes that share a clip.

    Raises:
        ConfigError: naming the key.
    """
    sp_groups = check_sp_groups(processes, sp_size=sp_size)
    if sp_groups > clips:
        larger = next(n for n in _divisors(processes) if processes // n <= clips)
        raise ConfigError(
            f"{key}: a step has at most {clips} clips, too few for {processes} processes"
            f"{f' in groups of {sp_size}' if sp_size > 1 else ''}; use at most {clips * sp_size}, a larger "
            f"{key}, or sequence_parallel={larger} where the network can share a clip"
        )


def check_sp_groups(processes: int, *, sp_size: int) -> int:
    """Refuse processes that cannot be parted into sequence-parallel groups; how many sequence-parallel groups they are.

    Raises:
        ConfigError: naming ``sequence_parallel``.
    """
    if processes % sp_size:
        who = f"{processes} processes" if processes > 1 else "one process"
        raise ConfigError(
            f"sequence_parallel: {who} cannot be divided into groups of {sp_size}; "
            f"use {_either(_divisors(processes))}, or a multiple of {sp_size} processes"
        )
    return processes // sp_size


def check_sharing(network: Shareable, *, sp_size: int) -> None:
    """Refuse sequence-parallel groups that cannot compute the network's clips together.

    Raises:
        ConfigError: naming ``sequence_parallel``.
    """
    try:
        network.check_sharing(sp_size)
    except ValueError as error:
        raise ConfigError(f"sequence_parallel: {error}") from None


def _divisors(number: int) -> list[int]:
    return [n for n in range(1, number + 1) if number % n == 0]


def _either(numbers: list[int]) -> str:
    return " or ".join(map(str, numbers))


T = TypeVar("T")


def items_of_sp_group(count: int, *, sp_size: int) -> list[int]:
    """Which of 0 to ``count`` - 1 this process's sequence-parallel group works on in :func:`map_over_sp_groups`, in order.

    All sequence-parallel groups have equally many: the last one is repeated where they cannot be shared evenly.
    """
    mine, sp_groups = sp_group_and_count(sp_size)
    return [
        min(number, count - 1)
        for number in range(mine, -(-count // sp_groups) * sp_groups, sp_groups)
    ]


def map_over_sp_groups(count: int, work: Callable[[int], T], *, sp_size: int) -> list[T]:
    """``work(0)`` to ``work(count - 1)``, in this order, on every process; a collective call.

    Every process works equally often, some once more for nothing: ZeRO 3 gathers weights in step.

    Args:
        count: at least 1.
        work: done for each number by one sequence-parallel group, by all of its processes alike.
        sp_size: processes that share each piece.
    """
    mine, sp_groups = sp_group_and_count(sp_size)
    done: dict[int, T] = {}
    for turn, number in enumerate(items_of_sp_group(count, sp_size=sp_size)):
        found = work(number)
        alive()
        if turn * sp_groups + mine == number:
            done[number] = found
    whole: dict[int, T] = {}
    for part in distributed.gather_objects(done):
        whole |= cast(dict[int, T], part)
    return [whole[index] for index in range(count)]
