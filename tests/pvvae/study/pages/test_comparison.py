"""The page of a comparison of networks: its first sentence, its table and its pictures."""

import json
import re
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from pvvae.study.analysis import analyse
from pvvae.study.outcomes import REFERENCE, Outcome
from pvvae.study.pages import pictures
from pvvae.study.pages.page import write_study_page
from pvvae.study.pages.pictures import Shown, picture_plots
from pvvae.study.pages.tables import further_grids, means_grid
from pvvae.study.spec.entries import ClaimEntry, MeasureEntry, StageEntry
from pvvae.study.spec.study import Study
from tests.pvvae.study.made_up import labels

MINE = "<mine_&_co>"
SCORES = ("blocking", "rfvd", "lpips", "ssim", "psnr")
STUDY = Study(
    title="Networks",
    folder="study",
    stages={
        "rebuilt": StageEntry(config="rebuilt.yaml", set={"vae": "x"}),
        "samples": StageEntry(config="samples.yaml"),
        "generated": StageEntry(config="generated.yaml", set={"samples": "$samples"}),
    },
    factors=labels(backbone=("cnn", MINE)),
    measures={name: MeasureEntry(stage="rebuilt", value=name) for name in SCORES}
    | {"gfvd": MeasureEntry(stage="generated", value="fvd")},
    claims=(ClaimEntry(subject="mine", measure="psnr", arm=MINE),),
    references={"wan2.2": "wan2.2"},
    seeds=(0, 1),
)
ERRORS = {"clips/000000": 2, "clips/000001": 8, "clips/000002": 4, "hard_clips/000040": 30}


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def outcome(name, seed, *, psnr, lpips=0.1):
    values = {"psnr": psnr + seed / 10, "ssim": 0.9, "lpips": lpips, "rfvd": 50.0, "blocking": 1.0}
    runs = {stage: f"study/runs/{stage}/{len(name)}-{seed}" for stage in STUDY.stages}
    found = Outcome(
        arm={"backbone": name},
        seed=seed,
        values=values | {"gfvd": 300.0, "psnr_pca": 25.0, "lpips_pca": 0.2},
        costs={"parameters": 2e6, "clip_flops": 3e9, "flops": 4e12},
        latent="t4s8c16",
        clip_set="64 clips of 5x32x48; abc",
        runs=runs,
    )
    if name not in STUDY.references:
        return found
    shared = dict.fromkeys(values)
    own = {"runs": {"rebuilt": runs["rebuilt"]}, "latent": "t4s16c48", "shared": shared}
    return replace(found, arm={REFERENCE: name}, values=values, **own)


def outcomes(*, cnn=30.0, mine=31.0, lpips=0.1):
    rows = [outcome("cnn", seed, psnr=cnn) for seed in (0, 1)]
    rows += [outcome(MINE, seed, psnr=mine, lpips=lpips) for seed in (0, 1)]
    return [*rows, outcome("wan2.2", 0, psnr=20.0)]


def save(path, clip):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    np.save(path, clip.astype(np.uint8))


def write_clips(found, *, draw=0):
    """Each clip errs by its amount in ``ERRORS``, in a square at the top right."""
    run = found.runs["rebuilt"]
    for number, (name, error) in enumerate(ERRORS.items()):
        clip = np.random.default_rng([draw, number]).integers(0, 200, (5, 32, 48, 3))
        save(f"{run}/{name}_original.npy", clip)
        clip[:, 4:20, 30:46] += error
        for kind in ("reconstruction", "prediction"):
            save(f"{run}/{name}_{kind}.npy", clip)
    predicts = {} if REFERENCE in found.arm else {"predicted_mse": {"value": 0.1}}
    results = {"metrics": predicts, "prediction": {"observed": 3}}
    Path(run, "results.json").write_text(json.dumps(results))


def texts(grid):
    return [[entry.text for entry in line.entries] for line in (grid.head, *grid.lines)]


def test_the_first_table_is_a_papers_with_references_below_and_artefacts_further_down():
    analysis = analyse(STUDY, outcomes())
    head, cnn, _, wan, pca = texts(grid := means_grid(analysis))
    assert head[1:] == [
        *("Parameters", "Compression", "FLOPs per clip"),
        *("PSNR", "SSIM", "LPIPS", "rFVD", "gFVD"),
    ]
    assert cnn[:5] == ["cnn", "2.00", "48×", "3.00", "30.05"]
    assert (wan[0], wan[2], wan[4], wan[-1]) == ("wan2.2", "64×", "20.00", "–")
    assert (pca[0], pca[2], pca[4]) == ("PCA", "48×", "25.00")
    assert [line.grey for line in grid.lines] == [False, False, True, True]
    assert grid.references.startswith("References") and not grid.notes
    assert "on the same 64 clips of 5x32x48." in grid.remarks[-1]
    assert [texts(one)[0][1:] for one in further_grids(analysis)] == [["Blocking"]]
    assert analysis.whole and not analysis.foreign and len(analysis.claims) == 1


def test_the_table_says_if_its_fvd_is_not_the_published_one():
    small = StageEntry(config="rebuilt.yaml", set={"vae": "x", "fvd_side": 64})
    usual, reduced = (
        means_grid(analyse(study, outcomes())).remarks[-1]
        for study in (STUDY, replace(STUDY, stages=STUDY.stages | {"rebuilt": small}))
    )
    assert reduced == f"{usual} FVD sees frames of 64 pixels, and published values use 224."


