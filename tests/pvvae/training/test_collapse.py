"""A collapse is told from a dip and from overfitting, and ends in a rollback or a failure."""

import json
import math
import random

import pytest
import torch

from launchers.status.runs import status_of
from pvvae.errors import ConfigError
from pvvae.run.declarations import STOPS_COLLAPSE, read_provenance
from pvvae.run.folder import checkpoint_folders, is_finished, read_metrics, step_of_folder
from pvvae.run.run import Run, RunConfig
from pvvae.training.collapse import CollapseDetector
from pvvae.training.loop import LoopConfig, run_loop
from pvvae.training.monitoring.monitor import MonitorConfig
from tests.processes import ROOT
from tests.pvvae.training.scripted import KilledError, Scripted
from tests.stages.cuts import metrics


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
            assert not any(detector.judge(int(s), vae(x)).finding for s, x in curves[name]), path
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
