"""Encoding clips and sampling are planned before anything has been trained."""

import json
from collections.abc import Callable

import pytest

from launchers import cli
from tests.support.tiny import CONFIGS


def planned(name: str, capsys: pytest.CaptureFixture[str], *words: str) -> dict:
    assert cli.main(["plan", str(CONFIGS / name), *words, "--json"]) == 0
    return json.loads(capsys.readouterr().out)


def test_networks_come_from_the_configs_beside_it(capsys: pytest.CaptureFixture[str]) -> None:
    size = ["frames=17", "height=32", "width=32"]
    latents = planned("tiny/cnn/extract_latents.yaml", capsys, *size)
    assert latents["parts"]["encoder"]["parameters"] > 0
    assert latents["disk_bytes"] == 2 * 2 * 32 * 5 * 2 * 2  # two float16 moments of 32 x 5 x 2 x 2
    samples = planned("tiny/cnn/generate.yaml", capsys, "num=7", *size)
    assert samples["parts"].keys() == {"denoiser", "decoder"}
    assert (samples["count"], samples["disk_bytes"]) == (7, 17 * 32 * 32 * 3)


@pytest.mark.parametrize(("first", "continued"), [("null", 2), ("data/none", 3)])
def test_each_window_of_a_long_video_is_counted_with_what_it_goes_on_from(
    first: str, continued: int, capsys: pytest.CaptureFixture[str]
) -> None:
    size = ["height=32", "width=32", "num=1"]
    one = planned("tiny/cnn/generate.yaml", capsys, *size)["parts"]
    seen = planned("tiny/cnn/extract_latents.yaml", capsys, *size[:2], "frames=5")["parts"]
    words = [*size, "known=2", f"first={first}", "frames=41"]  # 17 or 5 frames, then 12 at a time
    long = planned("tiny/cnn/generate.yaml", capsys, *words)["parts"]
    assert long["denoiser"]["flops"] == 3 * one["denoiser"]["flops"]
    both = 3 * one["decoder"]["flops"] + continued * seen["encoder"]["flops"]
    assert long["VAE"]["flops"] == pytest.approx(both)


def test_clips_that_are_there_are_counted(shards, capsys: pytest.CaptureFixture[str]) -> None:
    words = [f"train={shards}/train", f"held_out={shards}/held_out"]
    one, both = (
        planned("tiny/cnn/extract_latents.yaml", capsys, *words, f"flips={flips}")["count"]
        for flips in ("false", "true")
    )
    assert (one, both) == (10, 18)


@pytest.mark.parametrize("stage", ["extract_latents", "generate"])
@pytest.mark.parametrize(
    ("size", "line"),
    [
        ("frames=16", "frames: a clip must have 1 + n * 4 frames, got 16"),
        ("height=40", "height must be a multiple of 16, got 40"),
    ],
)
def test_clips_that_the_vae_does_not_take_have_no_plan(
    stage: str, size: str, line: str, told: Callable[..., str]
) -> None:
    words = ["frames=17", "height=32", "width=32", size]
    assert told("plan", CONFIGS / f"tiny/cnn/{stage}.yaml", *words).startswith(line)


def test_a_vae_that_nothing_makes_is_named(told: Callable[..., str]) -> None:
    line = told("plan", CONFIGS / "tiny/cnn/generate.yaml", "vae=runs/nowhere")
    assert line.startswith("vae: runs/nowhere: no such run folder, and no config beside ")
