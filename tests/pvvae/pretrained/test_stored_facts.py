"""Wan's single file: the authors' names, and every way in and out."""

from dataclasses import replace

import huggingface_hub
import pytest
import torch
from safetensors.torch import load_file, save_file

from arch.interface import BackboneConfig, wan_file
from launchers import cli
from pvvae import config as codec
from pvvae.autoencoder import Autoencoder
from pvvae.errors import ConfigError
from pvvae.pretrained.runs import load_vae
from pvvae.pretrained.stored_facts import TRUST_VARIABLE
from pvvae.pretrained.vae_source import check_foreign
from tests.arch.published_wan import WAN22, theirs
from tests.support.tiny import CONFIGS


def full_size(version):
    plain = codec.read_yaml(CONFIGS / f"finetune/wan{version}/backbone.yaml")["backbone"]
    config = codec.decode(BackboneConfig, plain)
    with torch.device("meta"):
        tensors = config.to_single_file(config.build().state_dict())
    shapes = {name: tuple(value.shape) for name, value in tensors.items()}
    assert wan_file.sizes_of_file(shapes, where=CONFIGS) == plain
    return config, shapes


def write(config, path):
    save_file(config.to_single_file(config.build().state_dict()), path)
    return path


def test_the_converter_of_diffusers_undoes_our_names_for_wan21():
    config, _ = full_size("2.1")
    from diffusers.loaders.single_file_utils import convert_wan_vae_to_diffusers

    names = config._authors_names()
    converted = convert_wan_vae_to_diffusers({new: old for old, new in names.items()})
    assert converted == {name: name for name in names}


def test_wan22_has_the_names_and_shapes_of_the_authors_source():
    _, shapes = full_size("2.2")
    expected = {
        "encoder.conv1.weight": (160, 12, 3, 3, 3),
        "encoder.downsamples.1.downsamples.0.shortcut.weight": (320, 160, 1, 1, 1),
        "encoder.downsamples.1.downsamples.2.time_conv.weight": (320, 320, 3, 1, 1),
        "conv1.weight": (96, 96, 1, 1, 1),
        "decoder.middle.0.residual.0.gamma": (1024, 1, 1, 1),
        "decoder.upsamples.0.upsamples.0.residual.2.weight": (1024, 1024, 3, 3, 3),
        "decoder.upsamples.2.upsamples.3.resample.1.weight": (512, 512, 3, 3),
        "decoder.head.2.weight": (12, 256, 3, 3, 3),
    }
    assert expected.items() <= shapes.items()
    assert not [name for name in shapes if "block" in name or "sampler" in name]


@pytest.mark.parametrize("name", ["vae.safetensors", "vae.pth"])
def test_a_folder_is_exported_as_a_file_that_loads_the_same(name, tmp_path, monkeypatch):
    folder, file = tmp_path / "wan", tmp_path / name
    theirs(WAN22).save_pretrained(folder)
    assert cli.main(["export", str(folder), str(file), "--format", "wan"]) == 0
    if file.suffix == ".pth":
        with pytest.raises(ConfigError, match=TRUST_VARIABLE):
            load_vae(file)
        monkeypatch.setenv(TRUST_VARIABLE, "1")
    found = Autoencoder.from_pretrained(file).vae.backbone.state_dict()
    torch.testing.assert_close(dict(found), WAN22.pretrained(folder), rtol=0, atol=0)


def test_a_file_on_the_hub_gets_the_statistics_of_wan22(tmp_path, monkeypatch):
    write(replace(WAN22, latent_channels=48), tmp_path / "vae.safetensors")

    def download(name, *, allow_patterns, **_):
        assert (name, allow_patterns) == ("some/wan", ["vae.safetensors"])
        return tmp_path

    monkeypatch.setattr(huggingface_hub, "snapshot_download", download)
    vae = Autoencoder.from_pretrained("hub:some/wan/vae.safetensors")
    assert vae.config.latents_std == wan_file.STD_22


def test_another_version_or_a_missing_tensor_is_refused(tmp_path):
    old = write(replace(WAN22, shortcuts=False, patch=1), tmp_path / "old.safetensors")
    with pytest.raises(ConfigError, match=r"Wan2\.1, but backbone is Wan2\.2"):
        check_foreign(WAN22, old)
    tensors = load_file(write(WAN22, tmp_path / "whole.safetensors"))
    del tensors["decoder.head.2.bias"]
    save_file(tensors, tmp_path / "part.safetensors")
    with pytest.raises(ConfigError, match=r"lacks decoder\.head\.2\.bias"):
        check_foreign(WAN22, tmp_path / "part.safetensors")
