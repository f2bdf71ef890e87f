"""What the container's file rests on; its commands install packages and are not run here."""

import re
import shlex
from pathlib import Path

from launchers import cli
from tests.support.processes import ROOT

LINES = (ROOT / "Containerfile").read_text().replace("\\\n", " ").splitlines()
IGNORED = {line.strip("/") for line in (ROOT / ".gitignore").read_text().splitlines()}


def said(instruction: str) -> str:
    (line,) = [line for line in LINES if line.startswith(f"{instruction} ")]
    return line.removeprefix(f"{instruction} ")


def test_it_leaves_out_what_git_does_and_nothing_else() -> None:
    left_out = (ROOT / ".dockerignore").read_text().splitlines()
    patterns = {name.removeprefix("**/") for name in left_out} - {".git", ".*_cache"}
    here = {name for name in IGNORED if re.fullmatch(r"[\w.*-]+", name)}
    assert patterns == {name for name in here if not name.endswith("_cache")} - {".made_by"}


def test_its_command_is_that_of_the_environment_which_make_sets_up() -> None:
    assert said("ENTRYPOINT") == '["pvvae"]'
    assert f"ENV PATH={said('WORKDIR')}/.venv/bin:$PATH" in LINES
    assert "RUN make setup" in LINES


def test_it_asks_for_the_hosts_driver_and_has_the_libraries_for_infiniband() -> None:
    words = {word for line in LINES if not line.startswith("#") for word in line.split()}
    assert {"NVIDIA_VISIBLE_DEVICES=all", "NVIDIA_DRIVER_CAPABILITIES=compute,utility"} <= words
    assert {"libibverbs1", "ibverbs-providers"} <= words


def test_it_has_the_python_that_the_project_needs_and_the_example_is_a_command() -> None:
    needed = re.search(r'python_requires=">=([\d.]+)"', (ROOT / "setup.py").read_text())
    assert needed is not None
    assert said("FROM").startswith(f"python:{needed[1]}-")
    (example,) = [line.partition(" pvvae ")[2] for line in LINES if line.startswith("# Run: ")]
    assert cli.parse(shlex.split(example)).source == Path("/videos")


def test_the_example_mounts_the_folders_that_commands_write():
    mounts = re.findall(r'"\$PWD/(\w+)":(\S+)', "".join(LINES))
    assert mounts == [(name, f"{said('WORKDIR')}/{name}") for name in ("data", "runs", "report")]
