"""A lab's everyday tasks, with the manual's own commands, on one finished pipeline."""

import re
import shlex
import shutil
from contextlib import chdir
from pathlib import Path

import numpy as np
import pytest
import torch

from arch import registry
from arch.interface import BackboneConfig
from launchers import cli
from launchers.jobs.command import StageCommand
from launchers.pipelines.pipeline import read_pipeline
from pvvae.autoencoder import Autoencoder
from pvvae.config.layers import Change, typed_changes
from pvvae.config.reading import read_object
from pvvae.data.clips import TrainingClips
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import read_video, write_video
from pvvae.diffusers import AutoencoderPV, PVPipeline
from pvvae.errors import ConfigError
from pvvae.latents import StoredLatents
from pvvae.model import PredictiveVAE
from pvvae.pretrained.vae_folder import describe
from pvvae.report.fed_clips import training_clips
from pvvae.report.runs.run_records import find_groups
from pvvae.report.runs.summary import summary
from pvvae.run.folder import read_config
from pvvae.run.resume import CURRENT_CHANGES
from pvvae.vae import trainer
from stages import program
from tests.arch.peers.tiny_diffusers import save_tiny
from tests.launchers.squares import moving_squares
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.stages.short import run_here
from tests.support.processes import ROOT
from tests.support.standalone import outputs_without_pvvae

RUNS = Path("runs/vit_base")
FEW = (
    *(f"folder={RUNS}", "steps=2", "loop.checkpoint_every=1", "num=4", "held_out.clips=1"),
    *("artefact_clips=0", "sampler.steps=1", "latte.batch=2", "optimizer.warmup=0"),
    *("camera_motion=0", "controls=false", "objective.weight_lpips=0", "loop.log_every=1"),
)


def documented(page, word):
    """The words, without ``pvvae``, of the first command on a page that has ``word``."""
    lines = (ROOT / "docs" / page).read_text().splitlines()
    line = next(line for line in lines if line.startswith("pvvae ") and word in line)
    small = line.replace("size=base", "size=mini").replace("144x256", "32x48")
    return shlex.split(small, comments=True)[1:]


PIPELINE = [
    *dict.fromkeys(
        documented("pipelines.md", "resolution=") + documented("data.md", "data.weight")
    ),
    *FEW,
]


