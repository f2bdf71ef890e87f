"""What our backbones must satisfy: the public check, and stricter promises of their own.

Sizes are small multiples of the strides. Weights are moved off their start, so that branches
which begin as the identity take part.
"""

from collections.abc import Callable

import pytest
import torch
from torch import Tensor

from arch.interface import Backbone, BackboneConfig
from pvvae.engine import Recomputed, recompute
from pvvae.plan.storages import SavedActivations
from pvvae.testing import check_network

EXACT = {"rtol": 1e-5, "atol": 1e-5}


Promise = Callable[[BackboneConfig], None]

CONTRACT: list[Promise] = [check_network]
"""Every promise of a backbone, for parametrising: a promise is in it by being declared."""


def promise(check: Promise) -> Promise:
    """Declare that every backbone holds to ``check``."""
    CONTRACT.append(check)
    return check


def awake(config: BackboneConfig) -> Backbone:
    """The backbone with every weight a little off its start."""
    torch.manual_seed(0)
    backbone = config.build()
    with torch.no_grad():
        for parameter in backbone.parameters():
            parameter.add_(0.02 * torch.randn_like(parameter))
    return backbone


def clip(
    backbone: Backbone, groups: int, *, cells: tuple[int, int] = (2, 2), batch: int = 1
) -> Tensor:
    """Random pixels of ``groups`` groups and ``cells`` latent cells."""
    frames = 1 + (groups - 1) * backbone.stride.time
    height, width = (backbone.stride.space * n for n in cells)
    generator = torch.Generator().manual_seed(1)
    return torch.rand(batch, 3, frames, height, width, generator=generator) * 2 - 1


@promise
def a_chunk_ends_with_a_group(config: BackboneConfig) -> None:
    backbone = config.build()
    if not backbone.streams:
        return
    time, space = backbone.stride
    with pytest.raises(ValueError, match=f"the first chunk .* nearest: 1, {1 + time}$"):
        backbone.encoder.stream(torch.zeros(1, 3, time, space, space))
    _, past = backbone.encoder.stream(torch.zeros(1, 3, 1, space, space))
    with pytest.raises(ValueError, match=f"a later chunk .* nearest: {time}, {2 * time}$"):
        backbone.encoder.stream(torch.zeros(1, 3, time + 1, space, space), past)


@promise
def every_parameter_learns(config: BackboneConfig) -> None:
    """From an image as from a clip: ZeRO stops, or drifts, where a parameter has no gradient."""
    for groups in (1, 2):
        backbone = awake(config)
        posterior = backbone.encode(clip(backbone, groups))
        noise = torch.randn(posterior.mean.shape)
        backbone.decode_padded(posterior.sample(noise), groups).square().mean().backward()
        idle = [
            name
            for name, parameter in backbone.named_parameters()
            if parameter.grad is None
            # A predictor is in the graph, and learns only where groups are padded.
            or not (parameter.grad.abs().sum() > 0 or ".predictor." in name)
        ]
        assert idle == []


@promise
def wrong_lengths_name_the_right_ones(config: BackboneConfig) -> None:
    backbone = config.build()
    time, space = backbone.stride
    with pytest.raises(ValueError, match=f"nearest valid lengths: {1 + time}, {1 + 2 * time}$"):
        backbone.encode(torch.zeros(1, 3, 2 * time, space, space))


@promise
def wrong_sizes_name_the_right_ones(config: BackboneConfig) -> None:
    backbone = config.build()
    space = backbone.stride.space
    message = (
        f"must be a multiple of {space}, got {space + 1}; nearest valid sizes: {space}, {2 * space}"
    )
    for what, size in (("height", (space + 1, space)), ("width", (space, space + 1))):
        with pytest.raises(ValueError, match=f"{what} {message}"):
            backbone.encode(torch.zeros(1, 3, 1, *size))


@promise
def the_head_is_last_and_linear(config: BackboneConfig) -> None:
    """The head's output is the reconstruction, and is linear in the head's own parameters."""
    backbone = awake(config).requires_grad_(False)
    captured: list[Tensor] = []
    hook = backbone.head.register_forward_pre_hook(lambda _, inputs: captured.append(*inputs))
    z = backbone.encode(clip(backbone, 2)).mean
    recon = backbone.decode(z)
    hook.remove()
    assert len(captured) == 1
    torch.testing.assert_close(backbone.head(captured[0]), recon, rtol=0, atol=0)
    for parameter in backbone.head.parameters():
        parameter.mul_(3.0)
    torch.testing.assert_close(backbone.head(captured[0]), 3.0 * recon, **EXACT)


@promise
def recomputing_segments_changes_nothing(config: BackboneConfig) -> None:
    """Exactly, output and every gradient; less is kept, and the head runs once for each pass."""
    if not config.build().segments:
        return
    (plain, kept, _), *others = [_learned(config, level) for level in ("none", "half", "all")]
    for found, less, heads in others:
        assert all(torch.equal(a, b) for a, b in zip(found, plain, strict=True))
        assert less < kept
        assert heads == 2
        kept = less


def _learned(config: BackboneConfig, level: Recomputed) -> tuple[list[Tensor], int, int]:
    """Outputs and gradients from a clip and an image, bytes kept, and how often the head ran."""
    backbone = awake(config)
    recompute(backbone, level)
    heads: list[Tensor] = []
    backbone.head.register_forward_pre_hook(lambda _, inputs: heads.append(*inputs))
    saved = SavedActivations(backbone.parameters())
    values = []
    for groups in (3, 1):
        with saved.counting():
            posterior = backbone.encode(clip(backbone, groups, batch=2))
            recon = backbone.decode(posterior.sample(torch.ones_like(posterior.mean)))
        recon.square().mean().backward()
        values += [recon.detach(), posterior.mean.detach(), posterior.logvar.detach()]
    gradients = [p.grad for p in backbone.parameters() if p.grad is not None]
    return values + gradients, saved.bytes, len(heads)


@promise
@torch.no_grad()
def only_a_causal_backbone_encodes_a_prefix_to_the_prefix(config: BackboneConfig) -> None:
    backbone = awake(config)
    x = clip(backbone, 4)
    whole, start = (backbone.encode(one).mean for one in (x, x[:, :, : 1 + backbone.stride.time]))
    assert torch.allclose(whole[:, :, :2], start, **EXACT) == backbone.causal
