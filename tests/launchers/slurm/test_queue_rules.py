"""A study under a cluster's rules, on a model of Slurm's queue."""

import itertools
import random
import re
import shutil
from pathlib import Path

import pytest

from launchers.slurm import batches, client, queue, submission
from launchers.studies.attempt import read_array_task
from launchers.studies.request import read
from pvvae.errors import ConfigError
from pvvae.files import write_json
from tests.launchers.pipelines import pipelines
from tests.launchers.studies.on_slurm import submit

STUDY = """
title: Toy
folder: study
stages:
  images: {config: toy.yaml}
  vae: {config: toy.yaml, set: {init: $images}}
factors:
  steps: {a: {vae: {steps: 3}}, b: {vae: {steps: 4}}, c: {vae: {steps: 5}}, d: {}}
measures:
  psnr: {stage: vae, of: held_out, value: psnr}
"""


class Queue:
    """Keeps no accounts, so that a job is forgotten when it ends."""

    def __init__(self):
        self.jobs, self.limit, self.refusals, self.running = {}, 10_000, 0, None
        self.ids = map(str, itertools.count(1))
        self.rule = lambda options: None

    def told(self, command, environment=None, timeout=None):
        name, *words = command
        options = dict(word.lstrip("-").partition("=")[::2] for word in words)
        if name == "sbatch":
            if error := self.rule(options):
                raise ConfigError(f"sbatch: error: {error}")
            return self.accept(options)
        if name == "scancel":
            del self.jobs[words[0]]
        elif "update" in words:
            self.jobs[options["JobId"]]["dependency"] = options["Dependency"]
        elif name == "squeue":
            assert "all" in options and "SQUEUE_PARTITION" not in environment
            if "array" not in options:
                return "\n".join(f"{j}|{Path.cwd()} {o['job-name']}" for j, o in self.jobs.items())
            return "\n".join(
                f"{j}|{'RUNNING' if j == self.running else 'PENDING'}|" for j in self.jobs
            )
        return ""

    def accept(self, options):
        job, spans = next(self.ids), re.findall(r"(\d+)-(\d+)", options.get("array", ""))
        tasks = [f"{job}_{n}" for a, b in spans for n in range(int(a), int(b) + 1)] or [job]
        if len(self.jobs) + len(tasks) > self.limit:
            self.refusals += 1
            raise ConfigError("sbatch: error: QOSMaxSubmitJobPerUserLimit")
        self.jobs |= {task: dict(options) for task in tasks}
        return job

    def ready(self, killed):
        there = {*self.jobs, *(job.partition("_")[0] for job in self.jobs)}
        for job, options in self.jobs.items():
            text = options.get("dependency", "")
            waits = set(re.findall(r"[\d_]+", text))
            if (
                waits & killed
                if "notok" in text
                else waits - there
                if "?" in text
                else not waits & there
            ):
                yield job


