"""Submitting a pipeline to programs that stand in for Slurm's: preparations, and killed jobs."""

import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from launchers import cli
from launchers.slurm import batches
from launchers.slurm.queue import JOBS, NOTES, noting_end, read_jobs
from launchers.slurm.submission import GUARD_MODULE, REVIVALS
from pvvae.files import write_json
from tests.launchers.pipelines.pipelines import pipeline_of, prepare, submit
from tests.launchers.recipe.conftest import write_videos
from tests.launchers.shell import submitted

AWKWARD = 'it\'s "50%j", $x'


def test_a_preparation_is_an_array_and_a_joining_job_that_two_pipelines_share(fake, videos, config):
    for name in ("cnn", "vit"):
        submit(prepare(videos), f"pvvae train {config} run={name}/run", folder=name)
    array, join, cnn, _, vit, _ = range(1, fake.count + 1)
    assert fake.option(array, "array") == "1-2"
    assert fake.option(array, "wrap").endswith(' --part "$SLURM_ARRAY_TASK_ID/2"')
    assert fake.option(join, "dependency") == f"afterany:{array}"
    assert [fake.option(job, "gpus-per-node") for job in (array, join, cnn)] == [None, None, "2"]
    assert fake.option(cnn, "dependency") == fake.option(vit, "dependency") == f"afterok:{join}"


def test_a_finished_preparation_is_submitted_again_only_if_something_changed(fake):
    write_videos(own := "videos")
    assert cli.main(shlex.split(prepare(own))[1:]) == 0

    def job(more=""):
        (found,) = batches.plan(pipeline_of(prepare(own) + more))
        return not found.records, sum(record["parts"] for record in found.records)

    assert job() == (True, 0)
    assert job(" --frames 9") == (False, 0)  # the command itself says that this is another pack
    shutil.copy("videos/64_0.mp4", "videos/new.mp4")
    assert job() == (False, 0)
    Path("videos/new.mp4").unlink()
    assert job() == (True, 0)
    Path("videos/64_0.txt").write_text("a caption that was added later")
    assert job() == (False, 0)
    assert cli.main(shlex.split(prepare(own))[1:]) == 0
    assert job() == (True, 0)
    next(Path("data/mine/train").glob("*.tar")).unlink()
    assert job() == (False, 0)


