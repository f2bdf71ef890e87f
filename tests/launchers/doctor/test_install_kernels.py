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

    def run(major, *names, verifies=True, installed=(), sound=True, python=(3, 14)):
        commands = []

        def noted(module, *words):
            commands.append(" ".join(words) if module == "pip" else f"verify {words[-1]}")
            return module == "pip" or verifies

        monkeypatch.setattr(torch.cuda, "is_available", lambda: major is not None)
        monkeypatch.setattr(installer, "has_usable_gpu", lambda: major is not None)
        monkeypatch.setattr(torch.version, "cuda", "13.2")
        monkeypatch.setattr(installer, "capability", lambda device: (major, 0))
        monkeypatch.setattr(installer, "version", lambda name: "2.16.0")
        monkeypatch.setattr(installer, "is_installed", lambda name: name in installed)
        monkeypatch.setattr(installer, "HAS_FLASH4", python < (3, 15))
        monkeypatch.setattr(installer, "is_older", lambda name, than: not sound)
        monkeypatch.setattr(installer, "installation_fault", lambda: None if sound else "fault")
        monkeypatch.setattr(installer, "_run", noted)
        return cli.main(["doctor", "--install-kernels", *names]), commands

    return run


FOUR = [
    "install flash-attn-4[cu13]==4.0.0b45 nvidia-cutlass-dsl==4.9.1 quack-kernels==0.6.5 "
    "torch==2.16.0",
    "verify flash-attn-4",
]
XFORMERS = [
    "install --upgrade --no-deps mslk --index-url https://download.pytorch.org/whl/cu132",
    "install xformers==0.0.36 torch==2.16.0",
    "verify xformers",
]


@pytest.mark.parametrize(
    ("major", "commands"), [(7, XFORMERS), (8, XFORMERS), (9, FOUR), (10, FOUR), (12, XFORMERS)]
)
def test_each_gpu_gets_its_builds_verified(install, major, commands):
    assert install(major) == (0, commands)


def test_a_package_that_fails_is_removed_only_if_this_command_installed_it(install):
    assert install(9, verifies=False) == (1, [*FOUR, "uninstall --yes flash-attn-4"])
    assert install(9, verifies=False, installed=["flash-attn-4"]) == (1, FOUR[1:])


def test_an_installation_with_a_known_fault_is_repaired(install):
    assert install(9, installed=["flash-attn-4"], sound=False) == (0, FOUR)
    assert install(7, installed=["xformers"], sound=False) == (0, XFORMERS)


def test_version_2_is_never_built_but_a_users_own_build_is_verified(install, capsys):
    assert install(8, "flash-attn", "xformers") == (1, XFORMERS)
    assert "does not compile against torch 2.16.0" in capsys.readouterr().out
    assert install(8, "flash-attn", installed=["flash-attn"]) == (0, ["verify flash-attn"])


def test_a_python_without_a_build_of_version_4_gets_xformers(install, capsys):
    assert install(9, python=(3, 15)) == (0, XFORMERS)
    assert install(9, "flash-attn-4", python=(3, 15)) == (2, [])
    assert "set up with Python 3.14" in capsys.readouterr().err


def test_the_pretended_device_is_tested_with_the_versions_that_users_get():
    locked = {
        word for p in (ROOT / "tests/fake_gpu").glob("*.lock") for word in p.read_text().split()
    }
    pins = {f"{name}=={release}" for name, release in installer.VERSIONS.items()}
    assert {*pins, *installer.FLASH4_COMPILER} <= locked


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
        ("gpu:8 ib,a100", XFORMERS[:2]),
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
