"""Seeds that descend from one run do not repeat what that run decided."""

import pytest

from launchers.studies.request import read
from pvvae.study.analysis import analyse
from pvvae.study.outcomes import Outcome
from tests.support.tiny import study_file


def first_claim(name: str, *overrides: str):
    study = read(study_file(f"tiny/{name}.yaml"), overrides, seeds=None, only=None).study
    outcomes = [
        Outcome(arm=arm, seed=seed, values={m.name: 100.0 - 5 * i + seed for m in study.columns})
        for i, arm in enumerate(study.arms)
        for seed in study.seeds
    ]
    return analyse(study, outcomes).claims[0]


@pytest.mark.parametrize(("name", "has_interval"), [("figure5b", False), ("time_shift", True)])
def test_a_common_vae_leaves_an_interval_only_if_both_arms_have_the_same(name, has_interval):
    assert first_claim(name).effect.interval is not None
    claim = first_claim(name, "stages.vae.common=true")
    assert (claim.effect.interval is not None, claim.verdict != "open") == (has_interval,) * 2


def test_a_claim_about_given_weights_says_so():
    assert "for these weights only" in first_claim("table3").sentence
    assert "weights" not in first_claim("table4").sentence
