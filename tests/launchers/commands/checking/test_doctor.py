"""``pvvae doctor`` on this machine, and on one that is broken on purpose."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from launchers.cli import main
from pvvae.metrics.weight_catalog import LPIPS_ALEX
from tests.launchers.terminal import at_terminal
from tests.support.processes import ROOT


def _json(
    capsys: pytest.CaptureFixture[str], *words: str
) -> tuple[int, dict[str, dict[str, object]]]:
    status = main(["doctor", "--json", *words])
    return status, {each["name"]: each for each in json.loads(capsys.readouterr().out)}


def test_every_side_of_the_machine_has_a_line(capsys, tmp_path: Path):
    status, found = _json(capsys, "--run", str(tmp_path))
    sides = {"python", "versions", "cores", "shared memory", "open files", "memory", "run folder"}
    sides |= {"file locks", "rename", "clock", "write rate", "disk", "driver", "attention: sdpa"}
    assert found.keys() >= sides
    assert status == int(any(each["right"] is False for each in found.values()))


def test_what_is_wrong_is_named_and_the_status_says_it(capsys, monkeypatch, tmp_path: Path):
    monkeypatch.setenv("SLURM_CPUS_PER_TASK", "1")
    assert main(["doctor", "--run", str(tmp_path), "--processes", "2"]) == 1
    lines = capsys.readouterr().out.splitlines()
    (cores,) = [each for each in lines if each.startswith("WRONG cores")]
    assert " 1 visible to this process " in cores


def test_at_a_terminal_a_line_is_as_wide_as_that_and_its_mark_has_a_colour(monkeypatch, tmp_path):
    monkeypatch.setenv("SLURM_CPUS_PER_TASK", "1")
    terminal = at_terminal(monkeypatch, columns=80)
    assert main(["doctor", "--run", str(tmp_path), "--processes", "2"]) == 1
    shown = terminal.getvalue()
    assert "\n\x1b[31mWRONG\x1b[0m cores" in shown
    assert "\x1b[32mok\x1b[0m    python" in shown
    rows = re.sub(r"\x1b\[\d*m", "", shown).splitlines()
    assert all(len(row) <= 80 or " " not in row.strip() for row in rows)


BROKEN = """
mount -t tmpfs -o size=1M none /dev/shm
mount -t tmpfs -o ro none "$RUNS"
mount --bind "$OTHER" "$WEIGHTS"
exec "$0" -c "$ONE_CORE" doctor --json --run "$RUNS/mine" --processes 2
"""
ONE_CORE = """
import os, sys
os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
from launchers.cli import main
sys.exit(main(sys.argv[1:]))
"""


@pytest.mark.matrix
def test_a_machine_that_is_really_broken_has_a_line_for_each_fault(tmp_path: Path):
    """Mounts of this process alone: Linux lets every user make them in a namespace of its own."""
    (tmp_path / "flash_attn").mkdir()
    (tmp_path / "flash_attn/__init__.py").write_text("raise ImportError('undefined symbol: _ZN3')")
    (tmp_path / "runs").mkdir()
    (tmp_path / "other").write_text("weights of something else")
    paths = {
        "RUNS": str(tmp_path / "runs"),
        "OTHER": str(tmp_path / "other"),
        "WEIGHTS": str(LPIPS_ALEX.find()),
        "ONE_CORE": ONE_CORE,
        "PYTHONPATH": str(tmp_path),
    }
    done = subprocess.run(
        ["unshare", "--mount", "--map-root-user", "sh", "-ec", BROKEN, sys.executable],
        cwd=ROOT,
        env={k: v for k, v in os.environ.items() if not k.startswith("SLURM_")} | paths,
        capture_output=True,
        text=True,
    )
    assert done.returncode == 1, done.stderr
    found = {each["name"]: each for each in json.loads(done.stdout)}
    for name, why in {
        "cores": "1 visible to this process (allowed by its affinity",
        "shared memory": "/dev/shm: 1.0 MiB free of 1.0 MiB, wanted 64.0 MiB",
        "run folder": f"{tmp_path}/runs: cannot be written (Read-only file system)",
        "attention: flash-attn": "cannot be imported: ImportError: undefined symbol: _ZN3",
        f"weights: {LPIPS_ALEX.name}": f"{LPIPS_ALEX.find()}: sha256 is ",
    }.items():
        assert found[name]["right"] is False, name
        assert found[name]["found"].startswith(why)
        assert found[name]["advice"]
