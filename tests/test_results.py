"""Committed outcomes are enough to make a study's page again, with the manual's numbers."""

import contextlib
import json
import re
import shutil
from functools import reduce
from operator import getitem
from pathlib import Path

import numpy as np
import pytest
from scipy import stats

from launchers import cli
from launchers.studies.request import read
from pvvae.study.analysis import analyse, weak_row_warnings
from pvvae.study.outcomes import read_outcomes
from pvvae.study.runs.gathering import stored_cells
from tests.support.processes import ROOT
from tests.support.stored_pages import changes

RESULTS = ROOT / "docs" / "results"
RECIPE = RESULTS / "latte-recipe"
"""A study of one seed, whose figures have no intervals."""
PREDICTION = RESULTS / "prediction-mini"
"""A study whose main measure fails its positive control."""
BALLS = RESULTS / "prediction-balls"
DECODERS = RESULTS / "decoder-balls"
"""A study that scores the same sampled latents through two decoders."""
BASELINE, PAPER = "Reconstruction only", "Paper's objective"
PARTS = ("Differences only", "Dropped but not predicted")
BALL_ROWS = (BASELINE, *PARTS, PAPER, "Recoded control")
PLUS, PLUS_BALLS = RESULTS / "vit-plus", RESULTS / "vit-plus-balls"
"""Two studies that share one table."""
FIGURE5 = RESULTS / "figure5b-balls"
"""A study whose outcomes have several reports."""
TABLES = [RESULTS / f"table{number}-balls" for number in "456"]
"""Three studies that share one section."""
LAYOUT = RESULTS / "cnn-layout"
"""A search with one seed and no claims."""
TABLE7 = RESULTS / "table7-balls"
"""A study whose section also has measurements of speed."""
TABLE7_DROID = RESULTS / "table7-droid"
"""A study whose positive control gets a tenth of the other rows' FLOPs."""
REBUILT = RESULTS / "comparison-droid"
"""The same comparison with pictures, of which only some runs are stored."""
SKY = RESULTS / "prediction-sky"
"""A study whose page also has the figures of independent checks."""
SKY_DECODERS = RESULTS / "decoder-sky"
SKY_CONTROL = SKY_DECODERS / "control"
"""A study with a null result, and its positive control."""
OURS = "Our recipe"
OUR_SKY, OUR_BALLS = RESULTS / "recipe-sky", RESULTS / "recipe-balls"
"""Two tests of recipe=learnable, which share a page."""
RATES = RESULTS / "rate-formula"
"""Sweeps with one seed and no claims."""
SCALING = RESULTS / "scaling-balls"
"""A study with a curve for each network, and no claims."""
STUDIES = sorted(
    {path.parent for path in RESULTS.glob("*/outcomes")}
    - {RECIPE, PREDICTION, DECODERS, PLUS, PLUS_BALLS, FIGURE5, *TABLES, LAYOUT}
    - {TABLE7, TABLE7_DROID, REBUILT, SKY, SKY_DECODERS, OUR_SKY, OUR_BALLS, RATES, SCALING}
)
PAGES = sorted(RESULTS.rglob("*.md"))
SECTIONS = [
    text.replace("(study.yaml)", f"({page.parent.name}/study.yaml)")
    for page in PAGES
    for text in re.split(r"\n#+ ", page.read_text())
]
WARNINGS = {"optimizers": "were added after the scores were known"}


@pytest.fixture(autouse=True)
def _in_the_checkout(monkeypatch):
    monkeypatch.chdir(ROOT)


def citing(name: str) -> str:
    """The sections of the manual that report a stored study."""
    link = re.compile(rf"\((\.\./)?{name}/study\.yaml\)")
    return "\n".join(text for text in SECTIONS if link.search(text))


@pytest.mark.parametrize("folder", STUDIES, ids=lambda path: path.name)
def test_a_page_is_made_from_the_committed_outcomes(folder: Path, tmp_path: Path) -> None:
    assert cli.main(["study", str(folder / "study.yaml"), "--report", "--out", str(tmp_path)]) == 0
    page, count = (tmp_path / "study.md").read_text(), len(read_outcomes(folder))
    assert f"{count} of {count} runs" in page and "This study cannot tell" not in page
    assert WARNINGS.get(folder.name, "") in page
    quoted = changes(citing(folder.name))
    assert quoted and quoted <= changes(page)


