"""What a user sees of stages that fail, or are stopped, in several processes."""

import os
import re
import resource
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from launchers import cli
from launchers.jobs.local import explain, module_command, run_command, stage_command
from pvvae.data.shards.index import ShardIndex
from pvvae.run import checkpoints
from pvvae.run.folder import read_metrics
from pvvae.run.processes import lock_folder

ROOT = Path(cli.__file__).resolve().parents[1]
PROGRESS = re.compile(r"\d+/\d+ \[.*\]|^step \d+ of \d+, ")


def only_line(error: str) -> str:
    """What was said beside bars and lines of progress."""
    lines = [line for line in error.replace("\r", "\n").splitlines() if line.strip()]
    said = [line for line in lines if not PROGRESS.search(line.strip())]
    assert len(said) == 1, error
    return said[0]


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    """A file system of its own with 300 KiB."""
    folder = tmp_path / "disk"
    folder.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=300k", "tmpfs", folder], check=True)
    yield folder
    subprocess.run(["umount", "--lazy", folder], check=True)


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("visible", "with_hostfile"),
    [("2,3", False), ("GPU-8f6a1c2e,GPU-0b1d7c55", False), ("MIG-4a5b,MIG-6c7d", True)],
)
def test_processes_see_the_gpus_that_the_command_was_given(
    visible: str, with_hostfile: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", visible)
    hostfile = tmp_path / "hosts" if with_hostfile else None
    (tmp_path / "hosts").write_text("localhost slots=2\n")
    words = [str(tmp_path / "seen")]
    command = module_command("tests.launchers.seen", words, processes=2, hostfile=hostfile)
    assert run_command(command, hostfile=hostfile) == 0
    seen = [(tmp_path / f"seen{rank}").read_text() for rank in (0, 1)]
    assert seen == [visible, visible]


PDSH = """#!/bin/sh
shift 5
exec sh -c "$(printf %s "$*" | sed 's/%n/0/;s/%%/%/g')"
"""
"""What pdsh and ssh do with a command for one machine."""


@pytest.mark.matrix
def test_a_process_on_another_machine_gets_the_words_that_were_given(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, script in (("ssh", "#!/bin/sh\necho 127.0.0.1\n"), ("pdsh", PDSH)):
        program = tmp_path / name
        program.write_text(script)
        program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "3")
    hostfile = tmp_path / "hosts"
    hostfile.write_text("192.0.2.1 slots=1\n")
    given = [
        'run="2026"',
        "sizes=[1, 2]",
        "from=s3://a/$b?c&d",
        'name="a \\"$HOME\\" 5%n"',
        "x=5%n",
    ]
    words = [str(tmp_path / "seen"), *given]
    command = module_command("tests.launchers.seen", words, processes=1, hostfile=hostfile)
    assert run_command(command, hostfile=hostfile) == 0
    assert (tmp_path / "seen0").read_text().splitlines() == ["3", *given]


@pytest.mark.matrix
@pytest.mark.parametrize("processes", [1, 2])
def test_a_full_disk_while_saving_leaves_the_checkpoint_before(
    processes: int, config: Path, small_disk: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    words = [f"run={small_disk / 'run'}", "backbone.latent_channels=512", "steps=9"]
    words += ["data.held_out=null"]  # whose clips would fill the disk before any checkpoint does
    words += ["loop.keep_last=9", "--processes", str(processes)]
    assert cli.main(["train", str(config), *words]) == 2
    line = only_line(capfd.readouterr().err)
    # Which file of the checkpoint no longer fits depends on the sizes of all others.
    assert line.startswith(f"pvvae: {small_disk}/run/checkpoints")
    assert ": the disk is full; " in line
    names = sorted(path.name for path in (small_disk / "run/checkpoints").iterdir())
    newest = checkpoints.newest(small_disk / "run/checkpoints", warn=pytest.fail)
    assert newest is not None
    assert newest.folder.name == names[-1]
    assert names == [f"step_{step:08d}" for step in range(1, newest.step + 1)]


@pytest.mark.matrix
def test_a_run_that_may_write_no_more_goes_on_when_it_may(
    config: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    words = ["backbone.latent_channels=512", "steps=9", "loop.keep_last=9", "--processes", "2"]
    words.insert(0, "data.held_out=null")  # the baseline would be the first file too large
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    # More than a file of a checkpoint (38 KB), less than nine lines with 512 numbers each.
    resource.setrlimit(resource.RLIMIT_FSIZE, (85_000, limits[1]))
    try:
        assert cli.main(["train", str(config), *words]) == 2
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    run = tmp_path / "run"
    assert only_line(capfd.readouterr().err) == (
        f"pvvae: {run}/metrics.jsonl: cannot be written (File too large); nothing already saved "
        "is lost. See to that and give the same command again"
    )
    saved = checkpoints.newest(run / "checkpoints", warn=pytest.fail)
    assert saved is not None
    assert cli.main(["train", str(config), *words]) == 0
    assert f"{run}: going on from step {saved.step}" in capfd.readouterr().err
    steps = [line["step"] for line in read_metrics(run, "train")]
    assert steps == list(range(1, 10))


@pytest.mark.matrix
def test_a_run_that_another_command_is_writing(
    config: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    with lock_folder(tmp_path / "run"):
        assert cli.main(["train", str(config), "--processes", "2"]) == 2
    line = only_line(capfd.readouterr().err)
    run = tmp_path / "run"
    assert line == (
        f"pvvae: {run}: another process is writing this run; wait for it, or stop it first "
        "(`pvvae status` shows how far it is)"
    )
    assert [path.name for path in run.iterdir()] == [".lock"]


@pytest.mark.matrix
def test_a_damaged_shard_that_one_of_two_processes_reads(
    config: Path, packed: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    bad = tmp_path / "bad"
    shutil.copytree(packed, bad)
    index = ShardIndex.open(bad)
    sample = index.sample(3)
    shard = bad / index.shards[sample.shard].name
    content = bytearray(shard.read_bytes())
    content[sample.offset : sample.offset + 9] = b"not numpy"
    shard.write_bytes(content)
    words = [f"data.train={bad}", "data.held_out=null", "steps=4", "--processes", "2"]
    assert cli.main(["train", str(config), *words]) == 0
    line = only_line(capfd.readouterr().err.partition("Finished: 4 steps")[0])
    others = "left out, and another clip takes its place"
    assert f"{others}: {shard}: {sample.key}: damaged since it was packed" in line


@pytest.mark.parametrize(
    ("status", "what"),
    [
        (1, "a process ended with status 1, see above"),
        (137, "a process was ended by signal 9, most often for want of memory"),
        (139, "a process was ended by signal 11"),
        (130, "interrupted"),
        (70, "the launcher ended early, without saying why"),
    ],
)
def test_a_stage_that_ends_badly_gets_one_line(
    status: int, what: str, capsys: pytest.CaptureFixture[str]
) -> None:
    explain(status, Path("runs/mine"))
    said = capsys.readouterr().err.strip()
    assert said == f"pvvae: runs/mine: {what}; run the same command again to continue"


@pytest.mark.parametrize("status", [0, 2])
def test_a_stage_that_has_said_its_line_gets_no_other(
    status: int, capsys: pytest.CaptureFixture[str]
) -> None:
    explain(status, Path("runs/mine"))
    assert capsys.readouterr().err == ""


def test_the_launcher_is_found_wherever_its_script_lies() -> None:
    command = stage_command(Path("a.yaml"), [], processes=2)
    assert command[:3] == [sys.executable, "-m", "deepspeed.launcher.runner"]


def test_a_hostfile_takes_the_place_of_a_number_of_processes(tmp_path: Path) -> None:
    hosts = tmp_path / "hosts"
    hosts.write_text("192.0.2.1 slots=4\n")  # an address that is no machine's
    command = stage_command(Path("a.yaml"), ["x='1'"], processes=2, hostfile=hosts)
    assert command[3:6] == ["--hostfile", str(hosts), "--force_multi"]
    assert command[-3:] == ["stages", "a.yaml", shlex.quote("x='1'")]
    hosts.write_text("localhost slots=4\n")
    command = stage_command(Path("a.yaml"), ["x='1'"], processes=2, hostfile=hosts)
    assert command[3:5] == ["--num_accelerators", "4"]
    assert command[-3:] == ["stages", "a.yaml", "x='1'"]
