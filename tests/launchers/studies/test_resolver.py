"""Steps that follow from a budget in FLOPs, and values that are relative to others."""

import json

import pytest

from launchers.studies.resolver import BUDGETS
from pvvae.errors import ConfigError
from pvvae.formats import unstamped
from pvvae.plan.compute import total_flops


@pytest.fixture
def plain(plain):
    """The second arm's steps have twice the clips."""
    own = {"steps": 1000, "optimizer.warmup": 100, "objective.gan_start": 800}
    plain["stages"]["vae"]["set"] |= own | {"loop.evaluate_every": 200, "loop.log_every": 1}
    plain["factors"]["objective"] = {"baseline": {}, "+ predictive": {"vae": {"data.slots": 4}}}
    return plain


def configs(asked):
    return [asked.command(cell.runs["vae"]).load() for cell in asked.expansion.cells[:2]]


def test_arms_get_the_baseline_s_flops_and_keep_the_shares_of_their_steps(ask):
    first, second = configs(ask("stages.vae.flops=baseline"))
    assert first.steps == 1000 and second.steps == pytest.approx(500, abs=10)
    shares = second.optimizer.warmup, second.objective.gan_start, second.loop.evaluate_every
    assert shares == tuple(round(share * second.steps) for share in (0.1, 0.8, 0.2))
    spent = [total_flops(config, freeze_encoder=False) for config in (first, second)]
    assert spent[1] == pytest.approx(spent[0], rel=1 / 500)


def test_a_budget_can_be_a_number_and_a_factor_s(ask):
    asked = ask("stages.vae.flops=1e9", "factors.objective.baseline={vae: {flops: 3e9}}")
    spent = [total_flops(config, freeze_encoder=False) for config in configs(asked)]
    assert spent == pytest.approx([3e9, 1e9], rel=0.02)


def test_a_begun_study_keeps_the_counts_that_its_steps_came_from(ask):
    asked = ask("stages.vae.flops=baseline")
    assert not asked.folder.exists()
    asked.keep_counts()
    counts = unstamped(json.loads((asked.folder / BUDGETS).read_text()))
    (asked.folder / BUDGETS).write_text(json.dumps(dict.fromkeys(counts, 1e9)))
    assert configs(ask("stages.vae.flops=baseline"))[1].steps == 1000


def test_a_value_can_be_relative_to_the_stage_s_own_or_another_s(ask, plain):
    relative = {"steps": "{2 * steps}", "loop.keep_last": "{images.backbone.latent_channels}"}
    plain["factors"]["objective"]["+ predictive"]["vae"] = relative
    plain["stages"]["vae"]["set"]["steps"] = "{10 * images.steps}"
    plain["stages"]["images"]["set"]["steps"] = 7
    first, second = configs(ask())
    assert (first.steps, second.steps, second.loop.keep_last) == (70, 4, 4)


@pytest.mark.parametrize(
    ("word", "message"),
    [
        ("stages.vae.flops=2", "flops: 2 is less than a step"),
        ("stages.vae.flops=equal", "flops"),
        ("factors.objective.baseline={vae: {flops: -1}}", "must be a number of FLOPs or baseline"),
        ("stages.vae.set.steps='{2 * images.step}'", "no key 'step'; did you mean 'steps'"),
        ("stages.vae.set.steps='{2 * pad}'", "can only multiply a number"),
    ],
)
def test_what_cannot_be_worked_out_is_refused(ask, word, message):
    with pytest.raises(ConfigError, match=message):
        ask(word)


MUON = ("stages.vae.flops=baseline", "stages.vae.set.optimizer={name: muon, lr: 0.001}")


def test_count_optimizer_equalises_the_flops_of_network_and_optimizer_together(ask, plain):
    tiny = [{"frames": 1, "height": 16, "width": 16, "batch": 1}]
    plain["stages"]["vae"]["set"] |= {"backbone.latent_channels": 64, "data.buckets": tiny}
    asked = ask(*MUON, "count_optimizer=true")
    first, second = configs(asked)
    spent = [total_flops(c, freeze_encoder=False, count_optimizer=True) for c in (first, second)]
    assert spent[1] == pytest.approx(spent[0], rel=1 / 500)
    # A batch of twice the size costs the optimizer no more.
    assert second.steps > configs(ask(*MUON))[1].steps + 5
    assert asked.study.count_optimizer and not asked.notes
    asked.keep_counts()
    assert configs(ask(*MUON, "count_optimizer=true"))[1].steps == second.steps


def test_a_study_that_began_without_the_optimizers_flops_keeps_its_steps_and_says_so(ask):
    begun = ask(*MUON)
    assert "Add count_optimizer=true" in begun.notes[0]
    begun.keep_counts()
    asked = ask(*MUON, "count_optimizer=true")
    assert asked.expansion.tasks.keys() == begun.expansion.tasks.keys()
    assert not asked.study.count_optimizer
    assert "do not get equal compute. The study began that way" in asked.study.note


def test_adamw_gets_the_same_steps_under_either_count(ask):
    one, other = (ask("stages.vae.flops=baseline", f"count_optimizer={on}") for on in (True, False))
    assert one.expansion.tasks.keys() == other.expansion.tasks.keys()
    assert not one.notes and not other.notes
