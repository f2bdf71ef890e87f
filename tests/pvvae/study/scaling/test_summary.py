"""The short answer at the top of a study's page, and the warning about weak rows."""

import math
from dataclasses import replace

import numpy as np
import pytest

from pvvae.errors import ConfigError
from pvvae.study.analysis import analyse, weak_row_warnings
from pvvae.study.outcomes import Outcome
from pvvae.study.pages.page import write_study_page
from pvvae.study.spec.entries import Answer, MeasureEntry
from tests.pvvae.study.made_up import (
    BASELINE,
    CLAIM,
    PREDICTIVE,
    QUESTION,
    labels,
    whole_study,
)

SIZES = [8 * 2**i for i in range(7)]


def answered(laws, *, at_limit=False, **answer):
    study = replace(
        QUESTION,
        factors=labels(model=list(laws), size=list(map(str, SIZES))),
        claims=(),
        answer=Answer(kind="scaling", x="videos", y="gfvd", by="model", summary=True, **answer),
    )
    noise, found = np.random.default_rng(0), []
    for arm in study.arms:
        for seed in study.seeds:
            size = float(arm["size"])
            loss = laws[arm["model"]](size) * (1 + 0.001 * noise.standard_normal())
            data = {"videos": size, "at_limit": float(at_limit and size == SIZES[-1])}
            found.append(Outcome(arm=arm, seed=seed, values={"gfvd": loss}, data=data))
    return analyse(study, found)


@pytest.mark.parametrize(
    ("law", "target", "size"),
    [(lambda d: 2 + 8 * d**-0.5, 2.25, 1024), (lambda d: 8 * d**-0.25 - 0.02, 0.98, 4096)],
    ids=["floor", "no floor"],
)
def test_the_size_for_a_target_inverts_the_law(law, target, size):
    analysis = answered({"A": law}, targets={"A": target})
    needed = analysis.laws.found["A"].needed
    assert needed.size == pytest.approx(size, rel=0.05)
    assert needed.interval[0] <= needed.size <= needed.interval[1] < 2 * size
    stated, need, _ = analysis.opening
    assert "an exponent of 0." in stated and "needs about" in need


@pytest.mark.parametrize(
    ("law", "words"),
    [
        (lambda d: 2 + 8 * d**-0.5, "would lower the gFVD by 4.3% (90% interval: 4.1% to 4.5%)"),
        pytest.param(lambda d: 2.0, "by less than 1%", marks=pytest.mark.matrix),
        pytest.param(lambda d: d**0.1, "cannot say what twice", marks=pytest.mark.matrix),
    ],
)
def test_the_summary_says_what_twice_the_videos_would_gain(law, words):
    _, forecast, measured = answered({"A": law}, doubling=True).opening
    assert "(1,024 instead of 512)" in forecast and words in forecast
    assert measured.startswith("Going from 256 to 512 source videos")


def test_a_smallest_size_far_above_the_law_is_left_out_and_named():
    analysis = answered({"A": lambda d: (2 + 8 * d**-0.5) * (5 if d == 8 else 1)})
    law = analysis.laws.found["A"]
    assert (law.smallest, law.exponent) == (16, pytest.approx(0.5, abs=0.02))
    assert abs(law.forecast.error) < 0.01 and law.sizes[0] == 8
    assert "a power law from 16 on" in analysis.opening[0]


def test_a_target_below_the_floor_is_out_of_reach():
    analysis = answered({"A": lambda d: 2 + 8 * d**-0.5}, targets={"A": 1.5})
    assert analysis.laws.found["A"].needed.size == math.inf
    assert "More data alone will not bring the gFVD to 1.5" in analysis.opening[1]


def test_a_target_of_a_missing_curve_is_refused():
    with pytest.raises(ConfigError, match="no curve is called 'B'"):
        answered({"A": lambda d: 1 / d}, targets={"B": 1.0})


def test_every_curve_has_a_line_in_the_opening():
    laws = {
        "A": lambda d: 2 + 8 * d**-0.5,
        "B": lambda d: 1 + d**-0.5,
        "C": lambda d: max(64 / d, 1),
    }
    analysis = answered(laws, at_limit=True)
    assert [line[:6] for line in analysis.opening] == ["For A,", "For B,", "For C,"]
    details = " ".join(analysis.details)
    assert "For C, the gFVD is saturated from 64 source videos on" in details
    assert "9 of the 63 runs reached the step limit" in details


def test_a_page_opens_with_three_claims_and_one_plot_and_keeps_the_rest(tmp_path):
    claims = tuple(replace(CLAIM, subject=f"change {i}") for i in range(7))
    study = replace(QUESTION, claims=claims, answer=Answer(kind="table", y="gfvd", summary=True))
    page = write_study_page(study, whole_study(), tmp_path).read_text()
    top, rest = page[page.index('class="lead"') :].split("<section", 1)
    assert (top.count("<p>"), top.count("<figure")) == (3, 1)
    assert "Change 3" in rest and "Change 6" in rest and "Change 3" not in top


@pytest.mark.parametrize(
    ("lost", "share", "warns"),
    [(0.14, 0.97, True), (-0.1, 0.99, True), (1.0, 0.97, False), (0.14, 0.8, False)],
)
def test_a_row_like_its_control_gets_a_warning(lost, share, warns):
    measures = {
        key: MeasureEntry(stage="latte", value=key) for key in ("psnr_lost", "linear_share")
    }
    rows = [(BASELINE, 0.0, 1.0), (PREDICTIVE, lost, share)]
    found = [
        Outcome(arm=arm, seed=0, values={"psnr_lost": a, "linear_share": b}) for arm, a, b in rows
    ]
    warnings = weak_row_warnings(analyse(replace(QUESTION, measures=measures, claims=()), found))
    assert [line.startswith("Warning: + predictive is barely") for line in warnings] == [
        True
    ] * warns
