"""A study's page describes the stages that its runs have, whatever the user has removed."""

import pytest

from launchers.studies.request import read
from launchers.studies.resolver import CellSets
from tests.support.tiny import CONFIGS

UNSWEPT = "The learning rates were not swept"
BOTH = "Each row trains the VAE on images, then the VAE on videos"


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(CellSets, "_flops", lambda *_: 1e12)


def note(file, words):
    words = ["videos=toy:balls", "size=mini", *words.split()]
    return read(CONFIGS / f"studies/{file}.yaml", words, seeds=[0], only=None).study.note


@pytest.mark.parametrize(
    ("file", "words", "said", "unsaid"),
    [
        (
            "backbones",
            "networks=[vit]",
            [f"{BOTH}.", "stages “images” and “vae”"],
            ["denoiser", "match"],
        ),
        ("backbones", "networks=[vit] stages.images=null", ["the VAE on videos."], ["image"]),
        ("backbones", "equal=flops stages.vae.flops=null", ["not matched in the stage “vae”"], []),
        ("backbones", "sweep=false", [f"{BOTH}, then a denoiser", UNSWEPT], ["Sweeps"]),
        (
            "backbones",
            "networks=[vit] stages.images=null stages.vae.sweep=null vae.init=box:balls",
            ["from the weights of box:balls", UNSWEPT],
            ["random"],
        ),
        (
            "prediction",
            "",
            ["fine-tunes its decoder", "positive control"],
            ["Each row trains the VAE"],
        ),
        (
            "prediction",
            "stages.images=null",
            ["the VAE on videos, then its decoder"],
            ["images", "Latte"],
        ),
        ("prediction", "stages.images=null note=Mine.", ["Mine."], ["decoder"]),
    ],
)
def test_the_note_has_only_the_stages_that_run(file, words, said, unsaid):
    text = note(file, words)
    assert [part for part in (*said, *unsaid) if part in text] == said, text