@pytest.fixture(scope="module", autouse=True)
def project(tmp_path_factory, shards, group):
    with (
        chdir(tmp_path_factory.mktemp("tasks")),
        small_i3d(),
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.setattr(StageCommand, "run", lambda command, **_: run_here(command))
        shutil.copytree(shards, "data/other")
        for number in range(22):
            blocks = np.random.default_rng(number).integers(0, 256, (5, 8, 3), np.uint8)
            picture = blocks.repeat(8, axis=0).repeat(8, axis=1)
            frames = [np.roll(picture, i, axis=1) for i in range(17)]
            folder = f"DIR/{('even', 'odd')[number % 2]}" if number > 1 else "TEST"
            write_video(f"{folder}/{number}.mp4", frames, fps=25)
        assert cli.main(PIPELINE) == 0
        yield


def test_every_stage_has_the_oblong_frames():
    for run in RUNS.glob("*/config.yaml"):
        plain = read_config(run.parent)
        shapes = [*plain["data"]["buckets"], plain["held_out"]] if "backbone" in plain else [plain]
        if run.parent.name != "latte":
            assert {(one["height"], one["width"]) for one in shapes} == {(32, 48)}, run
    assert StoredLatents(RUNS).shape == (16, 5, 4, 6)
    assert np.load(min(RUNS.glob("samples/clips/*.npy"))).shape == (17, 32, 48, 3)


@pytest.mark.parametrize(
    ("words", "advice"),
    [
        ("size=tiny resolution=64x32", "resolution=32x64"),
        ("size=tiny resolution=64x128", "resolution=32x64"),
        ("size=base", "resolution=32x32|size=tiny"),
    ],
)
def test_the_advice_for_small_videos_works(words, advice):
    def problems(*more):
        return read_pipeline(ROOT / PIPELINE[1], ["videos=DIR", *words.split(), *more]).problems

    (problem,) = problems()
    assert not problems(re.search(advice, problem)[0])


@pytest.mark.parametrize(("text", "line"), [("36x64", "multiple of 8"), ("720p", "HEIGHTxWIDTH")])
def test_a_wrong_resolution_is_one_line(text, line):
    with pytest.raises(ConfigError, match=f"^resolution: .*{line}"):
        read_pipeline(ROOT / PIPELINE[1], ["videos=DIR", "size=mini", f"resolution={text}"])


def test_a_width_alone_names_the_variable_and_a_line_keeps_its_controls():
    text = (ROOT / PIPELINE[1]).read_text()
    Path("own.yaml").write_text(text.replace("generation.yaml", "generation.yaml controls=false"))
    own = read_pipeline(Path("own.yaml"), ["videos=DIR", "size=mini", "width=48"])
    assert any("resolution=32x48 sets all stages" in note for note in own.notes)
    assert [command.load().controls for command in own.commands[-3:-1]] == [True, False]


def test_three_quarters_of_the_clips_come_from_the_first_data_set():
    config = program.load(RUNS / "predictive/config.yaml", [])[1]
    clips = TrainingClips(config.data, steps=1, seed=0)
    (mixture,) = clips._mixtures.values()
    assert (mixture.sample_ids(np.arange(1024)) < len(clips.index)).mean() == 0.75


def test_every_kept_step_is_scored_beside_other_vaes(capsys):
    def psnrs():
        table = read_object(Path("runs/scores/vit_base-TEST/table.json"))["tables"][0]
        column = [one["title"] for one in table["columns"]].index("PSNR")
        return {row["name"]: row["cells"][column]["value"] for row in table["rows"]}

    quick = "evaluation.artefact_clips=0"
    assert cli.main([*documented("evaluation.md", "clips=TEST"), quick]) == 0
    (final,) = psnrs().values()
    assert f"{final:.2f}" in capsys.readouterr().out
    save_tiny("kl", Path("other"))
    *words, beside = documented("evaluation.md", "step=all")
    assert cli.main([*words, f"{beside},other/diffusion_pytorch_model.safetensors", quick]) == 0
    found = psnrs()
    assert found["decoder_finetune at step 2"] == final
    assert len(set(found.values())) == 6
    for wrong, line in (("step=7", "it has kept 1 of predictive"), ("clips=no", "does not exist")):
        assert cli.main([*words, wrong]) == 2
        assert line in capsys.readouterr().err
    shutil.copy("DIR/even/2.mp4", "TEST")  # a video that the model trained on
    assert cli.main([*documented("evaluation.md", "clips=TEST"), quick]) == 0
    said = capsys.readouterr()
    assert "leaves out 1 clips that were trained on" in said.err
    assert "17x32x48, 2 clips" in said.out
    blocks = np.random.default_rng(99).integers(0, 256, (5, 8, 3), np.uint8)
    picture = blocks.repeat(8, axis=0).repeat(8, axis=1)
    write_video("TEST/new.mp4", [np.roll(picture, i, axis=1) for i in range(17)], fps=25)
    assert cli.main([*documented("evaluation.md", "clips=TEST"), quick]) == 0
    assert "3 clips" in capsys.readouterr().out


def test_an_export_gives_the_same_pixels_without_pvvae(tmp_path, monkeypatch):
    assert cli.main(documented("using.md", "standalone")) == 0
    assert cli.main(["export", "box:cnn", "cnn", "--format", "standalone"]) == 0
    source = re.search(r"(?s)```python\n(.*?)```", (ROOT / "docs/api.md").read_text())[1]
    Path("unet.py").write_text(source.replace('"unet"', '"exported_unet"'))
    monkeypatch.setitem(registry._members, BackboneConfig, {})
    config = registry.load_plugin(Path("unet.py")).UNetConfig(latent_channels=4, width=8)
    network = PredictiveVAE(config.build())
    Autoencoder(network, describe(network, config)).save_pretrained("unet")
    assert cli.main(["export", "unet", "plugin", "--format", "standalone"]) == 0
    x = to_pixels(moving_squares(5, 32, 48))
    outputs = outputs_without_pvvae(["vae", "cnn", "plugin"], x, tmp_path)
    for source, found in zip((RUNS, "box:cnn", "unet"), outputs, strict=True):
        with torch.no_grad():
            assert torch.equal(found, Autoencoder.from_pretrained(source)(x).sample)
    for file in Path("vae").rglob("*.py"):
        file.write_text("raise SystemExit('pvvae ran code that came with weights')")
    for model in (Autoencoder, AutoencoderPV):
        assert model.from_pretrained("vae").config.latents_measured_on


def test_offloading_by_blocks_is_refused():
    with pytest.raises(ValueError, match="leaf_level"):
        AutoencoderPV.from_pretrained(RUNS).enable_group_offload("cpu", num_blocks_per_group=1)


def test_guidance_scales_are_ranked_and_scale_1_is_the_pipelines_own_score(capsys):
    assert cli.main([*documented("evaluation.md", "guidance="), "folder=guided"]) == 0
    assert "Guidance 4" in capsys.readouterr().out
    assert "differ" not in Path("guided/table.md").read_text()
    runs = (RUNS / "evaluate_generation", *sorted(Path("guided").glob("*/scores")))
    own, *scores = (read_object(run / "results.json") for run in runs)
    assert [one["protocol"]["sampling"]["sampler"]["guidance"] for one in scores] == [1, 2, 4]
    assert own["metrics"]["fvd"] == scores[0]["metrics"]["fvd"] != scores[2]["metrics"]["fvd"]
    assert cli.main(["evaluate", "generation", "box:balls", "guidance=1,2"]) == 2
    assert "cannot be guided" in capsys.readouterr().err


def test_the_evaluations_accept_what_sample_wrote():
    assert cli.main([*documented("evaluation.md", "--out drawn"), "--num", "2"]) == 0
    assert cli.main([*documented("evaluation.md", "generation drawn"), "folder=scored"]) == 0
    assert read_object(Path("scored/scores/results.json"))["counts"]["samples"] == 2
    assert cli.main(["metrics", "TEST", "drawn", "--size", "32x48", "--json", "drawn.json"]) == 0
    assert read_object(Path("drawn.json"))["counts"]["generated"] == 2  # the sheet is no sample
    _, config = program.load(RUNS / "evaluate_generation/config.yaml", ["samples=drawn"])
    assert config.samples == "drawn/.run"


def test_the_page_shows_the_clips_and_masks_that_training_gets(monkeypatch):
    assert cli.main(documented("data.md", "--out fed")) == 0
    assert cli.main(["data", "inspect", str(RUNS / "latte"), "--out", "encoded"]) == 0
    assert all("<video" in Path(out, "index.html").read_text() for out in ("fed", "encoded"))
    seen, draw = [], trainer.draw_micro_batch
    monkeypatch.setattr(trainer, "draw_micro_batch", lambda *a: seen.append(draw(*a)) or seen[-1])
    keys = ["run=watched", "steps=4", "data.held_out=null", "data.camera_motion=0.5"]
    run, config = program.load(RUNS / "predictive/config.yaml", keys)
    run(config)
    shutil.rmtree("watched")
    assert any(fed.dropped for fed in seen)
    for shown, fed in zip(training_clips(config), seen, strict=True):
        assert np.array_equal(shown.frames, to_uint8(fed.x)[0])
        assert shown.withheld[:, 0, 0].tolist() == [i >= 17 - 4 * fed.dropped for i in range(17)]


def test_a_video_of_any_size_has_normalised_latents():
    write_video("in.mp4", moving_squares(20, 27, 45), fps=25)
    names = {}
    exec(re.findall(r"(?s)```python\n(.*?)```", (ROOT / "docs/latents.md").read_text())[-1], names)
    vae, encoded, stored = names["vae"], names["encoded"], StoredLatents(RUNS, vae=RUNS)
    assert read_video("out.mp4").shape == (20, 27, 45, 3)
    padded = np.pad(read_video("in.mp4"), ((0, 14), (0, 5), (0, 3), (0, 0)), mode="edge")
    z = vae.encode(to_pixels(padded.reshape(2, 17, 32, 48, 3))).latent_dist.mean
    torch.testing.assert_close(encoded.latents, stored.normalize(z), atol=1e-4, rtol=1e-4)
    expected = np.concatenate(to_uint8(stored.decode(encoded.latents)))[:20, :27, :45]
    np.testing.assert_allclose(vae.decode_video(encoded), expected, atol=1)
    with pytest.raises(ConfigError, match="has no latent statistics"):
        Autoencoder.from_pretrained("box:vit").encode_video("in.mp4")


def test_every_name_of_a_vae_works_everywhere(capsys):
    final = RUNS / "decoder_finetune"
    for out in ("generator", "one.safetensors"):
        assert cli.main(["export", str(RUNS), out]) == 0
    expected = Autoencoder.from_run(final).state_dict()
    inner = ("generator/vae/diffusion_pytorch_model.safetensors", "generator/vae/config.json")
    for name in (RUNS, final, final / "checkpoints/step_00000002", "generator", out, *inner):
        for model in (Autoencoder, AutoencoderPV):
            for load in (model.from_pretrained, model.from_run):
                torch.testing.assert_close(load(name).state_dict(), expected, rtol=0, atol=0)
        assert cli.main(["predict", "TEST/0.mp4", "p.mp4", "--run", str(name), "--overwrite"]) == 0
        for run, key in (("latents", "vae"), ("predictive", "init")):
            if (key, name) != ("init", inner[1]):
                program.load(RUNS / run / "config.yaml", [f"{key}={name}", "run=new"])[1].check(1)
    assert cli.main(["predict", "TEST/0.mp4", "q.mp4", "--run", "someone/their-vae"]) == 2
    assert "hub:someone/their-vae" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("run", "key"),
    [
        *(("latte", "latents"), ("samples", "latte"), ("samples", "vae")),
        *(("evaluate_reconstruction", "predictor"), ("evaluate_generation", "samples")),
    ],
)
def test_a_pipeline_stands_for_the_run_that_a_key_needs(run, key):
    config = program.load(RUNS / run / "config.yaml", [f"{key}={RUNS}"])[1]
    assert getattr(config, key) == read_config(RUNS / run)[key]


