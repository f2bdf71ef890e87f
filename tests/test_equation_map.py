"""docs/architecture.md names every place of the paper, and what it names exists."""

import re
import tomllib
from dataclasses import fields, is_dataclass
from importlib import import_module

import pytest

from tests.support.documented import ROOT

PAGE = (ROOT / "docs/architecture.md").read_text()
TEXT = PAGE.split("## Equation map")[1]
SYMBOLS = sorted(set(re.findall(r"`([a-z_][\w.]*:[A-Za-z_][\w.]*)`", TEXT)))
FILES = sorted(set(re.findall(r"`((?:configs|tests|docs)/[\w./-]+)`", TEXT)))
PLACES = {
    *(f"Table {n}" for n in (*range(3, 8), 1, 2)),
    *("Figure 1a", "Figure 1b, c", "Figure 2", "Figure 3", "Figure 4"),
    *("Figure 5a", "Figure 5b", "Figure 5c, d", "Figure 6"),
    *("Eq. 1", "3", "3.1", "3.2", "4.1", "4.2", "4.3", "4.4", "5", "1, 2"),
}
"""The paper has one numbered equation, seven tables and six figures."""


@pytest.mark.parametrize("symbol", SYMBOLS)
def test_a_symbol_is_there(symbol: str) -> None:
    module, _, path = symbol.partition(":")
    found = import_module(module)
    *outer, last = path.split(".")
    for name in outer:
        found = getattr(found, name)
    of_dataclass = is_dataclass(found) and last in {field.name for field in fields(found)}
    assert of_dataclass or hasattr(found, last)


@pytest.mark.parametrize("file", FILES)
def test_a_file_is_there(file: str) -> None:
    assert (ROOT / file).is_file()


def test_the_reading_path_is_short_and_begins_with_the_method() -> None:
    section = PAGE.split("## Reading path")[1].split("\n## ")[0]
    files = re.findall(r"`([\w/]+\.(?:py|yaml))`", section)
    assert files[0] == "pvvae/model.py"
    assert len(files) <= 10


def _mapped(top: str) -> list[str]:
    """The packages that the map lists below ``top``, in its order."""
    (lines,) = re.findall(rf"^{top}/.*\n((?:  .*\n)+)", PAGE, re.MULTILINE)
    return re.findall(r"^  (\w+)/", lines, re.MULTILINE)


@pytest.mark.parametrize("top", ["pvvae", "arch", "stages", "launchers"])
def test_the_map_has_every_package_and_no_other(top: str) -> None:
    there = [path.parent.name for path in (ROOT / top).glob("*/__init__.py")]
    assert sorted(_mapped(top)) == sorted(there)


def test_the_map_has_the_order_that_imports_must_keep() -> None:
    tools = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]
    (rule,) = [c for c in tools["importlinter"]["contracts"] if c.get("containers") == ["pvvae"]]
    layers = [name for layer in rule["layers"] for name in layer.split(" | ")]
    assert _mapped("pvvae") == [name for name in layers if name in _mapped("pvvae")]


def test_the_files_of_the_reading_path_and_of_the_tables_are_there() -> None:
    """A path is relative to the repository, or to the folder of the last such path in its line."""
    for line in PAGE.split("## Reading path")[1].split("## Packages")[0].splitlines():
        folder = ROOT
        for name in re.findall(r"`([\w/.]+(?:\.py|\.yaml|\.sbatch|/))`", line):
            if (ROOT / name).exists():
                folder = (ROOT / name).parent
            else:
                assert (folder / name).exists(), line


def test_every_place_of_the_paper_has_a_row() -> None:
    rows = [line.split("|")[1:-1] for line in TEXT.splitlines() if line.startswith("| ")]
    assert {row[0].strip() for row in rows} >= PLACES
