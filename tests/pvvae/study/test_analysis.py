"""The whole answer of a study, whatever of it there is. The wording is held in test_sentences."""

from dataclasses import replace

import pytest

from pvvae.study.analysis import analyse
from pvvae.study.answers.cost_comparison import pareto_front
from pvvae.study.scaling.power_law_sentences import scales
from pvvae.study.spec.entries import Answer, ClaimEntry
from tests.pvvae.study.made_up import (
    GFVD,
    GFVD_ENTRY,
    QUESTION,
    broken_outcomes,
    cost_outcomes,
    cost_question,
    curve_question,
    scaling_outcomes,
    scaling_question,
    sooner_outcomes,
    uncommon_outcomes,
    whole_study,
)


def test_a_study_says_how_much_of_it_there_is() -> None:
    found = whole_study()
    analysis = analyse(QUESTION, found)
    assert (
        "5 of 6 runs have finished in the study's 2 rows" in analysis.standing
        and "1 failed" in analysis.standing
    )
    found[0] = replace(found[0], stale="old")
    del found[1]
    analysis = analyse(QUESTION, found)
    for part in ("3 of 6 runs", "1 failed", "1 stale", "1 missing"):
        assert part in analysis.standing
    assert analysis.whole is False
    assert "6 missing" in analyse(QUESTION, []).standing


def test_a_study_of_sizes_has_a_law_for_every_curve() -> None:
    analysis = analyse(scaling_question(), scaling_outcomes())
    assert analysis.laws is not None
    found = analysis.laws.found
    assert {name: scales(law) for name, law in found.items()} == {
        "without prediction": False,
        "with prediction": True,
    }
    assert list(analysis.laws.differences) == [("without prediction", "with prediction")]
    assert [seen.steps for seen in analysis.laws.repetitions] == [(640.0, 640.0)] * 6
    assert analysis.opening[0].startswith("The gain of “with prediction” over “without")


def test_sizes_that_failed_leave_a_study_that_still_speaks() -> None:
    few = [outcome for outcome in scaling_outcomes() if float(outcome.arm["clips"]) < 200]
    analysis = analyse(scaling_question(), few)
    assert analysis.laws is not None and not analysis.laws.found
    assert "a scaling law needs 3" in analysis.sentences[0]


def test_no_law_is_fitted_to_what_rises() -> None:
    rising = replace(GFVD_ENTRY, better="higher")
    question = replace(scaling_question(), measures={"gfvd": rising})
    analysis = analyse(question, scaling_outcomes())
    assert analysis.laws is not None and not analysis.laws.found
    assert "A scaling law needs a loss, but a higher gFVD is better." in analysis.opening


def test_backbones_are_compared_at_equal_cost() -> None:
    parameters, flops, seconds = analyse(cost_question(), cost_outcomes()).compared
    assert (parameters.equal.cost, parameters.equal.at) == ("parameters", 3.5e6)
    effect = parameters.effects["vit"]
    assert effect is not None and effect.interval is not None
    assert (effect.change, *effect.interval) == pytest.approx((0.0765, 0.075, 0.078), abs=5e-4)
    assert (flops.equal.cost, flops.equal.at) == ("flops", 2e15)
    assert (seconds.equal.cost, seconds.equal.at) == ("seconds", 150.0)
    names = ["cnn, large", "vit, small", "vit, large"]
    assert list(flops.effects) == names and list(seconds.effects) == names


def test_a_cost_that_is_common_to_none_is_not_reached() -> None:
    (compared,) = analyse(cost_question(), uncommon_outcomes()).compared
    assert compared.equal.at is None and compared.effects == {}
    assert compared.equal.apart == ((1e6, "cnn", 0), (4e6, "vit", 2))


@pytest.mark.parametrize(
    ("minutes", "said"),
    [
        ((1, 2, 3, 1.5, 2.5, 3.5), "ends at 1 min, and seed 2 of vit is first measured at 3.5 min"),
        (
            (1, 1, 1, 1.001, 1.001, 1.02),
            "ends at 1 min, and seed 2 of vit is first measured at 1.02 min",
        ),
    ],
)
def test_rows_whose_ranges_overlap_are_not_said_to_have_none_in_common(minutes, said) -> None:
    runs = zip(uncommon_outcomes(), minutes, strict=True)
    found = [replace(one, costs={"seconds": 60.0 * time}) for one, time in runs]
    (compared,) = analyse(cost_question(), found).compared
    opening = "The runs cannot be compared at equal training time: seed 0 of cnn"
    assert compared.sentence == f"{opening} {said}."


@pytest.mark.parametrize(
    ("cost", "best"),
    [("parameters", ["cnn, small"]), ("flops", ["cnn, small", "vit, small"])],
)
def test_the_front_is_of_means_over_seeds(cost: str, best: list[str]) -> None:
    cells = analyse(cost_question(), cost_outcomes()).cells
    front = pareto_front(cells, GFVD, cost)
    assert [name for name, first in front.items() if first] == best


