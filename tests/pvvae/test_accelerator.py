"""What a process keeps of the memory that tensors free."""

import ctypes
import os
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from pvvae.accelerator import (
    DRIVER,
    FORWARDED,
    GIVEN,
    VISIBLE,
    given_devices,
    keep_freed_memory,
    kernel_line,
    recover_devices,
    settle_accelerator,
)
from pvvae.errors import ConfigError
from tests.support.processes import ROOT, run_python

PAGES = """
import ctypes, resource, torch
from pvvae.accelerator import keep_freed_memory
ctypes.CDLL(None).prctl(41, 1, 0, 0, 0)  # PR_SET_THP_DISABLE: count pages of the ordinary size
if {keep}: keep_freed_memory()
def faults():
    before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
    torch.zeros(2**24).add_(1.0)  # 64 MiB
    return resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before
for _ in range(12): faults()
print(sum(faults() for _ in range(4)))
"""
GLIBC = hasattr(ctypes.CDLL(None), "mallopt")


def pages(*, keep: bool) -> int:
    """Pages that the system clears for four tensors of 64 MiB, once others were freed."""
    return int(run_python(["-c", PAGES.format(keep=keep)]).stdout)


@pytest.mark.skipif(not GLIBC, reason="another C library knows no mallopt")
def test_freed_memory_is_used_again() -> None:
    assert pages(keep=True) < 100
    assert pages(keep=False) > 100


@pytest.mark.skipif(not GLIBC, reason="another C library knows no mallopt")
def test_freed_memory_is_returned_after_a_block_that_keeps_it():
    program = """
from launchers.memory_budget import STATUS
from pvvae.accelerator import keeping_freed_memory
def resident_after(size):
    bytearray(size)
    print(int(STATUS.read_text().split("VmRSS:")[1].split()[0]) // 1024)
resident_after(0)
with keeping_freed_memory():
    resident_after(2**27)
resident_after(0)
resident_after(2**27)
"""
    before, within, *after = map(int, run_python(["-c", program]).stdout.split())
    assert within > before + 100
    assert max(after) < before + 20


