import json
import re
import shutil
from pathlib import Path

import pytest

from pvvae.report.runs import summary as summary_module
from pvvae.report.runs.run_records import find_groups
from pvvae.report.runs.summary import summary


def words(runs: Path) -> str:
    return re.sub(r"<[^>]+>", "", summary(find_groups(runs)))


def test_the_first_words_say_what_was_trained_on_what_and_how_it_went(runs, monkeypatch):
    assert "FVD" not in words(runs)  # of 16 samples
    monkeypatch.setattr(summary_module, "HANDFUL", 16)
    text = words(runs)
    assert "cnn (0.41 million parameters) and vit (0.41 million parameters) are" in text
    assert "They were trained for 40 steps on images" in text
    assert "with a frozen encoder, using the 96 clips of data/toy/train." in text
    assert (
        "On 16 held-out clips of 17 frames of 32 × 32 pixels, cnn reaches a PSNR of 22.50" in text
    )
    assert "10.00 dB above and 6.25 dB above the PSNR of the training set’s mean frame" in text
    assert "The FVD of 16 samples is 1,234 for cnn and 1,481 for vit." in text


@pytest.mark.parametrize(
    ("errors", "verdict"),
    [
        ((0.8, 0.9), "cnn has 20.0% less error and vit has 10.0% less error"),
        ((0.8, 0.9), "At this size, prediction beats repetition."),
        ((1.2, 1.1), "At this size, repetition is still better than prediction."),
        ((1.2, 0.9), "At this size, prediction beats repetition for vit only."),
        ((0.99, 0.9), "At this size, prediction beats repetition for vit only."),
        ((1.2, 0.996), "At this size, prediction is not clearly better than repetition."),
        ((1.01, 1.02), "At this size, prediction is not clearly better than repetition."),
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
    assert "from the first 9 of its 17 frames" in words(copy)
    assert verdict in words(copy)


@pytest.mark.parametrize(
    ("stage", "learned"),
    [
        ("image_pretrain", "on images"),
        ("predictive", "on video with future frames withheld"),
        ("decoder_finetune", "with a frozen encoder"),
    ],
)
def test_a_vae_of_one_stage_is_a_whole_sentence_and_no_more(
    stage: str, learned: str, runs: Path, tmp_path: Path
) -> None:
    shutil.copytree(runs / "cnn" / stage, tmp_path / "own" / stage)
    told = f"own is a video VAE. It was trained for 40 steps {learned}, using data/toy/train."
    verdict = f"In the stage {stage} of own, the held-out PSNR is 24.00 dB, "
    verdict += "4.00 dB above its own start."
    assert words(tmp_path).splitlines() == [told, verdict]


def test_clips_are_counted_by_latents_of_the_same_folder_alone(runs: Path, tmp_path: Path) -> None:
    for stage in ("predictive", "extract_latents"):
        shutil.copytree(runs / "cnn" / stage, tmp_path / "own" / stage)
    assert "using the 96 clips of data/toy/train." in words(tmp_path)
    config = tmp_path / "own/extract_latents/config.yaml"
    config.write_text(config.read_text().replace("data/toy/train", "data/shapes"))
    assert "using data/toy/train." in words(tmp_path)


def test_of_many_networks_only_the_best_are_named(runs, tmp_path, monkeypatch):
    monkeypatch.setattr(summary_module, "HANDFUL", 16)
    for i in range(4):
        shutil.copytree(runs / "vit", tmp_path / f"vit{i}")
    shutil.copytree(runs / "cnn", tmp_path / "cnn")
    assert words(tmp_path) == (
        "This report compares 5 networks. cnn has the highest PSNR (22.50 dB). cnn has the lowest "
        "prediction error relative to a frozen frame (−9.1%). cnn has the lowest FVD of 16 samples "
        "(1,234)."
    )


def test_displacement_and_the_motion_of_an_earlier_result_are_not_listed_together(runs, tmp_path):
    copy = shutil.copytree(runs, tmp_path / "toy")
    for name, tracked in (("cnn", None), ("vit", 0.6)):
        path = copy / name / "evaluate_reconstruction" / "results.json"
        results = json.loads(path.read_text())
        results["metrics"]["predicted_motion_explained"] = {"value": 0.09}
        results["metrics"]["predicted_displacement_explained"] = {"value": tracked}
        path.write_text(json.dumps(results))
    text = words(copy)
    assert "of the motion that is predicted is 0.09 for cnn, where" in text
    assert "displacement that is predicted is 0.60 for vit, where" in text
    assert "cnn therefore hardly predicts motion" in text


def test_no_sentence_is_repeated_for_each_vae(runs, tmp_path):
    copy = shutil.copytree(runs, tmp_path / "toy")
    for name, motion in (("cnn", 0.01), ("vit", -0.02)):
        path = copy / name / "evaluate_reconstruction" / "results.json"
        results = json.loads(path.read_text())
        results["metrics"]["predicted_motion_explained"] = {"value": motion}
        results["metrics"].pop("predicted_displacement_explained", None)
        path.write_text(json.dumps(results))
    text = words(copy)
    assert "is predicted is 0.01 for cnn and −0.02 for vit" in text
    assert "cnn and vit therefore hardly predict motion" in text
    forms = [re.sub(r"cnn|vit|[−\d.]+", "", one) for one in re.split(r"\.\s", text)]
    assert len(set(forms)) == len(forms)
