"""A pipeline of real stages is repeated after changes, moves, deletions and kills."""

import json
import os
import random
import re
import shlex
import shutil
from contextlib import chdir
from pathlib import Path

import numpy as np
import pytest

from arch import registry
from launchers import cli
from launchers.pipelines.pipeline import read_pipeline
from launchers.recipe.prepared import PreparedFolder
from launchers.slurm import batches
from pvvae.data.video.video import write_video
from pvvae.denoiser.generator import open_as_scored
from pvvae.run.folder import read_metrics
from pvvae.run.outdated import why_outdated
from pvvae.run.run import Run
from pvvae.vae.plugins import PixelLossConfig
from tests.launchers.pipelines.pipelines import run_stages_here
from tests.releases.record_graphs import GRAPHS
from tests.stages.flat_project import clips
from tests.support.processes import ROOT

PIPELINE = """
folder: runs/cnn
result: runs/cnn/samples
sized: true
commands:
  - pvvae train configs/cnn/predictive.yaml init=null data.held_out=null
  - pvvae train configs/cnn/decoder_finetune.yaml data.held_out=null
  - pvvae train configs/cnn/extract_latents.yaml vae=runs/cnn/predictive
  - pvvae train configs/cnn/latte.yaml
  - pvvae train configs/cnn/generate.yaml
"""
WORDS = ["pipeline.yaml", "videos=videos", "size=least.yaml", "prepare.processes=1"]
RUNS = Path("runs/cnn_least")
SEEDS = int(os.environ.get("PVVAE_TEST_SEEDS", 2))


def add_video(name, seed):
    picture = np.random.default_rng(seed).integers(256, size=(4, 7, 3), dtype=np.uint8)
    picture = picture.repeat(8, 0).repeat(8, 1)
    write_video(Path(name), np.stack([picture[:, t : t + 32] for t in range(17)]), fps=25)


def run(*words):
    return cli.main(["pipeline", *WORDS, *words])


def states(*words):
    jobs = read_pipeline(Path(WORDS[0]), [*WORDS[1:], *words]).jobs
    return {job.label: job.state for job in jobs if not job.done}


def remedies(capsys):
    """The commands that the last line advises, by their last word."""
    found = re.findall(r"`pvvae (.*?)`", capsys.readouterr().err.splitlines()[-1])
    return {line.split()[-1]: shlex.split(line) for line in found}


def weights():
    """The last checkpoint of every finished training."""
    runs = (path.parent for path in RUNS.glob("*/finished.json"))
    last = (sorted(run.glob("checkpoints/step_*/manifest.json"))[-1:] for run in runs)
    return {path: path.read_bytes() for paths in last for path in paths}


@pytest.fixture(scope="module")
def finished(tmp_path_factory):
    return tmp_path_factory.mktemp("finished")


@pytest.fixture(autouse=True)
def started(finished, group, tmp_path, monkeypatch):
    """The runs that start in a copy of the finished pipeline."""
    found = run_stages_here(monkeypatch)
    with chdir(finished):
        if not RUNS.exists():
            Path("pipeline.yaml").write_text(PIPELINE)
            shutil.copy(GRAPHS / "least.yaml", ".")
            for number in range(6):
                add_video(f"videos/{'ab'[number % 2]}/{number}.mp4", number)
            assert run() == 0
    monkeypatch.chdir(shutil.copytree(finished, tmp_path / "work"))
    found.clear()
    return found


def test_freeing_the_disk_outdates_nothing_and_longer_training_is_refused(started, capsys):
    assert cli.main(["status", str(RUNS), "--unneeded", "--delete"]) == 0
    assert "Freed" in capsys.readouterr().out and states() == {}
    assert open_as_scored(RUNS).decoder is not None
    assert run("latte.steps=6") != 0
    assert "its optimizer state is gone" in capsys.readouterr().err
    assert states() == {} and run("latte.steps=6", "--accept") == 0 and started == []
    for more in ([], ["run=branch", f"branch={RUNS}/latte"]):
        assert cli.main(["train", f"{RUNS}/latte/config.yaml", "steps=6", *more]) != 0
        assert "optimizer state" in capsys.readouterr().err


def test_longer_training_makes_the_samples_again_and_the_terminal_stays_short(started, capsys):
    assert states("latte.steps=6") == {"latte": "continues", "samples": "outdated"}
    capsys.readouterr()
    assert run("latte.steps=6") == 0 and started == ["latte", "samples"]
    said, log = "".join(capsys.readouterr()), (RUNS / "logs/05_latte.log").read_text()
    assert f"{RUNS}/samples: outdated: {RUNS}/latte will change" in said
    assert "min] latte\n" in said and f"pvvae sample --run {RUNS}" in said
    assert all(text in log and text not in said for text in ("pvvae train ", "step 5"))


