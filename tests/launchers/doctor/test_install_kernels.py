"""Which packages are installed for a GPU, with a stand-in for pip and the verification."""

import os
import subprocess
import sys
from pathlib import Path
from unittest import mock

import pytest
import torch

from arch.layers.attention import kernels
from arch.layers.attention.kernels import Call
from launchers import cli
from launchers.doctor import attention
from launchers.doctor import install_kernels as installer
from launchers.doctor.findings import Wanted
from launchers.slurm import client
from tests.support.processes import ROOT


@pytest.fixture
def install(monkeypatch, tmp_path):
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))
    monkeypatch.setattr(client, "told", lambda *_, **__: "")

    def run(major, *names, verifies=True, nvcc="13", installed=(), sound=True, release="2.13.0"):
        commands = []

        def noted(module, *words, **defaults):
            commands.append(" ".join(words) if module == "pip" else f"verify {words[-1]}")
            return module == "pip" or verifies

        monkeypatch.setattr(torch.cuda, "is_available", lambda: major is not None)
        monkeypatch.setattr(installer, "has_usable_gpu", lambda: major is not None)
        monkeypatch.setattr(torch.version, "cuda", "13.0")
        monkeypatch.setattr(installer, "capability", lambda device: (major, 0))
        monkeypatch.setattr(installer, "version", lambda name: release)
        monkeypatch.setattr(installer, "is_installed", lambda name: name in installed)
        monkeypatch.setattr(installer, "_nvcc_major", lambda: nvcc)
        monkeypatch.setattr(installer, "is_older", lambda name, than: not sound)
        monkeypatch.setattr(installer, "installation_fault", lambda: None if sound else "fault")
        monkeypatch.setattr(installer, "_run", noted)
        return cli.main(["doctor", "--install-kernels", *names]), commands

    return run


FOUR = [
    "install flash-attn-4[cu13]==4.0.0b43 nvidia-cutlass-dsl==4.9.0 quack-kernels==0.6.5 "
    "torch==2.13.0",
    "verify flash-attn-4",
]
TWO = ["install flash-attn==2.8.3.post2 torch==2.13.0 --no-build-isolation", "verify flash-attn"]
XFORMERS = [
    "install xformers==0.0.35 nvidia-cuda-runtime-cu12==12.9.79 torch==2.13.0",
    "verify xformers",
]


@pytest.mark.parametrize(
    ("major", "commands"),
    [(7, XFORMERS), (8, TWO + XFORMERS), (9, FOUR), (10, FOUR), (12, TWO + XFORMERS)],
)
def test_each_gpu_gets_its_builds_verified(install, major, commands):
    assert install(major) == (0, commands)


def test_a_package_that_fails_is_removed_only_if_this_command_installed_it(install):
    assert install(9, verifies=False) == (1, [*FOUR, "uninstall --yes flash-attn-4"])
    assert install(9, verifies=False, installed=["flash-attn-4"]) == (1, FOUR[1:])


def test_an_installation_with_a_known_fault_is_repaired(install):
    assert install(9, installed=["flash-attn-4"], sound=False) == (0, FOUR)
    assert install(7, installed=["xformers"], sound=False) == (0, XFORMERS)


@pytest.mark.parametrize("nvcc", [None, "12"])
def test_without_torchs_own_compiler_xformers_is_still_installed(install, nvcc, capsys):
    assert install(8, nvcc=nvcc) == (1, XFORMERS)
    assert "CUDA 13.0 toolkit" in capsys.readouterr().out


def test_version_2_is_not_built_against_a_torch_that_refuses_it(install, capsys):
    assert install(8, "flash-attn", release="2.14.1+cu130") == (1, [])
    assert "does not compile against torch 2.14.1" in capsys.readouterr().out


def test_the_compilers_version_is_read_from_cuda_home(tmp_path, monkeypatch):
    monkeypatch.setenv("CUDA_HOME", str(tmp_path))
    assert installer._nvcc_major() is None
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/nvcc").write_text("#!/bin/sh\necho Cuda compilation tools, release 12.4\n")
    (tmp_path / "bin/nvcc").chmod(0o755)
    assert installer._nvcc_major() == "12"


def test_the_pretended_device_is_tested_with_the_versions_that_users_get():
    locked = {
        word for p in (ROOT / "tests/fake_gpu").glob("*.lock") for word in p.read_text().split()
    }
    pins = installer.VERSIONS | {k: v for c in installer.COMPANIONS.values() for k, v in c.items()}
    ours = [
        w
        for w in (ROOT / "locks/requirements-torch.lock").read_text().split()
        if w.startswith("torch==")
    ]
    assert {*ours, *(f"{name}=={release}" for name, release in pins.items())} <= locked