@pytest.mark.parametrize(
    ("folder", "says"),
    [
        (SKY, "needs 42% fewer steps"),
        (SKY_DECODERS, "the change is 0% (95% interval: −31% to 44%)"),
        (SKY_CONTROL, "raises the track distance by 55%"),
    ],
)
def test_a_study_of_flying_objects_gives_its_page_without_the_videos(folder, says, tmp_path):
    assert cli.main(["study", str(folder / "study.yaml"), "--report", "--out", str(tmp_path)]) == 0
    assert says in (tmp_path / "study.md").read_text()


def checks_of_sky(kind, *keys):
    """A figure of the independent checks, for each seed."""
    files = [SKY / f"checks/{kind}_seed{seed}.json" for seed in range(1, 6)]
    found = (reduce(getitem, keys, json.loads(file.read_text())) for file in files)
    return np.array([one["value"] for one in found])


def test_the_verdict_on_flying_objects_follows_from_the_stored_curves():
    text = (SKY / "README.md").read_text()
    controls = [(row, BASELINE) for row in (PARTS[0], PAPER, "Recoded control")]
    for row, against in [*controls, (PAPER, PARTS[0])]:
        steps = log_ratios_of_steps(row, against, "tracks", 1, SKY)
        final = np.log(by_seed(row, "tracks", SKY) / by_seed(against, "tracks", SKY))
        cells = [in_percent(100 * np.expm1(with_interval(one))) for one in (steps, final)]
        assert f"| {' | '.join((row, against, *cells))} |" in text
    for row in (BASELINE, PARTS[0], PAPER):
        tracks, floor, psnr = (by_seed(row, one, SKY).mean() for one in ("tracks", "floor", "psnr"))
        energy = checks_of_sky("paths", "path_distance", row).mean()
        assert f"| {row} | {tracks:.2f} | {floor:.2f} | {energy:.2f} | {psnr:.1f} |" in text


def test_the_predictions_and_probes_of_flying_objects_have_the_stored_figures():
    text = (SKY / "README.md").read_text()
    saved = checks_of_sky("paths", "predictions", PAPER, "saved_of_constant_velocity")
    gain = checks_of_sky("paths", "predictions", PAPER, "psnr_over_best_blurring")
    assert in_percent(100 * with_interval(saved)) in text
    assert "{:.1f} dB [{:.1f}, {:.1f}]".format(*with_interval(gain)) in text
    for row in (BASELINE, PARTS[0], PAPER):
        errors = [
            checks_of_sky("probes", "errors", features, what)
            for features in (row, f"{row}, untrained")
            for what in ("position", "displacement")
        ]
        assert f"| {row} | {' | '.join(f'{one.mean():.2f}' for one in errors)} |" in text
    saved = checks_of_sky("probes", "errors", PAPER, "displacement_saved")
    assert in_percent(100 * with_interval(-saved)) in text


def test_the_fresh_decoders_of_flying_objects_have_the_stored_figures():
    text = (SKY / "README.md").read_text()
    for row, folder in ((PAPER, SKY_DECODERS), ("Recoded control", SKY_CONTROL)):
        steps = log_ratios_of_steps(row, BASELINE, "tracks", 1, folder)
        final = np.log(by_seed(row, "tracks", folder) / by_seed(BASELINE, "tracks", folder))
        cells = [in_percent(100 * np.expm1(with_interval(one))) for one in (steps, final)]
        assert f"| {row} | {len(steps)} | {' | '.join(cells)} |" in text
    for row in (BASELINE, PAPER):
        means = (by_seed(row, one, SKY_DECODERS).mean() for one in ("tracks", "floor", "psnr"))
        assert "| {} | {:.2f} | {:.2f} | {:.1f} |".format(row, *means) in text


def recipe_rows(folder, measure, others):
    """The lines of a table of our recipe: every second validation, and then final scores."""
    for row in (PAPER, OURS):
        curves = np.array([one.curves[measure] for one in outcomes_of(row, folder)])
        *finals, psnr = (by_seed(row, one, folder).mean() for one in (*others, "psnr"))
        cells = (f"{one:.2f}" for one in (*curves[:, ::2, 1].mean(0), *finals))
        yield f"| {row} | {' | '.join(cells)} | {psnr:.1f} |"


