"""A network's buffers and modes through a run: in steps, in validation and over processes."""

from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from functools import partial
from typing import cast

import torch
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _NormBase
from torch.nn.utils.parametrizations import _SpectralNorm
from torch.nn.utils.spectral_norm import SpectralNorm
from torch.nn.utils.weight_norm import WeightNorm

from arch.interface import LayerState, Sums, update_statistics
from pvvae import distributed, seeding
from pvvae.run.progress import say


class TrainingState(LayerState):
    """Updates running statistics once a step, and undoes what a skipped step did to buffers."""

    def __init__(self, network: nn.Module, *, dtype: torch.dtype, sp_size: int) -> None:
        """Take over a network that DeepSpeed has wrapped."""
        super().__init__(network)
        self._network, self._sp_size = network, sp_size
        self._initial, self._said, self._has_stepped = self.copy(), False, False
        self._spectral = [key for key in self.names if _is_power_iteration(*key)]
        for module in network.modules():
            if hasattr(module, "whole_clips"):  # ZeRO 3 gathers weights only around `forward`
                vars(module)["whole_clips"] = module.training
            for number, hook in list(module._forward_pre_hooks.items()):
                if isinstance(hook, SpectralNorm | WeightNorm):  # they need the gathered weight
                    module._forward_pre_hooks[number] = module._forward_pre_hooks.pop(number)
        # DeepSpeed casts only parameters, but these layers need one type for all their tensors.
        for key, value in self.buffers().items():
            if value.is_floating_point() and (
                key in self._spectral or isinstance(key[0], _NormBase)
            ):
                self.put({key: value.to(dtype)})
        self.begin_step()

    def begin_step(self) -> None:
        """Remember the buffers with which the next step begins."""
        self._before = self.copy()

    @contextmanager
    def counting(self, counted: bool) -> Iterator[None]:
        """Run a forward pass, whose clips enter no statistics if they only fill up a step."""
        with nullcontext() if counted else self.kept():
            yield
            spectral = {key: getattr(*key) for key in self._spectral}
        self.put(spectral)

    def end_micro_batch(self) -> None:
        """Rewind spectral norms, which so take one iteration a step on any number of processes."""
        self.put({key: self._before[key].clone() for key in self._spectral})

    def end_step(self, *, applied: bool) -> None:
        """Keep or undo the step's changes; a collective call."""
        if self.statistics:
            total = partial(_over_processes, sp_size=self._sp_size)
            update_statistics(self._network, total if applied else lambda sums: {})
        if not applied:  # the buffers may have taken up values that are not finite
            self.put(self._before)
        elif not self._has_stepped:
            self._has_stepped = True
            self.say_if_apart()
        self.begin_step()

    def unchanged(self) -> dict[str, Tensor]:
        """By name, the buffers that still have their initial values, in their initial precision."""
        return {
            self.names[key]: self._initial[key]
            for key, value in self.buffers().items()
            if torch.equal(value, self._initial[key].to(value))
        }

    def say_if_apart(self) -> None:
        """Warn once if the processes hold different buffers; a collective call."""
        if self._said or not self.names or distributed.world_size() == 1:
            return
        moved = [
            _checksum(value) - _checksum(self._initial[key].to(value))
            for key, value in self.buffers().items()
        ]
        table = moved[0].new_zeros(distributed.world_size(), len(moved))
        table[distributed.rank()] = torch.stack(moved)
        table = distributed.sum_(table)
        agree = torch.isclose(table, table[:1], atol=1e-6, equal_nan=True).all(0).tolist()
        if apart := [
            name for name, same in zip(self.names.values(), agree, strict=True) if not same
        ]:
            self._said = True
            say(
                f"warning: the buffer {apart[0]} differs between processes, and only the first "
                "one's is saved, so resuming is not exact; use RunningStatistics (docs/layers.md)"
            )

    @contextmanager
    def evaluating(self) -> Iterator[None]:
        """Run a block in evaluation mode, with fixed random numbers and no lasting change."""
        modes = {module: module.training for module in self._network.modules()}
        self._network.eval()
        seeding.seed_layers("evaluation")
        try:
            with self.kept():
                yield
        finally:
            self._network.train()  # which a layer may override
            for module, training in modes.items():
                module.training = training


def _is_power_iteration(module: nn.Module, name: str) -> bool:
    hooks = (one for one in module._forward_pre_hooks.values() if isinstance(one, SpectralNorm))
    return isinstance(module, _SpectralNorm) or any(name[:-2] == hook.name for hook in hooks)


def _checksum(value: Tensor) -> Tensor:
    """A weighted sum, since counts that differ may have the same plain one."""
    weights = torch.arange(value.numel(), device=value.device, dtype=torch.float64).cos()
    return (value.detach().flatten().double() * weights).sum()


def _over_processes(sums: Sums, *, sp_size: int) -> Sums:
    """Add up the sums of all processes, of which some may not have run the layer."""
    own = {name: tuple(value.shape) for name, value in sums.items()}
    gathered = cast(list[dict[str, tuple[int, ...]] | None], distributed.gather_objects(own))
    shapes = {name: shape for one in gathered for name, shape in (one or {}).items()}
    zeros = {
        name: torch.zeros(shapes[name], device=distributed.device()) for name in sorted(shapes)
    }
    return {
        name: distributed.sum_(zero + sums.get(name, 0.0)) / sp_size for name, zero in zeros.items()
    }
