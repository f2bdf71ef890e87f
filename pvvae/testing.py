"""A check of a network against the rules of training, and against what it declares."""

import itertools
import random
from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np
import torch
from torch import Tensor

from arch.interface import (
    Backbone,
    BackboneConfig,
    Denoiser,
    DenoiserConfig,
    DiscriminatorConfig,
    LayerState,
    Network,
    Posterior,
    Text,
    update_statistics,
)
from pvvae import seeding
from pvvae.engine import recompute
from pvvae.engine.buffers import extra_state_line, hold_state_in_buffers
from pvvae.errors import ConfigError
from pvvae.model import head_of

__all__ = ["check_network"]

NetworkConfig = BackboneConfig | DenoiserConfig | DiscriminatorConfig
DRAWS = 32
"""Passes in which skipped blocks are looked for. Ours: a rate of 0.1 shows in 97% of checks."""


def check_network(config: NetworkConfig, *, tolerance: float = 1e-5, side: int = 32) -> None:
    """Run a small backbone, denoiser or discriminator on the CPU, and check how it behaves.

    Args:
        config: the network's config. A bottleneck is checked inside a backbone.
        tolerance: the relative and the absolute difference that count as rounding.
        side: the height and width of a discriminator's clips.

    Raises:
        AssertionError: with a line for each rule that the network breaks.
    """
    check = _Check(config, tolerance, side)
    gpus = range(len(torch.cuda.default_generators))  # none, unless CUDA has started
    with torch.random.fork_rng(devices=gpus), seeding.drawing_from(seeding.host_state()):
        found = [*check.storage()] or [*check.finite()]
        found = found or [*check.state(), *check.segments(), *check.gradients()]
        if not found and isinstance(network := check.built().eval(), Backbone):
            with torch.no_grad():
                for subject in (check.shapes, check.causality, check.streaming):
                    found = found or list(subject(network))  # each builds on the one before
    if found:
        raise AssertionError("\n".join(f"{config.name}: {line}" for line in dict.fromkeys(found)))


def _random(*shape: int, seed: int = 1) -> Tensor:
    return torch.rand(shape, generator=torch.Generator().manual_seed(seed)) * 2 - 1


def _moments(posterior: Posterior) -> list[Tensor]:
    return [posterior.mean, posterior.logvar]


def _frames(backbone: Backbone, groups: int) -> int:
    return 1 + (groups - 1) * backbone.stride.time if groups else 0


def _clip(
    backbone: Backbone, groups: int, cells: Sequence[int] = (2, 2), *, batch: int = 1, seed: int = 1
) -> Tensor:
    size = (backbone.stride.space * count for count in cells)
    return _random(batch, 3, _frames(backbone, groups), *size, seed=seed)


