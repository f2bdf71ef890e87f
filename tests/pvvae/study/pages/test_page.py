"""The page of a study and what lies beside it."""

import csv
import json
import re
from dataclasses import replace
from html.parser import HTMLParser
from pathlib import Path

import pytest

from launchers.status.unneeded import WHOLE
from pvvae.study.analysis import analyse
from pvvae.study.outcomes import Outcome
from pvvae.study.pages import plots, power_law
from pvvae.study.pages.drawing import finished
from pvvae.study.pages.page import write_study_page
from pvvae.study.pages.tables import changes_grids, further_grids, means_grid, runs_csv
from pvvae.study.spec.entries import Answer, MeasureEntry
from pvvae.study.spec.study import Study
from tests.pvvae.study.made_up import (
    BASELINE,
    CLAIM,
    GFVD_ENTRY,
    PREDICTIVE,
    QUESTION,
    cost_outcomes,
    cost_question,
    outcomes,
    scaling_outcomes,
    scaling_question,
    timed_curves,
    timed_outcomes,
    timed_question,
    whole_study,
)
from tests.support.timeless import VOID, without_times

COMMAND = "pvvae study two.yaml"
STUDIES = {
    "table": (QUESTION, whole_study()),
    "nothing": (QUESTION, []),
    "scaling": (scaling_question(), scaling_outcomes()),
    "pareto": (cost_question(), cost_outcomes()),
    "correlation": (
        replace(QUESTION, answer=Answer(kind="correlation", x="psnr", y="gfvd")),
        whole_study(),
    ),
    "curves": (replace(cost_question(), answer=Answer(kind="curves", y="gfvd")), cost_outcomes()),
}


class Balanced(HTMLParser):
    """Fails where an element is not closed in order."""

    def __init__(self) -> None:
        super().__init__()
        self.open: list[str] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.open += [] if tag in VOID else [tag]

    def handle_endtag(self, tag: str) -> None:
        assert self.open.pop() == tag


def files(folder: Path) -> dict[str, bytes]:
    return {str(p.relative_to(folder)): p.read_bytes() for p in folder.rglob("*") if p.is_file()}


@pytest.mark.parametrize(("question", "found"), STUDIES.values(), ids=STUDIES)
def test_a_page_is_whole_and_needs_nothing_else(
    question: Study, found: list[Outcome], tmp_path: Path
) -> None:
    page = write_study_page(question, found, tmp_path).read_text()
    parser = Balanced()
    parser.feed(page)
    assert parser.open == []
    assert not re.findall(r'(?:src|href)="(?!#)', page)
    opening = page[page.index("<header>") : page.index("</header>")]
    answer = json.loads((tmp_path / "study.json").read_text())["opening"]
    assert len(answer) <= 3 and not any(". " in sentence for sentence in answer)
    assert (opening.count("<svg"), opening.count("<table")) == (bool(found), 1)
    assert not re.search(r"\b(cells?|looks?)\b", (tmp_path / "study.md").read_text())