def test_a_cooled_down_stage_branches_to_more_steps_and_the_later_ones_follow(started, capsys):
    words = ["optimizer.schedule=cooldown", "discriminator_optimizer.schedule=cooldown"]
    words += ["predictive.steps=4", "--no-check"]
    assert run(*words, "--rerun") == 0
    short, longer = weights(), [*words[:-1], "predictive.steps=6"]
    assert list(states(*longer).values()) == ["continues", *["outdated"] * 4]
    assert states(*longer, "predictive.seed=1")["predictive"] == "outdated"
    assert states(*longer, "latte.steps=6")["latte"] == "outdated"
    assert run(*longer) == 2 and weights() == short  # later weights are replaced only on request
    assert cli.main(remedies(capsys)["--rerun"]) == 0 and not states(*longer)
    assert "predictive: going on from step 3" in capsys.readouterr().err
    started.clear()
    assert run(*words) == 0 and weights() == short
    assert run(*longer) == 0 and not started
    longer += ["latte.steps=6", "decoder.steps=6"]
    assert run(*longer) == 0 and started == ["decoder_finetune", "latte", "samples"]
    assert run(*longer, "folder=fresh", "--no-check") == 0
    assert np.array_equal(clips(RUNS / "samples"), clips(Path("fresh/samples")))
    for name in ("predictive", "decoder_finetune", "latte"):
        assert losses(RUNS / name) == losses(Path("fresh", name))


def test_a_cosine_stage_says_why_it_cannot_go_on_and_what_works_instead(started, capsys):
    assert run("decoder.steps=7") == 2
    said = "".join(capsys.readouterr())
    assert "under cosine (optimizer.schedule" in said
    export, keys = re.search(r"run `pvvae (.*?)`, and add `(.*?)`", said).groups()
    assert cli.main(shlex.split(export)) == 0
    assert run("decoder.steps=7", *shlex.split(keys)) == 0
    assert started == ["decoder_finetune", "samples"]
    assert read_metrics(RUNS / "decoder_finetune")[-1]["step"] < 7


def test_a_rerun_and_its_undoing_keep_runs_on_their_linked_disks(started):
    Path("scratch").mkdir()
    links = [RUNS / name for name in ("predictive/checkpoints", "latents", "latte")]
    for link in links:
        link.symlink_to(os.path.relpath(link.rename(f"scratch/{link.name}"), link.parent))
    first, disks = weights(), [link.resolve() for link in links]
    assert run("predictive.seed=1", "--rerun") == 0 and (second := weights()) != first
    assert [link.resolve() for link in links] == disks
    assert len(list(Path("scratch/.replaced").iterdir())) == 3
    assert (
        Path(open_as_scored(RUNS / ".replaced/latte-1").own_vae()[0]).name == "decoder_finetune-1"
    )
    started.clear()
    assert run() == 0 and weights() == first
    assert run("predictive.seed=1") == 0 and weights() == second and not started
    assert [link.resolve() for link in links] == disks


def test_status_and_report_do_not_show_samples_of_earlier_weights(capsys):
    def page():
        assert cli.main(["report", str(RUNS), "--out", "page"]) == 0
        return Path("page/index.html").read_text()

    assert "Generated videos" in page()
    os.chdir(Path.cwd().rename(Path.cwd().with_name("moved")))
    assert cli.main(["train", f"{RUNS}/latte/config.yaml", "steps=6"]) == 0
    assert cli.main(["status", "runs"]) == 0
    assert re.search(r"generate +outdated .* step 4 to that of 6", capsys.readouterr().out)
    assert "Generated videos" not in (text := page()) and "outdated and left out" in text


def test_new_videos_change_nothing_until_the_user_has_chosen(started, capsys):
    add_video("videos/a/new.mp4", 99)
    assert run("--slurm", "--dry-run") == 0
    assert "finished already" not in capsys.readouterr().out
    before = weights()
    assert run() == 2
    advised = remedies(capsys)
    assert cli.main(advised["--accept"]) == 0 and not started
    assert states()["data prepare"] == "outdated"
    assert cli.main(advised["--rerun"]) == 0 and len(started) == 5 and not states()
    aside = {path.read_bytes() for path in RUNS.glob(".replaced/*/checkpoints/*/manifest.json")}
    assert set(before.values()) <= aside and weights() != before


