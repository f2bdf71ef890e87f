import json

from pvvae import distributed
from pvvae.training.monitoring.interval import RankTime, note_ranks, slowest

TIMES = [RankTime(2.0, 0.1, 0.9), RankTime(2.0, 0.0, 1.0), RankTime(2.0, 1.0, 0.5)]


def test_the_slowest_is_the_one_that_others_wait_for():
    assert slowest(TIMES) == (2, 1.5)
    assert slowest([RankTime(1.0, 0.0, 0.0)] * 2) == (0, 1.0)


def test_the_times_of_all_are_written_down(tmp_path, monkeypatch):
    assert note_ranks(tmp_path, 50, TIMES[0]) == {}  # alone
    monkeypatch.setattr(distributed, "world_size", lambda: 3)
    monkeypatch.setattr(distributed, "gather_objects", lambda mine: TIMES)
    assert note_ranks(tmp_path, 50, TIMES[0]) == {"slowest_rank": 2, "slowest_ratio": 1.5}
    (line,) = (tmp_path / "ranks.jsonl").read_text().splitlines()
    assert json.loads(line) == {
        "step": 50,
        "step_seconds": [2.0, 2.0, 2.0],
        "data_seconds": [0.1, 0.0, 1.0],
        "forward_seconds": [0.9, 1.0, 0.5],
    }
