"""Storage that is away for a while changes no result, and is never the user's mistake."""

import errno
import os
import re
from contextlib import suppress

import pytest

from launchers import cli
from pvvae import engine, outages
from pvvae.data.shards.index import ShardIndex
from pvvae.outages import OUTAGE, OutageError
from pvvae.run import checkpoints
from pvvae.run.folder import checkpoint_folders
from stages import __main__ as stage_program
from tests.stages.cuts import metrics, results
from tests.stages.short import overrides, run_stage
from tests.support.network_disk import Outages
from tests.support.tiny import CONFIGS

pytestmark = pytest.mark.usefixtures("group")

SHORT = ("steps=4", "objective.weight_lpips=0", "discriminator=null")


@pytest.fixture(scope="module")
def undisturbed(shards, tmp_path_factory, group):
    runs = tmp_path_factory.mktemp("undisturbed")
    run_stage("image_pretrain", shards, runs, *SHORT)
    return runs / "image_pretrain"


def assert_same(run, undisturbed):
    assert results(run) == results(undisturbed)
    assert metrics(run) == metrics(undisturbed)
    assert not (run / "quarantine.jsonl").exists()


@pytest.mark.parametrize(("workers", "number"), [(0, errno.EIO), (1, errno.ESHUTDOWN)])
def test_a_run_that_meets_outages_in_reading_and_saving_ends_as_an_undisturbed_one(
    workers, number, shards, undisturbed, tmp_path, monkeypatch, capfd
):
    disk = Outages(monkeypatch)
    disk.number = number
    disk.first(
        3, lambda call, path: re.search(r"\.tar$|\.jsonl$|/checkpoints|\.mp4\.partial$", path)
    )
    run_stage("image_pretrain", shards, tmp_path, *SHORT, f"data.workers={workers}")
    disk.fails = lambda call, path: False
    assert_same(tmp_path / "image_pretrain", undisturbed)
    assert {"fsync", "replace", "mkdir", "open"} <= {call for call, _ in disk.met}
    assert f"train/00000.tar: {os.strerror(number)}; trying again" in capfd.readouterr().err


@pytest.mark.parametrize("fault", ["reading", "saving"])
def test_a_lasting_outage_ends_a_stage_with_its_own_status_and_the_same_command_continues(
    fault, shards, undisturbed, tmp_path, monkeypatch, capsys
):
    run = tmp_path / "image_pretrain"
    monkeypatch.setenv(outages.SECONDS_VARIABLE, "0")
    monkeypatch.setattr(engine, "stop", lambda: None)  # other tests need the group
    monkeypatch.setattr(stage_program, "keep_freed_memory", lambda: None)
    disk = Outages(monkeypatch)
    disk.fails = {
        "reading": lambda call, path: call == "FileIO" and (run / "samples").exists(),
        "saving": lambda call, path: call == "fsync" and "step_00000004" in path,
    }[fault]
    words = [*overrides("image_pretrain", shards, tmp_path, backbone="vit"), *SHORT]
    words = [str(CONFIGS / "tiny/vit/image_pretrain.yaml"), *words]
    assert stage_program.main(words) == OUTAGE
    assert "its storage is unavailable (Input/output error)" in capsys.readouterr().err
    disk.fails = lambda call, path: False
    assert stage_program.main(words) == 0
    assert_same(run, undisturbed)


@pytest.mark.parametrize("call", ["stat", "listdir", "open"])
def test_a_checkpoint_that_cannot_be_reached_is_not_passed_over(call, undisturbed, monkeypatch):
    folder = undisturbed / "checkpoints"
    last = checkpoint_folders(folder)[-1]
    disk = Outages(monkeypatch)
    disk.first(2, lambda asked, path: asked == call and path.startswith(str(folder)))
    assert checkpoints.newest(folder, warn=pytest.fail).folder == last
    assert disk.met
    monkeypatch.setenv(outages.SECONDS_VARIABLE, "0")
    disk.met.clear()
    with pytest.raises(OutageError):
        checkpoints.newest(folder, warn=pytest.fail)


def test_a_process_that_fails_does_not_wait_for_the_disk_of_its_checkpoint(tmp_path, monkeypatch):
    def write(folder):
        raise OSError(errno.EIO, "away")

    monkeypatch.setattr(checkpoints, "LAST_WAIT", 0)
    with suppress(KeyboardInterrupt), checkpoints.Writer(tmp_path, keep_last=1) as writer:
        writer.save(1, write=write, facts={})
        raise KeyboardInterrupt
    with pytest.raises(OutageError):
        writer.check()


def test_a_shard_that_cannot_be_reached_is_not_taken_for_cut(shards, monkeypatch):
    disk = Outages(monkeypatch)
    disk.first(2, lambda call, path: path.startswith(str(shards / "train/")) and "." in path[-6:])
    assert ShardIndex.open(shards / "train", cut=True).cut == ()
    assert any(path.endswith(".tar") for _, path in disk.met)


def test_a_file_that_only_seems_to_be_missing_is_no_mistake(tmp_path, monkeypatch, capsys):
    assert cli.main(["status", str(tmp_path / "runs")]) == 2
    Outages(monkeypatch).fails = lambda call, path: path.startswith(str(tmp_path))
    assert cli.main(["status", str(tmp_path / "runs")]) == OUTAGE
    assert f"{tmp_path}/runs: its storage is unavailable" in capsys.readouterr().err