def test_a_rerun_keeps_a_whole_model_and_the_earlier_settings_bring_it_back(started):
    first, samples = weights(), clips(RUNS / "samples")
    assert run("predictive.seed=1", "--rerun") == 0 and len(started) == 5
    second, aside = weights(), RUNS.resolve() / ".replaced"
    assert np.array_equal(clips(aside / "samples-1"), samples)
    assert Path(open_as_scored(aside / "latte-1").own_vae()[0]) == aside / "decoder_finetune-1"
    shutil.move(aside / "samples-1", "samples")  # earlier releases deleted them
    assert Path(open_as_scored(aside / "latte-1").own_vae()[0]).name == "predictive-1"
    shutil.move("samples", aside / "samples-1")

    started.clear()
    assert run("--dry-run") == 0 and weights() == second
    assert run() == 0 and weights() == first != second
    assert np.array_equal(clips(RUNS / "samples"), samples) and not states()
    assert run("predictive.seed=1") == 0 and weights() == second and not started


def test_an_interrupted_rerun_can_be_undone_and_then_continued(started, monkeypatch):
    first = weights()

    def killed(record, facts):
        record.close()
        raise Killed

    with monkeypatch.context() as patch:
        patch.setattr(Run, "finish", killed)
        with pytest.raises(Killed):
            run("predictive.seed=1", "--rerun")
    assert run() == 0 and weights() == first and started == ["predictive"]
    assert states("predictive.seed=1")["predictive"] == "continues"


def test_retraining_repeats_a_finished_pipeline_and_continues_an_interrupted_one(started):
    first = weights()
    assert run("--retrain") == 0 and len(started) == 5 and weights() == first
    shutil.rmtree(RUNS / "samples")
    assert states() == {"samples": "new"}  # although the retrained run has the same settings
    assert run("--retrain") == 0 and started[5:] == ["samples"]


LOSS = """
from dataclasses import dataclass
import torch
from arch.registry import register
from pvvae.vae.plugins import PixelLossConfig

@register(PixelLossConfig, "power")
@dataclass(frozen=True, kw_only=True)
class PowerConfig(PixelLossConfig):
    def build(self):
        return Power()

class Power(torch.nn.Module):
    def forward(self, recon, target, draws):
        return (recon - target).abs().pow(1).flatten(1).mean(1)
"""


def test_editing_a_plugin_outdates_the_runs_that_used_it(monkeypatch, capsys):
    losses = dict(registry._members[PixelLossConfig])
    monkeypatch.setitem(registry._members, PixelLossConfig, losses)
    Path("loss.py").write_text(LOSS)
    own = "decoder.objective.pixel_losses={own: {name: power, weight: 1}}"
    words = ["plugins=[loss.py]", own, "latte.seed=1"]  # Latte lists the file, but does not use it
    assert run(*words, "--rerun") == 0 and not states(*words)
    Path("loss.py").write_text(LOSS.replace("pow(1)", "pow(4)"))
    assert states(*words) == {"decoder_finetune": "outdated", "samples": "outdated"}
    assert why_outdated(RUNS / "decoder_finetune") == "the code of loss.py has changed"
    assert run(*words) == 2 and "loss.py has changed" in capsys.readouterr().err
    Path("loss.py").write_text(LOSS)
    assert not states(*words)


def test_the_manuals_stage_is_one_file_that_follows_its_input_and_its_code(started):
    page = (ROOT / "docs/api.md").read_text().partition("## Add a stage")[2]
    code, config = re.findall(r"```\w+\n(.*?)```", page, re.DOTALL)[:2]
    Path("brightness.py").write_text(code)
    Path("brightness.yaml").write_text(config)
    Path("pipeline.yaml").write_text(f"{PIPELINE}  - pvvae train brightness.yaml\n")
    assert run() == 0 and started == ["brightness"]
    result = json.loads((RUNS / "brightness/finished.json").read_text())
    assert result == {"brightness": pytest.approx(clips(RUNS / "samples").mean())}
    words = [*WORDS[1:], "generate.seed=1"]
    assert states(words[-1]) == {"samples": "outdated", "brightness": "outdated"}
    last = batches.plan(read_pipeline(Path(WORDS[0]), words))[-1]
    assert str(RUNS / "samples") in last.after and last.records[0]["variables"]["PVVAE_PROCESSES"]
    Path("brightness.py").write_text(f"{code}# edited\n")
    assert states() == {"brightness": "outdated"}


def test_a_deleted_training_outdates_all_that_was_made_from_it():
    shutil.rmtree(RUNS / "predictive")
    assert list(states("predictive.optimizer.lr=3e-4").values()) == ["new", *["outdated"] * 4]


@pytest.mark.parametrize("is_moved", [False, True])
def test_a_copy_without_the_captions_gets_its_own_prepared_data(is_moved):
    shutil.copytree("videos", "copy")
    assert not states("videos=copy")
    for path in list(Path("videos").glob("*/*.mp4")):
        path.with_suffix(".txt").write_text("a square")
    assert run() == 0
    if is_moved:
        shutil.rmtree("videos")
    assert states("videos=copy")["data prepare"] == "new"


