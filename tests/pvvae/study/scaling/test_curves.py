"""A scaling study as a whole: seen data, stored forecasts, and the gain between two curves."""

import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from pvvae.errors import ConfigError
from pvvae.study.analysis import analyse
from pvvae.study.outcomes import Outcome
from pvvae.study.scaling.power_law import has_enough_sizes
from pvvae.study.scaling.stored_forecasts import store_forecasts
from pvvae.study.spec.entries import Answer
from tests.pvvae.study.made_up import CLAIM, QUESTION, labels

FITTED = (1, 2, 4, 8, 16, 32)
FILE = "forecast-a-gfvd-827-videos.json"


def law(videos):
    return 2 + 3 * videos**-0.7


@pytest.fixture(autouse=True)
def _in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def design(sizes=FITTED, *, curves=("A",), seeds=(0, 1, 2), **answer):
    return replace(
        QUESTION,
        folder=".",
        seeds=seeds,
        factors=labels(model=curves, videos=list(map(str, sizes))),
        claims=(),
        answer=Answer(kind="scaling", x="videos", y="gfvd", by="model", summary=True, **answer),
    )


def trained(study, loss=lambda curve, videos: law(videos), *, drawn=10**6, noise=0.002, draw=0):
    """The outcomes of runs that draw ``drawn`` clips from videos of one clip each."""
    found = []
    for arm in study.arms:
        videos, curve = int(arm["videos"]), arm["model"]
        seen = min(videos, drawn)
        data = {"videos": videos, "unique_samples": seen, "epochs": drawn / videos, "steps": 9}
        for seed in study.seeds:
            error = np.random.default_rng([draw, seed, videos, ord(curve)]).normal(0, noise)
            values = {"gfvd": loss(curve, seen) * np.exp(error)}
            runs = {"latte": f"elsewhere/runs/latte/{curve}-{videos}-{seed}"}
            found.append(Outcome(arm=arm, seed=seed, values=values, data=data, runs=runs))
    return found


def stored(study=None):
    study = study or design(forecast=(827,))
    assert store_forecasts(study, trained(study)) == [Path(FILE)]
    return Path(FILE).read_bytes()


def test_amounts_that_are_nearly_equal_count_as_one_size():
    assert has_enough_sizes([8, 32, 128]) and has_enough_sizes([3, 1, 2])
    assert not has_enough_sizes([8, 24, 24, 24]) and not has_enough_sizes([50, 100, 104, 108])


@pytest.mark.parametrize("drawn", [24, 96])
def test_runs_that_saw_too_few_different_amounts_give_no_saturation_and_no_forecast(drawn):
    study = design((50, 100, 200, 400, 800), doubling=True, forecast=(5000,))
    outcomes = trained(study, lambda curve, videos: 2.0, drawn=drawn)
    analysis = analyse(study, outcomes)
    text = " ".join(analysis.sentences)
    assert "The runs have seen only" in analysis.opening[0] and "more steps" in text
    assert not any(word in text for word in ("saturated", "forecast", "twice"))
    assert store_forecasts(study, outcomes) == []


def test_a_run_counts_only_the_videos_that_it_has_seen():
    study = design((8, 32, 128, 512, 4096), doubling=True, forecast=(10**7,))
    analysis = analyse(study, trained(study, drawn=1000))
    assert analysis.laws.found["A"].sizes == (8, 32, 128, 512, 1000)
    assert analysis.laws.forecasts[0].forecast.loss.value == pytest.approx(law(1000), rel=0.003)
    assert any("gain little without more steps" in line for line in analysis.sentences)


def test_the_seeds_of_a_row_share_one_size_even_if_their_subsets_differ():
    study = design((100, 200, 400, 800))
    outcomes = [
        replace(one, data={"videos": one.data["videos"] + one.seed}) for one in trained(study)
    ]
    found = analyse(study, outcomes).laws.found["A"]
    assert found.sizes == (101, 201, 401, 801) and found.intervals is not None


def test_one_seed_gives_a_fit_and_a_forecast_without_intervals():
    study = design(seeds=(0,), forecast=(827,))
    assert json.loads(stored(study))["loss"]["high"] is None
    verdict, forecast, caveat = analyse(study, trained(study)).opening
    assert "an exponent of 0." in verdict and "The stored forecast" in forecast
    assert "interval" not in verdict + forecast and caveat.startswith("One seed gives no interval")


@pytest.mark.parametrize("named", [(827,), ()], ids=["named again", "not named again"])
def test_an_added_size_tests_the_stored_forecast_and_is_not_fitted(named):
    alone = analyse(design(), trained(design())).laws.found["A"]
    before, study = stored(), design((*FITTED, 826), forecast=named)
    outcomes = trained(study, lambda curve, videos: law(videos) * (0.99 if videos > 32 else 1))
    assert store_forecasts(study, outcomes) == [] and Path(FILE).read_bytes() == before
    analysis = analyse(study, outcomes)
    (test,), found = analysis.laws.forecasts, analysis.laws.found["A"]
    assert test.errors == pytest.approx((0.01, law(32) / law(826) / 0.99 - 1), abs=0.015)
    assert found.exponent == alone.exponent
    assert found.withheld == (826,) and "with 826" in analysis.opening[0]
    assert "so the stored forecast of" in analysis.opening[1] and "trivial" in analysis.opening[1]
    assert any("meets the aim" in line for line in analysis.sentences)