@pytest.mark.parametrize(
    ("folder", "measure", "others", "halves"),
    [(OUR_SKY, "tracks", ["floor"], False), (OUR_BALLS, "path", ["good", "speed"], True)],
)
def test_the_verdict_on_our_recipe_follows_from_the_stored_curves(
    folder, measure, others, halves, tmp_path
):
    text = (OUR_SKY / "README.md").read_text()
    steps = log_ratios_of_steps(OURS, PAPER, measure, 1, folder)
    mean, high, low = -100 * np.expm1(with_interval(steps))
    assert (steps < 0).all() and (mean >= 50) == halves
    assert f"{in_percent((mean, low, high))} fewer" in text
    gain = by_seed(OURS, "psnr", folder) - by_seed(PAPER, "psnr", folder)
    assert "{:.2f} dB [{:.2f}, {:.2f}]".format(*with_interval(gain)) in text
    assert all(line in text for line in recipe_rows(folder, measure, others))
    assert cli.main(["study", str(folder / "study.yaml"), "--report", "--out", str(tmp_path)]) == 0
    assert f"needs {mean:.0f}% fewer steps" in (tmp_path / "study.md").read_text()


def test_the_table_of_lattes_recipes_has_the_stored_figures(tmp_path: Path) -> None:
    assert cli.main(["study", str(RECIPE / "study.yaml"), "--report", "--out", str(tmp_path)]) == 0
    stored = {
        (f"{round(values[f'gfvd{end}'], -2):,.0f}", f"{values[f'steadiness{end}']:.2f}", speed)
        for values in (outcome.values for outcome in read_outcomes(RECIPE))
        for end in ("", "_untrained")
        if f"speed{end}" in values and (speed := f"{values[f'speed{end}']:.2f}")
    }
    rows = re.findall(r"\| ([\d,]+) \| ([\d.]+) \| ([\d.]+) \|", citing(RECIPE.name))
    assert len(rows) == 6 and set(rows) <= stored


def outcomes_of(row, study):
    outcomes = sorted(read_outcomes(study), key=lambda outcome: outcome.seed)
    return [outcome for outcome in outcomes if outcome.arm["latents"] == row]


def by_seed(row, measure, study=PREDICTION):
    return np.array([outcome.values[measure] for outcome in outcomes_of(row, study)])


def change_from_dropping_alone(measure):
    """The paired change and its interval, computed independently of the page."""
    predicted = by_seed("Paper's objective", measure)
    dropped = by_seed("Dropped but not predicted", measure)
    paired = predicted - dropped if measure == "steadiness" else np.log(predicted / dropped)
    figures = [paired.mean(), *stats.ttest_1samp(paired, 0).confidence_interval()]
    if measure == "steadiness":
        return "{:.2f} [{:.2f}, {:.2f}]".format(*figures)
    return "{:.0f}% [{:.0f}, {:.0f}]".format(*100 * np.expm1(figures))


def test_the_verdict_on_prediction_follows_from_the_stored_outcomes(tmp_path):
    file = PREDICTION / "study.yaml"
    assert cli.main(["study", str(file), "--report", "--out", str(tmp_path)]) == 0
    page = (tmp_path / "study.md").read_text()
    assert "16 of 16 runs" in page
    assert "This study cannot tell: its positive control should have come out worse, but" in page
    computed = {change_from_dropping_alone(name) for name in ("gfvd", "steadiness", "speed")}
    assert computed <= changes(citing(PREDICTION.name)) <= changes(page)
    assert "| Compared with Dropped but not predicted |" in page and "not corrected" not in page


def test_the_table_of_the_prediction_study_has_the_stored_means():
    def mean(row, measure):
        value = by_seed(row, measure).mean()
        return f"{round(value, -2):,.0f}" if "fvd" in measure else f"{value:.2f}"

    rows = {outcome.arm["latents"] for outcome in read_outcomes(PREDICTION)}
    assert len(rows) == 4
    for row in rows:
        cells = [row, mean(row, "gfvd_reconstruction"), mean(row, "gfvd_held_out")]
        for name in ("gfvd", "steadiness", "speed", "prediction"):
            cells.append(f"{mean(row, name)} ({mean(row, f'{name}_untrained')})")
        assert f"| {' | '.join(cells)} |" in citing(PREDICTION.name)


def first_crossing(curve, target):
    steps, errors = np.array(curve).T
    at = np.argmax(errors <= target)
    return np.exp(np.interp(target, errors[[at, at - 1]], np.log(steps[[at, at - 1]])))


