"""A pipeline's folder is a model, with the weights and the sampler that made its samples."""

import shutil
from pathlib import Path

import numpy as np
import pytest
import torch

from launchers import cli
from pvvae.pretrained.runs import load_vae
from tests.stages.flat_project import clips, sample, train

pytestmark = pytest.mark.usefixtures("project")


def test_commands_and_diffusers_use_the_fine_tuned_decoder(capsys):
    from pvvae.diffusers import PVPipeline

    shutil.rmtree("runs")
    train("vae")
    train("vae", "stage=decoder_finetune", "run=runs/tuned", "init=runs/vae")
    train("latents", "vae=runs/vae")
    assert cli.main(["sample", "--run", "runs"]) == 2
    assert "runs: has no trained denoiser yet" in capsys.readouterr().err
    train("latte")
    train("generate", "vae=runs/tuned", "sampler.guidance=1.5")
    scored = clips(Path("runs/made"))
    Path("runs").rename("moved")

    assert np.array_equal(sample("--num", 2, run="moved"), scored)
    assert not np.array_equal(sample("--num", 2, "--vae", "moved/vae", run="moved", out=1), scored)
    assert np.array_equal(sample("--num", 2, "--guidance", 1.5, run="moved/latte", out=2), scored)
    assert cli.main(["export", "moved", "generator"]) == 0
    made = PVPipeline.from_pretrained("generator")(num_videos=2, seed=0, output_type="uint8")
    assert np.abs(made.frames - scored.astype(int)).max() <= 1
    assert cli.main(["export", "moved", "d.safetensors", "--network", "denoiser"]) == 0
    assert np.array_equal(sample("--num", 2, run="d.safetensors", out=3), scored)

    assert cli.main(["export", "moved", "vae", "--format", "pretrained"]) == 0
    assert "latents of 4 clips" in capsys.readouterr().out
    torch.testing.assert_close(*(load_vae(Path(n)).state_dict() for n in ("vae", "moved/tuned")))
    for out, run in (("a.mp4", "moved"), ("b.mp4", "moved/tuned")):
        assert cli.main(["reconstruct", "videos/red/0.mp4", out, "--run", run]) == 0
    assert Path("a.mp4").read_bytes() == Path("b.mp4").read_bytes()