@pytest.fixture
def model(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SQUEUE_PARTITION", "other")
    found = Queue()
    for module in (client, submission, submission):
        monkeypatch.setattr(module, "told", found.told)
    monkeypatch.setattr(shutil, "which", str)
    monkeypatch.setattr(submission, "PAUSE", 0)
    return found


@pytest.mark.parametrize(
    ("seeds", "limit", "words"), [(71, 50, []), (4, 3, []), (4, 7, ["slurm.most_jobs=7"])]
)
def test_a_study_gets_through_a_short_queue_despite_kills(seeds, limit, words, model, config):
    model.limit, chance, path = limit, random.Random(0), Path("study") / queue.JOBS
    Path("study.yaml").write_text(STUDY)
    submit(read(Path("study.yaml"), words, seeds=range(seeds), only=None))
    ran, killed = [], set()
    while ready := list(model.ready(killed)):
        model.running = job = chance.choice(ready)
        record = next((one for one in queue.read_jobs(path) if one["job"] == job), None)
        if record is None:
            submission.revive(path)
        elif not record.get("revivals") and chance.random() < 0.15:
            killed.add(job)
        elif set(record["needs"]) <= set(ran):
            ran.append(record["name"])
            write_json(Path(record["name"], "finished.json"), {})
        del model.jobs[job]
    runs = [name for name in ran if name != "report"]
    assert len(runs) == len(set(runs)) == 5 * seeds and ran[-1] == "report" and killed
    assert bool(model.refusals) != bool(words)


@pytest.mark.parametrize("arrives", [True, False])
def test_a_timeout_neither_adds_a_gpu_nor_doubles_a_job(arrives, model):
    def rule(options):
        model.rule = lambda options: None
        if arrives:
            model.accept(options)
        return "Batch job submission failed: Socket timed out on send/recv operation"

    model.rule = rule
    pipelines.submit("pvvae report runs")
    report, guard = model.jobs.values()
    assert "gpus-per-node" not in report and guard["dependency"] == "afternotok:1"


def test_an_unrelated_refusal_adds_no_gpu(model):
    model.rule = lambda options: "gpus-per-node" not in options and "invalid partition: gpu"
    with pytest.raises(ConfigError, match="invalid partition"):
        pipelines.submit("pvvae report runs")


@pytest.mark.parametrize(
    ("refusal", "remedy"),
    [
        ("Invalid generic resource (gres) specification", "slurm.gpus-per-node=false"),
        ("Invalid account or account/partition combination specified", "slurm.account=NAME"),
    ],
)
def test_a_refusal_names_the_job_and_a_remedy(refusal, remedy, model):
    model.rule = lambda options: refusal
    with pytest.raises(ConfigError, match=f"^pvvae report.*{re.escape(refusal)}; .*{remedy}"):
        pipelines.submit("pvvae report runs")


def test_an_array_takes_gpus_only_with_the_consent_that_is_advised(model, videos):
    model.rule = lambda options: "gpus-per-node" not in options and "QOSMinGRES"
    with pytest.raises(ConfigError) as refusal:
        pipelines.submit(pipelines.prepare(videos))
    assert not model.jobs
    words = str(refusal.value).split("`")[1].split()
    pipeline = pipelines.read_pipeline(Path("pipeline.yaml"), words)
    batches.submit(batches.plan(pipeline), pipeline)
    assert [options["gpus-per-node"] for options in model.jobs.values()] == ["1"] * 4


def test_the_default_memory_is_left_out_where_it_is_refused(model, capsys):
    model.rule = lambda options: "mem" in options and "Memory specification can not be satisfied"
    pipelines.submit("pvvae report runs")
    assert len(model.jobs) == 2 and "--mem=32G was refused" in capsys.readouterr().err


def test_a_stage_with_more_runs_than_an_array_may_have_is_split(model, config, monkeypatch):
    def rule(options):
        indices = map(int, re.findall(r"\d+", options.get("array", "").partition("%")[0]))
        return max(indices, default=0) >= 5 and "Invalid job array specification"

    model.rule = rule
    monkeypatch.setattr(batches, "MOST_TASKS", 5)
    Path("study.yaml").write_text(STUDY)
    submit(read(Path("study.yaml"), [], seeds=range(3), only=None))
    records = [one for one in queue.read_jobs(Path("study") / queue.JOBS) if "index" in one]
    jobs = {one["name"]: one["job"] for one in records}
    assert len(jobs) == 15 and set(jobs.values()) <= model.jobs.keys()
    for record in records:
        monkeypatch.setenv("SLURM_ARRAY_TASK_ID", record["job"].partition("_")[2])
        assert read_array_task(Path(record["words"][-1])).run == record["name"]
        for name in record["needs"]:
            assert jobs[name] in model.jobs[record["job"]]["dependency"]


def test_a_job_inherits_nothing_of_the_job_that_submits_it(monkeypatch):
    inherited = ("SLURM_JOB_ID", "SLURM_STEP_GPUS", "SLURM_ARRAY_JOB_ID", "SLURM_ARRAY_TASK_ID")
    for name in (*inherited, "SLURM_CONF"):
        monkeypatch.setenv(name, "70")
    monkeypatch.setattr(submission, "told", lambda command, environment: " ".join(environment))
    given = submission.submitted({"sbatch": [], "words": []}).split()
    assert [name for name in given if name.startswith("SLURM_")] == ["SLURM_CONF"]
