"""A collapse is told from a dip and from overfitting, and ends in a rollback or a failure."""

import json
import math
import random

import pytest
import torch

from launchers.status.runs import status_of
from pvvae.errors import ConfigError
from pvvae.run.declarations import read_provenance
from pvvae.run.folder import (
    abandoned_folders,
    checkpoint_folders,
    is_finished,
    read_metrics,
    step_of_folder,
)
from pvvae.run.run import Run, RunConfig
from pvvae.stored.steps import STOPS_COLLAPSE
from pvvae.training.collapse import CollapseDetector
from pvvae.training.loop import LoopConfig, run_loop
from pvvae.training.monitoring.alerts import UnusedLatents
from pvvae.training.monitoring.monitor import MonitorConfig
from pvvae.training.training_log import _kl_weight_rose
from tests.pvvae.training.scripted import KilledError, Scripted
from tests.stages.cuts import metrics
from tests.support.processes import ROOT


def vae(psnr):
    return {"psnr": psnr, "score": psnr, "mse": 4 * 10 ** (-psnr / 10)}


def latte(flow):
    return {"flow": float(flow)}


def verdicts(line, held_out, train=None, **options):
    """A mark for each validation: "." healthy, "o" overfits, "!" collapsed, "X" it has lasted."""
    detector, marks = CollapseDetector(**options), ""
    for n, (score, loss) in enumerate(zip(held_out, train or held_out, strict=True)):
        detector.add(100 * n, line(loss))
        found = detector.judge(100 * n, {} if score is None else line(score))
        marks += "X" if found.lasts else "!" if found.since else "o" if found.overfits else "."
    return marks


CURVES = {
    "sudden": (vae, [10, 21.4, 10.6, 10.6, 10.7], None, "..!!X"),
    "slow": (vae, [10, 30, 28.5, 27, 25.5, 24, 22.5], None, "....!!X"),
    "barely trained": (vae, [10, 14, 10.6, 10.6, 10.6], None, "..!!X"),
    "spike": (vae, [10, 25, 15, 24, 26], None, "..!.."),
    "recovering": (vae, [30, 18, 22, 25, 28], None, ".!!!."),
    "not finite": (vae, [10, 11, math.nan], [10, 11, 11], "..!"),
    "the clips turn black": (vae, [10, 25, 12, 9, 9], [10, 25, 50, 60, 60], "..!!X"),
    "a VAE memorises": (vae, [25, 23, 19, 19, 19], [25, 27, 30, 33, 35], "..ooo"),
    "no held-out clips": (vae, [None] * 7, [10, 25, 25, 11, 11, 11, 11], "....!!X"),
    "Latte forgets": (latte, [2, 1.4, 2, 2, 2], None, "..!!X"),
    "Latte memorises": (latte, [2, 1.7, 2.9, 4.1, 4.9], [2, 1.2, 0.6, 0.3, 0.2], "..ooo"),
    "and then diverges": (latte, [2, 1.7, 2.9, 9], [2, 1.2, 0.6, 9], "..o!"),
    "a large first loss": (latte, [19.6, 6.3, 9.1, 19.8], [19, 8, 2, 1], "..oo"),
    "behind an EMA": (latte, [2, 1, 1, 1, 1, 1, 1], [2, 1, 1, 2, 2, 2, 2], "....!!X"),
    "one bad batch": (latte, [2, 1, 1, 1, 1], [2, 1, 1, 50, 1], "....."),
}


@pytest.mark.parametrize("name", CURVES)
def test_each_kind_of_curve_gets_its_verdict(name):
    *curve, expected = CURVES[name]
    assert verdicts(*curve) == expected


def test_a_gan_may_cost_some_psnr_at_its_start():
    healthy = [20, 32, 27.5, 28.5, 29]
    assert (verdicts(vae, healthy, gan_start=100), verdicts(vae, healthy)) == (".....", "..!..")
    assert verdicts(vae, [25.7, 18.5, 21.1, 18.8], gan_start=0) == ".!!X"


def test_scores_of_earlier_data_set_no_standard():
    assert verdicts(vae, [10, 35, 25, 25, 15], start=100) == "....!"


