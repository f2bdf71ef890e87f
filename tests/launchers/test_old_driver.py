"""Commands on a machine whose driver counts its GPUs, but is too old to start torch's CUDA."""

import json
import os
import subprocess
import sys

import pytest
import torch
import torch._dynamo  # it inspects the functions that the fixture replaces

from launchers import cli
from launchers.studies.attempt import machine
from pvvae.accelerator import driver_error_line, old_driver_line
from pvvae.engine import processes
from pvvae.errors import ConfigError
from stages import __main__ as stages
from tests.support.processes import ROOT

SAID = "The NVIDIA driver on your system is too old (found version 12020). Please update it."
LINE = "the NVIDIA driver for CUDA 12.2 is too old for torch with CUDA 13.0; update"
STAGE = str(ROOT / "configs/tiny/vit/predictive.yaml")


def too_old(*_, **__):
    raise RuntimeError(SAID)


@pytest.fixture
def old_driver(monkeypatch, tmp_path):
    smi = tmp_path / "nvidia-smi"
    smi.write_text("#!/bin/sh\necho 'NVIDIA H800, 535.104.05, 81559 MiB'\n")
    smi.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    monkeypatch.setattr(torch.version, "cuda", "13.0")
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 8)
    for name in ("init", "_lazy_init", "set_device", "current_device", "mem_get_info"):
        monkeypatch.setattr(torch.cuda, name, too_old)
    for name in ("properties", "name", "capability"):
        monkeypatch.setattr(torch.cuda, f"get_device_{name}", too_old)


@pytest.mark.parametrize("words", [[], [STAGE, "--processes", "1"]])
def test_the_doctor_blames_the_driver_once_and_no_check_crashes(
    old_driver, words, tmp_path, capsys
):
    assert cli.main(["doctor", *words, "--run", str(tmp_path), "--json"]) == 1
    found = {each["name"]: each for each in json.loads(capsys.readouterr().out)}
    assert found["cuda"]["right"] is False and found["cuda"]["advice"].startswith(LINE)
    assert [name for name, each in found.items() if "too old" in str(each)] == ["cuda"]


def test_training_ends_with_one_line_and_the_status_that_is_not_retried(
    old_driver, monkeypatch, tmp_path, capsys
):
    monkeypatch.setattr(processes.dist, "is_initialized", lambda: False)
    with pytest.raises(ConfigError, match=LINE):
        processes.start()
    assert stages.main([STAGE, f"run={tmp_path / 'run'}"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert line.startswith(f"pvvae: {LINE}")


def test_a_command_that_first_meets_the_driver_elsewhere_says_the_same(old_driver, capsys):
    assert cli.main(["doctor", "--accelerator", "--only", "kernels"]) == 2
    assert capsys.readouterr().err.startswith(f"pvvae: {LINE}")


def test_a_study_can_still_record_its_machine(old_driver):
    assert machine() == "8 GPUs that torch cannot use"


@pytest.mark.parametrize(
    ("driver", "built", "remedy"),
    [
        ("535.104.05", "13.0", "cuda-compat"),
        ("579.9\n", "13.0", "cuda-compat"),
        ("470.57.02", "13.0", "update the driver to 580 or newer"),
        ("470.57.02", "12.6", "update the driver to 525 or newer"),
        ("580.65.06", "13.0", None),
        ("525.60.13", "12.6", None),
        ("N/A", "13.0", None),
        ("", "13.0", None),
    ],
)
def test_a_version_gets_a_remedy_that_suits_it(driver, built, remedy):
    line = old_driver_line(driver, built=built)
    assert line is None if remedy is None else remedy in line


def test_a_forward_compatibility_library_makes_an_old_driver_do(monkeypatch, tmp_path):
    (tmp_path / "libcuda.so.580.65.06").touch()
    monkeypatch.setenv("LD_LIBRARY_PATH", f"/nowhere::{tmp_path}")
    assert old_driver_line("535.104.05", built="13.0") is None


def test_other_errors_are_not_blamed_on_the_driver():
    assert driver_error_line(RuntimeError("Error 802: system not yet initialized")) is None


def test_the_build_of_torch_is_read_without_importing_it(tmp_path):
    (tmp_path / "torch").mkdir()
    (tmp_path / "torch/__init__.py").write_text("raise SystemExit('imported')")
    (tmp_path / "torch/version.py").write_text("debug = False\ncuda: Optional[str] = '13.0'\n")
    program = "from pvvae.accelerator import old_driver_line as line; print(line('535.1'))"
    done = subprocess.run(
        [sys.executable, "-c", program], cwd=tmp_path, capture_output=True, text=True, check=True
    )
    assert done.stdout.startswith("the NVIDIA driver 535.1 is too old for torch with CUDA 13.0")
