"""Each micro-batch goes to exactly one sequence-parallel group."""

import pytest
import torch

from arch.interface import Shareable
from pvvae import distributed
from pvvae.distributed.collectives import divide_by_sp_size
from pvvae.distributed.micro_batches import (
    accumulation_steps,
    check_clips,
    check_sharing,
    map_over_sp_groups,
    own_micro_batches,
    sp_group_and_count,
)
from pvvae.errors import ConfigError


def test_alone_everything_is_done_once_in_order():
    asked = []
    assert map_over_sp_groups(3, lambda i: asked.append(i) or 10 * i, sp_size=1) == [0, 10, 20]
    assert asked == [0, 1, 2]


@pytest.mark.parametrize(("rank", "asked", "own"), [(0, [0, 2], {0, 2}), (1, [1, 2], {1})])
def test_every_process_works_equally_often_and_gives_what_is_its_own(rank, asked, own, monkeypatch):
    parts = [{0: 0, 2: 20}, {1: 10}]

    def gathered(mine: dict[int, int]) -> list[object]:
        assert mine.keys() == own
        parts[rank] = mine
        return parts

    monkeypatch.setattr(distributed, "rank", lambda: rank)
    monkeypatch.setattr(distributed, "world_size", lambda: 2)
    monkeypatch.setattr(distributed, "gather_objects", gathered)
    worked = []
    assert map_over_sp_groups(3, lambda i: worked.append(i) or 10 * i, sp_size=1) == [0, 10, 20]
    assert worked == asked


@pytest.mark.parametrize("sp_size", [1, 2, 4])
def test_every_sp_group_has_its_own_micro_batches_and_all_of_an_sp_group_the_same(
    sp_size, monkeypatch
):
    monkeypatch.setattr(distributed, "world_size", lambda: 4)
    found = []
    for rank in range(4):
        monkeypatch.setattr(distributed, "rank", lambda rank=rank: rank)
        assert sp_group_and_count(sp_size) == (rank // sp_size, 4 // sp_size)
        found.append(list(own_micro_batches(8, sp_size=sp_size)))
    assert all(found[rank] == found[rank // sp_size * sp_size] for rank in range(4))
    assert sorted(
        micro_batch for micro_batches in found[::sp_size] for micro_batch in micro_batches
    ) == list(range(8))


@pytest.mark.parametrize(
    ("micro_batches", "processes", "each"),
    [(16, 24, 1), (16, 128, 1), (16, 12, 2), (8, 3, 3), (8, 4, 2)],
)
def test_every_process_has_as_many_batches_however_many_there_are(
    micro_batches, processes, each, monkeypatch
):
    monkeypatch.setattr(distributed, "world_size", lambda: processes)
    found = []
    for rank in range(processes):
        monkeypatch.setattr(distributed, "rank", lambda rank=rank: rank)
        found.append(own_micro_batches(micro_batches, sp_size=1))
    assert {len(mine) for mine in found} == {accumulation_steps(micro_batches, processes)} == {each}
    assert sorted(batch for mine in found for batch in mine) == list(range(each * processes))


@pytest.mark.parametrize(("processes", "sp_size"), [(64, 1), (24, 1), (128, 2), (96, 8)])
def test_no_more_processes_than_clips(processes, sp_size):
    check_clips(64, processes, key="data.slots", sp_size=sp_size)


@pytest.mark.parametrize(
    ("clips", "processes", "sp_size", "line"),
    [
        (
            64,
            6,
            4,
            "sequence_parallel: 6 processes cannot be divided into groups of 4; "
            "use 1 or 2 or 3 or 6, or a multiple of 4 processes",
        ),
        (
            64,
            1,
            2,
            "sequence_parallel: one process cannot be divided into groups of 2; "
            "use 1, or a multiple of 2 processes",
        ),
        (
            64,
            96,
            1,
            "slots: a step has at most 64 clips, too few for 96 processes; use at most 64, a "
            "larger slots, or sequence_parallel=2 where the network can share a clip",
        ),
        (
            2,
            12,
            2,
            "slots: a step has at most 2 clips, too few for 12 processes in groups of 2; use at "
            "most 4, a larger slots, or sequence_parallel=6 where the network can share a clip",
        ),
    ],
)
def test_what_cannot_be_shared_out(clips, processes, sp_size, line):
    with pytest.raises(ConfigError) as error:
        check_clips(clips, processes, key="slots", sp_size=sp_size)
    assert str(error.value) == line


def test_a_network_that_cannot_share_its_clips():
    check_sharing(Shareable(), sp_size=1)
    with pytest.raises(ConfigError, match=r"^sequence_parallel: Shareable cannot share a clip"):
        check_sharing(Shareable(), sp_size=2)


def test_a_sum_over_an_sp_group_counts_its_values_once():
    values = {"mse": torch.tensor(3.0), "clips": torch.tensor(2.0)}
    parts = divide_by_sp_size(values, sp_size=4)
    assert {name: float(4 * part) for name, part in parts.items()} == {"mse": 3.0, "clips": 2.0}