def test_no_stored_curve_raises_an_alarm():
    count = 0
    for path in ROOT.glob("docs/results/*/outcomes/*.json"):
        curves = json.loads(path.read_text()).get("curves", {})
        for name in curves.keys() & {"psnr", "heldout"}:
            detector, count = CollapseDetector(), count + 1
            is_mse = max(x for _, x in curves[name]) < 1  # as in Figure 5b
            psnr = [(int(s), -10 * math.log10(x / 4) if is_mse else x) for s, x in curves[name]]
            assert not any(detector.judge(step, vae(x)).finding for step, x in psnr), path
    assert count > 100


@pytest.mark.parametrize("seed", range(5))
def test_the_noise_of_tiny_batches_raises_no_alarm(seed):
    chance, detector = random.Random(seed), CollapseDetector()
    for step in range(1, 5001):
        detector.add(step, latte(chance.lognormvariate(0, 0.8)))
        assert step % 50 or not detector.judge(step, latte(1.0)).finding


@pytest.mark.parametrize(
    ("before", "after", "key"),
    [
        (vae(30), vae(10), "optimizer.warmup"),
        (vae(30), vae(10) | {"grad_gan": 1.0, "grad_rec": 1.0}, "objective.max_gan_scale"),
        (vae(30) | {"kl": 5.0}, vae(10) | {"kl": 0.01}, "objective.weight_kl"),
        (latte(1.0), latte(2.0) | {"attention_logit": 900.0}, "denoiser.qk_norm=true"),
    ],
)
def test_the_advice_follows_the_signs(before, after, key):
    detector = CollapseDetector()
    detector.judge(100, before)
    assert key in detector.judge(200, after).advice


def follow(held_out, train=None, *, steps=50_000, every=1000, **options):
    """The verdicts on curves that are functions of the step, with a log line every 50 steps."""
    detector, found = CollapseDetector(**options), {}
    for step in range(0, steps + 1, 50):
        detector.add(step, (train or held_out)(step))
        if step % every == 0:
            found[step] = detector.judge(step, held_out(step))
    return found


def stopped_at(found):
    ends = [max(found)] * found[max(found)].is_clear
    return min([*ends, *(step for step, one in found.items() if one.lasts)], default=None)


def noisy(line, curve, spread, seed):
    chance = random.Random(seed)
    return lambda step: line(curve(step) + chance.gauss(0, spread))