def test_a_law_is_not_claimed_for_an_added_size_that_lies_below_its_floor():
    stored()
    study = design((*FITTED, 827), forecast=(827,))
    analysis = analyse(study, trained(study, lambda _, n: law(n) * (0.9 if n > 32 else 1)))
    assert "with 827, following a power law up to 32 with" in analysis.opening[0]
    text = " ".join(analysis.sentences)
    assert "is already below the law's floor" in text and "will not bring" not in text


def test_a_further_seed_renews_a_forecast_until_its_size_begins():
    before, more = stored(), design(seeds=(0, 1, 2, 3), forecast=(827,))
    assert store_forecasts(design(forecast=(827,)), trained(design())) == []
    larger = design((*FITTED, 827), seeds=more.seeds, forecast=(827,))
    # Its row has a result, even if the study no longer lists that row.
    assert store_forecasts(more, [*trained(more), trained(larger)[-1]]) == []
    (begun := Path("runs/latte/A-827-0")).mkdir(parents=True)
    assert store_forecasts(larger, trained(more)) == store_forecasts(more, trained(more)) == []
    assert Path(FILE).read_bytes() == before
    assert "other runs" not in " ".join(analyse(more, trained(more)).sentences)
    assert "made from other runs" in " ".join(analyse(more, trained(more, draw=1)).sentences)
    begun.rmdir()
    assert stored(more) != before


def test_no_forecast_is_stored_before_all_seeds_have_finished_or_after_its_size():
    study = design(forecast=(827,))
    assert store_forecasts(study, trained(study)[:-1]) == []
    assert "provisional forecast" in analyse(study, trained(study)[:-1]).opening[1]
    study = design((*FITTED, 827), forecast=(827,))
    assert store_forecasts(study, trained(study)) == []
    assert "a forecast made after the fact" in analyse(study, trained(study)).opening[1]


@pytest.mark.parametrize("damage", [{"trivial": 0}, {"fitted": []}, {"loss": None}, {"seen": "x"}])
def test_a_damaged_forecast_gets_one_line(damage):
    Path(FILE).write_text(json.dumps(json.loads(stored()) | damage))
    with pytest.raises(ConfigError, match=f"^{FILE}: damaged"):
        analyse(design(), trained(design()))


def test_a_forecast_needs_a_scaling_study():
    with pytest.raises(ConfigError, match=r"^forecast: needs a scaling law"):
        Answer(kind="table", forecast=(827,))


def two_curves(per_tenfold, *, level=1.0, **keys):
    """B's loss is ``level`` times A's with one video, and that ratio then changes with the size."""
    study = design((1, 10, 100, 1000), curves=("A", "B"))

    def loss(curve, videos):
        return law(videos) * (level * per_tenfold ** np.log10(videos) if curve == "B" else 1)

    return study, trained(study, loss, **keys)


@pytest.mark.parametrize(
    ("per_tenfold", "level", "words"),
    [(0.9, 1.0, "grows"), (1.1, 0.5, "shrinks"), (1.0, 0.8, "does not clearly change")],
)
def test_the_page_says_whether_the_gain_grows_with_the_data(per_tenfold, level, words):
    analysis = analyse(*two_curves(per_tenfold, level=level))
    (gain,) = analysis.laws.gains
    assert gain.trend.change == pytest.approx(per_tenfold - 1, abs=0.003)
    assert gain.trend.interval[0] < per_tenfold - 1 < gain.trend.interval[1]
    assert analysis.opening[0].startswith(f"The gain of B over A {words} with the data")


def test_the_gain_is_that_of_the_curve_that_a_claim_tests():
    study, outcomes = two_curves(1.1, level=0.9)
    claim = replace(CLAIM, arm={"model": "B"}, against={"model": "A"}, over="videos")
    assert analyse(study, outcomes).opening[0].startswith("The gain of A over B grows")
    first = analyse(replace(study, claims=(claim,)), outcomes).opening[0]
    assert first.startswith("The gain of B over A shrinks")


@pytest.mark.parametrize(("per_tenfold", "words"), [(0.9, "shrinks"), (1.1, "grows")])
def test_a_curve_that_is_worse_at_both_ends_has_no_gain(per_tenfold, words):
    study, outcomes = two_curves(per_tenfold, level=2.0)
    claim = replace(CLAIM, arm={"model": "B"}, against={"model": "A"}, over="videos")
    first = analyse(replace(study, claims=(claim,)), outcomes).opening[0]
    assert first.startswith(f"The disadvantage of B against A {words} with the data")


def test_a_baseline_that_both_curves_share_gets_no_sentence():
    study, outcomes = two_curves(0.9)
    shared = replace(study.measures["gfvd"], value="pca_fvd", label="FVD of the PCA")
    for one in outcomes:
        one.values["pca"] = 3.0 + one.seed
    analysis = analyse(replace(study, measures=study.measures | {"pca": shared}), outcomes)
    assert [gain.measure for gain in analysis.laws.gains] == ["gfvd"]


def test_the_gain_is_also_given_without_the_sizes_at_which_a_run_learned_nothing():
    study, outcomes = two_curves(1.0, level=0.5)
    for one in outcomes:
        one.values["gfvd_untrained"] = 8.0
        if one.arm["videos"] == "1":
            one.values["gfvd"] = 8.0
    whole, learned, _ = analyse(study, outcomes).opening
    assert whole.startswith("The gain of B over A grows") and "is the same with 1 source" in whole
    assert learned.startswith("Without the rows of 1 source") and "not clearly change" in learned
