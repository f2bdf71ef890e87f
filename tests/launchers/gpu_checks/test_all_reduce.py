"""Bandwidth is counted as what passes each process's link."""

from launchers.gpu_checks.all_reduce import bus_rate


def test_two_processes_send_the_sum_once_and_many_almost_twice() -> None:
    assert bus_rate(10**9, 1.0, processes=2) == 1.0
    assert bus_rate(10**9, 0.5, processes=8) == 3.5
