"""Checks are made within their minutes, kept, and gone on with."""

import json
import os
import subprocess
import sys
from pathlib import Path

import psutil

from launchers.gpu_checks import runner as module
from launchers.gpu_checks.declarations import NOT_POSSIBLE, GpuCheck, Words
from launchers.gpu_checks.results import machine, read_results
from launchers.gpu_checks.runner import named, programs_here, run_checks
from tests.support.processes import ROOT

KEYS = {"state", "figure", "bound", "source", "seconds", "cpu_seconds", "machine"}


def _check(name: str, *programs: Words) -> GpuCheck:
    return GpuCheck(name=name, asks="?", bound="b", source="s", on_gpu=programs, on_cpu=programs)


def test_a_result_has_its_figure_and_is_not_made_twice(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setitem(module.PROGRAMS, "python", ("python", "-c"))
    log = tmp_path / "log"
    count = f"open({str(log)!r}, 'a').write('x'); print('4.0 GiB')"
    checks = [
        _check("good", ("python", count)),
        _check("bad", ("python", "raise SystemExit('no')")),
    ]
    results = tmp_path / "doctor.json"
    first = {c.name: r for c, r in run_checks(checks, results, minutes=1.0)}
    assert (first["good"].state, first["good"].figure) == ("pass", "4.0 GiB")
    assert (first["bad"].state, first["bad"].figure) == ("fail", "no")
    assert {c.name: r for c, r in run_checks(checks, results, minutes=1.0)} == first
    assert log.read_text() == "x"
    assert next(run_checks(checks[:1], results, minutes=1.0, again=True))[1].state == "pass"
    assert log.read_text() == "xx"
    plain = json.loads(results.read_text())[machine()]
    assert plain.keys() == {"good", "bad"} and plain["bad"].keys() == KEYS


def test_a_failed_test_says_its_reason(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setitem(module.PROGRAMS, "python", ("python", "-c"))
    said = "FAILED tests/test_x.py::test_x - assert 1 == 2\\n1 failed in 3.00s"
    check = _check("x", ("python", f"print('{said}'); raise SystemExit(1)"))
    ((_, result),) = run_checks([check], tmp_path / "doctor.json", minutes=1.0)
    assert (result.state, result.figure) == ("fail", said.partition("\\n")[0])


def test_what_was_cut_short_is_made_again_and_the_rest_is_left(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setitem(module.PROGRAMS, "python", ("python", "-c"))
    endless = _check("endless", ("python", "while True: pass"))
    after = _check("after", ("python", "print(1)"))
    results = tmp_path / "doctor.json"
    (_, cut), (_, left) = run_checks([endless, after], results, minutes=1e-3)
    assert cut.state == "unfinished"
    assert left is None
    assert read_results(results)[machine()].keys() == {"endless"}
    short = _check("endless", ("python", "print(2)"))
    # What was too long comes last: it does not keep the others waiting.
    assert [found.figure for _, found in run_checks([short, after], results, minutes=1.0)] == [
        "1",
        "2",
    ]


def test_checks_that_are_named_are_made_anew_once_all_have_ended(
    tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.setitem(module.PROGRAMS, "python", ("python", "-c"))
    log, results = tmp_path / "log", tmp_path / "doctor.json"
    checks = [_check(n, ("python", f"open({str(log)!r}, 'a').write({n!r})")) for n in "ab"]
    list(run_checks(checks[:1], results, minutes=1.0, again=True))
    list(run_checks(checks, results, minutes=1.0, again=True))
    assert log.read_text() == "ab"
    list(run_checks(checks, results, minutes=1.0, again=True))
    assert log.read_text() == "abab"


def test_a_check_ends_with_the_command_however_that_is_killed(tmp_path: Path) -> None:
    script, begun = tmp_path / "check.py", tmp_path / "begun"
    os.mkfifo(begun)  # who reads it waits for who writes
    script.write_text(
        "import os, sys, time\n"
        "from pvvae.run.processes import follow_lifeline\n"
        "follow_lifeline()\n"
        f"open({str(begun)!r}, 'w').write(str(os.getpid()))\n"
        "time.sleep(600)\n"
    )
    command = (
        "from launchers.gpu_checks import runner; import sys; "
        "runner.PROGRAMS['python'] = (sys.executable,); "
        f"runner._run(('python', {str(script)!r}), seconds=600.0)"
    )
    doctor = subprocess.Popen([sys.executable, "-c", command], cwd=ROOT)
    check = psutil.Process(int(begun.read_text()))
    doctor.kill()
    doctor.wait()
    check.wait(timeout=60)


def test_tests_that_are_all_skipped_are_no_pass(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setitem(module.PROGRAMS, "pytest", ("python", "-c"))
    monkeypatch.setattr(module, "programs_here", lambda check: (check.on_cpu, ""))
    said = {"1 passed, 2 skipped in 0.1s": "pass", "2 skipped in 0.1s": "not possible here"}
    checks = [_check(state, ("pytest", f"print({line!r})")) for line, state in said.items()]
    found = run_checks(checks, tmp_path / "doctor.json", minutes=1.0)
    assert {check.name: result.state for check, result in found} == {s: s for s in said.values()}


def test_a_measurement_that_is_not_possible_here_is_no_failure(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setitem(module.PROGRAMS, "measure", ("python", "-c"))
    check = _check("x", ("measure", f"print('wants two'); raise SystemExit({NOT_POSSIBLE})"))
    ((_, result),) = run_checks([check], tmp_path / "doctor.json", minutes=1.0)
    assert (result.state, result.figure) == ("not possible here", "wants two")


def test_what_a_machine_lacks_is_said() -> None:
    (checkpoint,) = named(["peers_of_authors"])
    programs, why = programs_here(checkpoint)
    assert programs == ()
    assert why.startswith("wants the authors' code")
