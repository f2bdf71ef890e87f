"""What follows from the shipped configs: inputs, dependencies, folders and study addresses.

Run as a script in an empty folder, it writes the record of whichever release is importable to the
file that its argument names.
"""

import json
import lzma
import re
import sys
from pathlib import Path

import yaml

from launchers.jobs.graph import jobs_of
from launchers.pipelines.pipeline import read_pipeline
from launchers.slurm import resources
from launchers.studies.request import read
from pvvae.config import read_yaml
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.files import write_json, write_text
from pvvae.run import inputs
from pvvae.run.data_seen import data_named
from pvvae.run.fingerprints import recorded
from pvvae.run.inputs import keep_inputs
from stages import program

RECORD = Path(__file__).with_name("shipped_graphs.json.xz")
NODES = {"nodes": 2, "gpus-per-node": 8, "cpus-per-task": 40, "time": "1-00:00:00"}
VARIABLES = ("size=tiny", "size=small recipe=fast", "size=base fps=8", "size=overfit")


def inputs_named(plain):
    """The names of a config's inputs, by key."""
    if hasattr(inputs, "inputs_named"):  # before stages declared them
        return inputs.inputs_named(plain)
    return {key: one.name for key, one in inputs.inputs_of(plain).items()}


def pretend_finished(plain):
    """Write the files by which a finished run of any stage is known, without computing them."""
    run, stage = Path(plain["run"]), plain["stage"]
    write_text(run / "config.yaml", yaml.safe_dump(plain))
    write_text(run / "train/stats.json", f"latents of {run}")
    write_text(run / "clips/000000.npy", f"samples of {run}")
    write_json(run / ".files.json", {"files": []})
    write_json(run / "finished.json", {"stage": stage})
    if "steps" in plain:
        files = {"weights": [1, str(run)]}
        write_json(run / "checkpoints/step_00000001/manifest.json", {"step": 1, "files": files})


def stage_inputs(names):
    """For each config, its inputs and their digests, once every run and folder is there."""
    plains = {name: program.resolved(program.load(SHIPPED_CONFIGS / name, [])[1]) for name in names}
    for plain in plains.values():
        pretend_finished(plain)
    for plain in plains.values():
        for name in inputs_named(plain).values():
            if re.match(r"(data|runs)/", name) and not Path(name).exists():
                write_text(Path(name, "index.json"), name)
        keep_inputs(Path(plain["run"]), plain)
    found = {}
    for number, (name, plain) in enumerate(plains.items()):
        keep_inputs(folder := Path("recorded", str(number)), plain)
        found[name] = {
            "inputs": [list(pair) for pair in inputs_named(plain).items()],
            "data": list(data_named(plain)),
            "digests": {key: one.digest for key, one in recorded(folder).items()},
        }
    return found


def pipeline_jobs(line):
    """For each job, its folder, the jobs that it waits for, and its request to Slurm."""
    name, *words = line.split()
    return [
        [str(job.folder), list(job.after), job.trains, _request(job)]
        for job in jobs_of(read_pipeline(SHIPPED_CONFIGS / name, words).commands)
    ]


def _request(job):
    return list(resources.for_stage(NODES, job.plain, processes=None)) if job.plain else None


def study_runs(name, words=()):
    """For each address of the first seed, its folder and the addresses that it waits for."""
    # A study that a release began is read without the measurements that were added since.
    words = ["added=null", *words]
    tasks = read(SHIPPED_CONFIGS / name, words, seeds=[0], only=None).expansion.tasks
    return {
        address[:16]: [str(task.folder), [other[:16] for other in task.waits_for]]
        for address, task in tasks.items()
    }


def _record():
    files = {
        str(path.relative_to(SHIPPED_CONFIGS)): read_yaml(path)
        for path in sorted(SHIPPED_CONFIGS.rglob("*.yaml"))
    }
    lines = []
    for name, plain in files.items():
        if "commands" in plain:
            unset = [key for key, value in plain.get("variables", {}).items() if value is None]
            lines.append(" ".join([name, *(f"{key}=given" for key in unset)]))
            lines += [f"{name} {words}" for words in VARIABLES if plain.get("sized")]
    studies = [name for name, plain in files.items() if "title" in plain and "stages" in plain]
    return {
        "pipelines": {line: pipeline_jobs(line) for line in lines},
        "studies": {name: study_runs(name) for name in studies},
        "stages": stage_inputs([n for n, plain in files.items() if {"stage", "run"} <= set(plain)]),
    }


if __name__ == "__main__":
    Path(sys.argv[1]).write_bytes(lzma.compress(json.dumps(_record()).encode()))