def test_an_inherited_predictor_is_named():
    config = program.load(ROOT / "configs/cnn/evaluate_reconstruction.yaml", [f"vae={RUNS}"])[1]
    with pytest.raises(ConfigError, match=r"^predictor: runs/cnn/predictive: .*predictor=null"):
        config.check(1)


def test_the_prediction_of_another_vae_is_scored_only_if_the_user_names_it():
    other = {"predictor": str(RUNS / "image_pretrain"), "run": "mixed"}
    words = [f"{key}={value}" for key, value in other.items()]
    start, config = program.load(RUNS / "evaluate_reconstruction/config.yaml", words)
    with (
        CURRENT_CHANGES.set([Change("config", "shipped", other, "us")]),
        pytest.raises(ConfigError, match=r"has another encoder than vae.*predictor=null"),
    ):
        start(config)
    with CURRENT_CHANGES.set(typed_changes(other)):
        start(config)
    assert read_object(Path("mixed/results.json"))["metrics"]["predicted_mse"]["value"] > 0


def test_the_report_says_when_the_scored_decoder_was_not_trained_to_predict():
    note = "was last trained without dropping frames"
    assert note not in summary(find_groups(RUNS))
    sets = ["predictor=null", "run=alone/evaluate_reconstruction"]
    start, config = program.load(RUNS / "evaluate_reconstruction/config.yaml", sets)
    start(config)
    text = summary(find_groups(Path("alone")))
    assert note in text and "At this size" not in text