def log_ratios_of_steps(row, against, measure, sign, study):
    paired = []
    for pair in zip(outcomes_of(row, study), outcomes_of(against, study), strict=True):
        own, baseline = (np.array(outcome.curves[measure]) * (1, sign) for outcome in pair)
        reached = min(error for _, error in own) <= baseline[-1][1]
        target = (baseline if reached else own)[-1][1]
        paired.append(np.log(first_crossing(own, target) / first_crossing(baseline, target)))
    assert len(paired) == (3 if study == SKY_CONTROL else 5)
    return np.array(paired)


def with_interval(paired):
    return np.array([np.mean(paired), *stats.ttest_1samp(paired, 0).confidence_interval()])


def change_of_steps(row, against=BASELINE, measure="path", sign=1):
    """The main measure on balls and its interval, computed independently of the page."""
    return 100 * np.expm1(with_interval(log_ratios_of_steps(row, against, measure, sign, BALLS)))


def in_percent(figures):
    return "{}% [{}, {}]".format(*map(round, figures)).replace("-", "−")


def steps_needed(row, against=BASELINE):
    mean, low, high = change_of_steps(row, against)
    if mean < 0:
        return f"{in_percent([-mean, -high, -low])} fewer"
    return f"{in_percent([mean, low, high])} more"


def test_the_verdict_on_balls_follows_from_the_stored_curves():
    assert f"{steps_needed(PAPER)} steps" in citing(BALLS.name)
    good = -change_of_steps(PAPER, measure="good", sign=-1)[[0, 2, 1]]
    line = "it needs {:.0f}% fewer, with an interval of {:.0f}% to {:.0f}%".format(*good)
    assert line in citing(BALLS.name)
    assert f"{-change_of_steps(PAPER)[0]:.0f}% fewer steps" in (ROOT / "README.md").read_text()


@pytest.mark.parametrize(
    ("row", "against"),
    [(row, BASELINE) for row in BALL_ROWS[1:]] + [(PAPER, part) for part in PARTS],
)
def test_the_comparisons_on_balls_follow_from_the_stored_curves(row, against):
    paired = np.log(by_seed(row, "path", BALLS) / by_seed(against, "path", BALLS))
    final = 100 * np.expm1([paired.mean(), *stats.ttest_1samp(paired, 0).confidence_interval()])
    cells = [row, against, steps_needed(row, against), in_percent(final)]
    assert f"| {' | '.join(cells)} |" in citing(BALLS.name)


@pytest.mark.parametrize("row", BALL_ROWS)
def test_the_table_on_balls_has_the_stored_means(row):
    scores = ("path", "velocity", "roundness", "speed", "good")
    cells = [f"{by_seed(row, name, BALLS).mean():.2f}" for name in scores]
    cells += [f"{by_seed(row, name, BALLS).mean():.1f}" for name in ("position", "psnr")]
    assert f"| {row} | {' | '.join(cells)} |" in citing(BALLS.name)


def test_the_verdict_on_decoders_follows_from_the_stored_curves(tmp_path):
    text, file = citing(DECODERS.name), DECODERS / "study.yaml"
    ratios = [log_ratios_of_steps(PAPER, BASELINE, y, 1, DECODERS) for y in ("fresh_path", "path")]
    fresh, own = (-100 * np.expm1(with_interval(one))[[0, 2, 1]] for one in ratios)
    assert f"still needs {in_percent(fresh)} fewer steps" in text and all(ratios[0] < 0)
    assert f"it needs {in_percent(own)} fewer" in text
    points = with_interval(100 * (np.exp(ratios[0]) - np.exp(ratios[1])))
    assert "{:.0f} [{:.0f}, {:.0f}] percentage points".format(*points) in text
    assert f"becomes {fresh[0]:.0f}% with decoders" in (ROOT / "README.md").read_text()
    assert cli.main(["study", str(file), "--report", "--out", str(tmp_path)]) == 0
    page = (tmp_path / "study.md").read_text()
    assert "10 of 10 runs" in page and in_percent(fresh) in changes(page)


def mean_of_decoders(row, measure):
    return by_seed(row, measure, DECODERS).mean()


def test_the_fresh_decoders_meet_the_limits_of_the_design():
    for measure, limit in (("fresh_psnr", 1.0), ("fresh_floor", 0.1)):
        assert abs(mean_of_decoders(PAPER, measure) - mean_of_decoders(BASELINE, measure)) <= limit
    for row in (BASELINE, PAPER):
        assert mean_of_decoders(row, "fresh_jump") >= 0.9 * mean_of_decoders(row, "planted")


