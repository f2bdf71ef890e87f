"""Every way of running a VAE goes through its bottleneck, and through a plugin's own methods."""

import math

import pytest
import torch

from arch.bottlenecks import FSQ
from arch.interface import BackboneConfig, Posterior
from arch.vit import ViT
from pvvae import config as codec
from pvvae.autoencoder import Autoencoder
from pvvae.autoencoder.export import folder, graphs
from pvvae.autoencoder.long_video import Rebuilder, through
from pvvae.data.video.pixels import to_uint8
from pvvae.errors import ConfigError
from pvvae.model import PredictiveVAE
from pvvae.pretrained.vae_folder import describe
from pvvae.training.monitoring.latent_health import latent_health
from pvvae.vae.predictive_loss import PredictiveLoss
from tests.support.tiny import CONFIGS

X = 2 * torch.rand(1, 3, 9, 32, 48, generator=torch.Generator().manual_seed(0)) - 1


def config_of(network="vit_causal", **keys):
    plain = codec.read_yaml(CONFIGS / f"tiny/{network}/backbone.yaml")["backbone"]
    return codec.decode(BackboneConfig, plain | keys)


def autoencoder(network="vit_causal", name="fsq"):
    torch.manual_seed(0)
    config = config_of(network, bottleneck={"name": name})
    vae = PredictiveVAE(config.build()).eval()
    return Autoencoder(vae, describe(vae, config, trained_frames=5))


@pytest.mark.parametrize("dtype", [torch.float32, torch.float16, torch.bfloat16])
@pytest.mark.parametrize("levels", [(2, 2, 2), (8, 5, 5, 5), (128, 3)])
def test_every_id_comes_back_from_its_latents(levels, dtype):
    fsq, ids = FSQ(levels), torch.arange(math.prod(levels)).view(1, 2, -1, 1, 1)
    z = fsq.from_tokens(ids)
    assert [len(z[:, i :: len(levels)].unique()) for i in range(len(levels))] == list(levels)
    assert torch.equal(fsq.tokens(z.to(dtype)), ids)


def test_rounding_passes_the_gradient_of_the_bound():
    features = torch.tensor([-9.0, -0.4, 0.1, 0.6]).view(1, 1, 4, 1, 1).requires_grad_()
    z = FSQ((5,)).latents(features)
    z.sum().backward()
    assert z.flatten().tolist() == [-1, -0.5, 0, 0.5]
    torch.testing.assert_close(features.grad, 1 - features.tanh().square())


def test_naming_the_gaussian_changes_no_stored_config():
    assert "bottleneck" not in codec.encode(config_of(bottleneck={"name": "gaussian"}))


@pytest.mark.parametrize("name", ["gaussian", "deterministic", "fsq"])
def test_only_a_gaussian_has_a_kl_term(name):
    _, terms = PredictiveLoss(autoencoder(name=name).backbone, weight_lpips=0)(X)
    assert ("kl" in terms) == (name == "gaussian")


def test_the_use_of_a_code_book_is_counted():
    found = latent_health(torch.tensor([1.0] * 9 + [3, 0, 3, 0]), channels=2, has_kl=False)
    assert found["code_usage"] == 0.5 and found["code_perplexity"] == pytest.approx(2)


@pytest.mark.parametrize("network", ["cnn", "vit_causal"])
@torch.no_grad()
def test_tokens_are_the_same_whole_streamed_and_saved_and_tiles_give_codes(network, tmp_path):
    vae = autoencoder(network)
    z = vae.encode(X).latent_dist.mode()
    assert len(vae.tokens(z).unique()) > 4 and torch.equal(vae.from_tokens(vae.tokens(z)), z)
    first, past = vae.backbone.encoder.stream(X[:, :, :5], None)
    moments = torch.cat([first, vae.backbone.encoder.stream(X[:, :, 5:], past)[0]], dim=2)
    assert torch.equal(Posterior.from_moments(moments).mean, z)
    vae.save_pretrained(tmp_path)
    assert torch.equal(Autoencoder.from_pretrained(tmp_path).encode(X).latent_dist.mode(), z)
    vae.enable_tiling(32, 16)
    tiled = vae.encode(X).latent_dist.mode()
    assert torch.equal(vae.from_tokens(vae.tokens(tiled)), tiled)


@pytest.mark.parametrize("kind", ["torch-export", pytest.param("onnx", marks=pytest.mark.matrix)])
@torch.no_grad()
def test_an_exported_graph_gives_the_same_tokens(kind, tmp_path):
    vae, size = autoencoder(), graphs.Size(frames=9, height=32, width=48)
    encoder, _ = graphs.whole_clip(vae.backbone, vae.config.backbone, size)
    path = tmp_path / folder.WRITERS[kind](encoder, tmp_path)
    if kind == "onnx":
        onnxruntime = pytest.importorskip("onnxruntime")  # it has no build for Python 3.15
        z = torch.from_numpy(onnxruntime.InferenceSession(path).run(None, {"x": X.numpy()})[0])
    else:
        z = torch.export.load(path).module()(X)[0]
    assert torch.equal(vae.tokens(z), vae.tokens(vae.encode(X).latent_dist.mode()))


def test_mistakes_are_named():
    with pytest.raises(ValueError, match="a token has 3 channels, but latent_channels is 32"):
        config_of(bottleneck={"name": "fsq", "levels": [5, 5, 5]}).build()
    with pytest.raises(ValueError, match="0 to 999"):
        autoencoder().from_tokens(torch.full((1, 8, 1, 1, 1), 1000))
    with pytest.raises(ValueError, match="this VAE has no tokens"):
        autoencoder(name="deterministic").tokens(torch.zeros(1, 32, 1, 1, 1))


class OwnEncode(ViT):
    def encode(self, x, observed=None):
        return super().encode(-x, observed)


class OwnDecode(ViT):
    def decode(self, z):
        return -super().decode(z)


@pytest.mark.parametrize(("plugin", "method"), [(OwnEncode, "encode"), (OwnDecode, "decode")])
def test_streaming_bypasses_no_method_of_a_plugin(plugin, method, monkeypatch):
    vae, clip = PredictiveVAE(plugin(config_of())).eval(), to_uint8(X)[0]
    ((_, rebuilt),) = Rebuilder(vae, frames=9, tiling=None).rebuild(clip)
    assert (rebuilt == through(vae, clip)).all()
    with pytest.raises(ConfigError, match=f"with its own {method} cannot stream"):
        graphs.stream(
            vae.backbone, config_of(), graphs.Size(frames=5, height=32, width=32), later=4
        )
    monkeypatch.setattr(plugin, "streams", True)
    with pytest.raises(ConfigError, match=f"{plugin.__name__}.{method} does something"):
        Rebuilder(vae, frames=9, tiling=None)


def test_a_plugin_that_changes_no_coding_still_streams():
    vae = PredictiveVAE(type("Plain", (ViT,), {"__module__": "plugin"})(config_of()))
    chunks = Rebuilder(vae, frames=5, tiling=None).rebuild(to_uint8(X)[0].repeat(2, 0))
    assert [len(clip) for clip, _ in chunks] == [5, 4, 4, 4, 1]
