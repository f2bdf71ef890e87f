"""Special inputs bring out faults that are planted in an otherwise exact VAE."""

import pytest
import torch
from einops import rearrange
from torch import nn

from arch.interface import Backbone, Posterior, Stride
from pvvae.artefacts.probes import ArtefactProber
from pvvae.artefacts.summary import summarise_rows
from pvvae.autoencoder.long_video import through
from pvvae.data.prepare.sample_videos import CARPHONE
from pvvae.metrics.score_catalog import ARTEFACTS
from pvvae.model import PredictiveVAE
from tools.plant_artefacts import clip_of

LEVEL = 2 / 255


class Exact(Backbone):
    """Its latents are the pixels, and ``fault`` changes what it decodes."""

    def __init__(self, fault):
        super().__init__()
        self.stride, self.latent_channels, self.causal = Stride(time=4, space=8), 768, False
        self.encoder, self.decoder, self.fault = nn.Identity(), nn.Identity(), fault

    def encode(self, x, observed=None):
        x = torch.cat([x[:, :, :1]] * 3 + [x], dim=2)
        z = rearrange(x, "b c (t p) (h q) (w r) -> b (c p q r) t h w", p=4, q=8, r=8)
        return Posterior(z, torch.zeros_like(z))

    def decode(self, z):
        x = rearrange(z, "b (c p q r) t h w -> b c (t p) (h q) (w r)", p=4, q=8, r=8)[:, :, 3:]
        return x + self.fault(x)


def noise(x):
    signs = torch.randint(2, x.shape, generator=torch.Generator().manual_seed(0)) * 2 - 1
    return 2 * LEVEL * signs * (x.std(dim=(3, 4), keepdim=True) > 0.01)


def on_flat_colours(x):
    is_flat = x.std(dim=(3, 4), keepdim=True) < 0.01
    return 2 * LEVEL * is_flat * (torch.arange(x.shape[4]) % 8 == 0)


FAULTS = {
    "": lambda x: 0,
    "shimmer": noise,
    "flat_pattern": on_flat_colours,
    "drift": lambda x: LEVEL * torch.tensor([1.0, 0, 0]).view(3, 1, 1, 1),
    "tile_seam": lambda x: 3 * LEVEL * (torch.arange(x.shape[4]) < 2) * (x.shape[4] < 48),
}


def searched(fault):
    clip = clip_of(CARPHONE.path(), (48, 48), start=0)
    vae = PredictiveVAE(Exact(fault))
    row = ArtefactProber(vae).row(clip, through(vae, clip), number=0)
    return summarise_rows([row], group=4, cell=8, seed=0)


def test_a_first_frame_with_another_colour_becomes_a_seam_between_chunks():
    found = searched(lambda x: 3 * LEVEL * (torch.arange(x.shape[2]) == 0).view(-1, 1, 1))
    kinds = [one["kind"] for one in found.facts["findings"]]
    assert kinds == ["first_frame", "chunk_seam", "drift"]  # the first frame brightens every time
    assert found.sentences[1].startswith("In chunks of 9 frames, the video jumps by 3.0 levels")


@pytest.mark.parametrize("kind", FAULTS)
def test_each_fault_is_the_only_finding(kind):
    found = searched(FAULTS[kind])
    assert [finding["kind"] for finding in found.facts["findings"]] == [kind] * bool(kind)
    assert set(found.metrics) == {prefix + name for name in ARTEFACTS for prefix in ("", "source_")}
    if kind:
        assert found.metrics[kind].value > 0.6
    else:
        assert found.sentences[0].count(";") == 9
