"""The commands that use a trained model, on the simulated GPU; test_placement.py runs them."""

import json
from functools import partial

import pytest
import torch

from launchers import cli
from pvvae.data.video.video import write_video
from pvvae.evaluate.timing import speed
from pvvae.lab.demo import networks
from pvvae.plan import reconstruction
from tests.arch.peers.tiny_diffusers import save_tiny
from tests.launchers.pipelines.pipelines import run_stages_here
from tests.launchers.squares import moving_squares
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.stages.short import run_stage
from tests.support import simulated_gpu
from tests.support.small_box import small_box

long = partial(pytest.param, marks=pytest.mark.matrix)
CLIPS = "--clips scenes --size 32x32 --frames 9 --num 2 --shown 1 --out OUT"
HEADS = f"{CLIPS} --train others --seeds 2 --steps 1 --batch 1 --width 8"
COMMANDS = [
    "reconstruct videos/0.mp4 OUT.mp4 --run box/cnn --frames 9",
    "reconstruct videos/0.mp4 OUT.mp4 --run box/vit --frames 9 --tile 32 --html OUT.html",
    "reconstruct videos/0.mp4 OUT.mp4 --run box:pca",
    "predict videos/0.mp4 OUT.mp4 --run box/vit --tile 32",
    "sample --run box/cnn_latte --num 1 --steps 2 --guidance 2 --out OUT",
    "sample --run runs/continuing --first videos/0.mp4 --frames 21 --steps 1 --out OUT",
    "metrics videos videos --metrics rfvd psnr ssim lpips artefacts",
    f"analyze latents box/vit {CLIPS}",
    f"analyze prediction box/vit {CLIPS}",
    "analyze paths box/cnn_latte --num 2 --steps 2",
    f"probe flow box/vit_latte {HEADS}",
    f"probe next-frame box/vit {HEADS}",
    f"probe tracking box/vit {HEADS}",
    f"probe tracers box/vit {CLIPS} --points 2",
    "export runs/predictive OUT --format pretrained",  # encodes clips for the latent statistics
    long("demo --box box --out OUT --no-open"),
    long("evaluate reconstruction table2.yaml folder=OUT"),
    long("evaluate generation table1.yaml folder=OUT"),
]
ON_THE_HOST = [
    "export runs/predictive OUT --format pretrained --latents runs/extract_latents",
    "export runs/predictive OUT.safetensors",
    "export box/cnn_latte OUT --format diffusers",
    "push runs/predictive someone/toy --dry-run --latents runs/extract_latents",
]


@pytest.fixture(scope="module")
def project(shards, group, tmp_path_factory):
    folder = tmp_path_factory.mktemp("project")
    small_box(folder / "box")
    for i, name in enumerate(("scenes", "others")):
        write_video(folder / f"videos/{i}.mp4", moving_squares(17 + i, 32, 48)[i:], fps=25)
        words = f"--clips 5 --size 32x32 --frames 9 --shards 1 --seed {i}".split()
        assert cli.main(["data", "scenes", "--out", str(folder / name), *words]) == 0
    runs = folder / "runs"
    run_stage("predictive", shards, runs, "init=null", "steps=1", "objective.weight_lpips=0")
    run_stage("extract_latents", shards, runs, f"vae={runs}/predictive")
    run_stage("latte", shards, runs, f"run={runs}/continuing", "steps=1", "history=0.5")
    write_tables(folder, clips=f"{shards}/train")
    return folder


def write_tables(folder, *, clips):
    timing = {"batch": 1, "height": 32, "width": 32, "warmup": 1, "rounds": 5}
    ours = {"name": "Ours", "vae": "runs/predictive"}
    tables = {
        "table1": {
            "size": 32,
            "data": {"toy": {"real": clips}},
            "speed": timing | {"denoiser": {"num_classes": 2, "depth": 2, "width": 16, "heads": 1}},
            "subjects": [ours | {"latte": {"toy": "runs/continuing"}}],
        },
        "table2": {"clips": clips, "sizes": [32], "speed": timing, "subjects": [ours]}
        | {"evaluation": {"score_on": "all"}},
    }
    for name, table in tables.items():
        (folder / f"{name}.yaml").write_text(json.dumps(table | {"title": name, "num": 2}))


@pytest.fixture
def run(project, group, tmp_path, monkeypatch):
    """Runs a command in this process, and returns whether it computed on the GPU."""
    operators, check = set(), simulated_gpu._check

    def noted(name, *others):
        operators.add(name)
        check(name, *others)

    def run(line):
        with small_i3d():
            assert cli.main([w.replace("OUT", str(tmp_path / "out")) for w in line.split()]) == 0
        return bool(operators & simulated_gpu.PRODUCTS)

    monkeypatch.chdir(project)
    monkeypatch.setattr(simulated_gpu, "_check", noted)
    monkeypatch.setattr(torch, "Generator", simulated_gpu.Generator)
    monkeypatch.setattr(reconstruction, "GENEROUS", 2**40)  # measures memory, as for large frames
    monkeypatch.setattr(networks, "STEPS", 1)
    monkeypatch.setitem(speed.SIDES, "cuda", 64)
    run_stages_here(monkeypatch)
    return run


@pytest.mark.parametrize("line", COMMANDS)
def test_a_command_computes_on_the_gpu(line, run):
    assert run(line)


@pytest.mark.parametrize("line", ON_THE_HOST)
def test_weights_are_exported_without_the_gpu(line, run):
    assert not run(line)


@pytest.mark.parametrize("peer", ["ltx", *map(long, ("cosmos", "mochi", "kl"))])
def test_a_peer_reconstructs_on_the_gpu(peer, run, project):
    save_tiny(peer, project / peer)
    assert run(f"reconstruct videos/0.mp4 OUT.mp4 --run {peer}")