def test_moved_videos_continue_and_other_videos_or_options_do_not():
    Path("videos").rename("elsewhere")
    assert not states("videos=elsewhere")
    assert states("videos=elsewhere", "prepare.held_out_fraction=0.5")["data prepare"] == "new"
    for number, path in enumerate(Path("elsewhere").glob("*/*")):
        add_video(path, 50 + number)
    assert states("videos=elsewhere")["data prepare"] == "new"


@pytest.mark.parametrize(
    ("column", "value", "outdated"),
    [("label", "lion", 6), ("split", "test", 6), ("caption", "x", 1)],
)
def test_edited_annotations_outdate_the_preparation(column, value, outdated):
    usual = {"label": "cat", "split": "train", "caption": "y"}[column]
    rows = (f"{'ab'[n % 2]}/{n}.mp4,{value if n < 3 else usual}\n" for n in range(6))
    Path("videos/metadata.csv").write_text(f"file_name,{column}\n{''.join(rows)}")
    assert list(states().values()) == ["outdated"] * outdated


class Killed(BaseException):
    pass


def disturb(chance, words, monkeypatch):
    """One random event; ``words`` are the user's keys."""
    number, videos = chance.randrange(100, 10**6), Path(words["videos"])
    video, kind = chance.choice(sorted(videos.glob("*/*.mp4"))), chance.randrange(10)
    print("event", kind)
    if kind == 0:
        words["latte.steps"] = chance.choice([2, 6, 8])
    elif kind == 1:
        words[f"{chance.choice(['predictive', 'decoder', 'latte'])}.optimizer.lr"] = 0.1 / number
    elif kind == 2:
        words |= chance.choice([{"generate.seed": number}, {"extract_latents.flips": "false"}])
    elif kind == 3:
        add_video(chance.choice([video, videos / chance.choice("ac") / f"{number}.mp4"]), number)
    elif kind == 4 and len(list(videos.glob("*/*.mp4"))) > 4:
        video.unlink()
    elif kind == 5:
        words["videos"] = videos.rename(f"videos {number}")
    elif kind == 6:
        os.chdir(Path.cwd().rename(Path.cwd().with_name(f"disk{number}")))
    elif kind == 7:
        shutil.rmtree(chance.choice(sorted([*RUNS.glob("[!.]*/"), *Path("data").glob("[!.]*/")])))
    elif kind == 8:
        files = ("*/checkpoints/*/*.safetensors", "latents/train/0*", "samples/clips/*")
        chance.choice(
            sorted(
                [*RUNS.glob(chance.choice(files)), *Path().glob("data/*/train/*.tar")] or [video]
            )
        ).unlink()
    elif kind == 9:
        words["predictive.seed"], left, finish = number, [chance.randrange(5)], Run.finish

        def dying(record, facts):
            left[0] -= 1
            if left[0] < 0:
                record.close()
                raise Killed
            finish(record, facts)

        with monkeypatch.context() as patch:
            patch.setattr(Run, "finish", dying)
            with pytest.raises(Killed):
                run(*typed(words), "--rerun")


def typed(words):
    return ["--no-check", *(f"{key}={value}" for key, value in words.items())]


@pytest.mark.parametrize("seed", range(SEEDS))
def test_any_history_ends_as_a_fresh_run_or_in_a_remedy_that_does(seed, monkeypatch, capsys):
    chance, words = random.Random(seed), {"videos": "videos"}
    for turn in range(3):
        for _ in range(2):
            disturb(chance, words, monkeypatch)
        trained = weights()
        if run(*typed(words)):
            advised = remedies(capsys)
            assert "--accept" not in advised or cli.main(advised["--accept"]) == 0
            assert all(path.parents[1].is_dir() for path in trained)
            assert not (RUNS / ".replaced").exists() or "predictive.seed" in words
            assert cli.main(advised["--rerun"]) == 0
            shutil.rmtree(RUNS / ".replaced", ignore_errors=True)
        assert not states(*typed(words)[1:])
        # The fresh run shares the clips, since videos that came later are packed in another order.
        data = read_pipeline(Path(WORDS[0]), [*WORDS[1:], *typed(words)[1:]]).jobs[0].folder
        videos = Path(words["videos"])
        assert PreparedFolder(data).names == {
            str(p.relative_to(videos)) for p in videos.glob("*/*")
        }
        assert run(*typed(words), f"folder=fresh{turn}") == 0
        assert np.array_equal(clips(RUNS / "samples"), clips(Path(f"fresh{turn}/samples")))
        for name in ("predictive", "decoder_finetune", "latte"):
            assert losses(RUNS / name) == losses(Path(f"fresh{turn}", name))


def losses(folder):
    return [line.get("mse", line.get("flow")) for line in read_metrics(folder, "train")]
