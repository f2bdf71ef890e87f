"""A measurement ends with a line that says the most."""

import importlib
from collections.abc import Iterator

from launchers.gpu_checks import results
from launchers.gpu_checks.declarations import NOT_POSSIBLE, Figure, NotPossibleError
from launchers.gpu_checks.measurements import MODULES, main, measurement_named, summary


def test_the_last_line_names_what_is_wrong_or_all_or_the_nearest_to_its_bound() -> None:
    good = [Figure(name=f"head {i}:", value=i, most=20.0) for i in range(12)]
    assert summary(good[:2]) == "head 0: 0 (within 20); head 1: 1 (within 20)"
    assert summary(good) == "12 figures, the nearest to its bound: head 11: 11 (within 20)"
    wrong = Figure(name="peak:", value=3.0, most=2.0)
    assert summary([*good, wrong]) == "peak: 3 (beyond 2)"


def test_what_this_machine_lacks_is_the_last_line_and_no_failure(monkeypatch, capsys) -> None:
    def measure() -> Iterator[Figure]:
        yield Figure(name="one:", value=1.0)
        raise NotPossibleError("wants two")

    monkeypatch.setattr(results, "measure", measure, raising=False)
    monkeypatch.setitem(MODULES, "measure", "results")
    assert main("measure") == NOT_POSSIBLE
    assert capsys.readouterr().out == "one: 1\nwants two\n"


def test_each_measurement_is_in_its_module() -> None:
    for name, module in MODULES.items():
        importlib.import_module(f"launchers.gpu_checks.{module}")
        assert measurement_named(name).__module__ == f"launchers.gpu_checks.{module}"
