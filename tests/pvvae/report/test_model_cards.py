from pathlib import Path

import yaml

from arch.interface import BackboneConfig
from pvvae.config import decode
from pvvae.model import PredictiveVAE
from pvvae.pretrained.vae_folder import describe
from pvvae.report.model_cards import NOTHING, model_card
from tests.launchers.conftest import toy_vae_run
from tests.pvvae.report.conftest import write_run


def card(run: Path, *, step: int) -> str:
    """The card of a run, as if a toy VAE had come out of it."""
    toy_vae_run(run.parent / "toy")  # registers the network
    backbone = decode(BackboneConfig, {"name": "toy", "latent_channels": 4})
    return model_card(
        run, describe(PredictiveVAE(backbone.build()), backbone), repo="someone/toy", step=step
    )


def change(run: Path, **keys: object) -> None:
    path = run / "config.yaml"
    path.write_text(yaml.safe_dump(yaml.safe_load(path.read_text()) | keys))


def test_a_card_tells_every_stage_that_led_there_and_what_was_measured(tmp_path):
    images, video = tmp_path / "image_pretrain", tmp_path / "predictive"
    for run in (images, video):
        write_run(run, run.name)
    change(video, init=str(images), objective={"max_drop_ratio": 0.75})
    measured = tmp_path / "evaluate_reconstruction"
    write_run(measured, measured.name)
    change(measured, vae=str(video), clips="held_out")
    text = card(video, step=20)
    assert "trained to predict frames that were withheld from its encoder" in text
    assert "| image_pretrain | 40 | 0.0 | `data/toy/train` |\n| predictive | 20 | 0.0 |" in text
    assert "on `held_out`, 17x32x32, with 95% intervals" in text
    assert "| PSNR | 22.5 [22.27, 22.73] dB |" in text
    assert "after 20 training steps" in text
    assert "| PSNR | 22 dB |" in text


def test_a_card_says_so_where_nothing_was_measured(tmp_path):
    write_run(tmp_path / "other", "extract_latents")
    assert NOTHING in card(tmp_path / "other", step=0)