@pytest.mark.parametrize("row", [BASELINE, PAPER])
@pytest.mark.parametrize(("decoder", "prefix"), [("fresh", "fresh_"), ("own", "")])
def test_the_table_of_decoders_has_the_stored_means(row, decoder, prefix):
    digits = {"path": 2, "good": 2, "speed": 2, "psnr": 1, "floor": 2}
    cells = [f"{mean_of_decoders(row, prefix + name):.{n}f}" for name, n in digits.items()]
    remains = mean_of_decoders(row, f"{prefix}jump") / mean_of_decoders(row, "planted")
    assert f"| {row} | {decoder} | {' | '.join(cells)} | {remains:.2f} |" in citing(DECODERS.name)


def test_the_stored_cells_on_balls_are_those_of_the_shipped_design(tmp_path, monkeypatch, capsys):
    """The manual's commands extend the study in an empty folder, and repeat no stored cell."""
    monkeypatch.chdir(tmp_path)
    words = [
        "study",
        str(ROOT / "configs/studies/prediction.yaml"),
        "videos=toy:balls",
        "size=mini",
    ]
    asked = read(Path(words[1]), words[2:], seeds=None, only=None)
    assert str(asked.folder) in (BALLS / "README.md").read_text()
    shutil.copytree(BALLS / "outcomes", asked.folder / "outcomes")
    asked = read(Path(words[1]), words[2:], seeds=None, only=None)
    assert len(stored_cells(asked.study, asked.whole.cells)) == 25
    assert cli.main([*words, "--report"]) == 0
    said = capsys.readouterr().out
    assert "25 of 25 runs" in said and "not checked" not in said


def test_the_index_lists_every_folder() -> None:
    index = (RESULTS / "README.md").read_text()
    assert [p.name for p in RESULTS.iterdir() if p.is_dir() and f"| `{p.name}" not in index] == []


def test_the_results_page_or_the_index_links_to_every_page_beside_the_outcomes():
    """The site's navigation does not list these pages."""
    text = (ROOT / "docs/results.md").read_text().replace("(results/", "(")
    text += (RESULTS / "README.md").read_text()
    assert [page for page in PAGES if f"({page.relative_to(RESULTS)}" not in text] == []


def test_the_figures_of_the_bundled_transformer_are_the_stored_ones():
    page = (RESULTS / "box-vit-plus/README.md").read_text()

    def stored(name):
        return json.loads((RESULTS / f"box-vit-plus/{name}.json").read_text())["metrics"]

    for name, own in (("held-out", "psnr"), ("large", "whole_psnr"), ("packaged", "whole_psnr")):
        row = (stored(name)[key]["value"] for key in (own, "pca_psnr", "untrained_psnr"))
        assert "| {:.1f} | {:.1f} | {:.1f} |".format(*row) in page
    gain, motion = stored("held-out")["psnr_over_pca"], stored("pans")["predicted_motion_explained"]
    assert "{:.1f} dB [{:.1f}, {:.1f}]".format(gain["value"], *gain["interval"]) in page
    assert "{:.2f} [{:.2f}, {:.2f}]".format(motion["value"], *motion["interval"]) in page


def test_the_figures_of_the_fruit_are_the_stored_ones():
    page = (RESULTS / "box-fruit/README.md").read_text().replace("−", "-")
    stored = json.loads((RESULTS / "box-fruit/held-out.json").read_text())["metrics"]
    gain, motion = stored["psnr_over_pca"], stored["predicted_motion_explained"]
    assert "{:.1f} dB [{:.1f}, {:.1f}]".format(gain["value"], *gain["interval"]) in page
    assert "{:.2f} [{:.2f}, {:.2f}]".format(motion["value"], *motion["interval"]) in page
    scores = (stored[name]["value"] for name in ("psnr", "untrained_psnr", "pca_psnr"))
    assert "{:.1f} dB, against {:.1f} for `box:vit_plus` and {:.1f}".format(*scores) in page


