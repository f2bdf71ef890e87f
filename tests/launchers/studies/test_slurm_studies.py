"""Studies on a real Slurm: arrays that wait for one another, runs that two studies share."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from launchers import cli
from launchers.slurm.client import told
from launchers.slurm.queue import JOBS, job_of, read_jobs
from launchers.studies.request import StudyRequest
from pvvae.files import write_json
from pvvae.run.folder import read_config
from pvvae.study.outcomes import read_outcomes
from tests.launchers.slurm_cluster import Cluster, until

pytestmark = pytest.mark.slurm


def test_a_study_that_builds_on_anothers_runs_ends_there_as_it_does_alone(
    cluster: Cluster, ask: Callable[..., StudyRequest], plain: dict[str, Any], tmp_path: Path
) -> None:
    """The second has one objective more: its run begins from the images of the first."""
    plain |= {"seeds": [0], "slurm": {"nodes": 1, "time": "0:10:00", "doctor": False}}
    plain["claims"] = []  # one seed gives them no interval
    first = tmp_path / "first"
    to_its_end(cluster, ask(f"folder={first}"))
    plain["factors"]["objective"]["+ differences"] = {"vae": {"objective.weight_diff": 2.0}}
    second, alone = tmp_path / "second", tmp_path / "alone"
    asked = ask(f"folder={second}", f"shares=[{first}]")
    to_its_end(cluster, asked)

    record, _ = read_jobs(second / JOBS)
    assert record["stage"] == "vae" and record["after"] == []
    (run,) = second.glob("runs/*/*")
    init = Path(yaml.safe_load((run / "config.yaml").read_text())["init"])
    assert first / "runs/images" == init.parent
    assert cli.main(["study", str(asked.path), f"folder={alone}"]) == 0
    assert len(values(alone)) == 3
    assert values(second) == pytest.approx(values(alone), abs=1e-9)
    assert (second / "index.html").is_file()


def to_its_end(cluster: Cluster, asked: StudyRequest) -> None:
    """Submit the study; its page is the last that is written."""
    words = ["study", str(asked.path), *asked.overrides, "--slurm"]
    assert cli.main(words) == 0
    for record in read_jobs(asked.folder / JOBS):
        cluster.wait(record["job"], "COMPLETED", "FAILED")
    until((asked.folder / "index.html").is_file, "the page")


def values(folder: Path) -> dict[str, float]:
    """PSNR of each cell."""
    return {" ".join(o.arm.values()): o.values["psnr"] for o in read_outcomes(folder)}


def test_a_job_trains_at_the_rate_that_earlier_jobs_found(cluster, ask, plain):
    plain |= {"seeds": [0], "slurm": {"nodes": 1, "time": "0:10:00", "doctor": False}, "claims": []}
    plain["stages"] = {"vae": plain["stages"]["vae"] | {"set": {"optimizer.warmup": 0}}}
    plain["stages"]["vae"]["sweep"] = {"rates": [1e-4, 1e-2]}
    del plain["factors"]["objective"]["baseline"]
    asked = ask()
    to_its_end(cluster, asked)
    (outcome,) = read_outcomes(asked.folder)
    choice = outcome.sweeps["vae"]
    assert choice.rates == (1e-4, 1e-2, 1.0) and choice.rate == 1e-2
    assert read_config(Path(outcome.runs["vae"]))["optimizer"]["lr"] == 1e-2


def test_slurm_lets_each_task_wait_for_its_own_inputs(cluster, ask, plain, capsys):
    plain["slurm"] = {"nodes": 1, "time": "0:10:00", "hold": True}  # so that nothing begins
    asked = ask()
    write_json(asked.expansion.cells[0].runs["images"].folder / "finished.json", {})
    plain["seeds"] = [0, 1, 2]
    # The finished run is only pretended, so the check would miss its weights.
    assert cli.main(["study", str(ask().path), "--slurm", "--no-check"]) == 0
    assert "will wait" not in capsys.readouterr().err
    jobs = [record["job"] for record in read_jobs(asked.folder / JOBS)[:-1]]
    listed = told(["squeue", "--array", "--noheader", "--format=%i %E"])
    waits = dict(line.split() for line in listed.splitlines())
    told(["scancel", *waits])
    own = ["(null)", *(f"afterany:{job}(unfulfilled)" for job in jobs[:2])]
    assert [waits[job] for job in jobs[2:]] == [one for one in own for _ in range(2)]


LIMITED = """#!/bin/bash
# Slurm's own limit needs a database of accounts, so this refuses in its place.
jobs=$(squeue --array --noheader | wc -l) new=1
if [[ $* =~ --array=([0-9,-]+) ]]; then
    new=0
    for span in ${BASH_REMATCH[1]//,/ }; do new=$((new + 1 - (span))); done
fi
((jobs + new <= 4)) && exec SBATCH "$@"
echo 'sbatch: error: QOSMaxSubmitJobPerUserLimit' >&2; exit 1
"""


def test_a_study_gets_through_a_short_queue_although_a_job_is_killed(
    cluster, ask, plain, tmp_path, monkeypatch
):
    (tmp_path / "sbatch").write_text(LIMITED.replace("SBATCH", shutil.which("sbatch")))
    (tmp_path / "sbatch").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    plain["slurm"] = {"nodes": 1, "cpus-per-task": 1, "time": "0:10:00", "doctor": False}
    asked = ask()
    assert cli.main(["study", str(asked.path), "--slurm"]) == 0

    def logs():
        return "".join(f"{log}:\n{log.read_text()}" for log in asked.folder.glob("slurm/*.log"))

    first, *others = read_jobs(asked.folder / JOBS)
    assert len(others) == 6 and not others[-1]["job"]
    until(lambda: job_of(Path(first["name"])), "the first run", more=logs, times=2)
    job = cluster.job(first["job"])
    cluster.kill_job(job["JobId"])
    until(lambda: not cluster.tell("squeue", "--noheader"), "all jobs to end", more=logs, times=8)
    assert job["MinMemoryNode"] == "4G" and f"job {first['job']} was killed" in logs()
    assert [outcome.failed for outcome in read_outcomes(asked.folder)] == [""] * 4, logs()
    assert (asked.folder / "index.html").is_file()
