"""What ``pvvae status`` says of jobs that failed, were cancelled or wait, with a stand-in Slurm."""

import json
import os
from pathlib import Path

import pytest

from launchers import cli
from launchers.slurm import standing
from pvvae.files import write_json, write_text
from pvvae.study.runs.journal import Attempt, Journal

PROGRAMS = {
    "squeue": """case "$*" in *states=all*) cat remembered ;; *%P*) echo '1|short' ;;
        *) cat queue ;; esac""",
    "sacct": "cat accounts",
    "sinfo": "echo 4:00:00",
    "scontrol": "exit 1",
}
LOG = b"step 1 \xff\npvvae: no GPU was found\nsrun: error: n1: task 0: Exited with exit code 2\n"
LOG += b"a last line of the other node\nsrun: error: n2: task 1: Terminated\n"


def job(name, number, *needs, **more):
    stage = {} if name == "report" else {"stage": "predictive", "steps": 9}
    needs = [f"runs/{other}" for other in needs]
    return {"name": f"runs/{name}", "job": str(number), "needs": needs} | stage | more


@pytest.fixture
def status(tmp_path, monkeypatch, capsys):
    slurm = tmp_path / "bin"
    for name, body in PROGRAMS.items():
        write_text(slurm / name, f"#!/bin/bash\ncd {slurm}\n{body}\n")
        (slurm / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(slurm), prepend=os.pathsep)
    monkeypatch.chdir(tmp_path)
    write_json(Path("runs/slurm/guard.json"), {"job": "99"})

    def give(*records, **answers):
        write_json(Path("runs/slurm/jobs.json"), list(records))
        for name in ("queue", "remembered", "accounts"):
            (slurm / name).write_text(answers.get(name, ""))
        assert cli.main(["status", "runs"]) == 0
        table, _, notes = capsys.readouterr().out.partition("\n\n")
        rows = (" ".join(line.split()).partition(" ") for line in table.splitlines())
        return {name.removeprefix("runs/"): rest for name, _, rest in rows}, notes

    return give


def begin(name, number):
    write_text(Path("runs", name, "config.yaml"), "stage: predictive\nsteps: 9\n")
    write_text(Path("runs", name, ".slurm/job"), f"{number}\n")


@pytest.mark.parametrize("is_begun", [False, True])
@pytest.mark.parametrize("source", ["remembered", "accounts", "guard"])
def test_a_failed_job_has_its_log_and_cancelled_ones_name_it(status, source, is_begun):
    Path("runs/slurm/01_first-1.log").write_bytes(LOG)
    if is_begun:
        begin("first", 1)
    verdict = {"ended": "failed"} if source == "guard" else {}
    rows, notes = status(
        job("first", 1, **verdict),
        job("second", 2, "first", **verdict),
        job("report", 3, "second", **verdict),
        **{source: "1|FAILED\n2|CANCELLED by 0\n3|CANCELLED\n"},
    )
    assert "failed, job 1" in rows["first"]
    assert rows["second"].endswith("cancelled, job 2 0/9 because job 1 failed (runs/first)")
    assert rows["report"] == "cancelled, job 3 because job 1 failed (runs/first)"
    cause, guard, log = notes.splitlines()
    assert cause == "runs/first: job 1 failed: no GPU was found"
    assert ("the guard does not submit it again" in guard) == (source == "guard")
    assert log == "  log: runs/slurm/01_first-1.log"


def test_the_log_tells_the_end_that_slurm_has_forgotten(status):
    ending = "slurmstepd: error: *** JOB 1 ON n1 CANCELLED AT 2026-01-01T00:00:00 {}***\n"
    Path("runs/slurm/01_a-1.log").write_text(ending.format("DUE TO TIME LIMIT "))
    Path("runs/slurm/02_b-2.log").write_text(ending.format(""))
    begin("b", 2)
    rows, notes = status(job("a", 1), job("b", 2), queue="99|PENDING|Priority\n")
    assert "job 1 ran out of time\n  the guard, job 99, has yet to judge it" in notes
    assert "interrupted" in rows["b"] and "job 2 was cancelled" in notes


