"""Micro-batches: the parts of a training step, and their assignment to processes.

Each micro-batch is computed by one sequence-parallel group: consecutive processes that split the
tokens of every clip. ``sp_size`` is the number of processes in a sequence-parallel group (the
config's ``sequence_parallel``), and ``sp_groups`` is the number of groups. By default ``sp_size``
is 1, and every process is a group of its own.
"""

from collections.abc import Callable
from typing import cast

from arch.interface import Shareable
from pvvae import distributed
from pvvae.distributed.collectives import alive
from pvvae.errors import ConfigError, said_of


def own_micro_batches(micro_batches: int, *, sp_size: int) -> range:
    """Indices, for ``Schedule.draw``, of the micro-batches of this process's group in a step.

    If the groups cannot share ``micro_batches`` evenly, the schedule divides the step's clips into
    more and smaller ones, so an index may exceed the configured number.
    """
    sp_group, sp_groups = sp_group_and_count(sp_size)
    return range(sp_group, accumulation_steps(micro_batches, sp_groups) * sp_groups, sp_groups)


def accumulation_steps(micro_batches: int, sp_groups: int) -> int:
    """The number of gradient accumulation steps: micro-batches per group, rounded up."""
    return -(-micro_batches // sp_groups)


def sp_group_and_count(sp_size: int) -> tuple[int, int]:
    """The index of this process's sequence-parallel group, and the number of groups."""
    return distributed.rank() // sp_size, distributed.world_size() // sp_size


def check_clips(clips: int, processes: int, *, key: str, sp_size: int) -> None:
    """Check that a step can have at least one clip for each sequence-parallel group.

    Args:
        clips: the largest number of clips in a step.
        processes: the number of processes in the run.
        key: the config key that increases ``clips``, for the message.

    Raises:
        ConfigError: naming the key.
    """
    sp_groups = check_sp_groups(processes, sp_size=sp_size)
    if sp_groups > clips:
        larger = next(n for n in _divisors(processes) if processes // n <= clips)
        raise ConfigError(
            f"{key}: a step has at most {clips} clips, too few for {processes} processes"
            f"{f' in groups of {sp_size}' if sp_size > 1 else ''}; use at most {clips * sp_size}, "
            f"a larger {key}, or sequence_parallel={larger} where the network can share a clip"
        )


def check_sp_groups(processes: int, *, sp_size: int) -> int:
    """Check that the processes divide into whole groups, and return the number of groups.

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
    """Check that the network supports sequence parallelism over ``sp_size`` processes.

    Raises:
        ConfigError: naming ``sequence_parallel``.
    """
    with said_of("sequence_parallel"):
        network.check_sharing(sp_size)


def _divisors(number: int) -> list[int]:
    return [n for n in range(1, number + 1) if number % n == 0]


def _either(numbers: list[int]) -> str:
    return " or ".join(map(str, numbers))


def items_of_sp_group(count: int, *, sp_size: int) -> list[int]:
    """The indices below ``count`` that :func:`map_over_sp_groups` gives to this group, in order.

    All groups get equally many. If ``count`` does not divide evenly, the last index is repeated.
    """
    sp_group, sp_groups = sp_group_and_count(sp_size)
    return [
        min(number, count - 1)
        for number in range(sp_group, -(-count // sp_groups) * sp_groups, sp_groups)
    ]


def map_over_sp_groups[T](count: int, work: Callable[[int], T], *, sp_size: int) -> list[T]:
    """Compute ``[work(0), ..., work(count - 1)]`` and return it everywhere; a collective call.

    ``count`` must be at least 1. Each index goes to one group, all of whose processes call ``work``
    with it. ZeRO 3 needs equally many forward passes on all processes to gather weights, so a group
    that has run out of indices repeats the last one.
    """
    sp_group, sp_groups = sp_group_and_count(sp_size)
    own_results: dict[int, T] = {}
    for position, number in enumerate(items_of_sp_group(count, sp_size=sp_size)):
        result = work(number)
        alive()
        if position * sp_groups + sp_group == number:  # not a repetition
            own_results[number] = result
    results: dict[int, T] = {}
    for part in distributed.gather_objects(own_results):
        results |= cast(dict[int, T], part)
    return [results[index] for index in range(count)]
