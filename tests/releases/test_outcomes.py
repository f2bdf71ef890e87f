"""The outcomes that releases stored still make their studies' pages, with the same findings."""

import re
from pathlib import Path

import pytest

from launchers import cli
from launchers.studies.request import read
from pvvae.study.outcomes import read_outcomes
from pvvae.study.runs.gathering import stale_cells
from tests.releases.outcomes import STUDIES, unpack_outcomes
from tests.support.processes import ROOT
from tests.support.stored_pages import changes
from tests.support.tiny import study_file

FINDINGS = {
    "attention": "-4% [-10, 1]",
    "backbones": "0.2 dB [-0.3, 0.7]; -15% [-25, -4]",
    "backbones_muon": "3.4 dB [3.2, 3.6]",
    "checkpoints": "0.32 [-0.46, 0.82]",
    "clip-length": "31% [20, 44]; 6% [-29, 59]",
    "clips-table4": "13% [2, 25]",
    "clips-table5": "8.3% [-0.7, 18.1]",
    "clips-table6": "1% [-16, 23]",
    "difference-weight": "-16% [-32, 3]",
    "drop": "18% [15, 21]",
    "equal-decoders": "-1% [-20, 22]",
    "figure5a": "0.86 [-0.94, 1.00]",
    "figure5b": "32% [27, 37]",
    "forecast": "0.02256 [0.01856, 0.02741]",
    "model-size": "53% [39, 67]",
    "pans": "10% [-11, 35]",
    "pans-decoders": "10% [-10, 34]",
    "shapes": "7% [4, 9]",
    "table3": "19% [11, 26]",
    "table4": "-1% [-15, 14]; 0.8 dB [0.6, 1.0]; 21% [-4, 52]; 6% [3, 8]",
    "table5": "1% [-7, 9]",
    "table6": "-6% [-45, 58]",
    "table7": "5% [-9, 22]",
    "time-shift": "5% [1, 9]",
    "when": "-6% [-16, 6]; 38% [31, 44]",
    "prediction": "0.00 [-0.07, 0.07]; 0.20 [0.15, 0.25]; 3% [-13, 21]",
    "real-video": "-1% [-7, 6]",
    "scaling": "0.34 [0.13, 0.50]",
    "scaling_law": "0.04574 [0.03609, 0.05797]; 0.6262 [0.6175, 0.6349]",
}
"""By study, the values with intervals that a release's manual quoted. The exponent of "scaling"
was 0.240 [0.055, 0.454] there, when its noisy small sizes counted as much as the large ones."""


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    folder = unpack_outcomes(tmp_path_factory.mktemp("stored"))
    assert {path.name for path in folder.iterdir()} == STUDIES.keys()
    return folder


@pytest.mark.parametrize("name", STUDIES)
def test_a_page_is_made_from_a_releases_outcomes(name, stored, tmp_path, monkeypatch):
    monkeypatch.chdir(ROOT)
    file, *words = STUDIES[name].split()
    place = [f"folder={stored / name}", "--report", "--out", str(tmp_path)]
    assert cli.main(["study", str(study_file(file)), *words, *place]) == 0
    page = (tmp_path / "study.md").read_text()
    finished, planned = re.search(r"(\d+) of (\d+) runs", page).groups()
    assert int(finished) == len(read_outcomes(stored / name))
    assert finished == planned or name == "real-video"  # its last rows are optional
    assert ("This study cannot tell" in page) == (name in ("latents", "scaling"))
    assert changes(FINDINGS.get(name, "")) <= changes(page)


def test_a_study_that_left_out_muons_flops_keeps_its_outcomes(stored, monkeypatch):
    monkeypatch.chdir(ROOT)
    file, *words = f"configs/studies/{STUDIES['backbones_muon']}".split()
    begun = read(Path(file), [*words, f"folder={stored / 'backbones_muon'}"], seeds=[0], only=None)
    assert len(begun.whole.cells) == 6 and stale_cells(begun.study, begun.whole.cells) == {}
