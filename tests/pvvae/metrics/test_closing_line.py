"""Every stage ends with its result and where it is."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

import stages.__main__
from pvvae import engine
from pvvae.files import write_text
from pvvae.metrics.closing_line import HEADLINES, closing_line
from pvvae.run.folder import ORIGINS, is_in_overfitting_test
from tests.stages.short import CONFIGS, overrides
from tests.support.processes import ROOT

Lines = list[dict[str, Any]]
CASES: list[tuple[Lines, str]] = [
    (
        [
            {"kind": "held_out", "psnr": 20.0, "pca_psnr": 20.5},
            {"kind": "held_out", "step": 1200, "psnr": 21.0, "pca_psnr": 20.5},
        ],
        "1,200 steps; held-out PSNR is 21.00 dB, 0.50 dB above the PCA baseline and 1.00 dB above "
        "its own start. See RUN",
    ),
    (
        [{"kind": "held_out", "flow": 2.0}, {"kind": "held_out", "step": 5, "flow": 0.8123}],
        "5 steps; held-out flow loss is 0.812, from 2 at step 0. See RUN",
    ),
    ([{"kind": "train", "step": 1, "flow": 1.0}], "1 step. See RUN"),
    (
        [
            {"kind": "latents", "split": "train", "clips": 48},
            {"kind": "latents", "split": "held_out", "clips": 18},
        ],
        "encoded 48 training and 18 held-out clips. See RUN",
    ),
    ([{"kind": "samples", "clips": 1}], "generated 1 video. See RUN/clips"),
    ([{"kind": "shown", "clips": 3}], "reconstructed 3 clips. See RUN/clips"),
    (
        [{"kind": "reconstruction", "psnr": 27.184, "ssim": 0.8, "rfvd": None}],
        "PSNR 27.18 dB, SSIM 0.8000. See RUN/results.json",
    ),
    (
        [{"kind": "continuation", "motion_explained": 0.5, "fvd": 2100.0, "frozen_fvd": 1630.0}],
        "motion explained 0.50, FVD 2,100.00, FVD of a frozen frame 1,630.00. See RUN/results.json",
    ),
    (
        [{"kind": "training_speed", "times": {"tspeed": 1.5, "tmem": 2**31}}],
        "TSpeed 1.50 it/s, TMem 2.00 GiB. See RUN/results.json",
    ),
]


def said(folder: Path, lines: Lines) -> str:
    texts = [json.dumps({"step": 0, "times": {}} | line) + "\n" for line in lines]
    (folder / "metrics.jsonl").write_text("".join(texts))
    return closing_line(folder).replace(str(folder), "RUN")


@pytest.mark.parametrize(("lines", "expected"), CASES)
def test_the_line_has_the_result_and_its_place(lines: Lines, expected: str, tmp_path: Path) -> None:
    assert said(tmp_path, lines) == f"Finished: {expected}"


def test_a_run_without_metrics_still_says_where_it_is(tmp_path: Path) -> None:
    assert closing_line(tmp_path) == f"Finished. See {tmp_path}"


def test_every_evaluation_stage_has_scores_to_print(tmp_path: Path) -> None:
    source = "".join(path.read_text() for path in (ROOT / "stages").rglob("*.py"))
    assert set(re.findall(r'finish_with_results\([^)]*?kind="(\w+)"', source)) == set(HEADLINES)
    for kind, names in HEADLINES.items():
        times = {name.removeprefix("times."): 1.0 for name in names}
        line = {"kind": kind, "times": times} | dict.fromkeys(names, 1.0)
        assert said(tmp_path, [line]).startswith("Finished: ")


@pytest.mark.usefixtures("group")
def test_it_is_the_last_line_that_a_stage_prints(
    shards: Path,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setattr(engine, "stop", lambda: None)  # other tests share the process group
    words = [*overrides("image_pretrain", shards, tmp_path, backbone="vit"), "steps=2"]
    assert stages.__main__.main([str(CONFIGS / "tiny/vit/image_pretrain.yaml"), *words]) == 0
    last = capsys.readouterr().err.splitlines()[-1]
    assert last.startswith("Finished: 2 steps; held-out PSNR is ")
    assert last.endswith(f". See {tmp_path / 'image_pretrain'}")


@pytest.mark.parametrize(("folder", "is_test"), [("pick_clips", True), ("mine", False)])
def test_only_the_tests_own_picked_clips_make_a_run_part_of_it(folder, is_test, tmp_path):
    write_text(tmp_path / folder / ORIGINS, "{}")
    write_text(tmp_path / folder / "config.yaml", "stage: pick_clips")
    assert is_in_overfitting_test(tmp_path / "predictive") is is_test


@pytest.mark.parametrize(("clips", "label"), [(2, "rFVD of 2 clips"), (400, "rFVD")])
def test_an_fvd_of_few_clips_has_their_number_in_its_name(clips, label, tmp_path):
    protocol = {"fvd": {"num_real": clips, "num_generated": clips}}
    write_text(tmp_path / "results.json", json.dumps({"protocol": protocol}))
    line = said(tmp_path, [{"kind": "reconstruction", "psnr": 20.0, "rfvd": 22738.89}])
    assert f"PSNR 20.00 dB, {label} 22,738.89. See" in line
