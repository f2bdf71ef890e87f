"""A release's generators sample the same frames from runs and exports, and their runs resume."""

from pathlib import Path

import numpy as np
import pytest

from launchers import cli
from pvvae.diffusers import PVPipeline
from pvvae.run.folder import FINISHED, read_metrics
from tests.releases.logs import assert_same_training
from tests.releases.record import unpack
from tests.releases.record_generators import GENERATORS, RECORDED, SAMPLE, SOURCES
from tests.stages.flat_project import clips

pytestmark = pytest.mark.parametrize("release", RECORDED, indirect=True)


@pytest.fixture(autouse=True)
def generators(release):
    unpack(GENERATORS / f"{release}.tar.xz")


def assert_as_released(frames: np.ndarray, name: str) -> None:
    expected = clips(Path(f"expected/{name}/.run"))
    assert frames.shape == expected.shape
    assert np.abs(frames.astype(int) - expected).max() <= 1  # processors round differently


@pytest.mark.parametrize("name", SOURCES)
def test_runs_pipelines_and_files_sample_the_released_frames(name):
    for number, source in enumerate(SOURCES[name]):
        assert cli.main(f"sample --run {source} --out out{number} {SAMPLE[name]}".split()) == 0
        assert_as_released(clips(Path(f"out{number}/.run")), name)


def test_a_stored_pipeline_opens_in_diffusers():
    options = {"num_videos": 2, "seed": 0, "guidance_scale": 2, "output_type": "uint8"}
    made = PVPipeline.from_pretrained("exports/tube")(first="videos/a/0.mp4", **options)
    assert_as_released(made.frames, "tube")
    assert (made.classes, made.fps) == (["a", "a"], 25)


def test_stored_samples_are_still_current():
    files = {path: path.stat().st_mtime_ns for path in Path("expected/tube/.run/clips").iterdir()}
    assert cli.main(f"sample --run runs/tube --out expected/tube {SAMPLE['tube']}".split()) == 0
    assert {path: path.stat().st_mtime_ns for path in files} == files


def test_an_unfinished_rollout_ends_with_one_method(release, capsys):
    run = Path("expected/tube/.run")
    kept = (run / "clips/000000.npy").read_bytes()
    for is_first in (True, False):
        (run / FINISHED).unlink()
        (run / "clips/000001.npy").unlink()
        assert not cli.main(f"sample --run runs/tube --out expected/tube {SAMPLE['tube']}".split())
        restarts = is_first and release == "bd3f7466"
        assert ("all samples are made again" in capsys.readouterr().err) == restarts
        assert len(clips(run)) == 2
    aside = [path.read_bytes() for path in run.glob("clips_before_0.4/*")]
    assert aside == [kept] * (release == "bd3f7466")


def test_a_tube_run_continues_with_the_same_numbers(capsys):
    assert cli.main(["train", "tube.yaml"]) == 0
    assert "going on from step 2" in capsys.readouterr().out
    assert_same_training(Path("runs/tube/metrics.jsonl"), Path("expected/tube.jsonl"))


def test_a_run_that_stopped_early_stays_at_its_best_step():
    before = read_metrics(Path("runs/stopped"))
    assert before[-1]["kind"] == "best" and before[-1]["trained_until"] > before[-1]["step"]
    assert cli.main(["train", "stopped.yaml"]) == 0
    assert read_metrics(Path("runs/stopped")) == before
