"""The gaps between networks over data or parameters, on outcomes whose answer is known."""

from dataclasses import replace

import numpy as np
import pytest

from pvvae.study.analysis import analyse
from pvvae.study.cells import cells_of
from pvvae.study.outcomes import Outcome
from pvvae.study.pages.power_law import scaling_plots
from pvvae.study.scaling.gains import gain_over_sizes, gap_verdict
from pvvae.study.scaling.stored_forecasts import store_forecasts
from pvvae.study.spec.entries import Answer
from tests.pvvae.study.made_up import QUESTION, labels

VIDEOS, MILLIONS = (8, 32, 128, 512), (20, 40, 80, 160)


@pytest.fixture(autouse=True)
def _in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def design(networks=("vit", "mine"), sizes=VIDEOS, *, x="videos", seeds=(0, 1, 2), forecast=()):
    names = [f"{size}M" if x == "parameters" else str(size) for size in sizes]
    return replace(
        QUESTION,
        folder=".",
        seeds=seeds,
        factors=labels(**{"backbone": networks, x: names}),
        claims=(),
        answer=Answer(kind="scaling", x=x, y="gfvd", by="backbone", forecast=forecast),
    )


def law(size):
    return 2 + 12 * size**-0.6


def trained(study, ratios=None, *, reached=None, noise=0.002, draw=0):
    """Each network has ``ratios`` times the law at each size, and ``reached`` times that size."""
    x, found = study.answer.x, []
    for arm in study.arms:
        name, place = arm["backbone"], list(study.factors[x]).index(arm[x])
        size = float(arm[x].removesuffix("M")) * (reached or {}).get(name, [1] * 9)[place]
        facts = {"costs": {x: size * 1e6}} if x == "parameters" else {"data": {x: size}}
        for seed in study.seeds:
            own = np.random.default_rng([draw, seed, place, *name.encode()]).normal(0, noise)
            # All networks of a seed share their subset, and with it their luck.
            shared = np.random.default_rng([draw, seed, place]).normal(0, noise)
            loss = law(size) * (ratios or {}).get(name, [1] * 9)[place] * np.exp(own + shared)
            found.append(Outcome(arm=arm, seed=seed, values={"gfvd": loss}, **facts))
    return found


def gap(study, outcomes):
    return gain_over_sizes(study, cells_of(study, outcomes), study.drawn, "mine", "vit")


@pytest.mark.parametrize(
    ("ratios", "words"),
    [
        ((0.9, 0.8, 0.7, 0.6), "grows"),
        ((1.1, 1.2, 1.3, 1.4), "grows"),
        ((1.0, 0.9, 0.8, 0.7), "grows"),
        ((0.6, 0.7, 0.8, 0.9), "shrinks"),
        ((0.7, 0.85, 0.95, 1.0), "closes"),
        ((1.4, 1.2, 1.1, 1.0), "closes"),
        ((0.8, 0.9, 1.0, 1.1), "closes and reverses"),
    ],
)
def test_the_answer_says_what_the_gap_does(ratios, words):
    first = analyse(design(), trained(design(), {"mine": ratios})).opening[0]
    assert first.startswith(f"The gap between mine and vit {words} with the data: the gFVD of mine")
    assert first.count("95% interval") == 3


def test_a_gap_that_turns_between_the_ends_is_not_hidden():
    first = analyse(design(), trained(design(), {"mine": (0.9, 1.1, 1.2, 0.9)})).opening[0]
    assert "The gap turns in between, at 20" in first and first.endswith("higher with 128.")


@pytest.mark.parametrize("last", [{0: 1.0}, {0: 1.3, 1: 0.7}])
def test_a_wide_gap_that_few_seeds_have_measured_neither_shrinks_nor_turns(last):
    outcomes = [
        replace(one, values={"gfvd": one.values["gfvd"] * last[one.seed]}) if is_last else one
        for one in trained(design(), {"mine": (0.7, 1.5, 3.5, 3.5)})
        if not (is_last := one.arm == {"backbone": "mine", "videos": "512"}) or one.seed in last
    ]
    first = analyse(design(), outcomes).opening[0]
    assert first.startswith("The gap between mine and vit shifts in favour of vit with the data")
    assert "turns" not in first


