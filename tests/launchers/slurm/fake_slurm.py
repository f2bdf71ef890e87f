"""Programs that stand in for Slurm's, and note what they are given."""

import json
import os
import shlex
from pathlib import Path

import pytest

from launchers.slurm.submission import revive

PROGRAMS = {
    "sbatch": """\
[ -e needs_gpu ] && [[ $* != *--gpus-per-node* ]] && { echo 'error: QOSMinGRES' >&2; exit 1; }
job=$(($(ls calls | wc -l) + 1)); printf '%s\\0' "$@" > calls/$job; touch queue/$job; echo $job""",
    "squeue": "ls queue | sed 's/$/|PENDING|None/'",
    "scancel": "rm queue/$1",
    "scontrol": "cat ended/$3",
    "sacct": "cat accounted/${@: -1:1}",
}


class FakeSlurm:
    def __init__(self, folder):
        self.folder = folder

    def words(self, job):
        return (self.folder / "calls" / str(job)).read_text().split("\0")[:-1]

    def option(self, job, name):
        found = [word for word in self.words(job) if word.startswith(f"--{name}=")]
        return found[-1].partition("=")[2] if found else None

    @property
    def count(self):
        return len(os.listdir(self.folder / "calls"))

    def end(self, job, state, code="0:0"):
        (self.folder / "queue" / str(job)).unlink()
        said = f"JobId={job}\n   JobState={state} Reason=None\n   Requeue=1 ExitCode={code}\n"
        (self.folder / "ended" / str(job)).write_text(said)

    def start_guard(self):
        guard = json.loads(Path("runs/slurm/guard.json").read_text())["job"]
        (self.folder / "queue" / guard).unlink()
        revive(Path(shlex.split(self.option(guard, "wrap"))[-1]))


@pytest.fixture
def fake(tmp_path, monkeypatch):
    folder = tmp_path / "slurm"
    for name in ("bin", "calls", "queue", "ended", "accounted"):
        (folder / name).mkdir(parents=True)
    for name, body in PROGRAMS.items():
        (folder / "bin" / name).write_text(f"#!/bin/bash\ncd {folder}\n{body}\n")
        (folder / "bin" / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(folder / "bin"), prepend=os.pathsep)
    monkeypatch.chdir(tmp_path)
    return FakeSlurm(folder)
