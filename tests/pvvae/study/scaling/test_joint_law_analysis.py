"""The joint law's verdict follows the data, as that of a law over one size does."""

from dataclasses import replace
from fractions import Fraction

import numpy as np
import pytest

from pvvae.study.outcomes import Outcome
from pvvae.study.scaling.joint_law import TrainingLaw
from pvvae.study.scaling.joint_law_analysis import analyse_law, make_forecast
from pvvae.study.scaling.joint_law_sentences import law_sentences
from pvvae.study.spec.entries import LawEntry
from pvvae.study.spec.law_study import LawDesign, LawStudy, ModelSize
from tests.pvvae.study.made_up import QUESTION

ALL = 2430
DESIGN = LawDesign(
    name="VAE",
    loss="MSE",
    models={f"VAE {w}": ModelSize(width=w, parameters=100 * w * w) for w in (64, 96, 160, 256)},
    videos=tuple(Fraction(1, 3**power) for power in range(5, -1, -1)),
    lengths=(100, 200, 400, 800),
    plain={"backbone": {"name": "vit", "width": 256, "heads": 4}},
)
ENTRY = LawEntry(stage="latte", widths=("1/4",), videos=("1/3",))
TRUTH = TrainingLaw((0.012, 0.008, 0.012, 0.002, 0.5, 0.45, 0.55, 0.05, 0.1), (2.56e6, 800, 810))


def analysed(loss=TRUTH.loss, *, seeds=(0, 1), batch=100):
    """The analysis of runs that draw ``batch`` clips in a step, from videos of one clip each."""
    study = LawStudy(**vars(replace(QUESTION, seeds=seeds)) | {"laws": {"VAE": ENTRY}}, designs=())
    random, outcomes = np.random.default_rng(0), []
    for seed, arm in ((seed, arm) for seed in seeds for arm in DESIGN.arms[:-4]):
        videos, steps = int(Fraction(arm["videos"]) * ALL), int(arm["steps"])
        seen = min(videos, batch * steps)
        value = loss(DESIGN.models[arm["model"]].parameters, steps, seen)
        values = dict.fromkeys(("loss", "validation"), value * np.exp(random.normal(0, 0.002)))
        data = {"videos": videos, "unique_samples": seen, "epochs": batch * steps / videos}
        data |= {"steps": steps, "tokens": steps, "all_videos": ALL}
        outcomes.append(Outcome(arm=arm, seed=seed, values=values, data=data))
    return analyse_law(study, DESIGN, outcomes)


@pytest.mark.parametrize("gamma", [0.55, 2.5])
def test_one_seed_gives_a_shallow_or_steep_fit_without_intervals(gamma):
    scale = 0.05 * 81**-gamma
    truth = replace(TRUTH, values=(*TRUTH.values[:3], scale, 0.5, 0.45, gamma, 0.05, 0.1))
    law = analysed(truth.loss, seeds=(0,))
    assert law.values["gamma"].value == pytest.approx(gamma, rel=0.05)
    assert law.flat == [] and law.values["gamma"].high == np.inf


def test_a_loss_that_falls_in_one_step_is_not_said_to_ignore_the_videos():
    law = analysed(lambda n, t, v: TRUTH.loss(n, t, 810) * (2 if v < 500 else 1))
    assert "videos" not in law.flat
    assert "not clearly fall with videos" not in " ".join(law_sentences(law))


def test_runs_and_the_forecast_count_only_the_videos_that_are_seen():
    law = analysed(batch=1)
    assert law.values["gamma"].value == pytest.approx(0.55, rel=0.05)
    forecast = make_forecast(DESIGN, law.runs, law.fitted, identified=True)
    assert forecast.by_steps["100"] == pytest.approx(TRUTH.loss(100 * 256**2, 100, 100), rel=0.01)


def test_runs_that_saw_too_few_different_numbers_of_videos_give_no_law():
    law = analysed(batch=0.03)
    assert law.fitted is None and "seeing only 10 and 24 videos" in law_sentences(law)[0]
