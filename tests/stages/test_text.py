"""Text to video: from captions beside the videos to prompts in commands, exports and pages."""

import json
import os
import shlex
import shutil
import subprocess
import sys
from contextlib import chdir
from pathlib import Path

import numpy as np
import pytest
import torch
from safetensors.torch import load_file, save_file

from launchers import cli
from launchers.studies.request import read
from pvvae.config import read_overrides
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.data.latents.captions import CAPTIONS_FILE, latent_captions
from pvvae.data.latents.shards import LatentDataset
from pvvae.denoiser.generator import open_generator
from pvvae.denoiser.sampling import read_prompts
from pvvae.denoiser.trainer import shuffled
from pvvae.errors import ConfigError
from pvvae.evaluate.generation_controls import Controls
from pvvae.files import write_json
from pvvae.launch import python_module
from pvvae.plan.flops import micro_batch_counter
from pvvae.plan.stage import stage_of
from pvvae.pretrained.text_encoder import TextConfig, TextEncoder
from pvvae.report.runs.page import report_page
from pvvae.run.folder import read_metrics
from pvvae.training.monitoring.throughput import MicroBatchWork
from stages import program
from tests.launchers.pipelines.pipelines import run_stages_here
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.releases.record import interrupt
from tests.stages.flat_project import COLOURS, clips, pack, sample, train
from tests.stages.tiny_text import write_encoder
from tests.support.processes import run_group

TEXT = ("text={model: t5, tokens: 6}", "denoiser.num_classes=null", "latents=runs/captioned")
TEXT += ("score_on=all",)  # the validation clips are those of training
RED, GREEN = "a red wall", "a green wall"
CPU = torch.device("cpu")


def caption(red: str = RED) -> None:
    for video in Path("videos").glob("*/*.mp4"):
        video.with_suffix(".txt").write_text(red if video.parent.name == "red" else GREEN, "utf-16")
    pack()


@pytest.fixture(scope="module")
def text_project(flat_project, tmp_path_factory):
    folder = shutil.copytree(flat_project, tmp_path_factory.mktemp("text") / "project")
    with chdir(folder):
        write_encoder(Path("t5"))
        caption()
        train("latents", "run=runs/captioned", "held_out=data")
        words = ("steps=120", "batch=8", "denoiser.width=96", "label_dropout=0.2", "history=0.1")
        train("latte", "run=runs/text", *TEXT, *words, "engine.ema_decay=0.9")
    return folder


@pytest.fixture(autouse=True)
def project(text_project, tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(text_project, tmp_path / "project"))


def prompted(*prompts, words=(), run="runs/text", out="out"):
    return sample(*(f"--prompt={prompt}" for prompt in prompts), *words, run=run, out=out)


def colours(videos):
    means = np.median(videos, axis=(1, 2, 3))
    return [min(COLOURS, key=lambda name: np.abs(mean - COLOURS[name]).max()) for mean in means]


def listed(run):
    return json.loads(Path(run, "prompts.json").read_text())


def test_samples_follow_their_prompts_and_the_measure_says_so():
    made = prompted(RED, GREEN, words=("--num", 6, "--steps", 8, "--guidance", 1.5))
    assert colours(made) == ["red", "green"] * 3
    assert Path(f"out/000001_{GREEN}.mp4").is_file()
    start, end = read_metrics(Path("runs/text"), "held_out")
    assert start["text_gain"] == 0 < end["text_gain_low"] < end["text_gain"] < end["text_gain_high"]


def test_a_sample_does_not_depend_on_the_other_prompts():
    words = ("--guidance", 2)
    one, other = prompted(RED, "", words=words), prompted(RED, "wall " * 50, words=words, out="b")
    assert np.array_equal(one[0], other[0]) and not np.array_equal(one[1], other[1])


def test_guidance_leads_away_from_the_negative_prompt():
    negative = prompted(RED, words=("--guidance", 0, "--negative-prompt", GREEN))
    assert np.abs(negative.astype(int) - prompted(GREEN, out="green")).max() <= 1
    empty = prompted(RED, words=("--guidance", 0), out="empty")
    assert np.abs(empty.astype(int) - prompted("", out="none")).max() <= 1


def test_prompts_that_would_have_no_effect_are_refused(capsys):
    words = ["sample", "--run", "runs/text", "--out", "out", f"--prompt={RED}"]
    assert cli.main([*words, "--negative-prompt", GREEN]) == 2
    assert "negative_prompt: has no effect at a guidance of 1" in capsys.readouterr().err
    assert cli.main([*words, f"--prompt={GREEN}", "--num", "1"]) == 2
    assert "set num to 2 or more" in capsys.readouterr().err
    assert len(prompted(RED, GREEN)) == 2


