"""A job waits for whichever job writes one of its inputs, and is outdated when that changes."""

import random
from dataclasses import replace
from pathlib import Path

import pytest

from launchers.jobs.command import StageCommand
from launchers.jobs.graph import jobs_of
from launchers.pipelines.pipeline import read_pipeline
from launchers.pipelines.states import with_states
from launchers.slurm import batches as batches_module
from pvvae.config import read_yaml
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.files import write_json, write_text
from pvvae.run.inputs import keep_inputs
from pvvae.run.interface import DECLARED
from stages import program
from tests.launchers.pipelines.shipped_graphs import pretend_finished

ONLINE = {"vae": "elsewhere/vae", "train": "elsewhere/train"}
JUDGED = ("picked", "image_vae", "predictor", "vae", "encoded", "latte", "samples")
NEEDED = {
    "evaluate_overfit": JUDGED,
    "evaluate_continuation": ("clips", "latte"),
    "evaluate_effect": ("clips", "vae", "control"),
    "add_camera_motion": ("train", "held_out"),
    "measure_reconstruction": ("vae",),
    "measure_training": ("vae",),
    "show_clips": ("vae", "clips"),
    "evaluate_scenes": ("vae",),
    "evaluate_shape_futures": ("vae",),
    "evaluate_shapes": ("samples",),
}
"""Keys that the configs in configs/shared leave to the caller."""


@pytest.fixture(autouse=True)
def _empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def command_of(stage, run, sets):
    """A shipped config of a stage in the folder ``run``, whose other inputs no job writes."""
    preferred = (
        SHIPPED_CONFIGS / folder / f"{stage}.yaml" for folder in ("tiny/cnn", "cnn", "shared")
    )
    others = (
        path for path in SHIPPED_CONFIGS.rglob("*.yaml") if f"stage: {stage}\n" in path.read_text()
    )
    config = next(filter(Path.is_file, preferred), None) or min(others)
    own = {key: f"elsewhere/{key}" for key in NEEDED.get(stage, ())}
    own |= {"chosen": [0]} if stage == "show_clips" and "chosen" not in read_yaml(config) else {}
    return StageCommand(config=config, sets={**own, "run": run, **sets})


def pointing(key, path):
    """The overrides that set an input to ``path``."""
    if key.startswith("latents."):
        return {"latents": ONLINE, key: path}
    special = {
        "judges": {"judges": [path]},
        "data.more.train": {"data.more": [{"train": path, "weight": 1.0}]},
        "first": {"first": path, "known": 1},
        "text.model": {key: path, "denoiser.num_classes": 0, "denoiser.text_width": 8},
        "vae.weights": {"vae": {"name": "wan2.1", "weights": path}},
    }
    return special.get(key, {key: path})


@pytest.mark.parametrize("stage", program.names())
def test_any_input_may_point_at_or_into_any_earlier_job(stage):
    program.config_class(stage)
    for key, one in DECLARED[stage].inputs.items():
        if (stage, key) == ("decoder_finetune", "teacher"):
            continue  # its config is built from the teacher's, so a missing teacher is refused
        chance = random.Random(f"{stage} {key}")
        folder = Path(stage, key)
        kinds = chance.choices(program.names(), k=3)
        earlier = [command_of(kind, f"{folder}/run{n}", {}) for n, kind in enumerate(kinds)]
        # run1 is a prefix of this name, but does not contain it.
        earlier.append(command_of(chance.choice(kinds), f"{folder}/run10", {}))
        writer = chance.randrange(len(earlier))
        path = Path(earlier[writer].sets["run"], chance.choice(["", "baseline", "a/b"]))
        spelled = chance.choice([str(path), f"./{path}/", str(path.absolute())])
        commands = [*earlier, command_of(stage, f"{folder}/last", pointing(key, spelled))]
        jobs = jobs_of(commands)
        assert [job.problem for job in jobs] == [""] * 5, key
        assert jobs[-1].after == (writer,), key

        for job in jobs:
            pretend_finished(job.plain)
        write_text(path / "index.json", "first")
        keep_inputs(jobs[-1].folder, jobs[-1].plain)
        assert {job.state for job in with_states(jobs)} == {"finished"}, key
        jobs[writer] = jobs_of(
            [replace(earlier[writer], sets={**earlier[writer].sets, "seed": 5})]
        )[0]
        only_scores = one.use in ("validation", "monitoring") and DECLARED[stage].trains
        expected = "finished" if only_scores or one.use == "unrecorded" else "outdated"
        assert with_states(jobs)[-1].state == expected, key


def test_latents_of_the_baseline_wait_for_the_run_that_fits_it_and_follow_its_content():
    words = ["extract_latents.vae=runs/cnn/predictive/baseline"]
    pipeline = read_pipeline(SHIPPED_CONFIGS / "cnn/pipeline.yaml", words)
    batches = {batch.name: batch for batch in batches_module.plan(pipeline)}
    assert batches["runs/cnn/latents"].after == ["runs/cnn/predictive"]

    jobs = jobs_of(pipeline.commands)[3:4]
    pretend_finished(jobs[0].plain)
    write_json(Path("runs/cnn/predictive/baseline/config.json"), {"fitted": 1})
    keep_inputs(jobs[0].folder, jobs[0].plain)
    assert with_states(jobs)[0].state == "finished"
    write_json(Path("runs/cnn/predictive/baseline/config.json"), {"fitted": 2})
    assert with_states(jobs)[0].state == "outdated"


@pytest.mark.parametrize(("size", "state"), [("overfit", "outdated"), ("tiny", "finished")])
def test_retraining_starts_an_unfinished_pipeline_again_only_if_it_is_the_test(size, state):
    jobs = jobs_of(read_pipeline(SHIPPED_CONFIGS / "vit/pipeline.yaml", [f"size={size}"]).commands)[
        :3
    ]
    for job in jobs[:2]:
        pretend_finished(job.plain)
    assert [job.state for job in with_states(jobs, retrain=True)] == [state, state, "new"]
