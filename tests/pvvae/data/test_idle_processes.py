"""Who gives a run more processes than are of use is told so."""

import pytest

from pvvae import distributed
from pvvae.data.idle_processes import enough_sp_groups, say_idle
from pvvae.data.schedule import Bucket, Schedule

SMALL, LARGE = (
    Bucket(frames=17, height=side, width=side, batch=batch) for side, batch in ((32, 4), (64, 1))
)


def schedule(*buckets: Bucket) -> Schedule:
    return Schedule(buckets, micro_batches=16, steps=20, num_samples=1, seed=0)


@pytest.mark.parametrize(
    ("buckets", "sp_groups", "enough"),
    [
        ((SMALL, LARGE), 16, 16),
        ((SMALL, LARGE), 48, 16),  # a large clip is as much as a micro-batch of small ones
        ((SMALL,), 64, 64),
        ((SMALL,), 48, 32),  # two clips each
        ((SMALL,), 24, 24),  # three clips each, as with 22: hardly fewer
        ((SMALL,), 1, 1),
    ],
)
def test_as_many_as_make_a_step_shorter(
    buckets: tuple[Bucket, ...], sp_groups: int, enough: int
) -> None:
    assert enough_sp_groups(schedule(*buckets), sp_groups) == enough


@pytest.mark.parametrize(("processes", "said"), [(32, ""), (96, "96 processes: ")])
def test_one_line_says_so(
    processes: int, said: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(distributed, "world_size", lambda: processes)
    say_idle(schedule(SMALL), sp_size=2)
    told = capsys.readouterr().err
    assert told.startswith(said)
    assert ("as much to do in a step as with 64 " in told) == bool(said)
