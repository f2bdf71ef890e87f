"""Whom the overfitting test blames, for outputs whose scores are known."""

import re
from dataclasses import replace

import numpy as np
import pytest

from pvvae.data.prepare.easy_clips import PickedClips
from pvvae.evaluate.overfit.verdict import (
    NEEDED_OF_PREDICTIONS,
    SAMPLING,
    Output,
    first_loss,
    rounded_down,
    verdict,
)
from pvvae.report.overfit_page import overfit_page

WAVE = 128 + 100 * np.sin(np.arange(17)[:, None, None, None] / 4 + np.arange(32)[:, None] / 8)
SMOOTH = np.broadcast_to(WAVE, (17, 32, 32, 3)).astype(np.uint8)
NOISE = np.random.default_rng(0).integers(256, size=(17, 32, 32, 1), dtype=np.uint8).repeat(3, 3)


def chain(source, *, vae=1.0, prediction=1.0, finetuned=None, latents=None, latte=None):
    """Outputs with these picture scores; None keeps the score of the stage before."""
    picked = PickedClips({"clip1": "<a>.mp4"}, source[None])

    def output(stage, score, before=None, **facts):
        score = before.worst.picture if score is None else score
        faded = source + (source.mean() - source) * np.sqrt(1 - score)
        clips = [("clip1", faded.round().astype(np.uint8))]
        return Output(stage=stage, what="", picked=picked, clips=clips, before=before, **facts)

    first = output("predictive", vae, trains_vae=True)
    predicted = output("predictive", prediction, observed=5, needed=NEEDED_OF_PREDICTIONS)
    second = output("decoder_finetune", finetuned, first, trains_vae=True)
    stored = output("extract_latents", latents, second)
    return [first, predicted, second, stored, output("latte", latte, stored, tolerance=SAMPLING)]


@pytest.mark.parametrize(
    ("source", "scores", "blamed"),
    [
        (SMOOTH, {"vae": 0.2}, "predictive"),
        (SMOOTH, {"prediction": 0.1}, "predictive"),
        (SMOOTH, {"vae": 0.75, "finetuned": 0.2}, "decoder_finetune"),
        (NOISE, {"finetuned": 0.7}, "decoder_finetune"),
        (NOISE, {"vae": 0.6, "latents": 0.4}, "extract_latents"),
        (NOISE, {"vae": 0.7, "latte": 0.1}, "latte"),
    ],
)
def test_a_clear_loss_is_blamed_on_its_stage(source, scores, blamed):
    assert verdict(chain(source, **scores)).startswith(f"failed: {blamed} is the first stage")


@pytest.mark.parametrize(
    ("source", "scores", "where"),
    [
        (NOISE, {"vae": 0.803, "latents": 0.797, "latte": 0.77}, "extract_latents"),
        (NOISE, {"vae": 0.1, "prediction": 0.7}, "decoder_finetune"),
        (NOISE, {"prediction": 0.05}, "predictive"),
        (SMOOTH, {"vae": 0.85, "latte": 0.7}, "latte"),
    ],
)
def test_hard_clips_and_small_losses_blame_no_stage_and_do_not_pass(source, scores, where):
    outputs = chain(source, **scores)
    assert first_loss(outputs) is None
    own, packaged = verdict(outputs), verdict(outputs, packaged=True)
    assert own.startswith("is inconclusive") and "too hard" in own and "without videos=" in own
    assert packaged.startswith("failed: no single stage") and "videos=" not in packaged
    assert f"After {where}, " in own and f"After {where}, " in packaged
    page = overfit_page(outputs, [])
    assert "test is inconclusive</h1>" in page and "<b>lost</b>" not in page
    assert "&lt;a&gt;.mp4" in page and "<a>.mp4" not in page


def test_a_later_stage_of_the_vae_makes_up_for_an_earlier_one():
    assert verdict(chain(SMOOTH, vae=0.2, finetuned=0.9)).startswith("passed")


def test_the_page_also_plays_the_stage_that_lost_the_clips_unless_it_has_single_frames():
    def heads(outputs):
        return re.findall(r'class="head">(\w+)<', overfit_page(outputs, []))

    usual = ["Source", "Reconstruction", "Prediction", "Sample"]
    assert heads(chain(SMOOTH, prediction=0.1)) == usual
    assert heads(chain(SMOOTH, latents=0.2)) == [*usual, "extract_latents"]
    first, *rest = chain(SMOOTH)
    images = replace(first, stage="image_pretrain", clips=[("clip1", NOISE[:1])], fault="a fault")
    assert heads([images, first, *rest]) == usual


def test_a_repeated_frame_is_no_prediction():
    outputs = chain(SMOOTH)
    repeated = SMOOTH[np.minimum(np.arange(17), 4)]
    outputs[1] = replace(outputs[1], clips=[("clip1", repeated)])
    assert "0.00 in motion (needs 0.2)" in verdict(outputs)


@pytest.mark.parametrize(("score", "text"), [(0.7999, "0.79"), (0.8, "0.80"), (0.29, "0.29")])
def test_a_miss_is_never_printed_as_the_needed_score(score, text):
    assert rounded_down(score) == text
