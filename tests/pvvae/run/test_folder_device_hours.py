"""The hours of a run are those of its training steps, on as many processes as took them."""

from pathlib import Path

import pytest

from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.folder import device_hours
from pvvae.run.run import Run, RunConfig


def begun(folder: Path) -> Run:
    """A run that two processes began, ten steps and an evaluation ago."""
    run = Run(RunConfig(run=str(folder)), stage="latte")
    write_json(folder / "provenance.json", {"processes": 2})
    run.log(0, "held_out", {"fvd": 9.0}, times={"seconds": 50.0})
    run.log(10, "train", {}, times={"seconds_per_step": 360.0})
    run.log(10, "held_out", {"fvd": 4.0}, times={"seconds": 50.0})
    return run


def test_hours_are_of_all_processes_and_without_evaluations(tmp_path: Path) -> None:
    begun(tmp_path)
    assert device_hours(tmp_path) == {0: 0.0, 10: 2.0}


def test_a_run_that_goes_on_counts_neither_the_pause_nor_steps_taken_twice(tmp_path: Path) -> None:
    run = begun(tmp_path)
    run.log(20, "train", {}, times={"seconds_per_step": 360.0, "processes": 2})
    run.rewind(15)  # the step of its checkpoint
    run.log(20, "train", {}, times={"seconds_per_step": 180.0, "processes": 4})
    assert device_hours(tmp_path) == {0: 0.0, 10: 2.0, 20: 4.0}


def test_a_number_of_processes_that_is_none_is_named(tmp_path: Path) -> None:
    (tmp_path / "provenance.json").write_text('{"processes": "two"}')
    with pytest.raises(ConfigError, match=r"provenance.json: damaged"):
        device_hours(tmp_path)
