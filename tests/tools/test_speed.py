import argparse
import shlex

import pytest

from launchers import cli
from tools import speed


def commands():
    for job in speed.JOBS.values():
        yield from (job.command, job.floor, *(job.less or ()))
    yield from (one for one in speed.INPUTS.values() if isinstance(one, str))


def test_every_command_is_one_that_exists():
    for command in commands():
        first, *words = shlex.split(command.replace("CONFIGS", f"{speed.ROOT}/configs"))
        assert first in ("pvvae", "deepspeed", *speed.PROGRAMS)
        if first == "pvvae":
            assert callable(cli.parse(words).command)


def test_a_command_gets_its_inputs_and_its_failure_ends_the_table(tmp_path):
    given = argparse.Namespace(work=tmp_path, source=speed.ROOT, making=set())
    assert min(speed.measure("pvvae status log_short", given)) > 0
    assert len((tmp_path / "log_short/run/metrics.jsonl").read_text().splitlines()) == 1000
    with pytest.raises(SystemExit, match="pvvae data list missing failed"):
        speed.measure("pvvae data list missing", given)
