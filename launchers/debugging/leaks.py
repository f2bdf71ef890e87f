"""Finding where withheld frames reach observed latents, and whether latents get a gradient."""

import inspect
from collections import Counter
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import torch
from torch import Tensor, nn

from arch.interface import Backbone, LayerState
from launchers.debugging.watcher import Line, Place, Watcher, module_names, tensors_in
from pvvae import distributed, seeding

TOLERANCE = 1e-4
"""The change, relative to a tensor's largest value, that counts as rounding. Ours: a causal network
gives the same bits, unless it sums over time and then subtracts, as a Fourier transform does."""


class _Recorder(Watcher):
    """Copies the first tensor that enters and that leaves each module."""

    def record(self, work: Callable[[], object]) -> dict[tuple[str, bool, int], Tensor]:
        """The tensors in order, by the module, whether they are outputs, and the call's number."""
        self._tensors: dict[tuple[str, bool, int], Tensor] = {}
        self._calls = Counter[tuple[str, bool]]()
        self.places: dict[tuple[str, bool, int], Place] = {}
        self.run(work)
        return self._tensors

    def entered(self, module: nn.Module, inputs: Any) -> None:
        self._keep(self.names[module], False, inputs, self.here())

    def left(self, module: nn.Module, output: Any) -> None:
        place, code = self.here(), inspect.unwrap(type(module).forward).__code__
        own = Place.of(place.module, [Line(code.co_filename, code.co_firstlineno)])
        self._keep(place.module, True, output, own if own.is_users else place)

    def _keep(self, name: str, is_output: bool, value: Any, place: Place) -> None:
        self._calls[name, is_output] += 1
        if (first := next(tensors_in(value), None)) is not None:
            key = name, is_output, self._calls[name, is_output]
            self._tensors[key], self.places[key] = first.to("cpu", copy=True), place


def _differ(one: Tensor, other: Tensor) -> bool:
    largest = one.nan_to_num(0.0, 0.0, 0.0).abs().max()
    return bool(((one - other).abs() > TOLERANCE * largest).any())  # a NaN is another fault


def _encoded(backbone: Backbone, x: Tensor, observed: Tensor | None) -> Tensor:
    seeding.seed_layers("leaks")
    with LayerState(backbone).kept():
        posterior = backbone.encode(x, observed)
    return torch.cat([posterior.mean, posterior.logvar], dim=1)


@torch.no_grad()
def leak(backbone: Backbone, *, groups: int, cells: tuple[int, int]) -> str | None:
    """Say where later frames first change what the encoder makes of earlier ones, if they do."""
    time, space = backbone.stride
    shape = 2, 1, 3, 1 + (groups - 1) * time, cells[0] * space, cells[1] * space
    x, other = torch.rand(shape, generator=seeding.torch_generator(0, "leaks")) * 2 - 1
    x, other = x.to(distributed.device()), other.to(distributed.device())
    for seen in range(1, groups):
        frames = 1 + (seen - 1) * time
        changed = torch.cat([x[:, :, :frames], other[:, :, frames:]], dim=2)
        for observed in [None] * backbone.causal + [torch.tensor([seen], device=x.device)]:
            encode = partial(_encoded, backbone, observed=observed)
            if not _differ(encode(x)[:, :, :seen], encode(changed)[:, :, :seen]):
                continue
            place, where = _first_change(backbone, encode, x, changed, frames=frames)
            rule = "it is declared causal" if observed is None else "`observed` withholds them"
            return place.after(
                f"Future frames leak into the latents {where}: the first {seen} of {groups} latent "
                f"frames change with the frames after them, although {rule}."
            )
    return None


def _first_change(
    backbone: Backbone,
    encode: Callable[[Tensor], Tensor],
    x: Tensor,
    changed: Tensor,
    *,
    frames: int,
) -> tuple[Place, str]:
    """The first tensor whose past differs between two clips, and words for where that is.

    A run on the first ``frames`` alone shows how much of each tensor is the past, in any layout in
    which that comes first.
    """
    recorder = _Recorder(module_names({"encoder": backbone.encoder, "backbone": backbone}))
    pasts = recorder.record(lambda: encode(x[:, :, :frames]))
    others, ones = (recorder.record(partial(encode, clip)) for clip in (changed, x))
    for key, one in ones.items():
        if key in pasts and key in others and pasts[key].ndim == one.ndim:
            past = tuple(map(slice, pasts[key].shape))
            if _differ(one[past], others[key][past]):
                place, (name, is_output, _) = recorder.places[key], key
                caller = f"in {place.module or 'encode'}, before it calls {name}"
                return place, f"in {name}" if is_output else caller
    code = type(backbone).encode.__code__
    return Place("", (Line(code.co_filename, code.co_firstlineno),)), "in encode, after its modules"


def cut_gradient(backbone: Backbone, *, groups: int, cells: tuple[int, int]) -> Iterator[str]:
    """Say so if the reconstruction cannot train the encoder, which the KL term would hide."""
    shape = 1, backbone.latent_channels, groups, *cells
    z = torch.ones(shape, device=distributed.device(), requires_grad=True)
    pixels = backbone.decode_padded(z, groups)
    # The encoder runs too, since activation checkpointing hides in-place changes from autograd.
    outputs = pixels, backbone.encode(pixels.detach()).mean
    torch.autograd.backward([one.sum() for one in outputs if one.requires_grad])
    if z.grad is None:
        code = type(backbone).decode.__code__
        yield Place("", (Line(code.co_filename, code.co_firstlineno),)).after(
            "The decoder passes no gradient to its latents, so the reconstruction cannot train "
            "the encoder. Look for a detach or a no_grad."
        )