def test_an_export_takes_prompts_without_its_run_or_encoder():
    from pvvae.diffusers import PVPipeline

    words = ("--guidance", 2, "--negative-prompt", "wall", "--first", "videos/red/0.mp4")
    expected = prompted(RED, GREEN, words=words)
    for out in ("pipeline", "one.safetensors"):
        assert cli.main(["export", "runs/text", out]) == 0
    assert np.array_equal(
        prompted(RED, GREEN, words=words, run="one.safetensors", out="a"), expected
    )
    shutil.rmtree("runs")
    shutil.rmtree("t5")
    PVPipeline.from_pretrained("pipeline").save_pretrained("saved")
    assert np.array_equal(prompted(RED, GREEN, words=words, run="saved", out="b"), expected)
    pipeline = PVPipeline.from_pretrained("saved")
    options = {"first": "videos/red/0.mp4", "guidance_scale": 2, "num_inference_steps": 2}
    options |= {"negative_prompt": "wall", "seed": 0, "output_type": "uint8"}
    assert np.array_equal(pipeline(prompt=[RED, GREEN], **options).frames, expected)
    twice = pipeline([RED, GREEN], num_videos_per_prompt=2, **options).frames
    assert len(twice) == 4 and np.abs(twice[0].astype(int) - expected[0]).max() <= 1
    assert cli.main(["sample", "--run", "saved"]) == 2  # it has no captions to draw from


def test_odd_prompts_stay_text_and_what_is_lost_is_counted(capsys):
    odd = ["<script>alert(1)</script> $(rm x) {run}", "红色的墙/" * 60, "a red\nwall", "5e-5"]
    train("generate", "latte=runs/text", "num=4", "formats=[mp4]", f"prompts={json.dumps(odd)}")
    said = capsys.readouterr().err
    assert "of 4 prompts, 2 are cut to 6 tokens" in said and "3 have characters that" in said
    assert listed("runs/made") == odd and len(list(Path("runs/made/samples").iterdir())) == 4
    assert Path("runs/made/samples/000000_-script-alert(1)--script- -(rm x) {run}.mp4").is_file()
    page = report_page(Path("runs"))
    assert "&lt;script&gt;alert(1)" in page and "<script>alert(1)" not in page
    encoder = TextEncoder.open(TextConfig(model="t5", tokens=6), device=CPU)
    text = encoder(["a red\nwall", RED, " ", "</s>"], device=CPU)
    assert torch.equal(text.tokens[0], text.tokens[1]) and text.lengths.tolist() == [4, 4, 0, 5]
    together = encoder._encode([(3, 1), (3, 5, 7, 1), ()], length=6, device=CPU)  # as on a GPU
    torch.testing.assert_close(together[1, :4], text.tokens[1, :4])


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le"])
def test_a_file_of_prompts_is_read_in_any_encoding(encoding):
    Path("p.txt").write_bytes("a red wall\r\n\r\n  зелёная wall\r\n".encode(encoding))
    assert read_prompts(Path("p.txt")) == (RED, "зелёная wall")
    if encoding == "utf-16":
        sample("--prompt-file", "p.txt", run="runs/text")
        assert listed("out/.run") == [RED, "зелёная wall"]


def test_without_prompts_samples_take_training_captions_or_their_clips_own():
    train("generate", "latte=runs/text", "run=runs/own", "first=data", "known=1", "num=4")
    own = [f"a {colour} wall" for colour in colours(clips(Path("runs/own"))[:, :1])]
    assert listed("runs/own") == own
    shutil.rmtree("data")
    train("generate", "latte=runs/text", "num=12")
    assert set(listed("runs/made")) == {RED, GREEN}


def test_latents_from_before_the_captions_find_them_in_their_clips():
    assert not Path("runs/latents/train", CAPTIONS_FILE).exists()
    latents = LatentDataset("runs/latents/train")
    expected = [f"a {latents.classes[latents[i][2]]} wall" for i in range(len(latents))]
    assert list(latent_captions(latents)) == expected
    shutil.rmtree("data")
    with pytest.raises(ConfigError, match="has no captions, and its clips are gone"):
        latent_captions(latents)