@pytest.mark.parametrize(
    ("seeds", "words"),
    [((0, 1, 2), "These runs cannot tell whether"), ((0,), "One seed cannot say whether")],
)
def test_the_answer_says_when_the_runs_cannot_tell(seeds, words):
    study = design(seeds=seeds)
    outcomes = trained(study, {"mine": (0.8, 0.8, 0.8, 0.81)}, noise=0.02)
    assert analyse(study, outcomes).opening[0].startswith(f"{words} the gap between mine and vit")


@pytest.mark.parametrize("per_tenfold", [1.0, 1.1])
def test_the_interval_of_the_trend_covers_the_truth_in_95_of_100_studies(per_tenfold):
    study, ratios = design(), {"mine": 0.7 * per_tenfold ** np.log10(VIDEOS)}
    gaps = [gap(study, trained(study, ratios, noise=0.03, draw=draw)) for draw in range(200)]
    ends = np.array([one.trend.interval for one in gaps])
    assert 0.91 <= np.mean((ends[:, 0] < per_tenfold - 1) & (per_tenfold - 1 < ends[:, 1])) <= 0.99
    verdicts = [gap_verdict(one, study.drawn) for one in gaps]
    assert verdicts.count("") >= 184 if per_tenfold == 1 else "grows" not in verdicts
    # The gap is still 9% at the largest size, which most of these studies cannot tell from none.
    assert sum("closes" in verdict for verdict in verdicts) <= 10


def test_networks_of_one_law_have_no_gap_although_they_reach_other_sizes():
    study = design(sizes=MILLIONS, x="parameters")
    outcomes = trained(study, reached={"mine": (1.15, 1.05, 0.95, 0.87)}, noise=0.001)
    assert max(abs(one.change) for one in gap(study, outcomes).effects) < 0.003
    first = analyse(study, outcomes).opening[0]
    assert first.startswith("These runs cannot tell") and "shrinks with the parameters" in first


def test_each_of_three_networks_gets_its_gap_law_and_forecast():
    ratios = {"mine": (0.9, 0.8, 0.7, 0.6, 0.55), "cnn": (0.5, 0.6, 0.7, 0.8, 0.85)}
    two, three = (design(("vit", "mine", "cnn")[:n], forecast=(2000,)) for n in (2, 3))
    tested = design(sizes=(*VIDEOS, 2000), forecast=(2000,))
    assert len(store_forecasts(two, trained(two, ratios))) == 2
    # A network that is added after that size has been tested still gets a real forecast.
    outcomes = trained(tested, ratios) + trained(three, ratios)[-12:]
    assert [path.name for path in store_forecasts(three, outcomes)] == [
        "forecast-cnn-gfvd-2000-videos.json"
    ]
    analysis = analyse(design(("vit", "mine", "cnn"), (*VIDEOS, 2000)), outcomes)
    gaps, forecasts, laws = analysis.opening
    assert "mine and vit grows" in gaps and "cnn and vit shrinks" in gaps
    assert forecasts.count("the stored forecast for") == 3 and forecasts.count("which was") == 2
    assert all(name in laws for name in ratios) and "exponent of 0.598 (90%" in laws
    for plot in scaling_plots(analysis)[:2]:
        assert "mine" in plot.svg and "cnn" in plot.svg


def test_a_network_that_has_not_learned_leaves_the_gaps_of_the_others():
    study = design(("vit", "mine", "cnn"))
    outcomes = trained(study, {"mine": (0.9, 0.8, 0.7, 0.6)})
    for one in outcomes:
        one.values["gfvd_untrained"] = 1.0 if one.arm["backbone"] == "cnn" else 20.0
    first = analyse(study, outcomes).opening[0]
    assert "mine and vit grows" in first and "cannot tell how cnn scales" in first


def test_a_forecast_is_tested_at_the_size_that_the_network_reaches():
    study = design(sizes=MILLIONS, x="parameters", forecast=(320e6,))
    assert len(store_forecasts(study, trained(study, noise=1e-4))) == 2
    study = design(sizes=(*MILLIONS, 320), x="parameters")
    laws = analyse(study, trained(study, reached={"mine": (1, 1, 1, 1, 0.85)}, noise=1e-4)).laws
    assert [test.seen for test in laws.forecasts] == [320e6, 272e6]
    assert all(test.is_stored and abs(test.errors[0]) < 0.002 for test in laws.forecasts)
    assert laws.found["mine"].withheld == (272e6,)
