"""A pipeline starts from a model, stops at a stage, and is refused if its chain is broken."""

import itertools
import random
from pathlib import Path

import pytest
import yaml
from PIL import Image

from launchers import cli
from launchers.pipelines.pipeline import _stages, model_commands, read_pipeline
from launchers.recipe.ends import network_of
from pvvae.config.layers import ORIGINS
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from pvvae.files import write_json, write_text
from pvvae.run.folder import read_config
from stages import program
from tests.launchers.pipelines.pipelines import TWO_STEPS, run_stages_here
from tests.launchers.recipe.conftest import configs_of, paper, write_videos
from tests.stages.tiny_text import write_encoder
from tests.support.toy_clips import moving_pattern

WORDS = ["videos=videos", "size=two.yaml"]
SCORING = ["samples", "evaluate_reconstruction", "evaluate_generation"]


def run(*words):
    return cli.main(["pipeline", "configs/vit/pipeline.yaml", *WORDS, *words])


@pytest.fixture(autouse=True)
def started(_empty_folder, group, monkeypatch):
    Path("two.yaml").write_text(TWO_STEPS)
    write_videos(count=4, frames=40)
    return run_stages_here(monkeypatch)


def test_a_pipeline_stops_goes_on_and_is_fine_tuned(started, capsys):
    assert run("until=predictive") == 0
    assert started == ["image_pretrain", "predictive", "evaluate_reconstruction"]
    assert Path("runs/vit_two/report/index.html").is_file()
    origins = Path("runs/vit_two/predictive", ORIGINS).read_text()
    assert "steps: 2  # size: two.yaml, set" in origins
    assert run() == 0 and started[3:] == ["decoder_finetune", "latents", "latte", *SCORING]
    started.clear()
    assert run("init=runs/vit_two", "predictive.optimizer.lr=1e-4") == 0
    assert started == ["predictive", "decoder_finetune", "latents", "latte", *SCORING]
    tuned = Path("runs/vit_two_from_vit_two")
    starts = [
        read_config(tuned / name)["init"] for name in ("predictive", "decoder_finetune", "latte")
    ]
    assert starts == ["runs/vit_two/decoder_finetune", f"{tuned}/predictive", None]
    assert cli.main(["compare", "runs/vit_two", str(tuned)]) == 0
    assert "optimizer.lr of predictive is 0.008 in vit_two, 0.0001" in capsys.readouterr().out


def test_a_plugin_that_was_typed_for_a_given_run_is_found_from_another_folder(monkeypatch):
    plugin, given = Path("typed_plugin.py").resolve(), Path("runs/given").resolve()
    plugin.write_text("")
    config = program.load(SHIPPED_CONFIGS / "tiny/vit/predictive.yaml", ["run=runs/given"])[1]
    stored = program.resolved(config) | {"plugins": [plugin.name]}
    write_text(given / "config.yaml", yaml.safe_dump(stored))
    write_json(given / "provenance.json", {"plugins": {plugin.name: str(plugin)}})
    with pytest.raises(ValueError, match="which you have not named"):
        network_of("runs/given")
    monkeypatch.setenv("PVVAE_TRUSTED_CODE", str(plugin))
    assert network_of("runs/given")["plugins"] == [plugin.name]
    monkeypatch.chdir("videos")
    assert network_of(str(given))["plugins"] == [str(plugin)]


def test_a_given_vae_is_not_trained(started):
    assert run("vae=box:lapped_cnn") == 0 and started == ["latents", "latte", *SCORING]


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        ("generate.vae=box:vit", "box:vit has another encoder"),
        ("decoder.init=runs/vit_two/image_pretrain", "decoder_finetune has another encoder"),
        ("decoder.backbone.width=32", "has another network (backbone.width: 16 != 32)"),
        ("denoiser.latent_channels=3", "has latents of 16 channels"),
        ("denoiser.num_classes=7", "has 0 classes"),
        ("generate.classes=[cat]", "will learn no class 'cat'"),
        ("generate.sampler.guidance=2", "needs a Latte with classes"),
        ("extract_latents.frames=16", "1 + n * 4"),
        ("vae=box:vit predictive.steps=3", "is for a stage that vae= skips"),
        ("until=late", "no stage is called 'late'"),
    ],
)
def test_a_broken_chain_is_refused_before_anything_runs(words, reason, started, capsys):
    assert run(*words.split()) == 2
    assert reason in capsys.readouterr().err and not started and not Path("data").exists()


def test_on_slurm_only_the_jobs_between_both_ends_are_submitted(capsys):
    assert run("vae=box:vit", "until=latte", "--slurm", "--dry-run") == 0
    script = capsys.readouterr().out
    stages = ("predictive", "extract_latents", "latte", "generate", "evaluate_reconstruction")
    assert [f"vit/{name}.yaml" in script for name in stages] == [False, True, True, False, True]


