"""The FVD of samples stands beside that of an untrained denoiser and of reconstructions."""

import json
import shutil

import numpy as np
import pytest
import torch
from safetensors.torch import load_file

from pvvae.data.held_out import held_out_clips
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.denoiser import generator
from pvvae.errors import ConfigError
from pvvae.evaluate.generation_controls import Controls
from pvvae.evaluate.nearest_clips import (
    learned_clips,
    nearest_path,
    read_nearest,
    write_nearest,
)
from pvvae.metrics.closing_line import closing_line
from pvvae.pretrained.denoisers import denoiser_config
from pvvae.pretrained.vae_source import open_vae
from pvvae.run.items import ItemResults
from stages import program
from tests.stages.short import run_stage
from tests.stages.toy_runs import SMALL, cache, vae_run
from tests.support.tiny import CONFIGS

pytestmark = pytest.mark.usefixtures("group", "measured_fast")


def start(stage, *words):
    run, config = program.load(CONFIGS / f"shared/{stage}.yaml", words)
    run(config)


def sample(runs, out, *words):
    given = [f"latte={runs}/latte", f"vae={runs}/decoder_finetune", "num=3", "sampler.steps=2"]
    start("generate", f"run={out}", *given, *words)


@pytest.fixture(scope="module")
def runs(shards, tmp_path_factory, measured_fast):
    folder = tmp_path_factory.mktemp("controls")
    cache(shards, folder, vae_run(folder / "decoder_finetune"), "height=32", "width=32")
    run_stage(
        "latte",
        shards,
        folder,
        *SMALL,
        "steps=3",
        "history=0.5",
        "engine.ema_decay=0.1",
        "optimizer.lr=0.1",
        "loop.on_collapse=ignore",  # the weights only have to differ from the initial ones
    )
    sample(folder, folder / "samples")
    return folder


@pytest.fixture
def measure(runs, shards, tmp_path):
    def measured(*words, name="run"):
        given = [f"run={tmp_path / name}", f"samples={runs}/samples", f"real={shards}/train"]
        start("evaluate_generation", *given, "num=3", "height=32", "width=32", *words)
        metrics = json.loads((tmp_path / name / "results.json").read_text())["metrics"]
        return {key: found["value"] for key, found in metrics.items()}

    return measured


def test_controls_add_metrics_and_change_no_other(measure):
    found = measure("controls=true")
    controls = found.pop("untrained_fvd"), found.pop("reconstruction_fvd")
    held_out = {found.pop(key) for key in list(found) if key.endswith("held_out_fvd")}
    assert len(held_out) == 4
    assert min(found.pop(f"{kind}_movement") for kind in ("untrained", "reconstruction")) >= 0
    assert found == measure(name="without")
    assert len({found["fvd"], *controls}) == 3


@pytest.mark.parametrize("frozen", [True, False])
def test_only_frozen_samples_end_with_a_warning(frozen, measure, runs, shards, tmp_path):
    samples = shutil.copytree(runs / "samples", tmp_path / "samples")
    real = held_out_clips(shards / "train", frames=17, height=32, width=32)
    for path, clip in zip(sorted(samples.glob("clips/*.npy")), real, strict=False):
        np.save(path, clip.frames[:1].repeat(17, axis=0) if frozen else clip.frames)
    measure(f"samples={samples}")
    warning = "The samples hardly move: they have 0% of the real clips' movement. The likely remedy"
    assert (warning in closing_line(tmp_path / "run")) == frozen


@pytest.mark.parametrize("words", [[], ["frames=13"], ["frames=17", "known=2"]])
def test_samples_of_an_untrained_denoiser_score_as_the_control(
    words, measure, runs, tmp_path, monkeypatch
):
    with monkeypatch.context() as patch:
        patch.setattr(
            generator, "load_denoiser", lambda run, **_: denoiser_config(run).build().eval()
        )
        sample(runs, tmp_path / "untrained", *words)
    found = measure("controls=true", f"samples={tmp_path}/untrained", "judges=[motion]")
    for name in ("fvd", "motion_distance"):
        assert found[name] == pytest.approx(found[f"untrained_{name}"], rel=1e-4)


def test_the_control_of_a_continued_video_begins_as_it_does(runs, shards, tmp_path):
    sample(runs, tmp_path / "continued", "known=2", f"first={shards}/train")
    controls = Controls(tmp_path / "continued", size=(17, 32, 32))
    black = torch.zeros(1, 17, 32, 32, 3, dtype=torch.uint8)
    late, early = black.clone(), black.clone()
    late[:, 5:], early[:, :5] = 255, 255
    assert controls.untrained(0, black).equal(controls.untrained(0, late))
    assert not controls.untrained(0, black).equal(controls.untrained(0, early))


@torch.inference_mode()
def test_the_reconstruction_is_the_posterior_mean_decoded_by_the_samples_vae(runs):
    clip = np.random.default_rng(0).integers(0, 256, (17, 32, 32, 3), np.uint8)
    backbone = open_vae(f"{runs}/decoder_finetune").backbone
    expected = to_uint8(backbone.decode(backbone.encode(to_pixels(clip)).mean))
    controls = Controls(runs / "samples", size=(17, 32, 32))
    assert np.array_equal(controls.reconstruction(torch.from_numpy(clip)[None]), expected)


