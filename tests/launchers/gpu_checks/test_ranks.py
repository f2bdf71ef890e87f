"""A rank that is slower than the others is found by its name."""

import pytest

from launchers.gpu_checks.ranks import judge
from tests.support.processes import run_group

SLEEPER = """
import time
import torch.distributed as dist
from launchers.gpu_checks.ranks import judge, product, timed_together
from launchers.gpu_checks.process_group import join_group
mine = join_group("gloo")
product(mine)
asleep = dist.get_rank() == 1
seconds = timed_together(lambda: time.sleep(3.0) if asleep else product(mine))
print(*[figure.name for figure in judge(seconds) if not figure.right])
"""


@pytest.mark.matrix
def test_a_rank_that_sleeps_is_named_by_all() -> None:
    assert run_group(["-c", SLEEPER], processes=2) == ["rank 1: times the others' median\n"] * 2


def test_equal_ranks_are_right() -> None:
    assert [figure.right for figure in judge([1.0, 1.1, 0.9, 1.9])] == [True] * 4
    assert [figure.right for figure in judge([1.0, 1.1, 9.0, 1.0])] == [True, True, False, True]