def test_the_figures_of_the_generated_fruit_are_the_stored_ones():
    page = (RESULTS / "box-fruit/README.md").read_text()
    stored = json.loads((RESULTS / "box-fruit/samples.json").read_text())
    names = "right_class", "speed", "central_flow", "turns_one_way", "turns_back", "close_copies"
    row = "| {} | {:.0%} | {:.2f} | {:.2f} | {:.0%} | {:.0%} | {:.0%} |"
    for kind in ("Samples", "Step 0", "Reconstructions", "Real", "Held-out varieties"):
        assert row.format(kind, *(stored[kind][name]["value"] for name in names)) in page
    made, real = (stored[kind]["speed"]["value"] for kind in ("Samples", "Real"))
    assert f"{made / real:.0%} of the real speed" in page


def test_no_stored_score_holds_a_picture_of_the_videos():
    assert [path.name for path in RESULTS.rglob("*.json") if '"png"' in path.read_text()] == []


def test_the_speed_of_windows_is_the_stored_one():
    page = (RESULTS / "tiles/README.md").read_text()
    ratios = json.loads((RESULTS / "tiles/windows.json").read_text())["ratios"]
    names = "windows/tiles", "ten times the pixels/windows time"
    speed, time = (ratios[f"{name}, keeping freed memory"] for name in names)
    assert f"{speed:.1f} times as fast" in page and f"{time:.1f} times the time" in page
    assert f"{ratios['ten times the pixels/windows peak memory']:.1f} times the memory" in page
    assert "ratios are {:.1f} and {:.1f}".format(*map(ratios.get, names)) in page


def test_the_changes_from_vit_to_vit_plus_are_those_of_both_reports(tmp_path):
    reported = set()
    for study in (PLUS, PLUS_BALLS):
        out = tmp_path / study.name
        assert cli.main(["study", str(study / "study.yaml"), "--report", "--out", str(out)]) == 0
        page = (out / "study.md").read_text()
        assert "6 of 6 runs" in page
        reported |= changes(page)
    quoted = changes(citing(PLUS.name))
    assert len(quoted) == 7 and quoted <= reported


@pytest.mark.parametrize(
    ("study", "measure", "start", "digits"),
    [
        (PLUS, "psnr", "psnr_untrained", 1),
        (PLUS, "lpips", "lpips_untrained", 3),
        (PLUS, "prediction", "prediction_untrained", 2),
        (PLUS, "seam", "start_seam", 2),
        (PLUS, "whole", "whole_start", 1),
        (PLUS_BALLS, "psnr", "psnr_untrained", 1),
        (PLUS_BALLS, "path", None, 2),
    ],
)
def test_the_table_of_vit_and_vit_plus_has_the_stored_means(study, measure, start, digits):
    cells = []
    for backbone in ("vit", "vit_plus"):
        seeds = [one for one in read_outcomes(study) if one.arm["backbone"] == backbone]
        last = np.mean([one.values[measure] for one in seeds])
        first = np.mean(
            [one.values[start] if start else one.curves[measure][0][1] for one in seeds]
        )
        cells.append(f"{last:.{digits}f} ({first:z.{digits}f})")
    assert f"| {' | '.join(cells)} |" in citing(study.name)


def claims_of(page):
    lines = re.findall(r"^\| ((?:Table|Figure) \d.*) \|$", page.read_text(), re.M)
    return [[cell.strip() for cell in line.split("|")] for line in lines]


CLAIMS = claims_of(ROOT / "docs/results.md")


def test_the_table_of_claims_covers_the_papers_tables_and_figure():
    wanted = {*(f"Table {n}" for n in "34567"), *(f"Figure 5{part}" for part in "abcd")}
    assert {row[0] for row in CLAIMS} == wanted


@pytest.mark.parametrize("row", CLAIMS, ids=lambda row: row[1])
def test_a_claims_verdict_has_the_figures_of_the_section_that_it_links_to(row):
    *_, ours, verdict = row
    assert verdict in ("agrees", "disagrees", "no clear effect", "not tested")
    assert bool(ours) == (verdict != "not tested")
    if ours:
        page, anchor = re.search(r"\]\(([^)#]*)#?([^)]*)\)", ours).groups()
        text = (ROOT / "docs" / page).read_text()
        sections = (part.partition("\n") for part in re.split(r"\n#+ ", text))
        heads = {re.sub(r"[^\w -]", "", h).lower().replace(" ", "-"): s for h, _, s in sections}
        (figure,) = changes(ours)
        assert figure in changes(heads[anchor] if anchor else text)
        low, high = map(float, re.search(r"\[(.*), (.*)\]", figure).groups())
        assert (low <= 0 <= high) == (verdict == "no clear effect")