def test_a_task_of_a_study_that_lacks_its_input_is_not_blamed(status):
    Path("runs/slurm/vae-1_0.log").write_bytes(LOG)
    Path("runs/slurm/latte-2_0.log").write_text("pvvae: runs/latte: not started, because it ...\n")
    Path("runs/slurm/report-3.log").write_text("runs/index.html\n")
    rows, notes = status(
        job("vae", "1_0", when="afterany"),
        job("latte", "2_0", "vae", when="afterany"),
        job("other", "2_1", when="afterany"),
        job("report", 3, "vae", "latte", when="afterany"),
        accounts="1_0|FAILED\n2_0|FAILED\n2_[1-5%8]|CANCELLED by 7\n3|COMPLETED\n",
    )
    assert rows["latte"].endswith("skipped, job 2_0 0/9 because job 1_0 failed (runs/vae)")
    assert "cancelled, job 2_1" in rows["other"] and rows["report"] == "finished"
    assert "runs/slurm/vae-1_0.log" in notes and "latte-2_0.log" not in notes


def test_a_run_that_was_submitted_again_shows_its_new_job(status):
    begin("first", 1)
    rows, notes = status(job("first", 5), queue="5|PENDING|Priority\n", accounts="1|FAILED\n")
    assert "queued, job 5" in rows["first"] and "other jobs come first" in rows["first"]
    assert not notes


def test_a_job_that_was_submitted_by_hand_has_its_log_too(status):
    begin("mine", 7)
    Path("slurm-7.out").write_bytes(LOG)
    rows, notes = status(remembered="7|OUT_OF_MEMORY\n")
    assert "failed, job 7" in rows["mine"]
    assert "ran out of memory" in notes and "log: slurm-7.out" in notes


@pytest.mark.parametrize(
    ("reason", "remedy"),
    [
        ("PartitionTimeLimit", "`scontrol update JobId=1 TimeLimit=4:00:00`"),
        ("JobHeldUser", "`scontrol release 1`"),
        ("user env retrieval failed requeued held", "`scontrol release 1`"),
        ("DependencyNeverSatisfied", "`scancel 1_0 1_1`"),
        ("QOSMaxWallDurationPerJobLimit", "slurm.time"),
        ("QOSMaxGRESPerJob", "`scancel 1`"),
        ("Job's account not permitted to use this partition (a allows b not c)", "slurm.account"),
        ("PartitionNodeLimit", "slurm.nodes"),
    ],
)
def test_jobs_that_can_never_start_share_one_remedy(status, reason, remedy):
    queue = "".join(f"{number}|PENDING|{reason}\n" for number in ("1_0", "1_1", "50"))
    rows, notes = status(job("a", "1_0"), job("b", "1_1"), queue=queue)
    assert "stuck, job 1_0" in rows["a"] and f"(Slurm: {reason})" in rows["a"]
    (note,) = notes.splitlines()
    assert remedy in note and "50" not in note


@pytest.mark.parametrize(
    "reason",
    ["Resources", "QOSMaxGRESPerUser", "AssocGrpCPURunMinutesLimit", "BeginTime", "SomethingNew"],
)
def test_a_reason_that_passes_is_shown_without_a_remedy(status, reason):
    assert not standing.is_stuck(reason)
    rows, notes = status(job("a", 1), queue=f"1|PENDING|{reason}\n")
    assert rows["a"].endswith(f"(Slurm: {reason})") and "queued" in rows["a"] and not notes


def test_stuck_parts_of_a_preparation_and_a_stuck_guard_are_found(status):
    queue = "4_1|PENDING|JobHeldUser\n5|PENDING|Dependency\n99|PENDING|JobHeldUser\n"
    rows, notes = status(job("report", 5, first="4"), job("later", ""), queue=queue)
    assert "it is held" in rows["report"] and "`scontrol release 4,99`" in notes
    assert rows["later"].endswith("job 99 submits it when the queue has room")


def test_a_failed_run_of_a_local_study_is_shown_until_it_is_tried_again(status):
    journal = Journal(Path("runs/study"))
    why = "it broke (status 1, see runs/study/logs/vae.log)"
    attempt = {"address": "A", "stage": "vae", "run": "runs/vae", "seconds": 1, "machine": ""}
    journal.add(Attempt(**attempt, failed=why))
    rows, notes = status(job("other", 1))
    assert rows["vae"] == "vae failed" and notes == f"runs/vae: failed: {why}\n"
    journal.begin("A")
    assert "vae" not in status(job("other", 1))[0]


def test_damaged_notes_do_not_hide_the_jobs(status):
    Path("runs/slurm/guard.json").write_bytes(b"\xff{")
    Path("runs/journal.jsonl").write_bytes(b"\xff" + json.dumps({"began": []}).encode())
    rows, _ = status(job("a", 1) | {"needs": 3}, job("b", 2) | {"needs": [[]], "ended": {}})
    assert "not begun" in rows["a"] and "not begun" in rows["b"]
