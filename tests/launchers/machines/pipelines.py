"""Small pipelines for Slurm."""

import shlex
from pathlib import Path

import yaml

from launchers.machines import slurm
from launchers.machines.pipeline import read_pipeline


def pipeline_of(*commands, folder="runs"):
    options = {"gpus-per-node": 2, "cpus-per-task": 10, "time": "1-00:00:00"}
    data = {"folder": folder, "result": "x", "commands": list(commands), "slurm": options}
    Path("pipeline.yaml").write_text(yaml.safe_dump(data))
    return read_pipeline(Path("pipeline.yaml"))


def submit(*commands, folder="runs"):
    pipeline = pipeline_of(*commands, folder=folder)
    slurm.submit(slurm.plan(pipeline), pipeline)


def prepare(source):
    return f"pvvae data prepare {shlex.quote(str(source))} data/mine --short-side 32 --processes 1"