def test_other_machines_are_told_numbers_of_gpus_and_nothing_else(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv(VISIBLE, "4,5")
    assert given_devices(others=True) == given_devices() == {GIVEN: "4,5"}
    assert GIVEN.startswith("PYTHON")  # DeepSpeed hands on no others
    monkeypatch.setenv(VISIBLE, "GPU-8f6a1c2e")
    assert (given_devices(others=True), given_devices()) == ({}, {GIVEN: "GPU-8f6a1c2e"})
    monkeypatch.setenv(VISIBLE, "")
    assert (given_devices(others=True), given_devices()) == ({}, {GIVEN: ""})
    monkeypatch.delenv(VISIBLE)
    assert given_devices() == {}


def test_a_driver_without_nvidia_smi_is_one(tmp_path: Path) -> None:
    """Containers may be given GPUs to compute on and no more."""
    program = [sys.executable, "-c", "from pvvae.accelerator import on_cpu; print(on_cpu())"]
    variables = {"PATH": str(tmp_path), "LD_LIBRARY_PATH": str(tmp_path), "PYTHONPATH": str(ROOT)}
    said = [subprocess.check_output(program, env=variables, text=True)]
    maps = Path("/proc/self/maps").read_text().splitlines()
    (library,) = {line.split()[-1] for line in maps if "/libm.so" in line}
    (tmp_path / DRIVER).symlink_to(library)
    said.append(subprocess.check_output(program, env=variables, text=True))
    assert said == ["True\n", "False\n"]


def test_a_gpu_that_torch_was_not_made_for_is_a_line() -> None:
    said = "CUDA error: no kernel image is available for execution on the device\nCUDA kernel ..."
    line = kernel_line(RuntimeError(said))
    assert line is not None and line.startswith("the installed torch was not made for this GPU")
    assert kernel_line(RuntimeError("shapes differ")) is None


@pytest.mark.parametrize(
    ("given", "spins"),
    [({}, "300"), ({"GOMP_SPINCOUNT": "7"}, "7"), ({"OMP_WAIT_POLICY": "active"}, None)],
)
def test_threads_spin_briefly_unless_the_user_has_chosen(given, spins, monkeypatch):
    monkeypatch.setattr(os, "environ", dict(given))
    settle_accelerator()
    assert os.environ.get("GOMP_SPINCOUNT") == spins
    assert os.environ.get("KMP_BLOCKTIME") == (spins and "0")


@pytest.mark.parametrize(
    ("limit", "expected"),
    [(2**31, {-3: 2**31 - 1, -1: 2**31 - 1}), (2**25, {-3: 2**25, -1: 2**31 - 1}), (0, {})],
    ids=["glibc 2.35", "glibc 2.28", "refuses all"],
)
def test_the_trim_threshold_is_only_set_after_an_mmap_threshold(limit, expected, monkeypatch):
    accepted = {}

    def mallopt(option, value):
        if option == -3 and value > limit:
            return 0
        accepted[option] = value
        return 1

    monkeypatch.setattr(ctypes, "CDLL", lambda name: SimpleNamespace(mallopt=mallopt))
    keep_freed_memory()
    assert accepted == expected


@pytest.mark.parametrize(
    ("given", "options", "slots", "seen"),
    [
        ("5", "--num_gpus 1", "0", "5"),
        ("6,4", "--num_accelerators 2", "0,1", "6,4"),
        ("", "--num_gpus 2", "0,1", ""),
        (None, "--num_gpus 1", "0", "0"),
        ("4,5", "--include localhost:5", "5", "5"),
        ("5", "--num_gpus 2", "0,1", None),
        ("5", "--include=localhost:0", "0", None),
    ],
)
def test_deepspeeds_options_never_lead_to_other_gpus(given, options, slots, seen, monkeypatch):
    monkeypatch.setattr(os, "environ", {VISIBLE: slots, "LOCAL_RANK": "0"})
    words = f"deepspeed {options} --module stages vae.yaml".split()
    if seen is None:
        with pytest.raises(ConfigError, match=f"ask for the GPUs {slots}; leave out"):
            recover_devices(given, words)
    else:
        recover_devices(given, words)
        assert os.environ[VISIBLE] == seen


def test_a_stage_under_deepspeed_sees_the_gpu_that_the_command_was_given(tmp_path):
    (tmp_path / "look.py").write_text(
        f"import os\nprint('sees', os.environ['{VISIBLE}'], flush=True)\nos._exit(0)"
    )
    (tmp_path / "look.yaml").write_text("{stage: look, run: run, plugins: [look.py]}")
    words = ["--num_gpus", "1", "--module", "stages", tmp_path / "look.yaml"]
    command = [sys.executable, "-m", "deepspeed.launcher.runner", "--master_port=29817", *words]
    env = os.environ | {VISIBLE: "5"}
    done = subprocess.run(command, env=env, cwd=ROOT, capture_output=True, text=True, check=False)
    assert "sees 5" in done.stdout, done.stderr


@pytest.mark.parametrize(
    ("slots", "variables", "said"),
    [
        ([0], {}, f"first 1 of a machine's 2 GPUs, because deepspeed does not pass {VISIBLE} on"),
        ([0], {VISIBLE: "1"}, "sees 1"),
        ([0], {GIVEN: "1"}, "sees 1"),
        ([0], {FORWARDED: "1"}, "sees 0"),
        ([1], {}, "sees 1"),
        ([0, 1], {}, "sees 0,1"),
        ([0, 1], {"ASKED": "1"}, f"{VISIBLE}=1: deepspeed does not pass it on, and its hostfile"),
        ([0, 1], {"ASKED": "0,1"}, "sees 0,1"),
    ],
)
def test_a_machine_that_is_reached_by_ssh_takes_no_gpu_by_chance(slots, variables, said, tmp_path):
    """What DeepSpeed's launcher does there is imitated, which saves importing it."""
    (tmp_path / "look.py").write_text(
        f"import os\nprint('sees', os.environ['{VISIBLE}'], flush=True)\nos._exit(0)"
    )
    (tmp_path / "look.yaml").write_text("{stage: look, run: run, plugins: [look.py]}")
    (tmp_path / "nvidia-smi").write_text("#!/bin/sh\necho 'GPU 0: A'; echo 'GPU 1: B'")
    (tmp_path / "nvidia-smi").chmod(0o755)
    rank = f'LOCAL_RANK=0 {VISIBLE}={",".join(map(str, slots))} "$1" -m stages "$2"; exit'
    command = ["sh", "-c", rank, "deepspeed.launcher.launch", sys.executable, "look.yaml"]
    command.append(mark := f"--world_info={tmp_path}")
    env = {name: value for name, value in os.environ.items() if name not in (VISIBLE, GIVEN)}
    env |= variables | {"PATH": f"{tmp_path}:{env['PATH']}", "PYTHONPATH": str(ROOT)}
    # The user's command runs on this machine too, where pdsh is its child.
    pdsh = ["sh", "-c", 'sh -c "echo; read line; exit" "$1"; exit', "deepspeed", mark]
    asked = {VISIBLE: variables["ASKED"]} if "ASKED" in variables else {}
    with subprocess.Popen(pdsh, env=asked, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as caller:
        caller.stdout.readline()
        done = subprocess.run(command, env=env, cwd=tmp_path, capture_output=True, text=True)
    assert said in done.stdout + done.stderr