@pytest.fixture(scope="module")
def scaling(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The page of a study of sizes."""
    folder = tmp_path_factory.mktemp("scaling")
    write_study_page(*STUDIES["scaling"], folder)
    return folder


def test_the_same_outcomes_in_any_order_give_the_same_files(scaling: Path, tmp_path: Path) -> None:
    question, found = STUDIES["scaling"]
    write_study_page(question, found[::-1], tmp_path)
    assert files(scaling) == files(tmp_path)


def test_the_answer_stands_before_the_table_and_gaps_are_named(tmp_path: Path) -> None:
    page = write_study_page(QUESTION, whole_study(), tmp_path, command=COMMAND).read_text()
    answer = analyse(QUESTION, whole_study()).claims[0].sentence
    assert 0 < page.index(answer) < page.index("<table")
    assert "+ predictive: seed 2 failed: latte: out of memory" in page
    assert "2 of 3 seeds" in page
    assert COMMAND in page


def test_failed_and_stale_runs_are_listed_and_in_no_mean(tmp_path: Path) -> None:
    found = outcomes(BASELINE, [100.0, 200.0, 999.0])
    found[2] = replace(found[2], stale="its base had steps: 100")
    write_study_page(QUESTION, found, tmp_path)
    markdown = (tmp_path / "study.md").read_text()
    assert "| Baseline | 150 <sub>± 635</sub> (2 of 3 seeds)<sup>a</sup> |" in markdown
    assert "<sup>a</sup> Baseline: seed 2 is stale: its base had steps: 100" in markdown
    assert "| *Baseline* | *2* | *stale<sup>a</sup>* | *999* |" in markdown
    rows = list(csv.DictReader((tmp_path / "runs.csv").open()))
    assert [(row["state"], row["gfvd"]) for row in rows] == [
        ("finished", "100.0"),
        ("finished", "200.0"),
        ("stale", "999.0"),
    ]


def test_the_papers_figures_are_grey_and_apart(tmp_path: Path) -> None:
    question = replace(QUESTION, paper={"Baseline": {"gfvd": 174.81}})
    page = write_study_page(question, whole_study(), tmp_path).read_text()
    assert '<tr class="reference"><th><span>Baseline</span></th><td><span>174.81</span>' in page
    assert "compare only their directions" in page


def test_only_what_excludes_no_change_is_bold(tmp_path: Path) -> None:
    found = whole_study()
    write_study_page(QUESTION, found, tmp_path)
    line = "| + predictive | **−12%** <sub>\\[−12, −12\\]</sub> (2 of 2 seeds) |"
    assert line in (tmp_path / "study.md").read_text()


def test_a_speed_that_is_a_measure_too_is_one_column(tmp_path: Path) -> None:
    speed = MeasureEntry(
        stage="latte", value="ispeed", label="ISpeed", unit="it/s", better="higher"
    )
    both = {"gfvd": GFVD_ENTRY, "ispeed": speed}
    found = [replace(o, costs={**o.costs, "speed": 7.0 + o.seed}) for o in whole_study()]
    measured = [replace(o, values={**o.values, "ispeed": 7.0 + o.seed}) for o in found[:5]]
    tables = []
    for name, question, them in (
        ("cost", QUESTION, found),
        ("both", replace(QUESTION, measures=both, claims=()), [*measured, found[5]]),
    ):
        write_study_page(question, them, tmp_path / name)
        tables.append((tmp_path / name / "study.md").read_text())
    assert "| Speed |" in tables[0] and "ISpeed" not in tables[0]
    assert "| Speed |" not in tables[1] and "| ISpeed (it/s) ↑ |" in tables[1]


def test_times_are_where_they_can_be_left_out(tmp_path: Path) -> None:
    slower = [replace(o, costs=o.costs | {"seconds": 999.0}) for o in whole_study()]  # type: ignore[operator]
    pages = [
        write_study_page(QUESTION, found, tmp_path / name).read_text()
        for name, found in (("one", whole_study()), ("two", slower))
    ]
    assert pages[0] != pages[1]
    assert without_times(pages[0]) == without_times(pages[1])


def test_json_has_every_number_of_the_answer(tmp_path: Path) -> None:
    write_study_page(QUESTION, whole_study(), tmp_path, command=COMMAND)
    data = json.loads((tmp_path / "study.json").read_text())
    claim = data["claims"][0]
    assert claim["verdict"] == "better"
    assert claim["effect"]["change"] == pytest.approx(-0.12)
    assert claim["gaps"] == ["+ predictive, seed 2 failed: latte: out of memory"]
    assert len(data["runs"]) == 6
    assert data["question"]["command"] == COMMAND


def test_a_number_that_is_none_leaves_json_that_others_read(tmp_path: Path) -> None:
    found = whole_study()
    found[0] = replace(found[0], values={"gfvd": float("nan"), "psnr": 30.0})
    write_study_page(QUESTION, found, tmp_path)
    text = (tmp_path / "study.json").read_text()
    assert "NaN" not in text
    assert json.loads(text)["runs"][0]["values"]["gfvd"] is None


def test_plots_stand_alone_as_files(scaling: Path) -> None:
    stems = ["paired-gfvd", *(f"scaling-{one}" for one in ("excess", "gain", "law", "residuals"))]
    names = sorted(path.name for path in (scaling / "plots").iterdir())
    assert names == [f"{stem}.{kind}" for stem in stems for kind in ("pdf", "svg")]
    pdf = (scaling / "plots/scaling-law.pdf").read_bytes()
    assert b"/FontFile2" in pdf and b"/Type3" not in pdf and b"/MediaBox [ 0 0 237.6 " in pdf
    svg = (scaling / "plots/scaling-law.svg").read_text()
    assert svg.startswith("<svg xmlns=")
    assert "var(--" not in svg
    assert ">its 90% interval</text>" in svg and ">the law</text>" in svg
    assert ">same seed</text>" in (scaling / "plots/paired-gfvd.svg").read_text()


@pytest.fixture
def drawn(monkeypatch):
    """The axes of each figure, by its name."""
    found = {}

    def record(axes, name, **words):
        found[name] = axes
        return finished(axes, name, **words)

    for module in (plots, power_law):
        monkeypatch.setattr(module, "finished", record)
    return found


def test_curves_are_means_with_bands_in_the_range_of_the_results(tmp_path, drawn):
    found = [
        replace(o, curves={"gfvd": ((0.0, 9000.0), *o.curves["gfvd"])})
        for o in timed_curves("8 x NVIDIA H800")
    ]
    write_study_page(STUDIES["curves"][0], found, tmp_path)
    for over in ("steps", "flops", "GPU-hours"):
        axes = drawn[f"curves-gfvd-{over}"]
        assert len(axes.lines) == len(axes.collections) == 4 and axes.get_ylim()[1] < 330
        assert axes.lines[0].get_ydata()[0] == pytest.approx(2 * 151)
        assert len({(line.get_marker(), line.get_linestyle()) for line in axes.lines}) == 4
        assert axes.get_ylabel() == "gFVD" and axes.get_xlabel()
    page = (tmp_path / "study.md").read_text()
    assert page.count("step 0") == 1 and "| *At step 0* | *–* | *9,000* |" in page


def test_every_further_measure_of_a_scaling_study_is_tabulated_and_drawn(tmp_path, drawn):
    question = replace(scaling_question(), measures=QUESTION.measures)
    found = [
        replace(o, values={**o.values, "psnr": o.data["unique_samples"] / 64})
        for o in scaling_outcomes()
    ]
    write_study_page(question, found, tmp_path)
    axes = drawn["sizes-psnr"]
    assert (axes.get_xlabel(), axes.get_ylabel()) == ("Unique samples seen", "PSNR (dB)")
    assert list(axes.lines[1].get_ydata()) == [1, 2, 4, 8, 16, 32]
    assert "| Unique samples seen | gFVD ↓ | PSNR (dB) ↑ |" in (tmp_path / "study.md").read_text()


def test_no_table_for_a_paper_has_more_than_eight_columns_and_no_measure_is_lost():
    names = [f"score{number}" for number in range(20)]
    measures = {name: replace(GFVD_ENTRY, value=name, label=name) for name in names}
    question = replace(QUESTION, measures=measures, claims=(replace(CLAIM, measure="score19"),))
    found = [replace(o, values=dict.fromkeys(names, 1.0 + o.seed)) for o in whole_study()]
    analysis = analyse(question, found)
    for grids in ([means_grid(analysis), *further_grids(analysis)], changes_grids(analysis)):
        heads = [[entry.text for entry in grid.head.entries] for grid in grids]
        assert max(map(len, heads)) == 8
        assert [text for head in heads for text in head[1:]] == [names[-1], *names[:-1]]


@pytest.mark.parametrize("cells", [(), (BASELINE,)], ids=["two rows", "one row"])
def test_pvvae_status_can_tell_a_finished_study_by_its_standing(cells):
    question = replace(QUESTION, cells=cells, claims=())
    found = [one for arm in question.arms for one in outcomes(arm, [1.0, 2.0, 3.0])]
    assert WHOLE.search(analyse(question, found).standing)
    assert not WHOLE.search(analyse(question, found[1:]).standing)


def test_a_small_change_keeps_its_decimal_however_wide_its_interval_is():
    found = outcomes(BASELINE, [1.0] * 3, [30.0] * 3)
    found += outcomes(PREDICTIVE, [1.0] * 3, [29.6, 30.6, 31.6])
    sentence = analyse(QUESTION, found).claims[1].sentence
    assert "0.6 dB (95% interval: −1.9 dB to 3.1 dB)" in sentence


def test_the_csv_names_no_two_columns_alike_and_has_the_latents():
    factors, measures = {"steps": QUESTION.factors["method"]}, {"speed": GFVD_ENTRY}
    question = replace(QUESTION, factors=factors, measures=measures, claims=())
    one = replace(whole_study()[0], arm={"steps": "Baseline"}, values={"speed": 2.0}, latent="t4")
    (row,) = csv.DictReader(runs_csv(analyse(question, [one])).splitlines())
    names = ("steps_label", "steps", "speed", "speed_cost", "latent")
    assert [row[name] for name in names] == ["Baseline", "640.0", "2.0", "", "t4"]


def test_long_headings_are_broken_into_lines_in_latex(tmp_path):
    measures = {"gfvd": replace(GFVD_ENTRY, label="error of R & D in all frames")}
    write_study_page(replace(QUESTION, measures=measures, claims=()), whole_study(), tmp_path)
    stacked = r"{@{}r@{}}Error of R \&\\{}D in all\\{}frames $\downarrow$\end{tabular} \\"
    assert stacked in (tmp_path / "study.tex").read_text()


def test_a_study_without_claims_names_its_best_row():
    first, _ = analyse(replace(QUESTION, claims=()), whole_study()).opening
    assert first == "The best mean gFVD is 180.4 for “+ predictive”, followed by 200 for Baseline."


def test_curves_are_drawn_over_gpu_hours_where_these_are_known(tmp_path: Path) -> None:
    pages = {}
    for over, found in (
        ("seconds", cost_outcomes()),
        ("GPU-hours", timed_curves("8 x NVIDIA H800")),
    ):
        pages[over] = write_study_page(STUDIES["curves"][0], found, tmp_path / over).read_text()
        drawn = {path.stem for path in (tmp_path / over / "plots").glob("curves-*")}
        assert drawn == {f"curves-gfvd-{x}" for x in ("steps", "flops", over)}
    assert "gFVD over GPU-hours" in pages["GPU-hours"]
    assert "hours" not in pages["seconds"].lower()


def test_outcomes_of_no_arm_are_listed_apart(tmp_path: Path) -> None:
    other = replace(whole_study()[0], arm={"method": "gone"})
    page = write_study_page(QUESTION, [*whole_study(), other], tmp_path).read_text()
    assert "Not of this study, and left out" in page
    assert "gone" in page.split("and left out")[1]


def test_quality_is_drawn_against_whatever_a_study_names(tmp_path: Path) -> None:
    answer = Answer(kind="pareto", x="prediction_error", y="gfvd")
    found = [
        replace(outcome, costs={"prediction_error": 0.01 * (1 + i)}, curves={})
        for i, outcome in enumerate(cost_outcomes())
    ]
    page = write_study_page(replace(cost_question(), answer=answer), found, tmp_path).read_text()
    assert "gFVD against prediction error" in page
    assert [path.stem for path in tmp_path.glob("plots/pareto*.svg")] == ["pareto-prediction_error"]


def test_speeds_stand_beside_their_spread_and_the_load_where_those_are_known(
    tmp_path: Path,
) -> None:
    pages = {}
    for others in (None, 1.0, 3.8):
        write_study_page(timed_question(), timed_outcomes(others=others), tmp_path)
        pages[others] = (tmp_path / "study.md").read_text().replace("\\", "")
    assert "cores" not in pages[None] and "[1.5, 2.5]" not in pages[None]
    for known in (pages[1.0], pages[3.8]):
        assert "[1.5, 2.5]" in known and "others 0.1 of 4 cores" in known
    assert "too busy" not in pages[1.0] and "others 1.0 of 4 cores" in pages[1.0]
    assert "others 3.8 of 4 cores: too busy to compare" in pages[3.8]


def test_a_baseline_that_all_rows_share_is_stated_once_below_the_table():
    measures = {"pca": MeasureEntry(stage=GFVD_ENTRY.stage, value="pca_psnr", better="higher")}
    question = replace(QUESTION, measures=QUESTION.measures | measures)
    found = [
        Outcome(arm=arm, seed=seed, values={"gfvd": 100.0 * n + seed, "pca": 22.0 + seed / 10})
        for n, arm in enumerate((BASELINE, PREDICTIVE), 1)
        for seed in question.seeds
    ]

    def heads_and_remark(runs):
        grid = means_grid(analyse(question, runs))
        return " ".join(entry.text for entry in grid.head.entries), grid.remarks[-1]

    heads, remark = heads_and_remark(found)
    assert "PCA" not in heads and remark == "In every row, the PSNR of the PCA is 22.1 dB."
    assert further_grids(analyse(question, found)) == []
    found[0] = replace(found[0], values={"gfvd": 100.0, "pca": 20.0})
    heads, remark = heads_and_remark(found)
    assert "PCA" in heads and "PCA" not in remark


def test_a_row_that_shares_a_run_does_not_hide_its_curve():
    question = STUDIES["curves"][0]
    curves = {"gfvd": ((100.0, 300.0), (200.0, 250.0))}
    found = [replace(one, curves=curves) for one in cost_outcomes()]
    analysis = analyse(question, found)
    svg = plots.curve_plots(analysis)[0].svg
    assert [cell.name for cell in analysis.cells if f">{cell.name}<" in svg] == [
        analysis.cells[0].name
    ]


def test_the_opening_names_the_videos_and_the_size(tmp_path):
    question = replace(QUESTION, variables={"videos": "<my clips>", "size": "mini"})
    page = write_study_page(question, whole_study(), tmp_path).read_text()
    assert "All rows use videos=&lt;my clips&gt; and size=mini." in page.partition("<table")[0]
