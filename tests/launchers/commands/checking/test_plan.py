"""``pvvae plan``: what it prints, and what it says of mistakes."""

import json
import re
from collections.abc import Callable
from typing import Any

import pytest

from launchers import cli
from tests.launchers.terminal import at_terminal
from tests.support.tiny import CONFIGS

SMALL = "data.buckets=[{frames: 9, height: 32, width: 32, batch: 2}]"
ONE_FRAME = "data.buckets=[{frames: 1, height: 32, width: 32, batch: 2}]"
EIGHT_FRAMES = "data.buckets=[{frames: 8, height: 32, width: 32, batch: 1}]"
JUDGE_AGAIN = "discriminator_engine.activation_checkpointing=all"
PLAIN = ["objective.weight_lpips=0", "objective.max_drop_ratio=0"]
"""A plan sooner made."""
TINY = str(CONFIGS / "tiny/vit/predictive.yaml")


def printed(capsys: pytest.CaptureFixture[str], *words: str) -> str:
    assert cli.main(["plan", *words, "--nodes", "1", "--gpus", "2"]) == 0
    return capsys.readouterr().out


def test_a_plan_is_a_page_of_tables_with_what_it_rests_on(
    capsys: pytest.CaptureFixture[str],
) -> None:
    page = printed(capsys, TINY, SMALL)
    assert page.startswith(f"{TINY}: 200 steps of 2 micro-batches on 1 x 2 H800\n")
    heads = [block.partition("  ")[0].partition("\n")[0] for block in page.split("\n\n")[1:]]
    assert heads == [
        "Parameters",
        "TFLOP of a micro-batch",
        "GiB of a GPU",
        "Recomputed segments",
        "Largest batch",
        "Seconds of a step",
        "Time and disk",
        "What this rests on",
    ]
    assert max(map(len, page.splitlines())) <= 100


def test_at_a_terminal_the_page_fits_and_says_in_red_what_does_not_fit_a_gpu(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    words = [TINY, "data.buckets=[{frames: 1, height: 512, width: 512, batch: 20000}]", *PLAIN]
    page = printed(capsys, *words)
    terminal = at_terminal(monkeypatch, columns=72)
    assert cli.main(["plan", *words, "--nodes", "1", "--gpus", "2"]) == 0
    shown, _, _ = terminal.getvalue().partition("╭─")
    plain = re.sub(r"\x1b\[\d*m", "", shown)
    assert plain.split() == page.split()
    assert max(map(len, plain.splitlines())) <= 72
    assert shown.count("\x1b[31mNO\x1b[0m") == page.split().count("NO") > 0


def test_plain_data_has_the_numbers_of_the_page(capsys: pytest.CaptureFixture[str]) -> None:
    plain = json.loads(printed(capsys, TINY, SMALL, *PLAIN, "--json", "--device", "a100"))
    assert plain["machines"]["device"]["name"] == "A100 80GB"
    assert plain["gpu_hours"] == pytest.approx(2 * plain["hours"])
    assert plain["states"].keys() == {"0", "1", "2", "3"}
    (bucket,) = plain["buckets"]
    assert bucket["levels"].keys() == {"none", "half", "all"}
    memory = bucket["levels"]["none"]["memory"]
    assert memory["peak"] >= memory["saved"] > 0


@pytest.mark.parametrize(
    ("stage", "words"),
    [
        ("image_pretrain", [ONE_FRAME, "objective.weight_lpips=0"]),
        ("decoder_finetune", [SMALL, *PLAIN]),
        ("latte", ["latents={vae: runs/none, train: data/none}"]),
    ],
)
def test_every_stage_that_trains_can_be_planned(
    stage: str, words: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    page = printed(capsys, str(CONFIGS / f"tiny/cnn/{stage}.yaml"), *words)
    assert "GPU-hours" in page
    unknown = "by a VAE that is not there yet: its work and memory do not count" in page
    assert unknown is (stage == "latte")  # whose clips are encoded on the way here


def test_a_vae_that_encodes_on_the_way_counts_with_weights_work_and_clips(
    capsys: pytest.CaptureFixture[str],
) -> None:
    def plan(stage: str, *words: str) -> Any:
        return json.loads(
            printed(capsys, str(CONFIGS / f"tiny/cnn/{stage}.yaml"), *words, "--json")
        )

    clip = "train: data/none, frames: 9, height: 32, width: 32"
    known = plan("latte", f"latents={{vae: runs/quickstart_scratch/cnn/decoder_finetune, {clip}}}")
    (bucket,) = known["buckets"]
    size = ["frames=9", "height=32", "width=32", f"batch={bucket['bucket']['batch']}"]
    vae = plan("extract_latents", *size)["parts"]["encoder"]
    assert known["helper_bytes"] == 4 * vae["parameters"]
    assert bucket["levels"]["all"]["memory"]["peak"] == vae["peak"] - known["helper_bytes"]
    assert [bucket["bucket"][side] for side in ("frames", "height", "width")] == [3, 2, 2]
    assert bucket["flops"]["phases"]["encoding"] == bucket["bucket"]["batch"] * vae["flops"]
    device, processes = known["machines"]["device"], 2
    encoded = known["slots"] * bucket["flops"]["phases"]["encoding"] / processes
    rate = device["fp32_flops"] * known["machines"]["fraction"]
    assert known["seconds"]["encoding clips"] == pytest.approx(encoded / rate)
    assert known["step"]["pixels"] == known["slots"] * bucket["bucket"]["batch"] * 9 * 32 * 32


def test_a_plan_says_how_many_gpus_would_do(capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.main(["plan", TINY, SMALL, *PLAIN, "--gpus", "3"]) == 0
    line = "3 processes: the slowest has as much to do in a step as with 2 "  # of four clips
    assert line in capsys.readouterr().out


def test_groups_dropped_clip_by_clip_can_be_planned(capsys: pytest.CaptureFixture[str]) -> None:
    assert "GPU-hours" in printed(capsys, TINY, SMALL, *PLAIN, "objective.drop=sample")


@pytest.mark.parametrize(
    ("words", "right"),
    [
        (["--device", "b200"], "--device: no device is called 'b200'; known: h800, "),
        (["--nodes", "0"], "--nodes: must be at least 1, got 0"),
        (["--fraction", "30"], "--fraction: must be in (0, 1], got 30"),
        (["--gpus", "64"], "data.slots: a step has at most 8 clips, too few for 64 processes"),
        (["--fabric", "8x400"], "--fabric: expected ports x Gbit/s per port, such as 8x400G"),
        (["sequence_parallel=5"], "sequence_parallel: 16 processes cannot be divided into groups"),
        (["data.slots=16", "sequence_parallel=4"], "4 processes cannot share 2 attention heads"),
        (["stepz=3"], "did you mean 'steps'?"),
        (["data.slots=16", JUDGE_AGAIN], "PatchGAN3D names no segments; leave it off"),
        (["engine={zero_stage: 0, precision: fp32, offload: optimizer}"], "needs zero_stage 1, 2"),
        (["data.slots=16", EIGHT_FRAMES], "data.buckets[0]: "),
    ],
)
def test_a_mistake_is_one_line(words: list[str], right: str, told: Callable[..., str]) -> None:
    assert right in told("plan", TINY, *words)


def test_a_stage_that_only_measures_is_refused(told: Callable[..., str]) -> None:
    line = told("plan", CONFIGS / "tiny/cnn/evaluate_generation.yaml")
    assert line.startswith("stage evaluate_generation trains nothing; name a config of ")