def test_hours_stand_beside_the_steps_that_are_saved() -> None:
    def timed(outcome):
        pace = 0.02 if "large" in outcome.arm.values() else 0.01
        hours = {n: tuple((pace * x, y) for x, y in c) for n, c in outcome.curves.items()}
        return replace(outcome, hours=hours, machine="1 x NVIDIA H800")

    first, *_ = analyse(curve_question(), list(map(timed, sooner_outcomes()))).sooner
    assert "3.77 GPU-hours, against 7 for" in first.remarks[0]  # 188.3 steps on average, and 700


def test_an_arm_that_is_as_good_sooner_says_so() -> None:
    first, *_ = analyse(curve_question(), sooner_outcomes()).sooner
    assert (first.arm, first.never) == ("cnn, large", ())
    assert first.effect is not None
    assert first.effect.changes[0] == pytest.approx(100 * 3.5**0.5 / 700 - 1)


def test_a_summary_of_curves_says_what_the_better_arm_saves() -> None:
    question = curve_question()
    claims = tuple(ClaimEntry(subject=s, measure="gfvd", arm=question.arms[1]) for s in "ABCDEF")
    answer = Answer(kind="curves", y="gfvd", summary=True)
    question = replace(question, claims=claims, answer=answer)
    worse = analyse(question, sooner_outcomes())
    assert worse.opening == [claim.sentence for claim in worse.claims[:3]]
    better = [replace(o, values={"gfvd": o.curves["gfvd"][-1][1]}) for o in sooner_outcomes()]
    analysis = analyse(question, better)
    first, *others = (claim.sentence for claim in analysis.claims)
    assert analysis.opening == [first, analysis.sooner[0].sentence, others[0]]
    assert analysis.details[:4] == others[1:]


def test_arms_that_share_a_curve_are_not_compared_on_it() -> None:
    found = sooner_outcomes()
    shared = [replace(outcome, curves=found[0].curves) for outcome in found]
    assert not analyse(curve_question(), shared).sooner


@pytest.mark.parametrize("finished", [2, 3])
def test_an_arm_gets_no_credit_for_the_curve_of_an_earlier_one(finished) -> None:
    question, found = curve_question(), sooner_outcomes()
    twins = [replace(outcome, arm=question.arms[2]) for outcome in found[3:][:finished]]
    assert analyse(question, found + twins).sentences == analyse(question, found).sentences


def test_steps_are_also_counted_against_the_arm_that_a_claim_names() -> None:
    question, found = curve_question(), sooner_outcomes()
    _, slow, fast, *_ = question.arms
    halved = [
        replace(o, arm=fast, curves={"gfvd": tuple((x / 2, y) for x, y in o.curves["gfvd"])})
        for o in found[3:]
    ]
    claims = tuple(ClaimEntry(subject=s, measure="gfvd", arm=fast, against=slow) for s in "AB")
    sooner = analyse(replace(question, claims=claims), found + halved).sooner
    assert [one.against for one in sooner] == ["cnn, small", "cnn, small", "cnn, large"]
    assert sooner[-1].effect.change == pytest.approx(-0.5)


def test_a_look_that_is_no_number_takes_no_part_and_is_named() -> None:
    question, found = replace(curve_question(), seeds=(0, 1)), broken_outcomes()
    analysis = analyse(question, found)
    assert len(analysis.sentences) == 3
    for sentence in analysis.sentences:
        assert "cnn, small, seed 1" in sentence and "nan" not in sentence
    effect = analysis.sooner[0].effect
    assert effect is not None and effect.pairs == (0,)
    alone = [o for o in found if o.seed]
    sooner = analyse(question, alone).sooner[0]
    assert (sooner.effect, sooner.never) == (None, ())


def test_wall_clock_of_several_stages_says_how_it_is_spread() -> None:
    found = [replace(o, runs={"vae": "a", "latte": "b"}) for o in cost_outcomes()]
    one, several = analyse(cost_question(), cost_outcomes()), analyse(cost_question(), found)
    assert one.sentences[:4] == several.sentences[:4]
    assert "all stages" in several.sentences[4] and "all stages" not in one.sentences[4]


def test_an_arm_that_is_never_as_good_says_so() -> None:
    first, *_ = analyse(curve_question(), cost_outcomes()).sooner
    assert (first.arm, first.effect, first.never) == ("cnn, large", None, (0, 1, 2))


def test_outcomes_in_any_order_give_the_same_answer() -> None:
    found = scaling_outcomes()
    assert (
        analyse(scaling_question(), found).sentences
        == analyse(scaling_question(), found[::-1]).sentences
    )