@pytest.mark.parametrize("gain", ["prediction_ratio", "lpips", "kl", "training"])
@pytest.mark.parametrize(
    "psnr", [[33, 26.7, 24.8, 26.9, 27, 30], [33, 25, 24, 24, 24, 24], [33, 33.2, 26, 25, 25, 25]]
)
def test_fine_tuning_under_a_new_objective_is_warned_and_goes_on(psnr, gain):
    def held_out(step):
        return vae(psnr[step // 100]) | {gain: [6.6, 5.0, 3.0, 2.1, 1.5, 1.1][step // 100]}

    def train(step):
        return vae(20 + step / 100 * (gain == "training"))

    found = follow(held_out, train, steps=500, every=100)
    # A KL term that falls only after a healthy start is a posterior collapse.
    assert bool(stopped_at(found)) == (gain == "kl" and psnr[1] > psnr[0])
    assert found[200].finding


@pytest.mark.parametrize("spread", [0.3, 1.0])
@pytest.mark.parametrize(("cost", "length"), [(3.5, 1), (3.5, 10_000), (8, 45_000)])
def test_a_noisy_gan_and_a_slow_drift_are_never_rolled_back(cost, length, spread):
    def psnr(step):
        return 32 - cost * min(max(step - 5000, 0) / length, 1)

    for seed in range(20):
        found = follow(noisy(vae, psnr, spread, seed), gan_start=5000)
        assert stopped_at(found) is None, seed
        assert cost < 8 or any(one.doubt for one in found.values())


def test_a_collapse_after_a_drift_returns_only_to_just_before_it():
    found = follow(noisy(vae, lambda s: 32 - s / 8000 if s <= 40_000 else 17, 0.3, 0))
    assert stopped_at(found) == 43_000 and found[43_000].healthy_step == 40_000


def test_a_drift_into_ruin_fails_without_a_retry():
    found = follow(lambda step: vae(32 - step / 2000))
    assert stopped_at(found) == 37_000 and not found[37_000].can_retry


@pytest.mark.parametrize("every", [1000, 5000])
@pytest.mark.parametrize(
    ("line", "scores"), [(vae, (10, 24, 11.5)), (latte, (2, 1.1, 2)), (latte, (2, 1.5, 1.97))]
)
def test_a_collapse_before_the_first_validation_is_noticed(line, scores, every):
    found = follow(lambda step: line(scores[(step > 0) + (step >= 800)]), every=every)
    assert stopped_at(found) == 3 * every


def test_only_a_long_run_fails_for_learning_nothing():
    flat = noisy(vae, lambda step: 11, 0.1, 0)
    assert stopped_at(follow(flat)) == 3000
    assert stopped_at(follow(flat, warmup=10_000)) == 11_000
    short = follow(flat, steps=500, every=100)
    assert stopped_at(short) is None and "at step 0" in short[500].finding
    for healthy in (
        follow(flat, lambda step: vae(25)),  # the EMA lags
        follow(lambda step: latte(2), lambda step: latte(1.4)),
        follow(lambda step: vae(30)),
        follow(lambda step: latte(1.2)),
        follow(lambda step: latte(6), pretrained=True),
    ):
        assert not any(one.finding for one in healthy.values())


def test_lpips_counts_and_flat_frames_do_not():
    found = follow(lambda s: vae(30) | {"lpips": 0.05} if s < 9000 else vae(28) | {"lpips": 0.25})
    assert stopped_at(found) == 11_000 and "LPIPS is 0.25" in found[9000].finding
    found = follow(
        lambda s: vae(36 - 6 * (s > 9000)) | {"psnr_nontrivial": 28.0}, lambda s: vae(28)
    )
    assert not any(one.finding for one in found.values())


def test_one_lucky_validation_sets_no_standard():
    curve = noisy(vae, lambda step: 30 + 6 * (step == 9000), 0.3, 0)
    assert not any(one.finding for one in follow(curve).values())


@pytest.mark.parametrize("ema_steps", [1, 10_000])
def test_a_denoisers_collapse_does_not_pass_as_overfitting(ema_steps):
    def held_out(step):
        collapsed = min(max(step - 220_000, 0) / ema_steps, 1)
        return latte((1 + abs(step - 60_000) / 400_000) * (1 + 2 * collapsed))

    train = noisy(latte, lambda s: (1.1 - s / 400_000) * (1.35 if s > 220_000 else 1), 0.005, 0)
    found = follow(held_out, train, steps=250_000)
    assert found[220_000].overfits and stopped_at(found) == 223_000
    assert found[223_000].healthy_step == 220_000


@pytest.mark.parametrize(
    ("rose", "psnr", "stops"),
    [(False, 16, True), (False, 24, True), (None, 16, True), (None, 24, False), (True, 16, False)],
)
def test_only_a_higher_kl_weight_excuses_an_early_posterior_collapse(rose, psnr, stops):
    def curve(step):
        return vae(31) | {"kl": 6.0} if step < 600 else vae(psnr) | {"kl": 0.5}

    found = follow(curve, steps=10_000, pretrained=True, kl_weight_rose=rose)
    assert stopped_at(found) == (3000 if stops else None)
    assert "posterior collapse" in found[1000].advice


@pytest.mark.parametrize(
    ("init", "kl", "rec", "rose"),
    [
        ("first", 1e-5, 1.0, False),
        ("first/checkpoints/step_00000010", 1e-4, 1.0, True),
        ("first", 1e-5, 0.1, True),
        ("box:vit", 1e-5, 1.0, None),
        ("box:vit", 0.0, 1.0, False),
        (None, 1e-5, 1.0, False),
    ],
)
def test_the_kl_weight_is_compared_with_that_of_init(init, kl, rec, rose, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "first").mkdir()
    (tmp_path / "first/config.yaml").write_text("objective: {weight_kl: 1.0e-5, weight_rec: 1.0}")
    objective = {"weight_kl": kl, "weight_rec": rec}
    assert _kl_weight_rose({"init": init, "objective": objective}) is rose


def behind_an_ema(rise, *, shown=None, seed=0, lag=10_000, ends=math.inf):
    """Verdicts on a denoiser whose training loss jumps after step 20,000."""

    def held_out(step):
        share = math.exp(-max(step - ends, 0) / lag) - math.exp(-max(step - 20_000, 0) / lag)
        return 1 + (rise if shown is None else shown) * share

    train = noisy(latte, lambda step: 1 + rise * (20_000 < step <= ends), 0.005, seed)
    return follow(noisy(latte, held_out, 0.001, seed), train, steps=60_000, ema_steps=lag)


@pytest.mark.parametrize("lag", [1, 1000, 10_000])
@pytest.mark.parametrize("rise", [0.3, 0.4, 0.6])
def test_an_ema_does_not_turn_a_jump_into_a_slow_decline(rise, lag):
    for seed in range(3):
        found = behind_an_ema(rise, seed=seed, lag=lag)
        assert found[22_000].finding and 23_000 <= stopped_at(found) <= 26_000
        assert found[stopped_at(found)].healthy_step == 20_000


def test_a_jump_that_is_small_or_heals_or_is_not_confirmed_stops_nothing():
    assert not any(one.finding for one in behind_an_ema(0.2).values())
    assert stopped_at(behind_an_ema(0.4, ends=22_500)) is None
    found = behind_an_ema(0.4, shown=0)
    assert stopped_at(found) is None and "does not confirm" in found[22_000].doubt
    assert found[60_000].healthy_step == 60_000


@pytest.mark.parametrize("ema_steps", [0, 1000])
def test_a_steady_validation_wins_over_the_training_loss(ema_steps):
    """Harder masks raise the training MSE sixfold."""
    doubts = set()
    for seed in range(20):
        train = noisy(vae, lambda step: 30 - 7.8 * (step > 5000), 0.2, seed)
        held_out = noisy(vae, lambda _: 30, 0.3, seed)
        found = follow(held_out, train, steps=15_000, ema_steps=ema_steps)
        assert stopped_at(found) is None, seed
        doubts.add(found[8000].doubt)
    assert "the validation is no worse" in doubts


def test_a_collapse_after_harder_masks_is_still_rolled_back():
    found = follow(lambda s: vae(30 - 12 * (s > 30_000)), lambda s: vae(30 - 7.8 * (s > 5000)))
    assert stopped_at(found) == 33_000 and found[33_000].healthy_step == 30_000


@pytest.mark.parametrize(
    ("ratios", "warned"),
    [
        ([9, 0.6, 0.5, 0.5, 1.0, 1.0, 1.0], [500, 600]),
        ([0.5, 1.0, 1.0], [100, 200]),
        ([9, 0.6, 0.5, 0.5, 1.0, 0.5, 0.6], []),
        ([9, 2.0, 0.9, 0.9, 1.1, 1.1, 1.1], []),
        ([9, 1.1, 1.1, 0.5, 1.1, 1.1, 1.1], []),
    ],
    ids=["lost", "lost in fine-tuning", "a spike", "never learned", "one lucky validation"],
)
def test_a_lost_prediction_gets_a_warning_and_no_rollback(ratios, warned):
    def held_out(step):
        return vae(30) | {"prediction_ratio": ratios[step // 100]}

    found = follow(held_out, steps=100 * (len(ratios) - 1), every=100)
    assert [step for step, one in found.items() if "prediction_ratio is" in one.finding] == warned
    assert stopped_at(found) is None and all(one.healthy_step == s for s, one in found.items())
    assert not follow(held_out, steps=max(found), every=100, predicts=False)[max(found)].finding


@pytest.mark.parametrize(
    ("means", "said"),
    [
        ({"code_usage": 0.008, "code_perplexity": 3.0}, "0.8% of the codes"),
        ({"kl_channel": [0.0] * 8, "channels_active": 0}, "0 of the 8 latent channels"),
        ({"code_usage": 0.328, "code_perplexity": 90.0}, None),
        ({"code_usage": 0.004, "code_perplexity": 200.0}, None),
        ({"kl_channel": [1.0] * 8, "channels_active": 6}, None),
    ],
)
def test_few_codes_or_channels_get_a_line(means, said):
    unused = UnusedLatents()
    lines = [unused.advice(means, done=n, is_last=n == 400) for n in range(20, 401, 20)]
    assert [said in line for line in lines if line] == [True, True] * bool(said)


class Collapsing(Scripted):
    """Loses a little PSNR with each step, and most of it after step ``at`` of the first tries."""

    def __init__(self, *, at=35, tries=1, calls=math.inf):
        super().__init__([])
        self.at, self.tries, self.calls = at, tries, calls

    def start(self, step, *, rollbacks):
        self.weights, self.rollbacks = step, rollbacks

    def step(self, step):
        self.calls -= 1
        if self.calls < 0:
            raise KilledError
        self.weights += 1
        return {"mse": torch.tensor(self.evaluate(step + 1)["mse"])}

    def evaluate(self, step):
        return vae(11.0 if step > self.at and self.rollbacks < self.tries else 30 - step / 100)


def train(folder, trainer, **keys):
    loop = LoopConfig(log_every=5, evaluate_every=10, checkpoint_every=10, keep_last=1, **keys)
    with Run(RunConfig(run=str(folder)), stage="predictive") as run:
        run_loop(trainer, run, steps=80, config=loop, watch=MonitorConfig())
    return [(line["from_step"], line["step"]) for line in read_metrics(folder, "rollback")]


def test_a_run_warns_at_once_and_returns_to_its_last_healthy_checkpoint(tmp_path, capsys):
    assert train(tmp_path, Collapsing()) == [(60, 30)]
    assert "PSNR is 11.0 dB at step 40, against 30.0 dB" in capsys.readouterr().err
    assert min(line["psnr"] for line in read_metrics(tmp_path, "held_out")) > 29
    assert list(map(step_of_folder, checkpoint_folders(tmp_path / "checkpoints"))) == [10, 80]


def test_a_rollback_keeps_the_weights_and_the_log_that_it_abandons(tmp_path):
    train(tmp_path, Collapsing(tries=2))
    kept = abandoned_folders(tmp_path / "checkpoints")
    assert [(path / "weights").read_text() for path in kept] == ["50", "60"] * 2
    assert read_metrics(kept[0].parent, "held_out")[-1]["psnr"] == 11


def test_a_run_does_not_finish_on_a_collapse_at_its_last_step(tmp_path):
    assert train(tmp_path, Collapsing(at=79)) == [(80, 70)]


@pytest.mark.parametrize("calls", [38, 45, 55, 60, 75, 95])
def test_a_killed_run_rolls_back_as_an_uninterrupted_one(tmp_path, calls):
    with pytest.raises(KilledError):
        train(tmp_path / "cut", Collapsing(tries=2, calls=calls))
    for name in ("cut", "whole"):
        assert train(tmp_path / name, Collapsing(tries=2)) == [(60, 30)] * 2
    assert metrics(tmp_path / "cut") == metrics(tmp_path / "whole")


@pytest.mark.parametrize(
    ("at", "said"), [(35, "after 3 rollbacks.*--step 30`"), (5, "no healthy checkpoint")]
)
def test_a_collapse_without_a_cure_fails_until_the_user_accepts_it(tmp_path, at, said):
    for _ in range(2):
        with pytest.raises(ConfigError, match=f"best step, 0, .*{said}.*loop.on_collapse=warn"):
            train(tmp_path, Collapsing(at=at, tries=9))
    assert status_of(tmp_path).rows[0][2] == "failed, collapsed"
    train(tmp_path, Collapsing(at=at, tries=9), on_collapse="warn")
    assert is_finished(tmp_path) and not read_metrics(tmp_path, "collapse")


@pytest.mark.parametrize(
    ("keys", "rollbacks", "warns"),
    [({}, 0, True), ({"on_collapse": "roll_back"}, 1, True), ({"on_collapse": "ignore"}, 0, False)],
)
def test_a_run_of_an_earlier_release_only_warns_by_default(
    tmp_path, capsys, keys, rollbacks, warns
):
    with pytest.raises(KilledError):
        train(tmp_path, Collapsing(calls=15))
    provenance = read_provenance(tmp_path)
    del provenance[STOPS_COLLAPSE]
    (tmp_path / "provenance.json").write_text(json.dumps(provenance))
    assert len(train(tmp_path, Collapsing(), **keys)) == rollbacks
    assert ("has collapsed" in capsys.readouterr().err) == warns


def test_early_stopping_needs_no_rollback(tmp_path):
    assert train(tmp_path, Collapsing(tries=9), patience=7) == [] and is_finished(tmp_path)
