"""Which packages are installed for a GPU, with a stand-in for pip and the verification."""

import pytest
import torch

from launchers import cli
from launchers.doctor import install_kernels as installer


@pytest.fixture
def install(monkeypatch):
    def run(major, *names, verifies=True, nvcc=True, installed=()):
        commands = []

        def noted(module, *words, **defaults):
            commands.append(" ".join(words) if module == "pip" else f"verify {words[-1]}")
            return module == "pip" or verifies

        monkeypatch.setattr(torch.cuda, "is_available", lambda: major is not None)
        monkeypatch.setattr(torch.version, "cuda", "13.0")
        monkeypatch.setattr(installer, "capability", lambda device: (major, 0))
        monkeypatch.setattr(installer, "version", lambda name: "2.13.0")
        monkeypatch.setattr(installer, "is_installed", lambda name: name in installed)
        monkeypatch.setattr(installer, "_has_nvcc", lambda: nvcc)
        monkeypatch.setattr(installer, "_run", noted)
        return cli.main(["doctor", "--install-kernels", *names]), commands

    return run


FOUR = ["install flash-attn-4[cu13]==4.0.0b36 torch==2.13.0", "verify flash-attn-4"]
TWO = ["install flash-attn==2.8.3.post2 torch==2.13.0 --no-build-isolation", "verify flash-attn"]
XFORMERS = ["install xformers==0.0.35 torch==2.13.0", "verify xformers"]


@pytest.mark.parametrize(
    ("major", "commands"),
    [(7, XFORMERS), (8, TWO + XFORMERS), (9, FOUR), (10, FOUR), (12, TWO + XFORMERS)],
)
def test_each_gpu_gets_its_builds_verified(install, major, commands):
    assert install(major) == (0, commands)


def test_a_package_that_fails_is_removed_only_if_this_command_installed_it(install):
    assert install(9, verifies=False) == (1, [*FOUR, "uninstall --yes flash-attn-4"])
    assert install(9, verifies=False, installed=["flash-attn-4"]) == (1, FOUR[1:])


def test_without_a_compiler_xformers_is_still_installed(install, capsys):
    assert install(8, nvcc=False) == (1, XFORMERS)
    assert "CUDA 13.0 toolkit" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("arguments", "line"),
    [
        ((None,), "sees no NVIDIA GPU"),
        ((8, "flash-attn-4"), "cannot train on compute capability 8.x"),
        ((9, "flash-attn-4", "xformers"), "cannot share an environment with xformers"),
    ],
)
def test_what_cannot_work_is_refused_before_pip_runs(install, arguments, line, capsys):
    assert install(*arguments) == (2, [])
    assert line in capsys.readouterr().err
