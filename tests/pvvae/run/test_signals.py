"""SIGTERM and Ctrl-C make a local run, pipeline or study save before it ends."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from pvvae.errors import ConfigError, Terminated
from pvvae.run.checkpoints import newest
from pvvae.run.folder import read_metrics
from pvvae.run.processes import stop_asked
from pvvae.run.signals import SECONDS_VARIABLE, saving_at_signals
from tests.launchers.conftest import config, packed, videos  # noqa: F401
from tests.launchers.slurm_cluster import until

RARELY = {"log_every": 1, "evaluate_every": 10**6, "checkpoint_every": 10**6}
FILES = {
    "pipeline": {
        "folder": "runs",
        "result": "x",
        "commands": [f"pvvae train long.yaml run=runs/{name}" for name in "ab"],
    },
    "study": {
        "title": "Stopping",
        "folder": "runs",
        "seeds": [0, 1, 2],
        "stages": {"vae": {"config": "long.yaml"}},
        "factors": {"kl": {"usual": {}}},
        "measures": {"psnr": {"stage": "vae", "of": "held_out", "value": "psnr"}},
    },
}


@pytest.fixture(autouse=True)
def _as_at_a_terminal():
    before = signal.signal(signal.SIGINT, signal.default_int_handler)  # nohup ignores it
    yield
    signal.signal(signal.SIGINT, before)


def long(*values):
    return pytest.param(*values, marks=pytest.mark.matrix)


@pytest.mark.parametrize(
    ("line", "number", "runs", "status"),
    [
        ("launchers train long.yaml", signal.SIGTERM, 1, 143),
        long("launchers train long.yaml --processes 2", signal.SIGINT, 1, 130),
        long("launchers pipeline pipeline.yaml --no-check", signal.SIGTERM, 1, 143),
        long("launchers study study.yaml --at-once 2 --pilot --no-check", signal.SIGTERM, 2, 143),
        long("stages long.yaml", signal.SIGTERM, 1, 75),
    ],
)
def test_a_signal_loses_no_step(line, number, runs, status, config, tmp_path):  # noqa: F811
    endless = {"extends": str(config), "run": "runs/a", "steps": 10**6, "loop": RARELY}
    for name, content in (FILES | {"long": endless}).items():
        (tmp_path / f"{name}.yaml").write_text(yaml.safe_dump(content))

    def training():
        logs = tmp_path.rglob("metrics.jsonl")
        return [log.parent for log in logs if read_metrics(log.parent, "train")]

    words = [sys.executable, "-m", *line.split()]
    with subprocess.Popen(words, cwd=tmp_path, stderr=subprocess.PIPE, text=True) as process:
        try:
            until(lambda: len(training()) == runs or process.poll(), "the first steps", times=2)
            process.send_signal(number)
            said = process.communicate(timeout=150)[1]  # any process that is left holds the pipe
        finally:
            process.kill()
    assert process.returncode == status and "within 120 s" in said and "Traceback" not in said, said
    assert len(training()) == runs
    for run in training():
        assert newest(run / "checkpoints", warn=pytest.fail).step == read_metrics(run)[-1]["step"]


def test_a_second_ctrl_c_ends_at_once_but_a_repeated_sigterm_does_not():
    with saving_at_signals() as request:
        assert not stop_asked()
        signal.raise_signal(signal.SIGTERM)
        signal.raise_signal(signal.SIGTERM)
        assert stop_asked() and request.status(0) == 143
        with pytest.raises(KeyboardInterrupt):
            signal.raise_signal(signal.SIGINT)
    assert not stop_asked() and not Path(request.file).exists()


def test_a_run_that_does_not_save_in_time_is_ended(monkeypatch):
    def hang():
        signal.raise_signal(signal.SIGTERM)
        os.read(os.pipe()[0], 1)

    monkeypatch.setenv(SECONDS_VARIABLE, "0.01")
    with pytest.raises(Terminated), saving_at_signals():
        hang()
    monkeypatch.setenv(SECONDS_VARIABLE, "soon")
    with pytest.raises(ConfigError, match="must be a number of seconds"), saving_at_signals():
        pass