def test_names_survive_the_script_and_the_paths_of_logs(videos, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    pipeline = pipeline_of(prepare(shutil.copytree(videos, AWKWARD)), folder=AWKWARD)
    array, join = submitted("\n".join(batches.script(batches.plan(pipeline), pipeline)), tmp_path)
    assert "--dependency=afterany:1" in join
    assert AWKWARD in shlex.split(array[-1]) and AWKWARD in shlex.split(join[-1])
    assert '--output=it\'s "50%%j", $x/slurm/01_data_prepare-%A_%a.log' in array


def test_a_partition_that_insists_on_a_gpu_gets_one(fake, capsys):
    (fake.folder / "needs_gpu").touch()
    submit("pvvae report runs")
    assert fake.option(1, "gpus-per-node") == "1"
    assert "slurm.cpu.partition=NAME" in capsys.readouterr().err


@pytest.fixture
def chain(fake, config):
    """Jobs 1 and 2 are a chain, 3 is beside them, 4 is the report, and 5 the guard."""
    train = f"pvvae train {config} run=runs/"
    commands = [f"{train}a", f"{train}b init=runs/a", f"{train}c", "pvvae report runs"]
    submit(*commands)
    return commands


def ids():
    return [int(record["job"]) for record in read_jobs(Path("runs") / JOBS)]


@pytest.mark.parametrize("edited", [False, True])
def test_another_checkout_replaces_only_the_queued_jobs_whose_work_differs(
    fake, config, tmp_path, monkeypatch, edited
):
    def submit_from(checkout, more=""):
        own = tmp_path.with_name(f"{tmp_path.name}_{checkout}")
        (own / "configs").mkdir(parents=True)
        (own / "configs/vae.yaml").write_text(f"extends: {Path(config).absolute()}\n{more}")
        (own / "python").symlink_to(sys.executable)
        with monkeypatch.context() as patch:
            patch.setattr(batches, "SCRIPT", own / "launchers/slurm.sbatch")
            patch.setattr(sys, "executable", str(own / "python"))
            submit(f"pvvae train {own}/configs/vae.yaml run=runs/a", "pvvae report runs")
        return ids()

    before = submit_from("first")
    assert (submit_from("second", "seed: 7" * edited) == before) is not edited


def test_a_killed_job_is_submitted_again_with_all_that_it_held_up(fake, chain):
    assert fake.option(5, "dependency") == "afternotok:1?afternotok:2?afternotok:3?afternotok:4"
    fake.end(1, "FAILED", "0:9")
    fake.end(2, "CANCELLED")  # Slurm has not come to the report yet
    fake.start_guard()
    assert ids() == [6, 7, 3, 8]
    assert fake.words(6) == fake.words(1)
    assert [fake.option(job, "dependency") for job in (7, 8)] == ["afterok:6", "afterok:6:7:3"]
    assert sorted(os.listdir(fake.folder / "queue")) == ["3", "6", "7", "8", "9"]
    submit(*chain)
    assert fake.count == 9


@pytest.mark.parametrize(("state", "code"), [("CANCELLED", "0:15"), ("FAILED", "2:0")])
def test_a_cancelled_job_or_a_mistake_is_not_and_the_others_stay_guarded(state, code, fake, chain):
    fake.end(1, state, code)
    fake.start_guard()
    assert (ids(), fake.count) == ([1, 2, 3, 4], 6)
    assert fake.option(6, "dependency") == "afternotok:3"


def test_a_job_that_is_killed_again_and_again_is_given_up(fake):
    submit("pvvae report runs")
    for _ in range(REVIVALS + 1):
        fake.end(ids()[0], "FAILED", "0:9")
        fake.start_guard()
    assert fake.count == 2 * (REVIVALS + 1) and not os.listdir(fake.folder / "queue")


def test_a_report_that_ran_out_of_time_gets_more_even_if_only_the_accounts_know(fake):
    submit("pvvae report runs")
    (fake.folder / "queue/1").unlink()
    (fake.folder / "accounted/--jobs=1").write_text("TIMEOUT|0:0\n")
    fake.start_guard()
    assert [fake.option(job, "time") for job in (1, 3)] == ["0-02:00:00", "1-00:00:00"]


def test_jobs_that_slurm_has_forgotten_are_judged_by_their_folders(fake, chain):
    for job in "1234":
        (fake.folder / "queue" / job).unlink()
    write_json(Path("runs/c/finished.json"), {})
    fake.start_guard()
    assert ids() == [6, 7, 3, 8]


def test_a_forgotten_job_that_ended_by_itself_is_not_repeated(fake, chain, monkeypatch):
    monkeypatch.setenv(NOTES, "runs/slurm/ended")
    with noting_end("1"):
        for job in "124":
            (fake.folder / "queue" / job).unlink()
    fake.start_guard()
    assert ids() == [1, 2, 3, 4]


def test_a_guard_of_release_0_4_still_revives(fake, chain):
    keys = ("name", "job", "after", "stage", "steps", "sbatch", "words", "with_gpu")
    path = Path("runs") / JOBS
    write_json(path, [{key: one[key] for key in keys if key in one} for one in read_jobs(path)])
    fake.end(1, "FAILED", "0:9")
    fake.start_guard()
    assert ids() == [6, 7, 3, 8]


def test_a_pending_job_whose_command_has_changed_is_replaced_with_those_after_it(fake, chain):
    submit(chain[0], f"{chain[1]} steps=4", *chain[2:])
    assert ids() == [1, 6, 3, 7] and "steps=4" in fake.words(6)
    assert sorted(os.listdir(fake.folder / "queue")) == ["1", "3", "6", "7", "8"]


def test_a_guard_that_release_0_6_queued_says_what_to_do(fake, chain):
    command = fake.option(5, "wrap").replace(GUARD_MODULE, "launchers.machines.submission")
    done = subprocess.run(["bash", "-c", command], capture_output=True, text=True)
    (line,) = done.stderr.splitlines()
    assert done.returncode == 1 and "repeat the command that submitted it" in line


def test_repeating_the_command_replaces_only_a_guard_that_cannot_run(fake, chain):
    submit(*chain)
    assert fake.count == 5
    note = Path("runs/slurm/guard.json")
    note.write_text(note.read_text().replace(GUARD_MODULE, "launchers.machines.submission"))
    submit(*chain)
    assert sorted(os.listdir(fake.folder / "queue")) == ["1", "2", "3", "4", "6"]
    assert GUARD_MODULE in fake.option(6, "wrap")