def test_a_run_resumes_exactly_and_refuses_other_captions():
    words = ("run=runs/cut", *TEXT, "steps=4", "loop={log_every: 1, checkpoint_every: 2}")
    train("latte", *words, "label_dropout=0.5")
    whole = open_generator("runs/cut").denoiser().state_dict()
    interrupt(Path("runs/cut"))
    train("latte", *words, "label_dropout=0.5")
    resumed = open_generator("runs/cut").denoiser().state_dict()
    torch.testing.assert_close(resumed, whole, rtol=0, atol=0)
    interrupt(Path("runs/cut"))
    caption("a red video")
    with pytest.raises(ConfigError, match="the captions have changed since it began"):
        train("latte", *words, "label_dropout=0.5")


def test_a_study_neither_scores_nor_reuses_a_run_whose_captions_were_edited(capsys):
    study = {
        "title": "Text",
        "folder": "study",
        "seeds": [0],
        "stages": {"latte": {"config": "latte.yaml", "set": read_overrides(TEXT)}},
        "factors": {"length": {"short": {}}},
        "measures": {"flow": {"stage": "latte", "of": "held_out", "value": "flow"}},
    }
    write_json(Path("study.yaml"), study)

    def folder(*words):
        asked = read(Path("study.yaml"), words, seeds=None, only=None)
        return asked.expansion.cells[0].runs["latte"].folder

    train("latte", *TEXT, f"run={folder()}")
    reusing = ("folder=other", f"pipelines=[{folder().parent}]")
    assert cli.main(["study", "study.yaml"]) == 0 and folder(*reusing) == folder()
    caption("a red video")
    assert cli.main(["study", "study.yaml"]) == 1 and folder(*reusing) != folder()
    said = "the captions in data have changed"
    assert said in capsys.readouterr().out and said in Path("study/index.html").read_text()
    caption()
    assert cli.main(["study", "study.yaml"]) == 0


def test_edited_captions_outdate_a_finished_run_which_goes_on_if_accepted(monkeypatch, capsys):
    train("latte", *TEXT, "run=runs/edited")
    caption("a red video")
    train("latte", *TEXT, "run=runs/edited")
    assert "the captions in data have changed" in capsys.readouterr().out
    line = shlex.join(["pvvae", "train", "latte.yaml", *TEXT, "run=runs/edited", "steps=3"])
    write_json(Path("all.yaml"), {"folder": "runs", "result": "runs", "commands": [line]})
    started = run_stages_here(monkeypatch)
    assert cli.main(["pipeline", "all.yaml", "--no-check"]) == 2
    assert cli.main(["pipeline", "all.yaml", "--accept"]) == 0 and started == ["edited"]


def test_clips_that_are_encoded_during_training_bring_their_captions():
    online = "{vae: 'box:pca', train: data, held_out: data, frames: 9, height: 32, width: 32}"
    early = "early={num: 2, real: data, sampler: {steps: 1}}"
    with small_i3d():
        train("latte", "run=runs/online", *TEXT, f"latents={online}", early, "steps=4")
    end = read_metrics(Path("runs/online"), "held_out")[-1]
    assert end["text_gain"] != 0 and end["fvd"] > 0


def test_captions_that_name_a_side_only_after_the_mirroring_stop_a_new_run():
    train("latents", "run=runs/early", "flips=true")
    caption("a red wall on the left")
    with pytest.raises(ConfigError, match="say left or right, but clips are mirrored; extract"):
        train("latte", "run=runs/on_early", *TEXT, "latents=runs/early", "steps=1")
    train("latents", "run=runs/late", "flips=true")
    train("latte", "run=runs/on_late", *TEXT, "latents=runs/late", "steps=1")
    assert Path("runs/on_late/finished.json").is_file()


def test_an_accent_works_in_a_locale_without_it():
    locale = {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    words = ["sample", "--run", "runs/text", "--out", "été", "--steps", "1", "--prompt", "café"]
    subprocess.run([*python_module("launchers"), *words], env=os.environ | locale, check=True)
    assert Path("été/000000_café.mp4").is_file() and listed("été/.run") == ["café"]


@pytest.mark.parametrize(
    ("line", "count", "said"),
    [("a wall\n", 2**22, "28.0 MB, .* may have 16"), ("a", 2**17, ":1: a line may have 65,536")],
)
def test_a_prompt_file_has_limits(line, count, said):
    Path("prompts.txt").write_text(line * count)
    with pytest.raises(ConfigError, match=said):
        read_prompts(Path("prompts.txt"))


def test_the_control_of_a_fine_tuned_run_has_the_prompts_of_its_samples():
    words = ("init=runs/text", "denoiser.width=96", "steps=1", "optimizer.lr=1e-9")
    train("latte", "run=runs/tuned", *TEXT, *words)
    made = prompted(RED, GREEN, words=("--guidance", 2), run="runs/tuned")
    control = Controls(Path("out/.run"), size=(9, 32, 32)).untrained(1, torch.from_numpy(made[1:]))
    assert np.abs(control.numpy().astype(int) - made[1:]).max() <= 1


def test_shuffling_gives_each_captioned_clip_a_different_caption():
    assert shuffled(["a", "", "b", "a"]) == ["b", None, "a", "b"]
    assert shuffled(["a", "a", ""]) == [None] * 3


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (("denoiser.num_classes=2",), "text: takes the place of classes"),
        (("denoiser.text_width=8",), "text gives 16 channels"),
        (("text.model=nowhere",), "text.model: nowhere cannot be loaded"),
        (("text=null", "denoiser={like: runs/text}"), "name its encoder as text.model"),
    ],
)
def test_a_config_that_cannot_use_text_is_one_line(words, said):
    with pytest.raises(ConfigError, match=said):
        train("latte", "run=runs/wrong", *TEXT, *words)


