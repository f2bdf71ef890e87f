import os
import signal

import pytest

from pvvae.data.prepare.workers import work_off
from pvvae.errors import ConfigError


@pytest.mark.parametrize("processes", [0, 1, 3])
def test_every_job_is_done_once(processes):
    told = []
    found = work_off(
        range(7),
        lambda job, at: at(job) or job * job,
        processes=processes,
        heard=lambda job, at: told.append((job, at)),
    )
    assert sorted(found) == [(job, job * job) for job in range(7)]
    assert sorted(told) == [(job, job) for job in range(7)]


@pytest.mark.parametrize("processes", [0, 2])
def test_a_mistake_in_a_process_is_raised_here(processes):
    def fail(job, at):
        raise ConfigError(f"{job}.mp4: no")

    with pytest.raises(ConfigError, match=r"^1\.mp4: no$"):
        list(work_off([1], fail, processes=processes))


def test_the_job_of_a_dead_process_can_be_changed():
    def work(job, at):
        at(5)
        if job == 2:
            os.kill(os.getpid(), signal.SIGKILL)
        return job

    deaths = []

    def after_death(job, at, status):
        deaths.append((job, at, status))
        return -job

    found = work_off([1, 2, 3], work, processes=2, after_death=after_death)
    assert sorted(found) == [(-2, -2), (1, 1), (3, 3)]
    assert deaths == [(2, 5, -9)]
