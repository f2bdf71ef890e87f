"""A study says when it cannot tell, and how small an effect it could have found."""

import json
from dataclasses import replace

import numpy as np
import pytest

from pvvae.study.analysis import analyse, weak_row_warnings
from pvvae.study.outcomes import Outcome
from pvvae.study.pages.page import write_study_page
from pvvae.study.spec.entries import Answer, ClaimEntry, MeasureEntry
from pvvae.study.statistics.effects import paired_effect, student_reach
from tests.pvvae.study.made_up import QUESTION, labels, scaling_outcomes, scaling_question

STUDY = replace(
    QUESTION,
    factors=labels(row=("plain", "changed", "defect")),
    measures={
        "motion": MeasureEntry(stage="latte", value="motion_explained"),
        "gfvd": MeasureEntry(stage="latte", value="fvd"),
    },
    claims=(
        ClaimEntry(subject="the change", measure="motion", arm="changed"),
        ClaimEntry(subject="the change", measure="gfvd", arm="changed"),
        ClaimEntry(subject="the defect", measure="motion", arm="defect", expected="worse"),
    ),
    answer=Answer(kind="table", y="motion"),
)


def outcomes(*, defect=-0.1, start=-0.1, gfvd_start=900.0):
    rows = {"plain": 0.2, "changed": 0.3, "defect": defect}
    noise = np.random.default_rng(0)
    return [
        Outcome(
            arm={"row": row},
            seed=seed,
            values={
                "motion": motion + 0.005 * noise.standard_normal(),
                "motion_untrained": start,
                "gfvd": 300 + noise.standard_normal(),
                "gfvd_untrained": gfvd_start,
            },
        )
        for row, motion in rows.items()
        for seed in STUDY.seeds
    ]


def test_rows_that_learn_and_a_separated_control_allow_conclusions():
    analysis = analyse(STUDY, outcomes())  # the defect is no better than its step 0, and may be
    assert [claim.verdict for claim in analysis.claims] == ["better", "no effect", "worse"]
    assert "these runs could have shown one of" in analysis.opening[1]
    assert analysis.opening[2].startswith("Positive control: The defect lowers the motion")


@pytest.mark.parametrize(
    ("study", "found", "reason"),
    [
        (STUDY, outcomes(defect=0.2), "its positive control should have come out worse, but"),
        (STUDY, outcomes(defect=0.4), "its positive control should have come out worse, but"),
        (STUDY, outcomes()[:6], "its positive control has not finished"),
        (STUDY, outcomes()[:7], "its positive control has not finished"),
        (
            STUDY,
            outcomes(start=0.2, gfvd_start=300.0),
            "the motion explained is not clearly better than at step 0 for",
        ),
        (replace(STUDY, inconclusive="the <warp> decides"), outcomes(), "the "),
    ],
)
def test_a_page_that_cannot_tell_opens_with_that_and_concludes_nothing(
    study, found, reason, tmp_path
):
    page = write_study_page(study, found, tmp_path).read_text()
    assert page.partition('<div class="lead">')[2].startswith(
        f"<p>This study cannot tell: {reason}"
    )
    assert "<warp>" not in page
    assert "The change raises" not in page + (tmp_path / "study.md").read_text()
    assert 'class="best"' not in page
    claims = json.loads((tmp_path / "study.json").read_text())["claims"]
    assert [claim["verdict"] for claim in claims[:2]] == ["open", "open"]


def test_a_reason_that_holds_for_several_measures_is_given_once():
    control = ClaimEntry(subject="the defect", measure="gfvd", arm="defect", expected="worse")
    analysis = analyse(replace(STUDY, claims=(*STUDY.claims, control)), outcomes()[:6])
    assert sum("control has not finished" in sentence for sentence in analysis.opening) == 1


def test_a_control_that_has_not_finished_is_not_said_to_have_failed():
    control = ClaimEntry(subject="the defect", measure="gfvd", arm="defect", expected="worse")
    analysis = analyse(replace(STUDY, claims=(*STUDY.claims, control)), outcomes()[:6])
    said = " ".join(claim.sentence for claim in analysis.claims)
    assert "since a control has not finished" in said and "has failed" not in said


def test_a_control_with_one_seed_is_not_said_to_have_failed():
    analysis = analyse(replace(STUDY, seeds=(0,)), [one for one in outcomes() if one.seed == 0])
    assert analysis.opening[0].startswith(
        "This study cannot tell: its positive control is undecided (the defect lowers the motion"
    )
    assert analysis.claims[0].verdict == "open"
    assert analysis.claims[0].sentence.endswith("since a control has no interval.")


def test_a_further_measure_that_was_not_learned_leaves_only_its_own_claim_open():
    analysis = analyse(STUDY, outcomes(gfvd_start=300.0))
    assert [claim.verdict for claim in analysis.claims] == ["better", "open", "worse"]
    assert "cannot be judged by the gFVD, since it is not clearly better" in analysis.opening[1]


@pytest.mark.parametrize(("start", "has_law"), [(lambda v: 1.05 * v, False), (lambda v: 2e3, True)])
def test_a_curve_that_its_step_0_explains_gets_no_law(start, has_law, tmp_path):
    found = [
        replace(one, curves={"gfvd": ((0.0, start(value)), (640.0, value))})
        for one in scaling_outcomes()
        for value in [one.values["gfvd"]]
    ]
    page = write_study_page(scaling_question(), found, tmp_path).read_text()
    assert ("following a power law" in page) == has_law
    assert ("cannot tell how “with prediction” scales" in page) != has_law
    assert page.count("At step 0") == 1


@pytest.mark.parametrize("seeds", [2, 3, 10])
def test_the_detectable_effect_is_found_in_four_of_five_studies(seeds):
    noise = np.random.default_rng(0).standard_normal((20_000, seeds))
    unit = (noise[0] - noise[0].mean()) / noise[0].std(ddof=1)
    effect = paired_effect(dict(enumerate(unit)), dict.fromkeys(range(seeds), 0.0), relative=False)
    studies = noise + effect.detectable
    assert np.mean(abs(studies.mean(1)) > student_reach(studies)) == pytest.approx(0.8, abs=0.01)


@pytest.mark.parametrize(("motion", "warned"), [(0.11, ["changed"]), (0.4, [])])
def test_a_changed_vae_that_hardly_predicts_motion_gets_a_warning(motion, warned):
    names = ("psnr_lost", "predicted_motion_explained")
    measures = {name: MeasureEntry(stage="latte", value=name) for name in names}
    study = replace(STUDY, measures=measures, claims=(), answer=Answer(kind="table"))
    found = [
        Outcome(arm={"row": row}, seed=0, values=dict(zip(names, values, strict=True)))
        for row, values in (("plain", (0.0, 0.0)), ("changed", (1.0, motion)))
    ]
    assert [line.split()[4] for line in weak_row_warnings(analyse(study, found))] == warned


def test_a_main_measure_that_was_not_learned_withholds_only_itself(tmp_path):
    analysis = analyse(STUDY, outcomes(start=0.2))
    assert [claim.verdict for claim in analysis.claims] == ["open", "no effect", "worse"]
    page = write_study_page(STUDY, outcomes(start=0.2), tmp_path).read_text()
    assert "no verdict on the motion explained" in page and "no clear effect on" in page
    assert "This study cannot tell" not in page and "The change raises" not in page