def test_the_readmes_figures_are_those_of_the_results():
    figures = changes((ROOT / "README.md").read_text().partition("## Compare your")[2])
    known = changes("\n".join(SECTIONS))
    assert {one for one in figures if "%" in one or "dB" in one} - known == set()


def test_the_forecast_on_real_video_follows_from_the_stored_outcomes():
    text, by_size = citing("data-size"), {}
    for outcome in read_outcomes(RESULTS / "data-size"):
        by_size.setdefault(outcome.data["videos"], []).append(outcome.values)
    means = {
        size: {name: np.mean([one[name] for one in seeds]) for name in seeds[0]}
        for size, seeds in by_size.items()
    }
    for size, mean in means.items():
        row = f"{size:.0f} | {mean['mse']:.5f} | {mean['psnr']:.2f} | {mean['prediction']:.5f}"
        assert f"| {row} |" in text
    stored = json.loads((RESULTS / "data-size/forecast-vae-mse-827-videos.json").read_text())
    assert max(run["size"] for run in stored["fitted"]) == 32
    for forecast in (stored["loss"]["value"], means[32]["mse"]):
        error = f"{abs(forecast / means[827]['mse'] - 1):.1%}"
        assert error in text and error in (ROOT / "README.md").read_text()


def test_the_changes_of_figure_5_are_those_of_its_reports():
    without_lost = ("subsets=[128, 512, 2048, all]", "claims=[]")
    reported = set()
    for name, *words in (["study"], ["figure5a"], ["figure5a", *without_lost], ["figure5cd"]):
        asked = read(FIGURE5 / f"{name}.yaml", words, seeds=None, only=None)
        assert len(stored_cells(asked.study, asked.whole.cells)) == len(asked.whole.cells)
        reported |= changes(" ".join(analyse(asked.study, read_outcomes(FIGURE5)).sentences))
    quoted = changes(citing(FIGURE5.name))
    assert len(quoted) == 8 and quoted <= reported


def test_the_tables_of_figure_5_have_the_stored_means():
    text, outcomes = citing(FIGURE5.name), read_outcomes(FIGURE5)

    def seeds(measure, objective, clips):
        own = (one for one in outcomes if one.arm["objective"] == objective)
        return np.array([one.values[measure] for one in own if one.data["videos"] == clips])

    both = ("Reconstruction", "Prediction")
    for clips in (32, 128, 512, 2048, 32768):
        cells = [f"{seeds('path', one, clips).mean():.2f}" for one in both]
        cells += [f"{seeds('psnr', one, clips).mean():.1f}" for one in both]
        cells.append(f"{seeds('position', 'Prediction', clips).mean():.1f}")
        assert f"| {clips:,} | {' | '.join(cells)} |" in text
    for objective in both:
        means = (seeds(f"ltd{end}", objective, 32768).mean() for end in ("", "_2", "_3", "_4"))
        assert f"| {objective} | {' | '.join(f'{mean:.2f}' for mean in means)} |" in text
    assert all(seeds("ltd_4", "Prediction", 32768) < seeds("ltd_3", "Prediction", 32768))


def finished(study):
    asked = read(study / "study.yaml", [], seeds=None, only=None)
    assert len(stored_cells(asked.study, asked.whole.cells)) == len(asked.whole.cells)
    return analyse(asked.study, read_outcomes(study))


def test_the_figures_of_tables_4_to_6_follow_from_the_stored_outcomes():
    text = citing("table5-balls")
    reported = changes(" ".join(line for one in TABLES for line in finished(one).sentences))
    assert len(changes(text)) == 5 and changes(text) <= reported
    rows = {f"{ratio} | Learnable": (TABLES[1], ratio) for ratio in ("50%", "75%", "100%")}
    for row, (study, name) in (rows | {"100% | Gaussian": (TABLES[2], "Gaussian")}).items():
        seeds = [one.values for one in read_outcomes(study) if name in one.arm.values()]
        means = [np.mean([one[key] for one in seeds]) for key in ("path", "position", "psnr")]
        assert "| {} | {:.2f} | {:.1f} | {:.1f} |".format(row, *means) in text


@pytest.fixture(scope="module")
def table7_page(tmp_path_factory):
    out = tmp_path_factory.mktemp("table7")
    with contextlib.chdir(ROOT):
        assert cli.main(["study", str(TABLE7 / "study.yaml"), "--report", "--out", str(out)]) == 0
    return (out / "study.md").read_text()