def test_an_encoder_that_lacks_weights_or_its_tokenizer_is_refused():
    Path("t5/tokenizer.json").unlink()
    with pytest.raises(ConfigError, match="t5 cannot be loaded"):
        TextEncoder.open(TextConfig(model="t5"))
    weights = load_file("t5/model.safetensors")
    del weights["encoder.final_layer_norm.weight"]
    save_file(weights, "t5/model.safetensors", {"format": "pt"})
    with pytest.raises(ConfigError, match=r"its weights lack encoder\.final_layer_norm"):
        TextEncoder.open(TextConfig(model="t5"))


def test_without_text_nothing_needs_transformers(monkeypatch, capsys):
    monkeypatch.setitem(sys.modules, "transformers", None)
    train("latte", "run=runs/plain")
    assert len(sample("--num", 1, run="runs/plain")) == 1
    for run, said in (("plain", "was trained without text"), ("text", "needs transformers")):
        assert cli.main(["sample", "--run", f"runs/{run}", "--prompt", RED]) == 2
        assert said in capsys.readouterr().err


def test_a_plan_counts_the_attention_to_text_and_the_encoder_without_a_download():
    def planned(*words):
        words = ("denoiser.depth=2", "denoiser.num_classes=0", *words)
        config = program.load(SHIPPED_CONFIGS / "cnn/latte.yaml", words)[1]
        flops = micro_batch_counter(config)(MicroBatchWork((1, 5, 16, 16)))
        return flops, stage_of(config, freeze_encoder=False, processes=16).text_bytes

    (plain, nothing), (flops, held) = planned(), planned("text.model=google/flan-t5-xxl")
    queries_and_output = 3 * 2 * (5 * 16 * 16) * 2 * 1152**2  # forward and backward, of one block
    encoder = 2 * 4_762_310_656 * 120  # forward only
    assert 1 < (flops - plain - encoder) / queries_and_output < 1.6
    assert nothing == 0 and held == pytest.approx(9.5e9, rel=0.01)


@pytest.mark.matrix
def test_text_trains_alike_under_zero_sequence_parallelism_and_bf16():
    common = [*TEXT, "steps=4", "batch=4", "slots=2", "loop.log_every=1", "label_dropout=0.5"]
    ways = [[f"engine.zero_stage={stage}"] for stage in range(4)]
    ways += [["sequence_parallel=2"], ["sequence_parallel=2", "engine.zero_stage=3"]]
    ways += [["engine.activation_checkpointing=all", "engine.zero_stage=3"]]
    ways += [["engine.precision=bf16", "engine.zero_stage=3"]]
    jobs = [[f"run=runs/way{i}", *common, *way] for i, way in enumerate(ways)]
    program = (
        f"import os; os.chdir({str(Path.cwd())!r})\n"
        "from pvvae.engine import start, stop\n"
        "from tests.stages.flat_project import train\n"
        f"start()\nfor words in {jobs}: train('latte', *words)\n"
        "stop()\nfrom pvvae import distributed\ndistributed.leave(0)"
    )
    run_group(["-c", program], processes=2)
    train("latte", "run=runs/alone", *common)

    def curve(name):
        lines = read_metrics(Path("runs", name))
        keys = ("flow", "gradient_norm", "text_gain")
        return [line[key] for line in lines for key in keys if key in line]

    for i, way in enumerate(ways):
        near = {"rel": 5e-2, "abs": 1e-3} if "bf16" in way[0] else {"rel": 1e-4, "abs": 1e-6}
        assert curve(f"way{i}") == pytest.approx(curve("alone"), **near), way