def test_copies_get_a_perfect_fvd_and_are_shown_up(measure, runs, shards, tmp_path):
    sample(runs, tmp_path / "copies", "num=8")
    clips = list(held_out_clips(shards / "train", frames=17, height=32, width=32))
    for i, clip in enumerate(clips):
        np.save(tmp_path / f"copies/clips/{i:06d}.npy", clip.frames)
    found = measure("controls=true", f"samples={tmp_path}/copies", "num=8")
    assert abs(found["fvd"]) < 1e-4 * found["held_out_fvd"]
    assert found["held_out_fvd"] == pytest.approx(found["copied_held_out_fvd"], rel=1e-4)
    assert [(one.source, one.copy) for one in read_nearest(tmp_path / "run")] == [
        (clip.source, True) for clip in clips
    ]


def test_a_mirrored_copy_is_a_copy(shards, tmp_path):
    clips = held_out_clips(shards / "train", frames=17, height=32, width=32)
    mirrored = clips[3].frames[:, :, ::-1]
    assert write_nearest(tmp_path, [mirrored], clips)[0].copy
    assert np.array_equal(np.load(nearest_path(tmp_path, 0)), mirrored)


def test_a_lossless_vae_has_no_reconstruction_distance(measure, monkeypatch):
    monkeypatch.setattr(Controls, "reconstruction", lambda _, clip: clip)
    found = measure("controls=true", "judges=[motion]")
    for name in ("fvd", "motion_distance"):
        assert abs(found[f"reconstruction_{name}"]) < 1e-6 * found[name]


def test_a_run_that_began_without_controls_resumes_with_all_of_them(measure, tmp_path, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(ItemResults, "discard", lambda _: None)
        measure()
    (tmp_path / "run/finished.json").unlink()
    assert measure("controls=true") == measure("controls=true", name="whole")


def test_clips_whose_controls_no_judge_has_seen_are_measured_again(measure, tmp_path, monkeypatch):
    """Releases up to 0.6.0 kept such rows."""
    words, keep = ("controls=true", "judges=[motion]"), ItemResults.keep

    def keep_as_before(self, index, row):
        keep(self, index, {k: v for k, v in row.items() if "_motion_distance" not in k})
        raise RuntimeError("killed")

    with monkeypatch.context() as patch:
        patch.setattr(ItemResults, "keep", keep_as_before)
        with pytest.raises(RuntimeError, match="killed"):
            measure(*words)
    assert measure(*words) == measure(*words, name="whole")


def test_a_run_that_finished_without_controls_says_so(measure):
    found = measure()
    with pytest.raises(ConfigError, match=r"^controls: .* finished without them; name another"):
        measure("controls=true")
    assert measure() == found


def test_samples_of_another_program_have_no_controls(measure, tmp_path):
    (tmp_path / "other/clips").mkdir(parents=True)
    for i in range(3):
        np.save(tmp_path / f"other/clips/{i:06d}.npy", np.zeros((17, 32, 32, 3), np.uint8))
    with pytest.raises(ConfigError, match=r"^controls: .*other is no run of stage generate"):
        measure("controls=true", f"samples={tmp_path}/other")


def test_steadiness_and_speed_are_measured_for_the_samples_and_each_control(
    measure, runs, tmp_path
):
    sample(runs, tmp_path / "frozen")
    for path in (tmp_path / "frozen/clips").glob("*.npy"):
        np.save(path, np.load(path)[[0] * 17])
    words = ["controls=true", f"samples={tmp_path}/frozen", "added_camera_motion=1"]
    found, without = measure(*words, "steadiness=true"), measure(*words, name="without")
    assert found.pop("speed") == 0 and found.pop("steadiness") is None
    for control in ("real", "untrained", "reconstruction"):
        assert found.pop(f"{control}_speed") > 0
        assert -1 <= found.pop(f"{control}_steadiness") <= 1
    assert found == without


def test_steadiness_refuses_short_samples(measure, runs, tmp_path):
    sample(runs, tmp_path / "short", "frames=13")
    with pytest.raises(ConfigError, match=r"^steadiness: needs samples of 16 frames or more"):
        measure("steadiness=true", f"samples={tmp_path}/short")


def test_copies_are_looked_for_among_the_moving_crops_that_were_learned(runs, shards, tmp_path):
    words = ["height=32", "width=32", "camera_motion=1", "crops=2", "flips=false", "seed=3"]
    cache(shards, tmp_path, runs / "decoder_finetune", *words)
    run_stage("latte", shards, tmp_path, *SMALL, "steps=1")
    sample(runs, tmp_path / "samples", f"latte={tmp_path}/latte")
    searched = learned_clips(tmp_path / "samples").searched((17, 32, 32))
    x = torch.cat([to_pixels(clip.frames) for clip in searched])
    with torch.inference_mode():
        means = open_vae(f"{runs}/decoder_finetune").backbone.encode(x).mean
    files = sorted(tmp_path.glob("*/train/*[0-9].safetensors"))
    stored = torch.cat([load_file(file)["mean"] for file in files])
    torch.testing.assert_close(stored.float(), means, atol=0.01, rtol=0.01)
