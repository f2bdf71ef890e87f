"""Every autoencoder class of diffusers gives its own output through the adapter, or is refused."""

import json
import shutil

import pytest
import torch
from safetensors.torch import load_file, save_file

from arch.peers.adapter import REFUSED
from arch.peers.diffusers import AnyDiffusersConfig
from tests.arch.peers.tiny_diffusers import CASES, FRAMES, save_tiny

WEIGHTS = "diffusion_pytorch_model.safetensors"
NOT_FOR_PIXELS = (
    "AutoencoderKLKVAEAudio",
    "AutoencoderKLLTX2Audio",
    "AutoencoderOobleck",
    "LTX2VideoDiffusionDecoderModel",
)


def opened(folder):
    return AnyDiffusersConfig(weights=str(folder)).build()


def refusal(folder):
    with pytest.raises(ValueError) as caught:  # noqa: PT011
        opened(folder)
    assert "\n" not in str(caught.value)
    assert str(folder) in str(caught.value)
    return str(caught.value)


def own_round_trip(case, network, x):
    """What the class's own ``forward`` gives, which decodes the posterior's mode."""
    if case == "temporal-decoder":
        clips = [network(clip, num_frames=len(clip)).sample for clip in x.transpose(1, 2)]
        return torch.stack(clips).transpose(1, 2)
    if case == "tiny":  # its forward rounds the latents to bytes
        frames = [network.decode(network.encode(one).latents).sample for one in x.unbind(2)]
        return torch.stack(frames, dim=2)
    if case in FRAMES:
        return torch.stack([network(frame).sample for frame in x.unbind(2)], dim=2)
    if case == "vidtok":
        return network(x, sample_posterior=False).sample
    if case == "hunyuanvideo1.5":  # it fails on a batch
        return torch.cat([network(clip).sample for clip in x.split(1)])
    torch.manual_seed(0)
    return network(x, **({"temb": torch.zeros(len(x))} if "timestep" in case else {})).sample


