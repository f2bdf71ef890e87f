import json
import re
import shutil
from pathlib import Path

import pytest

from pvvae.workflows.report.runs import summary as summary_module
from pvvae.workflows.report.runs.run_records import find_groups
from pvvae.workflows.report.runs.summary import summary


def words(runs: Path) -> str:
    return re.sub(r"<[^>]+>", "", summary(find_groups(runs)))


def test_the_first_words_say_what_was_trained_on_what_and_how_it_went(runs, monkeypatch):
    assert "FVD" not in words(runs)  # of 16 samples
    monkeypatch.setattr(summary_module, "HANDFUL", 16)
    text = words(runs)
    assert "cnn (0.41 million parameters) and vit (0.41 million parameters) are" in text
    assert "trained on the 96 clips of data/toy/train for 40 steps of images" in text
    assert "On 16 held-out clips of 17 frames of 32 × 32 pixels, cnn reaches 22.50 dB PSNR" in text
    assert "10.00 dB more and 6.25 dB more than showing the training set’s mean frame" in text
    assert "FVD of generated clips: cnn 1,234 and vit 1,481" in text
    assert "From 16 samples this says little" in text


@pytest.mark.parametrize(
    ("errors", "verdict"),
    [
        ((0.8, 0.9), "cnn makes 20.0% less error and vit 10.0% less error"),
        ((0.8, 0.9), "At this size prediction beats repetition."),
        ((1.2, 1.1), "At this size repetition is still the better guess."),
        ((1.2, 0.9), "At this size prediction beats repetition for vit only."),
        ((0.99, 0.9), "At this size prediction beats repetition for vit only."),
        ((1.2, 0.996), "At this size prediction is not clearly better than repetition."),
        ((1.01, 1.02), "At this size prediction is not clearly better than repetition."),
    ],
)
def test_prediction_is_judged_against_repeating_the_last_frame(
    errors: tuple[float, float], verdict: str, runs: Path, tmp_path: Path
) -> None:
    copy = shutil.copytree(runs, tmp_path / "toy")
    for name, error in zip(("cnn", "vit"), errors, strict=True):
        path = copy / name / "evaluate_reconstruction" / "results.json"
        results = json.loads(path.read_text())
        results["metrics"] |= {"predicted_mse": {"value": error}, "repeated_mse": {"value": 1.0}}
        path.write_text(json.dumps(results))
    assert "Shown the first 9 of 17 frames" in words(copy)
    assert verdict in words(copy)


@pytest.mark.parametrize(
    ("stage", "learned"),
    [
        ("image_pretrain", "images"),
        ("predictive", "video with the future withheld from the encoder"),
        ("decoder_finetune", "the decoder alone"),
    ],
)
def test_a_vae_of_one_stage_is_a_whole_sentence_and_no_more(
    stage: str, learned: str, runs: Path, tmp_path: Path
) -> None:
    shutil.copytree(runs / "cnn" / stage, tmp_path / "own" / stage)
    told = f"own is a video VAE, trained on data/toy/train for 40 steps of {learned}."
    verdict = f"own, stage {stage}: held-out PSNR is 24.00 dB, 4.00 dB above its own start."
    assert words(tmp_path).splitlines() == [told, verdict]


def test_clips_are_counted_by_latents_of_the_same_folder_alone(runs: Path, tmp_path: Path) -> None:
    for stage in ("predictive", "extract_latents"):
        shutil.copytree(runs / "cnn" / stage, tmp_path / "own" / stage)
    assert "trained on the 96 clips of data/toy/train for" in words(tmp_path)
    config = tmp_path / "own/extract_latents/config.yaml"
    config.write_text(config.read_text().replace("data/toy/train", "data/shapes"))
    assert "trained on data/toy/train for" in words(tmp_path)


def test_of_many_networks_only_the_best_are_named(runs, tmp_path, monkeypatch):
    monkeypatch.setattr(summary_module, "HANDFUL", 16)
    for i in range(4):
        shutil.copytree(runs / "vit", tmp_path / f"vit{i}")
    shutil.copytree(runs / "cnn", tmp_path / "cnn")
    assert words(tmp_path) == (
        "5 networks. Highest PSNR: cnn, 22.50 dB. "
        "Best prediction: cnn, −9.1% error against repeating a frame. Lowest FVD: cnn, 1,234."
    )