class _Check:
    """Each public method yields a sentence for every rule of its subject that is broken."""

    def __init__(self, config: NetworkConfig, tolerance: float, side: int) -> None:
        self._config, self._tolerance, self._side = config, tolerance, side

    def built(self) -> Network:
        """The network with slightly moved weights, so that branches which start at zero count."""
        torch.default_generator.manual_seed(0)
        network = self._config.build()
        if line := extra_state_line(network):
            raise ConfigError(line)
        hold_state_in_buffers(network, frozen=None)
        for parameter in network.parameters():
            parameter.data.add_(0.02 * torch.randn_like(parameter))
        return network

    def _same(self, one: Sequence[Tensor], other: Sequence[Tensor]) -> bool:
        limits: dict[str, Any] = {"rtol": self._tolerance, "atol": self._tolerance}
        pairs = zip(one, other, strict=True)
        return all(a.shape == b.shape and torch.allclose(a, b, **limits) for a, b in pairs)

    def _run(self, network: Network, *, data: int = 1, seed: int = 0) -> list[Tensor]:
        seeding.seed_layers(seed)
        if isinstance(network, Backbone):
            posterior = network.encode(_clip(network, 3, seed=data))
            return [*_moments(posterior), network.decode(posterior.mean)]
        if isinstance(network, Denoiser) and isinstance(config := self._config, DenoiserConfig):
            x = _random(2, config.latent_channels, config.fixed_groups or 3, 4, 4, seed=data)
            label = torch.zeros(2, dtype=torch.long) if config.num_classes else None
            text = Text(_random(2, 3, config.text_channels), torch.tensor([3, 1]))
            return [
                network(x, torch.tensor([0.3, 0.8]), label, *[text] * bool(config.text_channels))
            ]
        return [network(_random(2, 3, 9, self._side, self._side, seed=data))]

    def _changed(self, one: Network, other: Network) -> list[str]:
        theirs = other.state_dict()
        return [k for k, v in one.state_dict().items() if not self._same([v], [theirs[k]])]

    @torch.no_grad()
    def storage(self) -> Iterator[str]:
        """A checkpoint of the network fits a newly built one."""
        try:
            new, trained = self.built().state_dict(), self.built().train()
        except ConfigError as error:
            yield str(error)
            return
        self._run(trained)
        for name, value in trained.state_dict().items():
            if name not in new or new[name].shape != value.shape:
                yield f"{name} gets its shape only in training; register it with that shape"

    def finite(self) -> Iterator[str]:
        """Outputs and gradients are finite."""
        network, hint = self.built().train(), "`pvvae debug` names the module and the line"
        with torch.enable_grad():
            outputs = self._run(network)
            if not all(one.isfinite().all() for one in outputs):
                yield f"its output is not finite; {hint}"
                return
            torch.autograd.backward([one.square().mean() for one in outputs if one.requires_grad])
        named = ((name, p.grad) for name, p in network.named_parameters() if p.grad is not None)
        if spoiled := [name for name, gradient in named if not gradient.isfinite().all()]:
            yield f"the gradient of {spoiled[-1]} is not finite; {hint}"

    def gradients(self) -> Iterator[str]:
        """No random draw leaves a parameter out of a pass, since ZeRO waits for all gradients."""
        network, reached = self.built().train(), list[set[str]]()
        for seed in range(DRAWS if self._draws(network) else 0):
            network.zero_grad()
            with torch.enable_grad():
                outputs = self._run(network, seed=seed)
                torch.autograd.backward([one.sum() for one in outputs if one.requires_grad])
            reached.append({name for name, p in network.named_parameters() if p.grad is not None})
        if reached and (skipped := reached[0].union(*reached) - reached[0].intersection(*reached)):
            yield (
                f"{min(skipped)} takes part in only some passes; multiply its block's output by 0 "
                "instead of skipping it"
            )

    @torch.no_grad()
    def _draws(self, network: Network) -> bool:
        """Whether a pass draws any random number from the global generators."""

        def following() -> tuple[float, ...]:
            return torch.rand(()).item(), random.random(), np.random.rand()

        seeding.seed_layers(0)
        untouched = following()
        self._run(network)
        return following() != untouched

    @torch.no_grad()
    def state(self) -> Iterator[str]:
        """Randomness follows the seed, and all state is stored and equal on all processes."""
        one, other = self.built().eval(), self.built().train()
        if changed := self._changed(one, other):
            yield f"{changed[0]} does not follow torch's seed; initialise it with torch's generator"
            return
        with torch.enable_grad():  # for both, since other kernels round differently without it
            is_steady = self._same(self._run(one), self._run(one, seed=1))
        self._run(one)
        if changed := self._changed(one, other):
            yield f"{changed[0]} changes in evaluation mode; update it only if self.training"
            return
        if not is_steady:
            yield "two evaluations of one input differ; draw random numbers only if self.training"
            return
        with LayerState(other).kept():
            if not self._same(self._run(one.train()), self._run(other)):
                yield "training does not follow the seed; draw only from the global generators"
        self._run(other, data=2)
        if changed := self._changed(one, other):
            yield (
                f"{changed[0]} follows the clips of one process; make it a buffer, and update it "
                "through RunningStatistics"
            )
        update_statistics(one)
        resumed = self.built().train()
        resumed.load_state_dict(one.state_dict())
        if not self._same(self._run(one), self._run(resumed)):
            yield "it differs after its state_dict is loaded; keep all state in persistent buffers"

    def segments(self) -> Iterator[str]:
        """Activation checkpointing changes no result."""
        plain, recomputing = self.built().train(), self.built().train()
        if not plain.segments:
            return
        inside = [module for segment in plain.segments for module in segment.modules()]
        last = head_of(plain) if isinstance(plain, Backbone) else None
        head = set() if last is None else set(last.modules())
        if len(inside) != len(set(inside)) or not set(inside) <= set(plain.modules()) - head:
            yield "its segments must be its own modules, without another segment or the head inside"
            return
        recompute(recomputing, "all")
        gradients = []
        for network in (plain, recomputing):
            with torch.enable_grad():
                torch.autograd.backward(self._run(network)[-1].square().mean())
            gradients.append([p.grad for p in network.parameters() if p.grad is not None])
        if not self._same(gradients[0], gradients[1]):
            yield "recomputing its segments changes the gradients; keep their state in buffers"

    def shapes(self, backbone: Backbone) -> Iterator[str]:
        """Images and clips of any size follow the strides."""
        parts = {*backbone.encoder.parameters()} ^ {*backbone.decoder.parameters()}
        if parts != {*backbone.parameters()}:
            yield "every parameter must belong to either its encoder or its decoder"
        for groups, *cells in ((1, 1, 2), (2, 2, 1), (5, 3, 1)):
            x = _clip(backbone, groups, cells)
            mean, logvar = _moments(backbone.encode(x))
            wanted = (1, backbone.latent_channels, groups, *cells)
            if not mean.shape == logvar.shape == wanted or backbone.decode(mean).shape != x.shape:
                yield f"by its stride, {tuple(x.shape)} must encode to {wanted}, and decode back"

    def causality(self, backbone: Backbone) -> Iterator[str]:
        """Observed groups never depend on withheld ones."""
        x, counts = _clip(backbone, 4, batch=3), (1, 4, 3)
        whole, masked = (
            _moments(backbone.encode(x, seen)) for seen in (None, torch.tensor(counts))
        )
        for index, groups in enumerate(counts):
            alone = _moments(backbone.encode(x[index : index + 1, :, : _frames(backbone, groups)]))
            part = slice(index, index + 1), slice(None), slice(groups)
            if backbone.causal and not self._same([one[part] for one in whole], alone):
                yield "it is declared causal, but its latents depend on later frames or other clips"
            if not self._same([one[part] for one in masked], alone):
                yield "encode(x, observed) must give the latents of the observed frames alone"

    def streaming(self, backbone: Backbone) -> Iterator[str]:
        """Any chunks give the result of the whole clip."""
        if not backbone.streams:
            return
        x = _clip(backbone, 5)
        posterior = backbone.encode(x)
        whole = [*_moments(posterior), backbone.decode(posterior.mean)]
        coders: Any = backbone.encoder, backbone.decoder
        for ends in ((1, 2, 3, 4, 5), (1, 3, 5), (1, 5), (5,), (2, 5)):
            moments, pixels, seen, known = [], [], None, None
            for begin, end in itertools.pairwise((0, *ends)):
                chunk = x[:, :, _frames(backbone, begin) : _frames(backbone, end)]
                encoded, seen = coders[0].stream(chunk, seen)
                decoded, known = coders[1].stream(posterior.mean[:, :, begin:end], known)
                moments.append(encoded)
                pixels.append(decoded)
            joined = [
                *_moments(Posterior.from_moments(torch.cat(moments, dim=2))),
                torch.cat(pixels, dim=2),
            ]
            if not self._same(joined, whole):
                yield "it is declared to stream, but chunks give another result than the whole clip"
