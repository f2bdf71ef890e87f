"""An exported generator gives the frames of its run: in commands, in Python, and from a hub."""

import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import torch
from PIL import Image

from launchers import cli
from pvvae.data.video.video import read_video, write_video
from pvvae.errors import ConfigError
from pvvae.pretrained.denoisers import load_denoiser
from tests.pvvae.diffusers.hub import Hub
from tests.stages.flat_project import clips, flat, sample, train
from tests.support.processes import ROOT, run_python

pytestmark = pytest.mark.usefixtures("project")

THREE_LINES = """
import sys, numpy
sys.modules["deepspeed"] = None  # importing it fails
from pvvae.diffusers import PVPipeline
pipeline = PVPipeline.from_pretrained(sys.argv[1])
numpy.save(sys.argv[2], pipeline(num_videos=2, seed=3).frames)
"""
PUSH = """
from launchers import cli
assert cli.main("push runs/latte someone/flat".split()) == 0
assert cli.main("sample --run hub:someone/flat --num 1 --steps 2 --out fetched".split()) == 0
import os
os.environ["PVVAE_OFFLINE"] = "1"  # the cache has it now
assert cli.main("sample --run hub:someone/flat --num 1 --steps 2 --out fetched".split()) == 0
"""


def export(*words: str) -> None:
    assert cli.main(["export", "runs/latte", *words]) == 0


def test_python_without_deepspeed_gives_the_frames_of_the_command(project):
    train("latte", "sampler={steps: 2, time_shift: 64, guidance: 1.5}")
    expected = sample("--num", 2, "--seed", 3)
    export("pipeline", "--format", "diffusers")
    shutil.rmtree("runs")
    words = [sys.executable, "-c", THREE_LINES, project / "pipeline", project / "frames.npy"]
    subprocess.run(words, cwd=ROOT, check=True)
    assert np.array_equal((np.load("frames.npy") * 255).astype(np.uint8), expected)


def test_the_pipeline_continues_saves_and_loads_as_diffusers_does():
    from pvvae.diffusers import PVPipeline

    from diffusers import DiffusionPipeline  # isort: skip

    write_video("in.mp4", flat("red"), fps=25)
    expected = sample("--first", "in.mp4", "--frames", 13, "--classes", "green")
    export("pipeline")
    DiffusionPipeline.from_pretrained("pipeline").save_pretrained("saved")
    options = {"num_frames": 13, "seed": 0, "num_inference_steps": 2, "output_type": "uint8"}
    for source, first in (("saved", "in.mp4"), ("runs/latte", read_video("in.mp4"))):
        made = PVPipeline.from_pretrained(source)("green", first=first, **options)
        assert np.array_equal(made.frames, expected)
        assert (made.classes, made.fps) == (["green"], 25)
    words = ["--first", "in.mp4", "--frames", 13, "--classes", "green"]
    assert np.array_equal(sample(*words, run="saved", out="again"), expected)
    pipeline = PVPipeline.from_pretrained("pipeline", torch_dtype=torch.bfloat16)
    image = Image.fromarray(flat("blue")[0])
    (video,) = pipeline(first=image, num_inference_steps=1, output_type="pil").frames
    assert len(video) == 9 and video[0] == image
    with pytest.raises(ConfigError, match="no class is called 'blue'"):
        pipeline("blue")
    with pytest.raises(ConfigError, match="box:pca: holds no generator"):
        PVPipeline.from_pretrained("box:pca")


@pytest.mark.parametrize("out", ["pipeline", "latte.safetensors"])
def test_an_export_stands_wherever_its_run_does(out):
    train("generate")
    export(out)
    weights = load_denoiser(Path("runs/latte")).state_dict()
    shutil.rmtree("runs/latte")
    train("generate", "run=runs/again", f"latte={out}")
    assert np.array_equal(clips(Path("runs/again")), clips(Path("runs/made")))
    train("latte", f"init={out}", f"denoiser={{like: {out}}}", "steps=1", "optimizer.lr=1e-9")
    torch.testing.assert_close(load_denoiser(Path("runs/latte")).state_dict(), weights)


def test_a_pushed_generator_samples_from_the_hub(project):
    with Hub() as hub:
        home = {"HF_HOME": str(project / "home"), "HF_TOKEN": "none", "NO_PROXY": "127.0.0.1"}
        done = run_python(["-c", PUSH], folder=project, env={"HF_ENDPOINT": hub.address, **home})
    assert done.returncode == 0, done.stderr
    assert np.abs(clips(Path("fetched/.run")).astype(int) - sample("--num", 1)).max() <= 1
    card = hub.files["someone/flat"]["README.md"].decode()
    assert "| Frames per second | 25 |" in card and '"green"' in card
