"""One key gives all stages the clips' length or rate, and the table counts passes over them."""

import json
from pathlib import Path

import pytest
import yaml

from launchers.recipe.passes import data_use, memorising_warning
from launchers.studies.request import read
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from pvvae.evaluate.clip_set import evaluation_clips
from pvvae.plan.loader import StoredClips
from stages import program
from tests.launchers.recipe.conftest import configs_of, paper
from tests.support.numbered import numbers_in, write_numbered


def tiny(*words):
    write_numbered("videos", [60] * 3)
    return paper("videos=videos", "size=tiny", *words)


def preparation(pipeline):
    return " ".join(pipeline.commands[0].words)


def test_a_length_reaches_every_stage_and_keeps_the_pixels_of_a_batch():
    pipeline = tiny("frames=33")
    configs = configs_of(pipeline)
    assert "--frames 33" in preparation(pipeline)
    assert [(b.frames, b.batch) for b in configs["predictive"].data.buckets] == [(33, 8), (33, 2)]
    assert configs["decoder_finetune"].held_out.frames == configs["extract_latents"].frames == 33
    assert configs["image_pretrain"].held_out.frames == 1


def test_a_study_of_lengths_keeps_the_lengths_of_its_rows():
    write_numbered("videos", [60] * 3)
    words = ["videos=videos", "size=tiny", "frames=13"]
    study = read(SHIPPED_CONFIGS / "studies/clip_length.yaml", words, seeds=[0], only=None)
    for cell in study.expansion.cells:
        assert cell.runs["vae"].plain["data"]["buckets"][0]["frames"] == int(cell.arm["frames"])
        assert cell.runs["latents"].plain["frames"] == 13


def test_a_rate_for_one_stage_is_prepared_for_and_pointed_out():
    pipeline = tiny("latents.fps=10")
    assert "--store video" in preparation(pipeline) and "--fps" not in preparation(pipeline)
    assert "fps=10 in extract_latents" in pipeline.notes[0]


@pytest.mark.parametrize(
    ("words", "problem"),
    [
        (["fps=60"], "at most 30 frames a second"),
        (["fps=20", "prepare.fps=10"], "at most 10 frames a second"),
        (["data.fps=2"], "has no clip of 17 frames"),
    ],
)
def test_a_rate_that_the_videos_cannot_give_is_a_problem_at_once(words, problem):
    assert problem in tiny(*words).problems[0]


@pytest.mark.parametrize("other", ["data.fps=5", "frame_stride=2", "frames=x"])
def test_keys_that_contradict_a_rate_are_refused(other):
    with pytest.raises(ConfigError, match=other.partition("=")[0]):
        paper("fps=10", other)


@pytest.mark.parametrize(
    ("sizes_rate", "word", "expected"),
    [("frame_stride: 2", "fps=10", (10, 1)), ("fps: 10", "frame_stride=2", (None, 2))],
)
def test_a_rate_on_the_command_line_replaces_a_sizes_rate_of_the_other_kind(
    sizes_rate, word, expected
):
    size = f"extends: {SHIPPED_CONFIGS}/sizes/tiny.yaml\nset: {{{sizes_rate}}}"
    Path("slow.yaml").write_text(size)
    configs = configs_of(paper("size=slow.yaml", word))
    readers = [configs["predictive"].data, configs["extract_latents"]]
    assert [(one.fps, one.frame_stride) for one in readers] == [expected] * 2


def test_samples_are_evaluated_at_the_size_of_their_latents():
    config = configs_of(paper("latents.height=128", "generate.num=8"))["evaluate_generation"]
    assert (config.height, config.width, config.num) == (128, 256, 8)


@pytest.mark.parametrize(("release", "fps"), [("0.4.0", None), ("0.5.0", 10)])
def test_a_run_of_an_earlier_release_keeps_its_rate_and_its_clips(release, fps):
    before = configs_of(tiny("prepare.store=video"))["extract_latents"]
    for folder in (Path(before.run, "train"), Path(before.train)):
        folder.mkdir(parents=True)
    Path(before.run, "config.yaml").write_text(yaml.safe_dump(program.resolved(before)))
    Path(before.run, "provenance.json").write_text(json.dumps({"pvvae_version": release}))
    pipeline = tiny("prepare.store=video", "data.fps=10")
    now = configs_of(pipeline)["extract_latents"]
    assert (now.fps, now.train, bool(pipeline.notes)) == (fps, before.train, fps is None)


def test_video_files_are_evaluated_at_a_rate():
    write_numbered("videos", [60])
    (clip,) = evaluation_clips("videos", frames=5, height=32, width=32, num=1, seed=0, fps=10)
    assert numbers_in(clip.frames) == (0, (0, 3, 6, 9, 12))


@pytest.mark.parametrize(("clips", "warning"), [(640, "4,000 passes over 640"), (9000, None)])
def test_many_passes_get_a_warning(clips, warning):
    configs = configs_of(paper("size=small"))
    latents, stored = (
        configs["extract_latents"],
        StoredClips(height=1, width=1, key_every=1, count=clips),
    )
    earlier = {Path(latents.run).absolute(): latents, Path(latents.train).absolute(): stored}
    line = memorising_warning({"latte": data_use(configs["latte"], earlier)})
    assert warning in line if warning else not line
