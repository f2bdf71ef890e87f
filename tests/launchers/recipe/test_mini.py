"""``size=mini``: its latents, its camera motion, and the shipped studies at that size."""

import json
import re
from pathlib import Path

import numpy as np
import pytest
import torch

from launchers import cli
from launchers.jobs.command import StageCommand
from launchers.studies.request import read
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.pretrained.runs import load_vae
from tests.launchers.recipe.conftest import configs_of, paper, write_videos
from tests.launchers.studies.shipped import cells
from tests.stages.flat_project import train


def camera_motions(configs):
    video = [configs[stage].data for stage in ("predictive", "decoder_finetune")]
    return {
        *(data.camera_motion for data in video),
        *(data.held_out_camera_motion for data in video),
        configs["extract_latents"].camera_motion,
        configs["evaluate_reconstruction"].added_camera_motion,
        configs["evaluate_generation"].added_camera_motion,
    }


def study(name, *words):
    return read(
        SHIPPED_CONFIGS / f"studies/{name}.yaml", ["size=mini", *words], seeds=[0], only=None
    )


@pytest.mark.parametrize("network", ["cnn", "vit"])
def test_it_has_t4_s8_c16_and_muon_and_every_stage_sees_camera_motion(network):
    configs = configs_of(paper("size=mini", network=network))
    with torch.device("meta"):
        backbone = configs["predictive"].backbone.build()
    assert (*backbone.stride, backbone.latent_channels) == (4, 8, 16)
    assert {one.optimizer.name for one in configs.values() if hasattr(one, "optimizer")} == {"muon"}
    assert camera_motions(configs) == {1}
    assert configs["evaluate_reconstruction"].predictor == configs["predictive"].run


def test_one_key_sets_the_camera_motion_of_all_stages_and_only_at_this_size():
    assert camera_motions(configs_of(paper("size=mini", "camera_motion=0"))) == {0}
    configs = configs_of(paper("size=mini", "predictive.data.camera_motion=0.5"))
    assert configs["predictive"].data.camera_motion == 0.5
    assert configs["decoder_finetune"].data.camera_motion == 1
    configs = configs_of(paper("size=tiny", "camera_motion=1"))
    assert configs["evaluate_generation"].added_camera_motion is None


def test_adamw_at_muons_rates_gets_a_warning():
    assert "learning rates of muon" in paper("size=mini", "optimizer=adamw").notes[-1]
    assert not paper("size=mini", "optimizer=adamw", "optimizer.lr=1e-3").notes
    assert not paper("size=mini").notes


def test_pipelines_and_studies_prepare_the_videos_alike_with_room_to_pan():
    write_videos(size=(160, 240))
    words = paper("videos=videos", "size=mini").commands[0].words
    assert words[words.index("--short-side") + 1] == "64"
    for name in ("prediction", "table4"):
        asked = study(name, "videos=videos")
        assert asked.command(next(iter(cells(asked).values())).runs["prepared"]).words == words


def test_the_study_of_optimizers_keeps_adamw_and_lpips_and_moves_no_crop_twice():
    rows = cells(study("optimizers"))
    adamw, muon = rows["AdamW"].runs, rows["Muon"].runs
    names = [
        runs[stage].plain["optimizer"].get("name")
        for runs in (adamw, muon)
        for stage in ("vae", "latte")
    ]
    assert [name or "adamw" for name in names] == ["adamw", "adamw", "muon", "adamw"]
    vae = muon["vae"].plain
    assert vae["objective"]["weight_lpips"] > 0
    assert muon["clips"].plain["camera_motion"] == vae["data"]["camera_motion"] == 1
    assert not vae["data"].get("held_out_camera_motion")
    assert not muon["continued"].plain.get("camera_motion")


def test_the_scaling_law_halves_a_width_whose_heads_do_not_divide_the_papers():
    tasks = study("scaling_law").expansion.tasks.values()
    (backbone,) = (task.plain["backbone"] for task in tasks if task.stage == "tokenizer")
    assert (backbone["width"], backbone["heads"]) == (48, 3)


@pytest.mark.matrix
@pytest.mark.usefixtures("group")
@pytest.mark.parametrize("network", ["cnn", "vit"])
def test_a_folder_of_videos_ends_in_a_page_that_opens_with_samples_and_futures(network):
    write_videos(count=4, frames=40)
    words = ["steps=2", "num=4", "sampler.steps=2", "prepare.processes=1"]
    pipeline = paper("videos=videos", "size=mini", *words, network=network)
    assert not pipeline.problems
    for command in pipeline.commands:
        if isinstance(command, StageCommand):
            train(str(command.config.with_suffix("")), *command.overrides)
        else:
            assert cli.main(command.words) == 0

    page = Path(pipeline.result).read_text()
    assert re.findall(r'<section id="(\w+)">', page)[:2] == ["samples", "predictions"]
    assert "The camera motion is synthetic" in page
    evaluation = pipeline.folder / "evaluate_reconstruction"
    x = to_pixels(np.load(evaluation / "clips/000000_original.npy"))
    with torch.inference_mode():
        predicted = to_uint8(load_vae(pipeline.folder / "predictive")(x, 2)[0])[0]
    assert np.array_equal(np.load(evaluation / "clips/000000_prediction.npy"), predicted)
    results = json.loads((evaluation / "results.json").read_text())
    assert results["metrics"]["untrained_predicted_motion_explained"]["value"] < 0.15
    assert results["protocol"]["fvd"]["resize"].startswith("64x64")
