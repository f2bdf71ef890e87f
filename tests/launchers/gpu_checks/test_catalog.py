"""Every check of the page has a name, a bound, and a program or a reason."""

import re

import pytest

from launchers.cli import parse
from launchers.gpu_checks.measurements import MODULES
from launchers.gpu_checks.runner import CHECKS, named
from pvvae.errors import ConfigError
from tests.support.processes import ROOT


def test_the_manual_lists_exactly_the_names_that_only_accepts() -> None:
    table = (ROOT / "docs/gpus.md").read_text().partition("Names for `--only`")[2]
    last_cells = "".join(re.findall(r"\|([^|]*)\|$", table, flags=re.MULTILINE))
    assert sorted(re.findall(r"`(\w+)`", last_cells)) == sorted(check.name for check in CHECKS)


def test_names_are_unique_and_every_program_is_there() -> None:
    assert len({check.name for check in CHECKS}) == len(CHECKS)
    for check in CHECKS:
        assert check.bound and check.source
        for words in (*check.on_gpu, *check.on_cpu):
            if words[0] == "pytest":
                paths = [word for word in words if word.startswith("tests/")]
                assert paths and all(_is_there(path) for path in paths)
            elif words[0] == "measure":
                assert words[1] in MODULES
            else:
                assert parse(words).command  # words that the command refuses are no check


def _is_there(path: str) -> bool:
    """Whether a file of tests, or one of its tests, has this name."""
    file, _, test = path.partition("::")
    name = test.partition("[")[0]
    return (ROOT / file).exists() and (not name or f"def {name}(" in (ROOT / file).read_text())


def test_only_keeps_the_order_and_a_strange_name_is_refused() -> None:
    assert [check.name for check in named(["i3d", "kernels"])] == ["kernels", "i3d"]
    assert named([]) == CHECKS
    with pytest.raises(ConfigError, match="--only: no check is called 'kernel'; known: all_reduce"):
        named(["kernel"])
