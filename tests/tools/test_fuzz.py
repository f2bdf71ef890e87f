"""Broken inputs of every kind are taken, or refused in a line."""

import random
import re

import pytest

from pvvae.errors import ConfigError
from tools.fuzz import trial
from tools.fuzz.__main__ import KINDS, fuzz
from tools.fuzz.configs import HANDMADE, NAME, Configs
from tools.fuzz.trial import Tally, attempt

INPUTS = {"configs": 400, "runs": 40}
"""Number of inputs of a kind; of other kinds 150. Ours: a few minutes in all."""


@pytest.mark.matrix
@pytest.mark.parametrize("kind", KINDS)
def test_no_input_ends_in_a_traceback_a_hang_or_all_of_memory(kind):
    tally = fuzz(kind, inputs=INPUTS.get(kind, 150), seconds=None, seed=0)
    assert tally.faults == []
    assert tally.refused > 0


def test_a_changed_config_lies_where_what_it_extends_is(tmp_path):
    configs, draw, there = Configs(tmp_path), random.Random(0), []
    for number in range(len(HANDMADE), len(HANDMADE) + 400):
        configs.make(draw, number)
        (path,) = tmp_path.rglob(NAME)
        names = re.findall(rb"^extends: ([\w./]+\.yaml)$", path.read_bytes(), re.MULTILINE)
        there += [(path.parent / name.decode()).is_file() for name in names]
    assert there.count(True) > 20
    assert there.count(False) <= 2  # names that were changed themselves


def test_a_traceback_is_a_fault_and_a_refusal_is_none():
    tally = Tally()
    attempt(lambda: {}["x"], tally, "one")
    attempt(lambda: 0, tally, "two")
    assert tally.faults[0].startswith("one: KeyError: 'x' (")
    assert (tally.done, tally.refused, len(tally.faults)) == (2, 0, 1)


def test_only_an_input_that_is_taken_may_spend_time_on_estimates(monkeypatch):
    clock, tally = [0], Tally()
    monkeypatch.setattr(trial, "process_time", lambda: clock[0])

    def read(seconds, *, is_valid):
        clock[0] += seconds
        if not is_valid:
            raise ConfigError("steps: must be a number")

    attempt(lambda: read(60, is_valid=True), tally, "taken", estimates=True)
    attempt(lambda: read(9, is_valid=False), tally, "early", estimates=True)
    attempt(lambda: read(11, is_valid=False), tally, "late", estimates=True)
    assert tally.faults == ["late: refused only after more than 10 s"]
