"""Committed outcomes are enough to make a study's page again, with the manual's numbers."""

import re
from pathlib import Path

import pytest

from launchers import cli
from pvvae.study.outcomes import read_outcomes
from tests.processes import ROOT

RESULTS = ROOT / "docs" / "results"
STUDIES = sorted(path.parent for path in RESULTS.rglob("outcomes"))
PAGES = ("performance.md", "results.md", "results/README.md")
PAGE = "\n## ".join((ROOT / "docs" / name).read_text() for name in PAGES)
PASSAGES = [
    passage
    for section in PAGE.split("\n## ")
    for passage in (section.split("\n- ") if section.startswith("Older") else [section])
]
CITED = re.compile(r"\(`([\w/]+)\.yaml((?: \w+=[^\s`]+)*)`")
ROWS = [(text, *found) for text in PASSAGES for found in CITED.findall(text)]
"""Each section or list item that cites a study, that study's name, and its variables."""
CHANGE = re.compile(r"[-\d.,]+%? (?:dB )?\[[-\d., ]+\]")
"""A value with its interval, such as 32% [27, 37]."""


def folder_of(study: str, variables: str = "") -> str:
    suffix = "-cnn" if "backbone=cnn" in variables.split() else ""
    return re.sub("[/_]", "-", study.removeprefix("tiny/")) + suffix


def changes(text: str) -> set[str]:
    return set(CHANGE.findall(re.sub(r"\\|\*\*|</?sub>", "", text).replace("−", "-")))


@pytest.mark.parametrize("folder", STUDIES, ids=lambda path: path.name)
def test_a_page_is_made_from_the_committed_outcomes(
    folder: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys
) -> None:
    monkeypatch.chdir(ROOT)
    rows = [row for row in ROWS if folder_of(*row[1:]) == folder_of(folder.name)]
    ((study, variables),) = {row[1:] for row in rows}
    for stored in (folder / "outcomes", *folder.glob("*.json")):
        (tmp_path / stored.name).symlink_to(stored)
    file = f"configs/studies/{study}.yaml"
    assert cli.main(["study", file, *variables.split(), f"folder={tmp_path}", "--report"]) == 0
    page = (tmp_path / "study.md").read_text()
    outcomes = read_outcomes(folder)
    finished, planned = re.search(r"(\d+) of (\d+) runs", page).groups()
    assert int(finished) == len(outcomes)
    said = capsys.readouterr().out
    assert f"{finished} of {planned} runs" in said and "left" not in said.partition("\n")[0]
    assert ("This study cannot tell" in page) == (study in ("latents", "scaling"))
    if folder.parent.name == "ongoing":
        assert finished != planned
    elif finished != planned:
        assert study == "real_video"  # its last rows are optional; all others are stored whole
    assert changes("".join(text for text, _, _ in rows)) <= changes(page)
