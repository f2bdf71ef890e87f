"""The CNN against the Transformer, through its real stages at a toy length."""

import json
from pathlib import Path

import pytest

from launchers import cli
from launchers.studies.request import read
from pvvae.run.folder import read_config
from pvvae.study.outcomes import read_outcomes
from tests.launchers.studies.in_process import run_in_this_process
from tests.launchers.studies.shipped import cells
from tests.launchers.studies.waves import write_waves
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.support.tiny import CONFIGS

SHORT = [
    *("height=32", "width=32", "num=4", "held_out.clips=2"),
    *("held_out.height=32", "held_out.width=32"),
    "images.data.buckets=[{frames: 1, height: 32, width: 32, batch: 8}]",
    "vae.data.buckets=[{frames: 17, height: 32, width: 32, batch: 2}]",
    *("images.steps=20", "vae.steps=24", "optimizer.warmup=2", "vae.objective.gan_start=20"),
    *("loop.log_every=2", "loop.evaluate_every=12", "latte.steps=4", "sampler.steps=2"),
    *("denoiser.depth=2", "seeds=[0, 1]", "quick_sweeps=true"),
    *(f"stages.{stage}.sweep={{times: [0.25, 1, 4], share: 0.5}}" for stage in ("images", "vae")),
]


@pytest.mark.matrix
@pytest.mark.usefixtures("group")
def test_both_backbones_spend_equal_flops_each_at_both_rates(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run_in_this_process(monkeypatch)
    write_waves("videos", count=40, side=32)
    words = ["videos=videos", "size=tiny", "folder=study", *SHORT]
    with small_i3d():
        assert cli.main(["study", str(CONFIGS / "studies/backbones.yaml"), *words]) == 0
    cells = {o.arm["backbone"]: o for o in read_outcomes(Path("study")) if o.seed == 1}
    cnn, vit = cells["CNN"], cells["Transformer"]
    assert vit.flops["heldout"] == pytest.approx(cnn.flops["heldout"], rel=0.05)
    for name, lender in {"CNN, other's rates": vit, "Transformer, other's rates": cnn}.items():
        for stage, choice in lender.sweeps.items():
            assert read_config(Path(cells[name].runs[stage]))["optimizer"]["lr"] == choice.rate
    assert {"psnr_untrained", "lpips_untrained", "gfvd_untrained", "pca"} <= vit.values.keys()
    assert len(json.loads(Path("study/study.json").read_text())["runs"]) == 8
    plots = {path.stem for path in Path("study/plots").iterdir()}
    assert {"sweep-vae", "curves-heldout-flops", "curves-heldout-process-hours"} <= plots


def test_the_comparison_under_muon_has_the_networks_of_the_optimizers_study(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_waves("videos", count=12, side=32)

    def vaes(study, *words):
        words = ["videos=videos", "size=tiny", *words]
        asked = read(CONFIGS / f"studies/{study}.yaml", words, seeds=[0], only=None)
        return {name: cell.runs["vae"] for name, cell in cells(asked).items()}

    compared = vaes("backbones_muon")
    assert compared["Transformer"].address == vaes("optimizers")["Muon"].address
    cnn = compared["CNN"].plain["backbone"]
    assert cnn == vaes("optimizers", "backbone=cnn")["Muon"].plain["backbone"]
    assert (cnn["latent_channels"], cnn["decoder_channels"][0]) == (64, 8)
