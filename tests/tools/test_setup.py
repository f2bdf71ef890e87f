"""What the script that makes .venv asks of Python, pip and uv, which only take notes here."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.processes import ROOT

STUB = """\
#!/usr/bin/env bash
echo "$0 DS=${DS_ACCELERATOR-} MPL=${MPLBACKEND-} $*" >>notes
echo "${UV_TORCH_BACKEND-default}" >backend
case "$*" in
    *"import ensurepip"*) exit "$NO_ENSUREPIP" ;;
    *"--version"*) exit "$NO_PIP" ;;
    "pip install"*) exit "${UV_FAILS-0}" ;;
    "-m venv"*) mkdir -p .venv/bin && cp python .venv/bin/python && cp python .venv/bin/uv ;;
esac
"""
"""In the place of Python, which makes an environment with itself and uv."""
INLINE = "module://matplotlib_inline.backend_inline"
"""What notebooks set for all programs that they start."""


def set_up(
    folder: Path, *, ensurepip: bool = True, pip: bool = True, **more: str
) -> tuple[int, str, list[str]]:
    """Exit status, errors, and the commands that were given, in order."""
    (folder / "tools").mkdir(exist_ok=True)
    (folder / "notes").write_text("")
    shutil.copy2(ROOT / "tools/setup.sh", folder / "tools")
    shutil.copytree(ROOT / "locks", folder / "locks", dirs_exist_ok=True)
    shutil.copy2(ROOT / "setup.py", folder)
    (folder / "python").write_text(STUB)
    (folder / "python").chmod(0o755)
    variables = {"PATH": "/usr/bin:/bin", "PYTHON": "./python", "MPLBACKEND": INLINE}
    variables |= {"NO_ENSUREPIP": str(int(not ensurepip)), "NO_PIP": str(int(not pip))} | more
    done = subprocess.run(
        ["bash", "tools/setup.sh"], cwd=folder, env=variables, capture_output=True, text=True
    )
    return done.returncode, done.stderr, (folder / "notes").read_text().splitlines()


def test_deepspeed_is_built_where_a_gpu_is_and_no_cuda_compiler(tmp_path: Path) -> None:
    status, _, given = set_up(tmp_path)
    assert status == 0 and (tmp_path / ".venv/.ready").exists()
    (built,) = [line for line in given if "requirements-source.lock" in line]
    assert built.startswith(".venv/bin/uv DS=cpu ")


@pytest.mark.parametrize("lock", ["requirements", "requirements-source", "requirements-weights"])
def test_locked_packages_are_only_installed_with_their_hashes(tmp_path, lock):
    (installed,) = [line for line in set_up(tmp_path)[2] if f"{lock}.lock" in line]
    assert "--require-hashes" in installed.split()
    for path in (ROOT / f"locks/{lock}.lock", tmp_path / ".venv/installer.txt"):
        entries = re.findall(r"(?m)^[^#\n].*", path.read_text().replace("\\\n", ""))
        assert entries
        assert all(re.fullmatch(r"\S+==\S+( +--hash=sha256:\w{64})+", one) for one in entries)


def test_a_site_with_its_own_wheels_gets_the_versions_without_hashes(tmp_path):
    given = set_up(tmp_path, PVVAE_HASHES="0")[2]
    assert any(line.endswith("--no-deps -r .venv/requirements.lock") for line in given)
    plain = re.findall(r"(?m)^[^#].*", (tmp_path / ".venv/requirements.lock").read_text())
    assert plain == re.findall(r"(?m)^\S+==\S+", (ROOT / "locks/requirements.lock").read_text())


@pytest.mark.parametrize(
    ("backend", "here", "cluster", "is_replaced"),
    [
        ("cu126", "", "gpu:h100:8 ib", True),
        ("cu126", "12.0", "", True),
        ("cu126", "7.0", "", False),
        ("cu126", "", "gpu:v100:4 ib", False),
        ("", "9.0", "", False),
    ],
)
def test_cuda_12_6_gets_a_newer_cudnn_if_the_gpus_can_run_it(
    tmp_path, backend, here, cluster, is_replaced
):
    for name, answer in {"nvidia-smi": here, "sinfo": cluster}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\necho '{answer}'\nexit {int(not answer)}\n")
        (tmp_path / name).chmod(0o755)
    path = f"{tmp_path}:/usr/bin:/bin"
    status, said, given = set_up(tmp_path, UV_TORCH_BACKEND=backend, PATH=path)
    assert status == 0 and any("nvidia-cudnn-cu12==" in line for line in given) == is_replaced
    assert ("pip install nvidia-cudnn-cu12" in said) == bool(backend and not is_replaced)


def test_the_backend_of_a_notebook_is_not_asked_of_an_environment_without_it(
    tmp_path: Path,
) -> None:
    _, _, given = set_up(tmp_path)
    assert given[-1] == ".venv/bin/python DS=cpu MPL= tools/import_everything.py"


def test_a_python_without_ensurepip_gives_the_environment_its_own_pip(tmp_path: Path) -> None:
    status, _, given = set_up(tmp_path, ensurepip=False)
    words = [line.partition(f"{INLINE} ")[2] for line in given]
    made = words.index("-m venv --without-pip .venv")
    assert (status, words[made + 1]) == (0, "-m pip --python .venv/bin/python install -q pip")


@pytest.mark.parametrize("ensurepip", [True, False])
def test_a_python_with_neither_is_a_line_that_says_what_to_install(
    tmp_path: Path, ensurepip: bool
) -> None:
    status, said, _ = set_up(tmp_path, ensurepip=ensurepip, pip=False)
    line = "pvvae: ./python cannot make environments; on Ubuntu: sudo apt install python3-venv\n"
    assert (status, said) == ((0, "") if ensurepip else (2, line))


def test_pip_takes_over_from_uv_unless_a_build_of_torch_was_chosen(tmp_path: Path) -> None:
    def by_pip(given: list[str]) -> list[str]:
        return [line for line in given if "--no-compile -r locks/requirements-torch.lock" in line]

    status, said, given = set_up(tmp_path, UV_FAILS="1", UV_TORCH_BACKEND="cu126")
    assert (status, by_pip(given)) == (2, []) and "UV_TORCH_BACKEND=cu126" in said
    assert not (tmp_path / ".venv/.ready").exists()
    status, _, given = set_up(tmp_path, UV_FAILS="1")
    assert (status, len(by_pip(given))) == (0, 1)


def test_another_build_of_torch_rebuilds_the_environment_and_updates_keep_it(tmp_path):
    def installed(**variables: str) -> str | None:
        given = set_up(tmp_path, **variables)[2]
        rebuilt = any("-m venv" in line for line in given)
        return (tmp_path / "backend").read_text().strip() if rebuilt else None

    assert installed() == "default"
    assert installed(UV_TORCH_BACKEND="cu126") == "cu126"
    assert installed() is None
    os.utime(tmp_path / ".venv/.ready", (0, 0))  # as after an update of the lock
    assert installed() == "cu126"
    assert installed(UV_TORCH_BACKEND="") == "default"


@pytest.mark.parametrize("python", ["", "python3"])
def test_an_activated_environment_can_be_rebuilt(tmp_path: Path, python: str) -> None:
    programs = tmp_path / ".venv/bin"
    programs.mkdir(parents=True)
    for name in ("python", "python3"):
        (programs / name).symlink_to(tmp_path / "python")
    status, _, given = set_up(tmp_path, PYTHON=python, PATH=f"{programs}:/usr/bin:/bin")
    assert status == 0
    assert any(line.startswith(f"{tmp_path}/python ") and "-m venv" in line for line in given)


@pytest.mark.parametrize(("version", "status"), [("2.17", 2), ("2.28", 0)])
def test_a_glibc_that_is_too_old_for_torch_is_named(tmp_path, version, status):
    (tmp_path / "getconf").write_text(f"#!/bin/sh\necho glibc {version}\n")
    (tmp_path / "getconf").chmod(0o755)
    ended, said, _ = set_up(tmp_path, PATH=f"{tmp_path}:/usr/bin:/bin")
    assert (ended, "needs glibc 2.28" in said) == (status, bool(status))
