"""With ``loop.patience``, a run ends at its best validation step, however it is interrupted."""

import json
import math
import random

import pytest

from pvvae.errors import ConfigError
from pvvae.run import checkpoints
from pvvae.run.folder import read_metrics
from pvvae.run.run import Run, RunConfig
from pvvae.training.loop import LoopConfig, run_loop
from pvvae.training.monitoring.monitor import MonitorConfig
from tests.pvvae.training.scripted import EVERY, KilledError, Scripted


def train(folder, trainer, *, patience=2, **phases):
    ends = []
    loop = LoopConfig(
        log_every=1, evaluate_every=EVERY, checkpoint_every=3, keep_last=1, patience=patience
    )
    run = Run(RunConfig(run=str(folder)), stage="predictive")
    try:
        run_loop(
            trainer,
            run,
            steps=EVERY * max(len(trainer.scores) - 1, 1),
            config=loop,
            watch=MonitorConfig(),
            ended=lambda *end: ends.append(end),
            **phases,
        )
    finally:
        run.close()
    return ends


def final_weights(folder):
    newest = checkpoints.newest(folder / "checkpoints", warn=pytest.fail)
    return int((newest.folder / "weights").read_text())


@pytest.mark.parametrize(
    ("scores", "best", "furthest", "at_limit"),
    [
        ([0, 1, 3, 2, 2, 9, 9], 4, 8, False),
        ([0, 1, 0, 2, 1, 1, 9], 6, 10, False),
        ([0, 1, 2, 3], 6, 6, True),
        ([0, 1, 3, 2], 4, 6, True),
        ([9, 3, 2, 1, 0], 0, 4, False),
        ([0, 1, 1, 1, 1, 1], 2, 6, False),  # a tie is not better
        ([0, math.nan, 1, math.nan, math.nan, 9], 4, 8, False),
    ],
)
def test_the_run_ends_with_the_weights_and_the_log_of_its_best_step(
    tmp_path, scores, best, furthest, at_limit
):
    trainer = Scripted(scores)
    assert train(tmp_path, trainer) == [(best, at_limit)]
    assert (trainer.furthest, final_weights(tmp_path)) == (furthest, best)
    assert read_metrics(tmp_path, "held_out")[-1]["step"] == best
    assert json.loads((tmp_path / "finished.json").read_text()) == {"steps": best}


@pytest.mark.parametrize("seed", range(12))
def test_a_killed_run_comes_to_the_same_end(tmp_path, seed):
    draw = random.Random(seed)
    scores = [draw.random() + 0.1 * i for i in range(9)]
    whole = Scripted(scores)
    expected = train(tmp_path / "whole", whole)
    with pytest.raises(KilledError):
        train(tmp_path / "cut", Scripted(scores, killed_at=draw.randrange(whole.furthest)))
    assert train(tmp_path / "cut", Scripted(scores)) == expected
    assert final_weights(tmp_path / "cut") == final_weights(tmp_path / "whole")


def test_without_patience_the_last_step_stays(tmp_path):
    assert train(tmp_path, Scripted([0, 3, 2, 1, 0]), patience=None) == []
    assert final_weights(tmp_path) == 8


def test_patience_without_validation_is_refused_before_the_first_step(tmp_path):
    trainer = Scripted([])
    with pytest.raises(ConfigError, match=r"^loop\.patience: this run has no held-out clips"):
        train(tmp_path, trainer)
    assert trainer.furthest == 0


@pytest.mark.parametrize(
    ("phases", "best", "furthest"),
    [
        ({"gan_start": 6}, 10, 14),
        ({"gan_start": 0}, 0, 4),
        ({"gan_start": 99}, 0, 4),
        ({"warmup": 6}, 0, 10),
    ],
)
@pytest.mark.parametrize("killed_at", [None, 3])
def test_patience_waits_for_the_gan_and_the_warmup(tmp_path, phases, best, furthest, killed_at):
    scores = [9, 8, 7, 6, 1, 2, 1, 0, 0, 0]
    if killed_at:
        with pytest.raises(KilledError):
            train(tmp_path, Scripted(scores, killed_at=killed_at), **phases)
    trainer = Scripted(scores)
    assert train(tmp_path, trainer, **phases) == [(best, False)]
    assert (trainer.furthest, final_weights(tmp_path)) == (furthest, best)


@pytest.mark.parametrize("scores", [[0, 3, 2, 1], [3, 2, 1]])
def test_a_kill_just_before_the_end_doubles_no_line(tmp_path, scores):
    def lines():
        return [(line["step"], line["kind"]) for line in read_metrics(tmp_path)]

    train(tmp_path, Scripted(scores))
    whole = lines()
    (tmp_path / "finished.json").unlink()
    train(tmp_path, Scripted(scores))
    assert lines() == whole and whole[-1][1] == "best"
