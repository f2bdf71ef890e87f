"""Works are done in turn, and the first round does not count."""

from functools import partial

from launchers.gpu_checks import comparing


def test_the_median_is_over_all_rounds_but_the_first(monkeypatch) -> None:
    clock, done = [0.0], []

    def work(name: str, seconds: float) -> None:
        done.append(name)
        clock[0] += 100.0 if len(done) <= 2 else seconds

    monkeypatch.setattr(comparing, "now", lambda: clock[0])
    works = {"a": partial(work, "a", 1.0), "b": partial(work, "b", 2.0)}
    assert comparing.median_seconds(works) == {"a": 1.0, "b": 2.0}
    assert done == ["a", "b"] * (1 + comparing.ROUNDS)
