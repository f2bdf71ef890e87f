"""Runs beside one another have GPUs of their own."""

import pytest
from torch import cuda

from launchers.jobs import runner
from launchers.jobs.graph import Job
from pvvae.accelerator import VISIBLE


def test_visible_gpus_keep_their_names(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cuda, "device_count", lambda: 2)
    monkeypatch.setenv(VISIBLE, "3, GPU-5a")
    assert runner.visible_devices() == ["3", "GPU-5a"]
    monkeypatch.delenv(VISIBLE)
    assert runner.visible_devices() == ["0", "1"]


@pytest.mark.parametrize(
    ("gpus", "how", "lent"),
    [
        ("46", {"at_once": 2}, "464"),
        ("01", {"at_once": 3}, "0100"),
        ("0", {"at_once": 2}, "***"),
        ("01", {"at_once": 1}, "**"),
        ("01", {"at_once": 2, "processes": 2}, "***"),
    ],
)
def test_single_processes_beside_one_another_borrow_a_gpu_each(gpus, how, lent, monkeypatch):
    monkeypatch.setattr(runner, "visible_devices", lambda: list(gpus))
    seen = {}

    class Noting(runner.Runner):
        def begin(self, number):
            return None

        def attempt(self, number, environment):
            seen[number] = environment.get(VISIBLE, "*")

        def end(self, number, result):
            self.order.end(number)

    jobs = [Job(name="first", command=None)] * how["at_once"]
    last = Job(name="last", command=None, after=tuple(range(len(jobs))))
    assert Noting([*jobs, last], **how).run() == 0
    assert "".join(seen[number] for number in sorted(seen)) == lent
