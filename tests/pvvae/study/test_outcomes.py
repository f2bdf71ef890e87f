"""An outcome is read back as it was written."""

import json
from dataclasses import replace

import pytest

from pvvae.errors import ConfigError
from pvvae.study.outcomes import (
    Outcome,
    file_name,
    is_complete,
    mark_complete,
    outcome_path,
    read_outcomes,
    write_outcome,
)

OUTCOME = Outcome(
    arm={"objective": "+ predictive", "data": "1/8"},
    seed=3,
    values={"gfvd": 151.25},
    data={"unique_samples": 64.0, "steps": 300.0},
    costs={"parameters": 1e6},
    curves={"gfvd": ((100.0, 300.5), (200.0, 151.25))},
    runs={"vae": "runs/vae", "fvd": "runs/fvd"},
    machine="2 cores",
)
HOURS = {"gfvd": ((0.5, 300.5), (1.0, 151.25))}
TIMES = {"vae": {"ispeed": 2.0, "ispeed_low": 1.5, "others_cores": 0.5}}


def test_an_outcome_is_read_back_equal_and_in_the_order_of_its_factors(tmp_path):
    write_outcome(tmp_path, OUTCOME)
    (tmp_path / "outcomes/._x.json").write_bytes(b"Mac OS X")
    (read,) = read_outcomes(tmp_path)
    assert read == OUTCOME
    assert list(read.arm) == ["objective", "data"]


def test_times_and_hours_are_kept_and_a_file_without_any_stays_as_it_was(tmp_path):
    path = write_outcome(tmp_path, OUTCOME)
    assert not {"times", "hours"} & json.loads(path.read_text()).keys()
    timed = replace(OUTCOME, times=TIMES, hours=HOURS)
    write_outcome(tmp_path, timed)
    assert read_outcomes(tmp_path) == [timed]


def test_the_file_is_named_after_cell_and_seed():
    assert file_name(OUTCOME.arm, 3) == "plus-predictive-1-of-8_seed3.json"


def test_a_folder_without_outcomes_has_none(tmp_path):
    assert read_outcomes(tmp_path) == []


def test_a_file_that_is_no_outcome_is_named(tmp_path):
    path = write_outcome(tmp_path, OUTCOME)
    path.write_text("{}")
    with pytest.raises(ConfigError, match=r"seed3.json: not an outcome of a study"):
        read_outcomes(tmp_path)


def test_a_command_that_has_lost_a_file_is_not_complete(tmp_path):
    (tmp_path / "train").mkdir()
    (tmp_path / "train/00000.tar").touch()
    mark_complete(tmp_path)
    assert is_complete(tmp_path, command=True)
    (tmp_path / "train/00000.tar").unlink()
    assert not is_complete(tmp_path, command=True)


def test_rows_whose_names_differ_only_in_dropped_letters_have_their_own_files(tmp_path):
    names = ["小", "大", "a & b", "a_b", "a b", "A", "a"]
    for name in names:
        write_outcome(tmp_path, Outcome(arm={"row": name}, seed=0, values={}))
    assert sorted(one.arm["row"] for one in read_outcomes(tmp_path)) == sorted(names)
    small = Outcome(arm={"row": "小"}, seed=0, values={"psnr": 1.0})
    assert write_outcome(tmp_path, small).name == "cell_seed0.json"
    large = write_outcome(tmp_path, Outcome(arm={"row": "大"}, seed=0, values={"psnr": 2.0}))
    (tmp_path / "outcomes/cell_seed0.json").unlink()
    assert outcome_path(tmp_path, {"row": "大"}, 0) == large
    assert len(read_outcomes(tmp_path)) == len(names) - 1
