"""Cached latents of which some files are damaged."""

import json
import os
import threading

import pytest
import torch

from pvvae.data import loader
from pvvae.data.latents import batches as batches_module
from pvvae.data.latents import shards as shards_module
from pvvae.data.latents.batches import CachedLatents, Demand
from pvvae.data.latents.shards import channel_statistics, shard_path, write_shard, write_statistics
from pvvae.data.loader import Patience
from pvvae.errors import ConfigError

SHARDS, EACH, STEPS = 6, 4, 9


@pytest.fixture
def run(tmp_path):
    """Latents whose values are their numbers, ``EACH`` in a shard."""
    for side in ("train", "held_out"):
        for shard in range(SHARDS):
            numbers = torch.arange(shard * EACH, (shard + 1) * EACH)
            mean = numbers[:, None, None, None, None].expand(-1, 2, 1, 2, 2).float()
            path = shard_path(tmp_path / side, shard)
            write_shard(path, mean=mean, logvar=mean * 0, labels=numbers % 2)
        folder = tmp_path / side
        write_statistics(folder, channel_statistics(folder), classes=("a", "b"))
    return tmp_path


def cut(run, side, *shards):
    for shard in shards:
        path = shard_path(run / side, shard)
        path.write_bytes(path.read_bytes()[:-1])


def source(run) -> CachedLatents:
    demand = Demand(batch=5, micro_batches=2, steps=STEPS, seed=0, validated=10, sp_size=1)
    return CachedLatents(run, demand)


def learned(latents, start=0, micro_batches=(0, 1)) -> dict[int, int]:
    """Number of the latent at each place."""
    found = {}
    for batch in latents.iterate(start, micro_batches):
        numbers = batch.posterior.mean[:, 0, 0, 0, 0].int()
        assert torch.equal(batch.labels, numbers % 2)
        found |= dict(zip(batch.positions.tolist(), numbers.tolist(), strict=True))
    return found


def test_others_stand_in_for_latents_of_a_damaged_shard_wherever_a_run_is_cut(run, tmp_path):
    whole = learned(source(run))
    cut(run, "train", 3)
    latents = source(run)
    found = learned(latents)
    lost = [place for place, number in whole.items() if number // EACH == 3]
    assert lost and all(found[place] // EACH != 3 for place in lost)
    assert all(found[place] == whole[place] for place in whole.keys() - lost)
    for start, micro_batches in (
        (4, (0, 1)),
        (0, (1,)),
    ):  # of a run that goes on, and of two processes
        part = learned(source(run), start, micro_batches)
        assert part.items() <= found.items() and len(part) < len(found)
    assert latents.quarantine.settle(tmp_path, STEPS, share=0.0) == len(lost)
    (line,) = map(json.loads, (tmp_path / "quarantine.jsonl").read_text().splitlines())
    assert (line["shard"], line["position"]) == ("00003.safetensors", lost[0])
    assert line["instead"] == f"latent {found[lost[0]]}"


def test_a_batch_that_is_only_read_ahead_is_not_in_the_quarantine(run, tmp_path):
    cut(run, "train", 0, 1, 2, 3)
    latents = source(run)
    batches = latents.iterate(0, (0, 1))
    first = next(batches)
    numbers = latents.schedule.sample_ids(first.positions) // EACH
    assert latents.quarantine.settle(tmp_path, 1, share=1.0) == (numbers < 4).sum() > 0


def test_a_run_ends_where_more_than_a_share_of_the_shards_is_damaged_or_missing(run, tmp_path):
    cut(run, "train", 3, 4)
    latents = source(run)
    latents.quarantine.restart(share=0.2)
    learned(latents)
    with pytest.raises(ConfigError, match=r"names 2 of 6 shards of latents .* more than 1; "):
        latents.quarantine.settle(tmp_path, STEPS, share=0.2)
    for shard in (3, 4):
        shard_path(run / "train", shard).unlink()
    with pytest.raises(ConfigError, match="2 of 6 shards of latents are missing or cut"):
        source(run).quarantine.restart(share=0.2)


def test_damaged_held_out_latents_are_left_out_of_what_is_measured(run, capsys):
    cut(run, "held_out", 1)
    latents = source(run)
    assert latents.held_out == 6
    found = [int(latents.held_out_mean(i)[0, 0, 0, 0]) for i in range(6)]
    assert found == [0, 1, 2, 3, 8, 9]
    assert capsys.readouterr().err.count("left out of what is measured") == 4


@pytest.mark.parametrize("tiny", [batches_module.TINY, 0], ids=["one thread", "several"])
def test_a_shard_that_hangs_is_named_and_its_latents_come_all_the_same(tiny, run, monkeypatch):
    monkeypatch.setattr(batches_module, "TINY", tiny)
    first = threading.Lock()
    whole = learned(source(run))
    latents, path = source(run), shard_path(run / "train", 3)
    stored, said = path.rename(run / "stored"), []
    os.mkfifo(path)  # whoever opens it waits

    def say(text):
        if str(path) in text and first.acquire(blocking=False):
            said.append(text)
            with path.open("wb"):  # lets them go on
                stored.rename(path)

    monkeypatch.setattr(loader, "OWN", Patience(named=0.01))
    monkeypatch.setattr(loader, "say_here", say)
    assert learned(latents) == whole
    assert said[0].startswith(f"waiting for data: {path} is being read for ")


@pytest.mark.parametrize(("tiny", "threads"), [(batches_module.TINY, 1), (0, 4)])
def test_all_but_tiny_latents_are_read_by_several_threads_at_once_in_the_same_order(
    tiny, threads, run, monkeypatch
):
    cut(run, "train", 3)
    alone = learned(source(run))
    together, seen, copied = threading.Barrier(threads), set(), batches_module._copied

    def copied_together(stored):
        if threading.get_ident() not in seen:
            seen.add(threading.get_ident())
            together.wait(timeout=60)
        return copied(stored)

    monkeypatch.setattr(batches_module.distributed, "device", lambda: torch.device("cpu"))
    monkeypatch.setattr(batches_module, "TINY", tiny)
    monkeypatch.setattr(batches_module, "_copied", copied_together)
    monkeypatch.setattr(shards_module, "KEPT_OPEN", 1)
    assert list(learned(source(run)).items()) == list(alone.items())
    assert len(seen) == threads