@pytest.mark.parametrize("case", CASES)
@torch.no_grad()
def test_a_folder_gives_what_its_class_gives(case, tmp_path):
    network = save_tiny(case, tmp_path)
    peer = opened(tmp_path)
    assert peer.latent_config == CASES[case][2]
    time, space = peer.stride
    x = torch.rand(2, 3, 1 + 2 * time, 2 * max(space, 4), 3 * max(space, 4)) * 2 - 1
    posterior = peer.encode(x)
    grid = (3, x.shape[3] // space, x.shape[4] // space)
    assert posterior.mean.shape == posterior.logvar.shape == (2, peer.latent_channels, *grid)
    expected = own_round_trip(case, network, x)
    assert expected.shape == x.shape
    torch.testing.assert_close(peer.decode(posterior.mean), expected, atol=1e-4, rtol=1e-4)
    first = peer.encode(x[:1, :, :1]).mean
    assert peer.decode(first).shape == x[:1, :, :1].shape
    if peer.causal:
        prefix = peer.encode(x[:1, :, : 1 + time]).mean
        torch.testing.assert_close(prefix, posterior.mean[:1, :, :2], atol=1e-4, rtol=1e-3)


@pytest.mark.parametrize("case", ["cosmos", "kvae-video", "dc"])
@torch.no_grad()
def test_latents_without_a_variance_are_sampled_without_noise(case, tmp_path):
    save_tiny(case, tmp_path)
    posterior = opened(tmp_path).encode(torch.rand(1, 3, 1, 16, 16))
    sampled = posterior.sample(torch.ones_like(posterior.mean))
    torch.testing.assert_close(sampled, posterior.mean, atol=1e-5, rtol=0)


@torch.no_grad()
def test_a_decoder_with_noise_repeats_and_leaves_the_global_generator_alone(tmp_path):
    save_tiny("ltx-timestep", tmp_path)
    peer, z = opened(tmp_path), torch.rand(1, 8, 1, 2, 2)
    state, first = torch.get_rng_state(), peer.decode(z)
    assert torch.equal(torch.get_rng_state(), state)
    torch.rand(1)
    assert torch.equal(peer.decode(z), first)


def test_valid_lengths_and_sizes_are_found(tmp_path):
    save_tiny("cogvideox", tmp_path / "cog")
    for frames in (5, 6):
        with pytest.raises(ValueError, match="nearest valid lengths: 1, 9"):
            opened(tmp_path / "cog").latent_frames(frames)
    save_tiny("ltx2", tmp_path / "ltx2")
    with pytest.raises(ValueError, match="must be at least 32, got 16 x 64"):
        opened(tmp_path / "ltx2").check_size(16, 64)


def test_the_untrained_network_has_the_size_of_the_weights_and_outlives_them(tmp_path):
    network = save_tiny("ltx", tmp_path / "vae")
    config = AnyDiffusersConfig(weights=str(tmp_path)).untrained()
    shutil.rmtree(tmp_path / "vae")
    with torch.device("meta"):
        peer = config.build()
    assert not peer.trained
    assert peer.network.num_parameters() == network.num_parameters()
    assert config.latents() == (8, (8, 16))


@pytest.mark.parametrize(
    ("config", "reason"),
    [
        *(({"_class_name": name}, reason) for name, reason in REFUSED.items()),
        *(({"_class_name": name}, name) for name in NOT_FOR_PIXELS),
        ({"_class_name": "AutoencoderVidTok", "is_causal": False}, "causal form"),
        ({"_class_name": "AutoencoderVidTok", "regularizer": "fsq"}, "continuous latents"),
        ({"_class_name": "AutoencoderKL", "in_channels": 1}, "RGB frames"),
        ({"_class_name": "AutoencoderKL", "out_channels": 4}, "RGB frames"),
        ({"_class_name": "UNet2DModel"}, "is no autoencoder"),
        ({"_class_name": "Mine", "auto_map": {"AutoModel": "mine.Mine"}}, "is never run"),
        ({"_class_name": ["mine", "Mine"]}, "names no class"),
    ],
)
def test_what_cannot_run_is_refused_before_weights_are_read(config, reason, tmp_path):
    (tmp_path / "config.json").write_text(json.dumps(config))
    assert reason in refusal(tmp_path)


@pytest.mark.parametrize("options", [{"variant": "fp16"}, {"max_shard_size": "20KB"}])
def test_variants_and_shards_are_read(options, tmp_path):
    network = save_tiny("kl", tmp_path, **options)
    assert not (tmp_path / WEIGHTS).exists()
    torch.testing.assert_close(opened(tmp_path).network.state_dict(), network.state_dict())


def test_pickles_are_not_opened_even_if_an_index_names_them(tmp_path):
    network = save_tiny("kl", tmp_path, safe_serialization=False)
    assert "pickles are never opened" in refusal(tmp_path)
    shards = dict.fromkeys(network.state_dict(), "diffusion_pytorch_model.bin")
    index = {"metadata": {}, "weight_map": shards}
    (tmp_path / f"{WEIGHTS}.index.json").write_text(json.dumps(index))
    assert "which is no .safetensors file" in refusal(tmp_path)
    save_file(network.state_dict(), tmp_path / WEIGHTS)  # diffusers would still prefer the index
    assert "which is no .safetensors file" in refusal(tmp_path)


def test_half_precision_is_widened_and_damaged_weights_are_one_line(tmp_path):
    save_tiny("kl", tmp_path)
    weights = {name: value.bfloat16() for name, value in load_file(tmp_path / WEIGHTS).items()}
    save_file(weights, tmp_path / WEIGHTS)
    assert {one.dtype for one in opened(tmp_path).parameters()} == {torch.float32}
    weights["quant_conv.bias"][0] = torch.nan
    save_file(weights, tmp_path / WEIGHTS)
    assert "quant_conv.bias has 1 of 8" in refusal(tmp_path)
    (tmp_path / WEIGHTS).write_bytes((tmp_path / WEIGHTS).read_bytes()[:1000])
    assert "cannot be loaded" in refusal(tmp_path)
