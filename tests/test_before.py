"""What a version of before wrote still works: a run goes on, its checkpoint and its export load.

``tests/before`` was written on 2026-12-01 by the version of 2026-11-22: a run of four steps, cut
after its checkpoint of step 2; what the whole run logged and learned; and its exported folder.
"""

import json
import shutil
from pathlib import Path

import pytest
import torch
import yaml
from safetensors.torch import load_file

from launchers import cli
from pvvae.autoencoder import Autoencoder
from pvvae.pretrained.checkpoint_weights import read_network
from pvvae.pretrained.runs import load_vae, trained_frames
from tests.support.processes import ROOT

BEFORE = ROOT / "tests" / "before"


@pytest.fixture
def before(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A copy to work in."""
    shutil.copytree(BEFORE, tmp_path / "before")
    monkeypatch.chdir(tmp_path / "before")
    return tmp_path / "before"


ROUNDING = 1e-6
"""Relative, of float32: processors differ in how they sum, which showed as 1e-7."""


def trained(path: Path) -> list[tuple[str, float | list[float]]]:
    """All values of training steps, without what depends on the clock or was not logged then."""
    lines = [json.loads(line) for line in path.read_text().splitlines()]
    return [
        (key, value)
        for line in lines
        if line["kind"] == "train"
        for key, value in line.items()
        if key not in ("times", "kind", "encoder_gradient_norm", "decoder_gradient_norm")
    ]


def test_a_run_begun_before_goes_on_to_the_same_numbers(
    before: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    assert cli.main(["train", "run/config.yaml", "--processes", "1"]) == 0
    assert "goes on with another" not in capfd.readouterr().err
    for now, then in zip(
        trained(before / "run/metrics.jsonl"),
        trained(before / "whole_metrics.jsonl"),
        strict=True,
    ):
        assert now[0] == then[0]
        assert now[1] == pytest.approx(then[1], rel=ROUNDING)
    learned = read_network(before / "run/checkpoints/step_00000004", "vae")
    torch.testing.assert_close(learned, load_file(before / "whole_vae.safetensors"))


def test_a_checkpoint_of_before_loads(before: Path) -> None:
    vae = load_vae(Path("run"))
    held = load_file(before / "run/checkpoints/step_00000002/vae.safetensors")
    torch.testing.assert_close(dict(vae.state_dict()), held, rtol=0, atol=0)


def test_an_export_says_how_long_clips_in_training_were(before: Path) -> None:
    Autoencoder.from_run("run").save_pretrained("again")
    assert trained_frames(Path("run")) == trained_frames(Path("again")) == 9


def test_a_decoder_that_learned_from_shorter_clips_is_shown_as_long_ones_as_its_encoder(
    before: Path,
) -> None:
    shutil.copytree("run", "decoder")
    config = yaml.safe_load(Path("run/config.yaml").read_text())
    config["data"]["buckets"] = [{"frames": 5, "height": 32, "width": 32, "batch": 1}]
    Path("decoder/config.yaml").write_text(yaml.safe_dump({**config, "init": "run"}))
    assert trained_frames(Path("decoder")) == 9


def test_a_folder_exported_before_loads_and_reconstructs(before: Path) -> None:
    vae = Autoencoder.from_pretrained("exported")
    x = torch.zeros(1, 3, 9, 16, 16)
    assert vae(x).sample.shape == x.shape
    assert vae.config.trained_frames == 17  # it does not say
    held = load_file(before / "exported/diffusion_pytorch_model.safetensors")
    assert {name.removeprefix("vae.") for name in vae.state_dict()} == held.keys()
