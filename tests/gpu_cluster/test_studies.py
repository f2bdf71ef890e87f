"""The manual's studies on the simulated cluster, each in its smallest form."""

import re
import shlex

import pytest

from pvvae.study.outcomes import read_outcomes
from tests.gpu_cluster.cluster import Site
from tests.launchers.studies.own_network import block, edit, write_example, written
from tests.launchers.studies.waves import write_waves
from tests.support.processes import ROOT

pytestmark = [pytest.mark.slurm, pytest.mark.timeout(5400)]

SMALLEST = (
    *("--pilot", "seeds=[0]", "slurm.at_once=1", "steps=4", "optimizer.warmup=1"),
    *("height=32", "width=32", "held_out.height=32", "held_out.width=32", "held_out.clips=2"),
    "data.buckets=[{frames: 17, height: 32, width: 32, batch: 1}]",
    *("data.workers=1", "objective.lpips_net=alex", "objective.lpips_frames=1"),
    *("denoiser.depth=2", "denoiser.width=64", "denoiser.heads=1", "latte.batch=2"),
)
NETWORKS = """\
extends: configs/sizes/small.yaml
networks:
  cnn:
    backbone:
      latent_channels: 4
      encoder_channels: [8, 8, 8, 8, 16]
      decoder_channels: [8, 8, 8, 8, 16]
      encoder_blocks: [0, 0, 0, 0, 1]
      decoder_blocks: [0, 0, 0, 0, 1]
      head_dim: 16
  vit:
    backbone: {latent_channels: 4, width: 64, heads: 1, encoder_blocks: 1, decoder_blocks: 1}
"""
IMAGES = "images.data.buckets=[{frames: 1, height: 32, width: 32, batch: 1}]"
SAMPLES = ("num=2", "sampler.steps=1")
CONTINUED = (*SAMPLES, "clips.num_held_out=4", "fvd_side=64")
CONTINUED += ("early.num=2", "early.fvd_side=64", "early.sampler.steps=1")
GRID = ("widths=[1/4, 1/2]", "videos=[1/8, 1/3]", "lengths=[1/2, 1]")


def sweeps(*stages):
    return ["quick_sweeps=true", *(f"stages.{stage}.sweep.times=[0.5, 2]" for stage in stages)]


STUDIES = {
    "backbones": (4, [IMAGES, *SAMPLES, *sweeps("images", "vae")]),
    "prediction": (3, [IMAGES, *CONTINUED]),
    "optimizers": (6, [*CONTINUED, *sweeps("vae", "latte")]),
    "scaling_law": (
        16,
        [
            *("clips.num_held_out=8", "held_out.clips=8", *sweeps("vae", "latte")),
            *(f"laws.{name}.{key}" for name in ("VAE", "Latte") for key in GRID),
        ],
    ),
}
"""By study, its cells and the words that make it small."""


def manual_commands():
    lines = re.findall(r"^(pvvae study .*--slurm)", (ROOT / "docs/studies.md").read_text(), re.M)
    return {re.search(r"(\w+)\.yaml", line)[1]: line for line in lines}


def test_these_are_the_studies_of_the_manual():
    assert manual_commands().keys() == STUDIES.keys()


@pytest.mark.parametrize("name", STUDIES)
def test_a_study_finishes(start, name):
    cluster, (cells, words) = start(Site(has_network=False)), STUDIES[name]
    write_waves(cluster.home / "DIR", count=48, side=32)
    (cluster.home / "smallest.yaml").write_text(NETWORKS)
    line = manual_commands()[name].replace("size=small", "size=smallest.yaml")
    print(cluster.type(line, *SMALLEST, *words, "folder=study"))
    cluster.wait_for_all(times=40)
    outcomes = read_outcomes(cluster.home / "study")
    assert [bool(outcome.values) for outcome in outcomes] == [True] * cells, cluster.logs()
    assert (cluster.home / "study/index.html").is_file()


def test_a_plugin_is_compared_with_ours_and_retrained_alone_after_an_edit(start):
    cluster = start(Site(has_network=False))
    write_waves(cluster.home / "DIR", count=12, side=32)
    write_example(cluster.home)
    (cluster.home / "smallest.yaml").write_text(NETWORKS)
    words = shlex.split(block("comparing.md", "Compare architectures", "bash"))
    line = shlex.join(words).replace("size=small", "size=smallest.yaml").replace("cnn, ", "")
    small = [word for word in SMALLEST if not word.startswith(("denoiser.", "latte."))]
    small += [IMAGES, "num=2", "fvd_side=32", "latent=t4s16c4", "sweep=false", "folder=study"]
    before = {}
    for options, trained in (((), ["mine"] * 3 + ["vit"] * 3), (("--rerun",), ["mine"] * 3)):
        print(cluster.type(line, *small, "--slurm", *options))
        cluster.wait_for_all(times=40)
        outcomes = read_outcomes(cluster.home / "study")
        assert [bool(o.values and not o.stale) for o in outcomes] == [True] * 2, cluster.logs()
        after = written(cluster.home / "study")
        new = sorted(path.parent.name.partition("-")[0] for path in after.keys() - before.keys())
        assert new == trained and before.items() < after.items()
        before = after
        edit(cluster.home / "unet.py", "nn.SiLU(), nn.Conv3d", "nn.SiLU(), nn.SiLU(), nn.Conv3d")
