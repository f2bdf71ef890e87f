"""The sizes of a VAE's training crops travel with its weights."""

import shutil
from pathlib import Path

import pytest

from launchers import cli
from pvvae import config as codec
from pvvae.autoencoder import Autoencoder
from pvvae.files import write_json
from pvvae.model import PredictiveVAE
from pvvae.pretrained.inherited import inherited_from
from pvvae.pretrained.runs import trained_sizes
from tests.arch.small_vit import small
from tests.launchers.conftest import run_folder


def trained(folder: Path, stage: str, *shapes: tuple[int, int, int], **keys) -> Path:
    buckets = [dict(zip(("frames", "height", "width"), shape, strict=True)) for shape in shapes]
    plain = {"stage": stage, "backbone": codec.encode(small()), "pad": "learnable"}
    plain |= {"data": {"buckets": buckets}} | {key: str(value) for key, value in keys.items()}
    return run_folder(folder, plain, {"vae": PredictiveVAE(small().build()).state_dict()})


def test_images_count_only_until_the_network_sees_videos(tmp_path):
    images = trained(tmp_path / "images", "image_pretrain", (1, 128, 128))
    assert trained_sizes(images) == ((128, 128),)
    shapes = (17, 32, 48), (9, 64, 32), (1, 96, 96)
    videos = trained(tmp_path / "videos", "predictive", *shapes, init=images)
    assert trained_sizes(videos) == ((32, 48), (64, 32))


@pytest.mark.parametrize(
    ("stage", "key", "sizes"),
    [
        ("predictive", "init", ((32, 96), (64, 64))),
        ("decoder_finetune", "init", ((64, 64),)),
        ("predictive", "teacher", ((32, 96),)),
        ("decoder_finetune", "teacher", ((32, 64),)),
    ],
)
def test_a_size_counts_if_both_halves_have_seen_it(stage, key, sizes, tmp_path):
    first = trained(tmp_path / "first", "predictive", (17, 64, 64))
    second = trained(tmp_path / "second", stage, (17, 32, 96), **{key: first})
    write_json(second / "inherited.json", inherited_from(str(first), frozen_encoder=True))
    shutil.rmtree(first)
    assert trained_sizes(second) == sizes


def test_a_run_of_an_earlier_release_looks_at_its_init_and_then_at_its_own_config(tmp_path):
    first = trained(tmp_path / "first", "predictive", (17, 64, 64))
    second = trained(tmp_path / "second", "decoder_finetune", (17, 32, 32), init=first)
    write_json(second / "inherited.json", {"trained_frames": 17})
    assert trained_sizes(second) == ((64, 64),)
    shutil.rmtree(first)
    assert trained_sizes(second) == ((32, 32),)


@pytest.mark.parametrize("words", [("vae", "--format", "pretrained"), ("vae.safetensors",)])
def test_exports_record_the_sizes(words, tmp_path):
    run, out = trained(tmp_path / "run", "predictive", (17, 32, 48)), tmp_path / words[0]
    assert cli.main(["export", str(run), str(out), *words[1:]]) == 0
    shutil.rmtree(run)
    assert trained_sizes(out) == ((32, 48),)
    assert Autoencoder.from_pretrained(out).config.trained_sizes == ((32, 48),)


def test_a_bundled_model_passes_its_sizes_on_to_a_pipeline(tmp_path):
    from pvvae.diffusers import AutoencoderPV

    assert cli.main(["export", "box:vit_latte", str(tmp_path / "p"), "--format", "diffusers"]) == 0
    for vae in (
        AutoencoderPV.from_pretrained("box:vit"),
        AutoencoderPV.from_pretrained(tmp_path / "p", subfolder="vae"),
    ):
        copy = AutoencoderPV.from_config(vae.config)
        copy.enable_tiling()
        assert copy._tiling_for(64, 512).shape == (64, 64)