VARIABLES = (
    "videos=toy:balls", "images=stills", "backbone=cnn", "latent=t2s8c8", "resolution=32x48",
    "text=true", "recipe=fast", "optimizer=adamw", "frames=21", "fps=20", "frame_stride=2",
    "camera_motion=0.5", "init=box:balls", "vae=box:lapped_cnn", "size=other.yaml", "tune=true",
    "until=predictive",
)  # fmt: skip


@pytest.mark.matrix
@pytest.mark.timeout(3000)
def test_every_pair_of_variables_samples_or_is_refused(started, capsys):
    """The pairs that the check accepts are packed into a few pipelines, which must all finish."""
    write_encoder(Path("t5"))
    Path("other.yaml").write_text(TWO_STEPS.replace("mini.yaml", "tiny.yaml"))
    Path("stills").mkdir()
    for number, video in enumerate(Path("videos").glob("*.mp4")):
        video.with_suffix(".txt").write_text("a red square")
        Image.fromarray(moving_pattern(number, frames=1, size=64)[0]).save(f"stills/{number}.png")

    def words_of(chosen):
        return [*chosen, *["prepare.clips=8", "prepare.held_out=2"] * (VARIABLES[0] in chosen)]

    def is_accepted(chosen):
        try:
            return not paper(*WORDS, *words_of(chosen), network="vit").problems
        except ConfigError:
            return False

    pairs = list(itertools.combinations(VARIABLES, 2))
    accepted = {frozenset(pair) for pair in pairs if is_accepted(pair)}
    left, draw, runs = set(accepted), random.Random(0), 0
    while left:
        chosen = set(min(left, key=sorted))
        others = draw.sample(VARIABLES, len(VARIABLES))
        for word in sorted(others, key=lambda w: -sum({w, one} in left for one in chosen)):
            is_needed = any(word in pair for pair in left)
            if is_needed and all({word, one} in accepted for one in chosen):
                chosen.add(word)
        runs += 1
        for words in (chosen, chosen - {VARIABLES[-1]}):
            assert run(*words_of(words), f"folder=runs/{runs}") == 0, (
                words,
                capsys.readouterr().err[-600:],
            )
        assert Path(f"runs/{runs}/samples/clips/000001.npy").is_file()
        left = {pair for pair in left if not pair <= chosen}
    refused = [pair for pair in pairs if set(pair) not in accepted]
    with capsys.disabled():
        print(f"{len(accepted)} pairs sample in {runs} pipelines; refused: {refused}")
    assert len(refused) < len(VARIABLES) + 2


def sized_file(variables):
    Path("mine.yaml").write_text(
        f"extends: {SHIPPED_CONFIGS}/vit/pipeline.yaml\nvariables: {{{variables}}}"
    )
    return Path("mine.yaml")


def test_a_sized_file_gives_defaults_for_the_variables_of_the_command_line():
    write_videos()
    file = sized_file("videos: null, size: mini, init: 'box:vit_plus', unused: anything")
    for typed, size in (([], "mini"), (["size=tiny"], "tiny")):
        found = read_pipeline(file, ["videos=videos", *typed])
        wanted = paper("videos=videos", f"size={size}", "init=box:vit_plus", network="vit")
        assert (found.folder, configs_of(found)) == (wanted.folder, configs_of(wanted))
    with pytest.raises(ConfigError, match="needs a value for videos"):
        read_pipeline(file)


@pytest.mark.parametrize("in_file", ["init", "vae"])
def test_a_typed_model_replaces_the_one_in_a_sized_file(in_file):
    write_videos()
    file = sized_file(f"videos: videos, size: mini, {in_file}: 'box:fruit'")
    for typed in ("init=box:vit_plus", "vae=box:vit_plus", f"{in_file}=null"):
        model = [] if typed.endswith("null") else [typed]
        wanted = paper("videos=videos", "size=mini", *model, network="vit")
        assert configs_of(read_pipeline(file, [typed])) == configs_of(wanted)
    with pytest.raises(ConfigError, match="give one of them"):
        read_pipeline(file, ["init=box:vit_plus", "vae=box:vit_plus"])


def test_the_pipeline_of_one_subject_fine_tunes_its_latte_and_stands_for_that_one():
    file = SHIPPED_CONFIGS / "box/fruit/pipeline.yaml"
    words = ["videos=videos", "folder=runs/own", "frame_stride=1", "latte.denoiser.width=32"]
    pipeline = read_pipeline(file, words)
    first, second = (job.plain for job in _stages(pipeline.commands) if job.kind == "latte")
    assert second["init"] == first["run"]
    assert configs_of(pipeline)["generate"].latte == second["run"]
    assert (first["time_shift"], second["time_shift"]) == (100, None)
    assert first["denoiser"] == second["denoiser"] and first["denoiser"]["width"] == 32
    assert "pvvae sample --run runs/own" in model_commands(pipeline)
