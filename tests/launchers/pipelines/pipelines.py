"""Small pipelines, submitted to Slurm or run in the process of the test."""

import shlex
from pathlib import Path

import yaml

from launchers.jobs.command import StageCommand
from launchers.pipelines.pipeline import read_pipeline
from launchers.slurm import batches
from pvvae.config import read_overrides
from pvvae.run.origins import changes_of_run
from pvvae.run.resume import recording
from stages import program


def pipeline_of(*commands, folder="runs"):
    options = {"gpus-per-node": 2, "cpus-per-task": 10, "time": "1-00:00:00"}
    data = {"folder": folder, "result": "x", "commands": list(commands), "slurm": options}
    Path("pipeline.yaml").write_text(yaml.safe_dump(data))
    return read_pipeline(Path("pipeline.yaml"))


def submit(*commands, folder="runs"):
    pipeline = pipeline_of(*commands, folder=folder)
    batches.submit(batches.plan(pipeline), pipeline)


def prepare(source):
    return f"pvvae data prepare {shlex.quote(str(source))} data/mine --short-side 32 --processes 1"


def run_stages_here(monkeypatch):
    """Returns a list that gets the name of each run that starts."""
    started = []

    def run(command):
        command = command.tuned(processes=1)
        stage = program.resume(command.config, read_overrides(command.overrides))
        if not stage.already_finished():
            started.append(Path(stage.config.run).name)
            stage.config.check(1)
            changes = changes_of_run(Path(stage.config.run), command.config, command.sets)
            with recording(stage.request, changes):
                stage.run(stage.config)
        return 0

    monkeypatch.setattr(StageCommand, "run", run)
    return started


TWO_STEPS = """
extends: configs/sizes/mini.yaml
text: {model: t5, tokens: 4}
networks:
  vit: {backbone: {width: 16, heads: 1, encoder_blocks: 1, decoder_blocks: 1}}
  cnn: {backbone: {head_dim: 8}}
set:
  steps: 2
  num: 2
  fvd_side: 32
  controls: false
  held_out: {clips: 1}
  data: {buckets: [{frames: 17, height: 32, width: 32, batch: 1}]}
  objective: {weight_lpips: 0.0}
  optimizer: {warmup: 0}
  discriminator_optimizer: {warmup: 0}
  latte: {batch: 2, denoiser: {depth: 2, width: 16, heads: 1}, early: {num: 0}}
  generate: {sampler: {steps: 1}}
  evaluate_reconstruction: {artefact_clips: 0}
"""
"""A size at which every stage takes two steps."""
