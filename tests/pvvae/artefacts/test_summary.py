"""Findings of sets of clips, and their page."""

import json

import numpy as np
import pytest

from pvvae.artefacts.page_section import artefact_cards
from pvvae.artefacts.summary import artefact_row, summarise_rows
from pvvae.artefacts.watcher import watched
from pvvae.errors import ConfigError
from pvvae.metrics.results import Results
from pvvae.report.paper_tables import TableSubject, write_tables
from pvvae.report.runs.comparison import comparison
from pvvae.report.tables.result_files import read_results
from tools.plant_artefacts import to_bytes

T, Y, X, _ = np.ogrid[:17, :50, :70, :3]


@pytest.fixture(scope="module")
def found(clip, blurred):
    """Five clips with stripes, of which the last also flickers."""
    striped = blurred + 2.0 * (-1) ** (X // 4)
    rows = [artefact_row(watched(clip, to_bytes(y))) for y in (striped, striped + 2 * (T % 2))]
    names = ["a", "b", "c", "d", "<e>"]
    return summarise_rows([rows[0]] * 4 + rows[1:], group=4, cell=16, seed=0, names=names)


def test_a_set_names_what_its_clips_share_and_lists_the_rest(found):
    stripes, rare, absent = found.sentences
    assert stripes.startswith("Vertical stripes repeat every 8 columns")
    assert stripes.endswith("in 5 of 5 clips).")
    assert rare == "Found only in a few of the 5 clips: flicker in <e>."
    assert "checkerboards" in absent and "flicker" not in absent and "shimmer" not in absent
    assert found.metrics["vertical_stripes"].value == pytest.approx(2, abs=0.2)
    assert found.metrics["source_vertical_stripes"].value < 0.3
    assert found.metrics["horizontal_stripes"].value < 0.3


def test_a_pattern_too_faint_for_one_clip_is_found_in_the_mean_of_many(clip):
    draws, rows = np.random.default_rng(0), []
    patch = draws.choice([-1.0, 1.0], (8, 8))[Y % 8, X % 8][:, :32, :32]
    for number in range(24):
        source = clip[:3, number // 2 :, number:][:, :32, :32]
        error = 6 * draws.standard_normal((1, 32, 32, 1))
        rows.append(artefact_row(watched(source, to_bytes(source + error + patch))))
    (finding,) = summarise_rows(rows, group=4, cell=8, seed=0).facts["findings"]
    assert (finding["period_x"], finding["period_y"]) == (8, 8)
    assert "in the mean of 24 clips" in finding["sentence"]


def test_tables_and_pages_show_measures_and_findings(found, tmp_path):
    path = tmp_path / "results.json"
    facts = {"artefacts": found.facts}
    Results(metrics=found.metrics, protocol={}, counts={"clips": 5}, facts=facts).write(path)
    assert "Vertical stripes" in comparison([path]) and "source 0." in comparison([path])
    subjects = [TableSubject(name="ours", results={"17x50x70": path})]
    page = write_tables(tmp_path, title="t", kind="reconstruction", subjects=subjects).read_text()
    assert "Artefacts at 17x50x70" in (tmp_path / "table.md").read_text()
    assert found.sentences[0] in page and "data:image/png" in page
    assert "&lt;e&gt;" in artefact_cards(found.facts)

    stored = json.loads(path.read_text())
    del stored["artefacts"]["findings"][0]["picture"]["png"]
    path.write_text(json.dumps(stored))
    with pytest.raises(ConfigError, match="damaged: artefacts"):
        read_results(path)