def test_the_figures_of_table_7_follow_from_the_stored_outcomes(table7_page):
    text = citing(TABLE7.name)
    benches = (json.loads(path.read_text()) for path in TABLE7.glob("speed-*.json"))
    gains = [-np.log(one["ratios"]["trained/cnn/trained/vit"]) for one in benches]
    speed = in_percent(100 * np.expm1(with_interval(gains)))
    assert len(gains) == 3 and "15 of 15 runs" in table7_page
    assert changes(text) - changes(table7_page) == {speed}
    for row in ("cnn", "vit", "causal", "vit_plus"):
        seeds = [one for one in read_outcomes(TABLE7) if one.arm["backbone"] == row]
        names = ("psnr", "position", "path", "good")
        means = [np.mean([one.values[name] for one in seeds]) for name in names]
        cells = "| {:,.0f} | {:.1f} | {:.2f} | {:.2f} | {:.2f} |"
        assert cells.format(seeds[0].data["steps"], *means) in text


def test_the_page_of_table_7_opens_over_flops_and_says_nothing_that_it_cannot_know(table7_page):
    assert "plots/curves-heldout-flops.svg" in table7_page.partition("## Warnings")[0]
    assert "hardly predict" not in table7_page and "stripes is" not in table7_page
    assert "the final held-out PSNR" in table7_page and "the final share of" not in table7_page


@pytest.fixture(scope="module")
def droid_page(tmp_path_factory):
    out, file = tmp_path_factory.mktemp("table7-droid"), TABLE7_DROID / "study.yaml"
    with contextlib.chdir(ROOT):
        assert cli.main(["study", str(file), "--report", "--out", str(out)]) == 0
    return (out / "study.md").read_text()


def test_the_figures_of_table_7_on_real_video_follow_from_the_stored_outcomes(droid_page):
    text, outcomes = citing(TABLE7_DROID.name), read_outcomes(TABLE7_DROID)
    assert "15 of 15 runs" in droid_page and "This study cannot tell" not in droid_page
    assert changes(text) and changes(text) <= changes(droid_page)
    for row in ("tuned_cnn", "vit", "causal", "vit_plus"):
        seeds = [one for one in outcomes if one.arm["backbone"] == row]
        names = ("psnr", "pca", "lpips", "pca_lpips", "motion")
        psnr, pca, lpips, pca_lpips, motion = (
            np.array([one.values[name] for one in seeds]) for name in names
        )
        assert len(seeds) == 3 and min(psnr - pca) >= 1
        means = np.mean([psnr, psnr - pca, lpips, motion], axis=1)
        cells = "| {:,.0f} | {:.2f} | {:.2f} | {:.3f} | {:.2f} |"
        assert cells.format(seeds[0].data["steps"], *means) in text
        assert f"| PCA | | | {pca.mean():.2f} | | {pca_lpips.mean():.3f} |" in text


def test_a_short_control_does_not_set_the_cost_at_which_the_other_rows_are_compared(droid_page):
    assert "plots/curves-heldout-flops.svg" in droid_page.partition("## Warnings")[0]
    compared = re.findall(r"At equal FLOPs \(([\d.]+) TFLOPs[^)]*\), (\S+)", droid_page)
    assert [row for _, row in compared] == ["vit", "causal", r"vit\_plus"]
    assert all(float(flops) > 54 for flops, _ in compared)
    assert "cannot be compared" not in droid_page


def test_the_table_of_layouts_has_the_stored_figures():
    text, outcomes = citing(LAYOUT.name), read_outcomes(LAYOUT)
    rows = re.findall(r"^\| (.+?) \| .+ \| ([\d,]+) \| ([\d.]+) \|$", text, re.M)
    assert set(rows) == {
        (one.arm["layout"], f"{one.data['steps']:,.0f}", f"{one.values['psnr']:.2f}")
        for one in outcomes
    }
    best = max((one.values for one in outcomes), key=lambda values: values["psnr"])
    assert f"by {best['psnr'] - best['pca']:.1f} dB" in text and f"{best['pca']:.2f} dB" in text


def test_a_search_without_claims_opens_with_its_best_row_and_warns_once():
    analysis = finished(LAYOUT)
    assert "“Lower rate” lose to a PCA" in analysis.opening[0]
    assert analysis.opening[1].startswith("The best mean held-out PSNR is 23.35 dB")
    (warning,) = weak_row_warnings(analysis)
    assert "“Steep decoder”" in warning and "Full length" not in warning
