"""No stage or command reuses results of inputs that have changed since."""

import re
import shutil
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from launchers import cli
from launchers.jobs.command import StageCommand
from launchers.jobs.graph import jobs_of
from launchers.pipelines.states import clear_outdated, with_states
from pvvae.data.latents.shards import LatentDataset
from pvvae.errors import ConfigError
from pvvae.run.folder import is_finished
from pvvae.run.inputs import OutOfDateError
from pvvae.run.run import Run
from stages import program
from tests.stages.flat_project import clips, flat, pack, sample, train

pytestmark = pytest.mark.usefixtures("project")
ONLINE = "latents={vae: runs/vae, train: data, frames: 9, height: 32, width: 32}"


@pytest.fixture
def in_process(monkeypatch):
    """``pvvae train`` runs its stage in this process."""

    def run(command: StageCommand) -> int:
        train(str(command.config.with_suffix("")), *command.overrides)
        return 0

    monkeypatch.setattr(StageCommand, "run", run)


def refused(capsys, line: str) -> str:
    capsys.readouterr()
    assert cli.main(line.split()) == 2
    (said,) = capsys.readouterr().err.splitlines()
    return said


def test_samples_of_an_earlier_checkpoint_are_not_passed_off_as_new(capsys):
    before = sample("--num", 2)
    train("generate")
    train("latte", "steps=4")
    said = refused(capsys, "sample --run runs/latte --out out --steps 2 --num 2")
    assert "runs/latte have changed from the checkpoint of step 2 to that of 4" in said
    assert said.endswith("give --overwrite, or another --out")
    assert np.array_equal(clips(Path("out/.run")), before)
    again = sample("--num", 2, "--overwrite")
    assert np.array_equal(again, sample("--num", 2, out="new"))
    assert not np.array_equal(again, before)
    with pytest.raises(OutOfDateError, match=r"^runs/made: is out of date: the weights of runs/l"):
        train("generate")
    sample("--num", 1, "--overwrite")
    assert len(list(Path("out").glob("0*"))) == 1


def test_an_interrupted_run_does_not_mix_two_checkpoints():
    train("generate")
    Path("runs/made/finished.json").unlink()
    train("latte", "steps=3")
    with pytest.raises(OutOfDateError):
        train("generate")


def test_a_changed_file_is_noticed_and_a_moved_generator_is_the_same(capsys, monkeypatch, project):
    Image.fromarray(flat("red")[0]).save("in.bmp")
    sample("--first", "in.bmp")
    made = Path("out/.run/clips/000000.npy").stat().st_mtime_ns
    shutil.copytree("runs/latte", "copy")
    monkeypatch.chdir("videos")
    sample("--first", "../in.bmp", run=project / "copy", out="../out")
    monkeypatch.chdir(project)
    assert Path("out/.run/clips/000000.npy").stat().st_mtime_ns == made
    Image.fromarray(flat("green")[0]).save("in.bmp")  # of the same size
    said = refused(capsys, "sample --run runs/latte --out out --steps 2 --first in.bmp")
    assert "the clips in in.bmp have changed" in said


@pytest.mark.parametrize("recorded", [True, False])
def test_latents_of_other_clips_are_refused_and_can_be_redone(recorded, in_process, capsys):
    if not recorded:  # as earlier releases left it
        Path("runs/latents/inputs.json").unlink()
    Path("runs/latents/notes.txt").write_text("mine")
    pack("blue")
    said = refused(capsys, "train latents.yaml")
    assert "runs/latents: is out of date: the clips in data have changed" in said
    with pytest.raises(OutOfDateError, match=r"^latents: runs/latents is out of date") as caught:
        train("latte", "run=runs/second")
    assert not Path("runs/second").exists()
    train(
        "latte", "run=runs/second", "steps=1", re.findall(r"accept_data=\w+", str(caught.value))[0]
    )
    assert is_finished(Path("runs/second"))
    (remedy,) = re.findall(r"`pvvae (.*?)`", said)
    assert cli.main(remedy.split()) == 0
    assert len(LatentDataset("runs/latents/train")) == 6
    assert Path("runs/latents/notes.txt").read_text() == "mine"
    capsys.readouterr()
    train("latte")
    assert "since it began, the latents in runs/latents have changed" in capsys.readouterr().out
    assert "is a training run, which is kept" in refused(capsys, "train latte.yaml --overwrite")


def test_a_changed_encoder_stops_extraction_training_and_export(capsys):
    train("vae")
    own = ["vae=runs/vae", "run=runs/own"]
    train("latents", *own)
    train("latte", "run=runs/online", ONLINE, "steps=1")
    train("vae", "steps=2")
    changed = "the encoder of .*runs/vae has changed from the checkpoint of step 1 to that of 2"
    for words in (
        ["latents", *own],
        ["latte", "run=runs/second", "latents=runs/own"],
        ["latte", "run=runs/online", ONLINE, "steps=2"],
    ):
        with pytest.raises(ConfigError, match=changed):
            train(*words)
    said = refused(capsys, "export runs/vae out --format pretrained --latents runs/own")
    assert "the encoder of runs/vae has changed" in said and not Path("out").exists()


def test_a_decoder_that_trains_on_outdates_samples_but_not_latents():
    train("vae", "stage=decoder_finetune")
    own = ["vae=runs/vae", "run=runs/own"]
    train("latents", *own)
    train("latte", "run=runs/second", "latents=runs/own", "steps=1")
    train("generate", "latte=runs/second")
    train("vae", "stage=decoder_finetune", "steps=2")
    train("latents", *own)
    with pytest.raises(OutOfDateError, match=r"the weights of .*runs/vae have changed"):
        train("generate", "latte=runs/second")


def test_an_input_that_is_gone_has_not_changed(capsys):
    shutil.rmtree("data")
    train("latents")
    assert capsys.readouterr().out.endswith("is finished; `pvvae report` shows it\n")


def test_a_finished_pipeline_notices_too(in_process, capsys, recwarn):
    Path("all.yaml").write_text(
        "{folder: runs, result: runs, commands: [pvvae train latents.yaml]}"
    )
    for _ in range(2):
        assert cli.main(["pipeline", "all.yaml"]) == 0
    assert "Nothing left to do" in capsys.readouterr().out
    pack("blue")
    assert cli.main(["pipeline", "all.yaml"]) == 0
    assert "runs/latents: outdated: the clips in data have changed" in capsys.readouterr().out
    assert "blue" in Path("runs/latents/train/stats.json").read_text()
    assert [str(found.message) for found in recwarn if "meta" in str(found.message)] == []


def test_a_graph_discards_stale_runs_and_those_made_of_them():
    train("generate")
    Path("shapes.yaml").write_text("{stage: evaluate_shapes, run: runs/scores, samples: runs/made}")
    scores = Run(program.load(Path("shapes.yaml"), [])[1], stage="evaluate_shapes")
    scores.finish({})
    names = ("latents", "latte", "generate", "shapes")
    commands = [StageCommand(config=Path(f"{n}.yaml")) for n in names if n != "latte"]
    train("latte", "steps=3")
    clear_outdated(with_states(jobs_of(commands)))
    left = [is_finished(Path("runs", name)) for name in ("latents", "latte", "made", "scores")]
    assert left == [True, True, False, False]