@pytest.mark.parametrize(
    ("arguments", "line"),
    [
        ((None,), "sees no NVIDIA GPU"),
        ((None, "--device", "z9"), "no GPU is called 'z9'"),
        ((8, "flash-attn-4"), "cannot train on compute capability 8.x"),
        ((9, "flash-attn-4", "xformers"), "cannot share an environment with xformers"),
    ],
)
def test_what_cannot_work_is_refused_before_pip_runs(install, arguments, line, capsys):
    assert install(*arguments) == (2, [])
    assert line in capsys.readouterr().err


@pytest.mark.parametrize("own", [None, 7])
def test_a_login_node_installs_for_the_named_gpu_and_verifies_nothing(install, own):
    assert install(own, "--device", "H800") == (0, FOUR[:1])
    assert kernels.mark_of("flash-attn-4").exists()
    assert install(9, installed=["flash-attn-4"]) == (0, FOUR[1:])
    assert not kernels.mark_of("flash-attn-4").exists()


@pytest.mark.parametrize(
    ("listed", "commands"),
    [
        ("(null) (null)\ngpu:h800:8(S:0-1) (null)\ngpu:nvidia_h100_80gb:4 ib", FOUR[:1]),
        ("gpu:8 ib,a100", [TWO[0], XFORMERS[0]]),
        ("gpu:h800:8 (null)\ngpu:a100:8 (null)", []),
        ("gpu:h800:8 (null)\ngpu:8 (null)", []),
    ],
)
def test_the_gpu_is_read_from_slurm_if_all_nodes_agree(install, listed, commands, monkeypatch):
    monkeypatch.setattr(client, "told", lambda *_, **__: listed)
    assert install(None) == (0 if commands else 2, commands)


@pytest.mark.parametrize(
    ("status", "right", "used"),
    [(0, True, "flash-attn-4"), (1, False, "sdpa"), (-11, False, "sdpa"), (3, None, "sdpa")],
)
def test_no_network_uses_a_kernel_until_a_gpus_doctor_has_verified_it(
    install, status, right, used, monkeypatch, request
):
    def chosen():
        kernels._has_mark.cache_clear()  # as in a new process
        return kernels.choose("auto", call)[0]

    def found():
        return next(f for f in attention.attention(Wanted()) if f.name.endswith("flash-attn-4"))

    request.addfinalizer(kernels._has_mark.cache_clear)
    install(None, "--device", "h800")
    call = Call(device="cuda", capability=(9, 0), dtype=torch.bfloat16, head_dim=64, learns=True)
    monkeypatch.setattr(kernels, "importable", lambda module: module == "flash_attn.cute")
    monkeypatch.setattr(attention, "is_installed", lambda name: True)
    assert found().right is None and chosen() == "sdpa"
    assert "flash-attn-4 has not been verified" in kernels.explained("auto", call)
    with pytest.raises(ValueError, match="flash-attn-4 has not been verified"):
        kernels.choose("flash-attn-4", call)
    ended = subprocess.CompletedProcess([], status, stdout="", stderr="")
    monkeypatch.setattr(attention, "has_usable_gpu", lambda: True)
    monkeypatch.setattr(attention.subprocess, "run", lambda *_, **__: ended)
    assert (found().right, chosen()) == (right, used)


@pytest.mark.parametrize("error", [OSError(30, "Read-only file system"), None])
def test_a_kernel_in_an_image_is_used_once_it_has_been_verified(install, error, monkeypatch):
    """Without an error, the image takes the deletion, and has forgotten it in the next step."""
    name = "flash-attn-4"
    install(None, "--device", "h800")
    monkeypatch.setattr(Path, "unlink", mock.Mock(side_effect=error))
    monkeypatch.setattr(attention, "has_usable_gpu", lambda: True)
    monkeypatch.setattr(subprocess, "run", lambda *_, **__: subprocess.CompletedProcess([], 0))
    assert attention.first_verification(name).right is True
    assert kernels.mark_of(name).exists() and not kernels.awaits_verification(name)

    os.utime(kernels.mark_of(name), (1000, 1000))  # another image
    assert kernels.awaits_verification(name)
    monkeypatch.setenv("PVVAE_CACHE", str(kernels.mark_of(name)))  # no folder
    found = attention.first_verification(name)
    assert found.right is False and "PVVAE_CACHE" in found.advice


def test_a_cudnn_that_pip_has_downgraded_is_restored(install, monkeypatch):
    versions = iter([["nvidia-cudnn-cu12==9.20"], ["nvidia-cudnn-cu12==9.10"]])
    monkeypatch.setattr(installer, "_cudnn", lambda: next(versions))
    assert install(9) == (0, [FOUR[0], "install --no-deps nvidia-cudnn-cu12==9.20", FOUR[1]])