def test_each_subset_has_the_pca_that_was_fitted_to_it():
    study = replace(STUDY, factors=labels(backbone=("cnn", MINE), videos=("8", "32")), claims=())
    found = [
        replace(one, arm=one.arm | {"videos": videos}, values=one.values | {"psnr_pca": psnr})
        for one in outcomes()[:-1]
        for videos, psnr in (("8", 21.0), ("32", 24.0))
    ]
    lines = texts(means_grid(analyse(replace(study, references={}), found)))
    assert [(line[0], line[4]) for line in lines[-2:]] == [
        ("PCA, 8", "21.00"),
        ("PCA, 32", "24.00"),
    ]


def test_the_table_says_so_if_the_clips_differed_and_is_silent_if_that_is_unknown():
    def remark(clip_set):
        first, *rest = outcomes()
        return means_grid(analyse(STUDY, [replace(first, clip_set=clip_set), *rest])).remarks[-1]

    assert "were not all scored on the same clips" in remark("64 clips of 5x32x48; other")
    assert "same" not in remark("")


@pytest.mark.parametrize(
    ("scores", "first"),
    [
        ({}, "Mine raises the PSNR"),
        ({"cnn": 24.0}, "cnn loses to a PCA with the same latents in the PSNR."),
        (
            {"cnn": 24.0, "mine": 23.0, "lpips": 0.3},
            f"{MINE} loses to a PCA with the same latents in the PSNR and LPIPS; cnn loses to it "
            "in the PSNR.",
        ),
    ],
)
def test_the_first_sentence_names_each_row_that_loses_to_the_pca(scores, first):
    assert analyse(STUDY, outcomes(**scores)).opening[0].startswith(first)


def test_a_rows_name_is_not_capitalised_as_the_subject_of_a_claim():
    claim = ClaimEntry(subject="cnn", measure="psnr", arm="cnn", against=MINE)
    assert analyse(replace(STUDY, claims=(claim,)), outcomes()).opening[0].startswith("cnn lowers")


def test_a_study_that_cannot_tell_still_says_first_that_a_row_loses_to_the_pca():
    first, second = analyse(replace(STUDY, inconclusive="it is short"), outcomes(cnn=24.0)).opening
    assert first.startswith("cnn loses to a PCA") and second.startswith("This study cannot tell")


def test_the_first_figure_shows_a_typical_and_a_bad_clip_on_the_page_and_in_latex():
    for one in (found := outcomes()):
        write_clips(one)
    page = write_study_page(STUDY, found, Path("out")).read_text()
    header = page[page.index("<header>") : page.index("</header>")]
    assert header.index("<table") < header.index('class="player"') and "<svg" not in header
    assert re.findall("<h3>(.*?)</h3>", header) == ["Typical (clip 2)", "Bad (clip 40)"]
    heads = ["Original", "cnn", "&lt;mine_&amp;_co&gt;", "wan2.2 (reference)"]
    assert re.findall('class="head">(.*?)<small', header) == 2 * heads
    assert header.count("--top:4;--left:30;--side:16") == 2 and 'id="controls"' in page
    assert "median PSNR of the first 3" in header
    assert "Predictions from the first 3 frames" in page and "leaves out wan2.2." in page
    for name in ("reconstructions", "predictions"):
        assert f"\\includegraphics{{plots/{name}.pdf}}" in Path("out/study.tex").read_text()
        assert Path(f"out/plots/{name}.pdf").read_bytes().startswith(b"%PDF")


def test_a_row_with_other_clips_is_left_out_and_a_study_without_runs_has_no_pictures():
    for one in (found := outcomes()):
        write_clips(one, draw=MINE in one.arm.values())
    shutil.move("study", "moved")
    plot, _ = picture_plots(analyse(replace(STUDY, folder="moved"), found))
    assert plot.caption.endswith(f"The figure leaves out {MINE}.")
    assert picture_plots(analyse(STUDY, found)) == []


def test_each_rows_samples_are_those_that_its_evaluation_ranked(monkeypatch):
    for row, one in enumerate(found := outcomes()[:4]):
        for number in range(3):
            save(f"{one.runs['samples']}/clips/{number}.npy", np.full((5, 8, 8, 3), number))
        (scores := Path(one.runs["generated"])).mkdir(parents=True)
        ranks = {"median": 1, "last": row}
        (scores / "results.json").write_text(json.dumps({"ranked_samples": ranks}))
    monkeypatch.setattr(pictures, "_plot", lambda name, shown, caption: shown)
    (shown,) = picture_plots(analyse(STUDY, found))
    assert [[clip.max() for clip in one.made.values()] for one in shown] == [[1, 1], [0, 2]]


def test_a_prediction_is_scored_and_printed_after_its_observed_frames():
    original = np.random.default_rng(0).integers(0, 200, (17, 8, 8, 3), dtype=np.uint8)
    made = original.copy()
    made[9:] += 51
    shown = Shown(title="", original=original, made={"row": made}, observed=9)
    assert (shown.frame, shown.score("row")) == (13, "14.0 dB")