def test_a_kept_step_of_latte_samples():
    first, last = sorted(RUNS.glob("latte/checkpoints/step_*"))
    early, late, final = (
        PVPipeline.from_pretrained(name)(seed=0, num_inference_steps=1, output_type="latent").frames
        for name in (first, last, RUNS)
    )
    assert torch.equal(late, final) and not torch.equal(early, final)
    assert cli.main(["sample", "--run", str(first), "--num", "1", "--steps", "1"]) == 0


@pytest.mark.parametrize("trains", [False, pytest.param(True, marks=pytest.mark.matrix)])
def test_the_study_of_data_size_starts_from_the_pipeline(trains, capsys):
    words = documented("scaling.md", "data_size.yaml pipeline=")
    assert cli.main([*words, "seeds=[0]"] if trains else [*words, "--commands"]) == 0
    said = capsys.readouterr().out
    assert (
        "twice the source videos (36 instead of 18)" if trains else "--videos --fraction 1/16"
    ) in said


def test_freeing_the_disk_outdates_nothing(tmp_path, monkeypatch, capsys):
    def stored():
        return sum(path.stat().st_size for path in RUNS.glob("*/checkpoints/**/*.safetensors"))

    for folder in (RUNS, "data", "DIR"):
        # The runs of other tests have left notes, which would keep the checkpoints that they read.
        shutil.copytree(folder, tmp_path / folder, ignore=shutil.ignore_patterns(".readers"))
    monkeypatch.chdir(tmp_path)
    before, weights = stored(), Autoencoder.from_run(RUNS).state_dict()
    assert cli.main([*documented("runs.md", "--unneeded"), "--also=best", "--also=keep_steps"]) == 0
    assert "predictive/checkpoints/step_00000001" in capsys.readouterr().out
    assert stored() == before
    assert cli.main([*documented("runs.md", "--delete"), "--also=best", "--also=keep_steps"]) == 0
    assert stored() < 0.45 * before  # the older checkpoints are half
    jobs = read_pipeline(ROOT / PIPELINE[1], PIPELINE[2:]).jobs
    assert [job.state for job in jobs if job.plain] == ["finished"] * 8
    torch.testing.assert_close(Autoencoder.from_run(RUNS).state_dict(), weights, rtol=0, atol=0)
