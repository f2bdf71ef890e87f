"""A network's buffers and modes through a run: in steps, in validation and over processes."""

import ast
import inspect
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
from torch.utils._pytree import tree_map_only

from arch.interface import Buffers, LayerState, Sums, update_statistics
from pvvae import distributed, seeding
from pvvae.errors import ConfigError
from pvvae.run.progress import say

WATCHED_STEPS = 3
"""The first steps of a process, in which state that cannot be saved is looked for. Ours: a cache
seldom takes a new value at each of three steps, and a counter or a moving average always does."""


def hold_state_in_buffers(network: nn.Module, *, frozen: nn.Module | None) -> Buffers:
    """Turn the parameters that a layer may update by itself into buffers, and return those.

    Such parameters have no gradient, as in many EMA code books. ZeRO would lose their changes.
    Those of torch's own layers, except embeddings, belong to frozen networks, and stay sharded.
    """
    made: Buffers = {}
    resting = set() if frozen is None else set(frozen.modules())
    for module in network.modules():
        is_custom = _package(module) not in ("torch", "pvvae") or isinstance(module, nn.Embedding)
        if not is_custom or not module.training or module in resting:
            continue
        for key, parameter in list(module.named_parameters(recurse=False)):
            if not parameter.requires_grad:
                delattr(module, key)
                made[module, key] = parameter.detach()
                module.register_buffer(key, made[module, key])
    return made


def extra_state_line(network: nn.Module) -> str | None:
    """A line about the first layer that has extra state, which no checkpoint holds."""
    name = next(iter(_with_extra_state(network)), None)
    return name and (
        f"{name}: checkpoints and exports lack what its get_extra_state returns; if that changes, "
        "keep it in buffers (docs/layers.md)"
    )


def _with_extra_state(network: nn.Module) -> dict[str, nn.Module]:
    return {
        name or type(module).__name__: module
        for name, module in network.named_modules()
        if type(module).get_extra_state is not nn.Module.get_extra_state
    }


def _extra_states(layers: dict[str, nn.Module]) -> dict[str, str]:
    """By name, each layer's extra state as text, with checksums in place of tensors."""
    return {
        name: repr(tree_map_only(Tensor, lambda x: _checksum(x).item(), layer.get_extra_state()))
        for name, layer in layers.items()
    }


class TrainingState(LayerState):
    """Updates running statistics once a step, and undoes what a skipped step did to buffers."""

    def __init__(
        self,
        network: nn.Module,
        *,
        dtype: torch.dtype,
        sp_size: int,
        former_parameters: Buffers,
        frozen: nn.Module | None,
    ) -> None:
        """Take over a network that DeepSpeed has wrapped, and put ``frozen`` in evaluation mode."""
        super().__init__(network)
        self._network, self._sp_size = network, sp_size
        self._initial, self._steps = self.copy(), 0
        self.is_resumed = False
        """Whether the network was loaded from a checkpoint."""
        self._with_extra = _with_extra_state(network)
        self._extra = _extra_states(self._with_extra)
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
                key in self._spectral or key in former_parameters or isinstance(key[0], _NormBase)
            ):
                self.put({key: value.to(dtype)})
        if frozen is not None:
            frozen.eval()
        self._local = [
            (module, name)
            for module, name in self.names
            if module.training and _package(module) not in ("arch", "pvvae")
            if (module, name) not in self._spectral and module not in self.statistics
        ]
        """The buffers that may follow the clips of one process, as those of batch norm do."""
        self._unsaved = {name: [value] for name, value in _unsaved_values(network).items()}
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
        elif self._steps < WATCHED_STEPS:
            self._steps += 1
            self._check_shapes()
            self._watch_unsaved()
        for name, state in _extra_states(self._with_extra).items():
            if state != self._extra[name]:
                del self._with_extra[name]
                self._refuse_loss_of(f"the extra state of {name}")
        if applied and distributed.world_size() > 1:
            # Checkpoints hold the main process's buffers, so the others must go on with those too.
            own = {key: getattr(*key).detach().contiguous().clone() for key in self._local}
            self.put({key: distributed.broadcast_(value) for key, value in own.items()})
        self.begin_step()

    def _check_shapes(self) -> None:
        """Refuse a buffer that a newly built network could not load, but let a begun run go on."""
        now = LayerState(self._network)
        for key, value in now.buffers().items():
            if key not in self._initial or value.shape != self._initial[key].shape:
                line = (
                    f"the buffer {now.names[key]} gets its shape only in training, so checkpoints "
                    f"could not be loaded; register it with the shape {tuple(value.shape)}"
                )
                if not self.is_resumed:
                    raise ConfigError(line)
                if self._steps == 1:
                    say(f"warning: {line}")

    def _watch_unsaved(self) -> None:
        """Refuse a value outside the checkpoint that has changed at every watched step."""
        now = _unsaved_values(self._network) if self._unsaved else {}
        for name, seen in self._unsaved.items():
            seen.append(now.get(name, seen[-1]))
        moving = (k for k, seen in self._unsaved.items() if len(set(seen)) > WATCHED_STEPS)
        if lost := next((name for name in moving if _may_be_read(self._network, name)), None):
            self._refuse_loss_of(lost)

    def _refuse_loss_of(self, state: str) -> None:
        """Stop a new run whose saved network would differ from the one that it trains."""
        line = (
            f"{state} changes in training, but checkpoints and exports would lack those changes; "
            "keep it in a persistent buffer (docs/layers.md)"
        )
        if not self.is_resumed:
            raise ConfigError(line)
        say(f"warning: {line}")

    def unchanged(self) -> dict[str, Tensor]:
        """By name, the buffers that still have their initial values, in their initial precision."""
        return {
            self.names[key]: self._initial[key]
            for key, value in self.buffers().items()
            if torch.equal(value, self._initial[key].to(value))
        }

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


def _package(module: nn.Module) -> str:
    return type(module).__module__.partition(".")[0]


def _unsaved_values(network: nn.Module) -> dict[str, str]:
    """By name, a checksum of each number or tensor whose changes no checkpoint would hold."""
    found: dict[str, object] = {}
    for prefix, module in network.named_modules():
        if not module.training or _package(module) in ("arch", "pvvae"):
            continue
        own: dict[str, object] = {
            key: value
            for key, value in module.named_parameters(recurse=False)
            if not value.requires_grad
        }
        if _package(module) != "torch":
            own |= vars(module) | {
                k: module._buffers[k] for k in module._non_persistent_buffers_set
            }
        found |= {f"{prefix}.{key}".lstrip("."): value for key, value in own.items()}
    sums = {
        name: _checksum(value).item()
        for name, value in found.items()
        if isinstance(value, Tensor) and not (value.requires_grad or value.is_sparse)
    }
    # As text, one NaN equals another.
    return {k: repr(v) for k, v in (found | sums).items() if isinstance(v, int | float)}


def _may_be_read(network: nn.Module, name: str) -> bool:
    """False for an attribute that its layers only assign, such as a count of calls for a log."""
    owner, _, key = name.rpartition(".")
    if key not in vars(network.get_submodule(owner)):  # a parameter or a buffer
        return True
    kinds = {kind for module in network.modules() for kind in type(module).__mro__[:-1]}
    try:
        files = {
            inspect.getmodule(kind)
            for kind in kinds
            if kind.__module__.partition(".")[0] not in ("torch", "arch", "pvvae")
        }
        trees = [ast.parse(inspect.getsource(file)) for file in files]  # type: ignore[arg-type]
    except OSError, TypeError:
        return True
    return any(
        isinstance(node, ast.Attribute) and node.attr == key and isinstance(node.ctx, ast.Load)
        for tree in trees
        for node in ast.walk(tree)
    )


def _is_power_iteration(module: nn.Module, name: str) -> bool:
    hooks = (one for one in module._forward_pre_hooks.values() if isinstance(one, SpectralNorm))
    return isinstance(module, _SpectralNorm) or any(name[:-2] == hook.name for hook in hooks)


def _checksum(value: Tensor) -> Tensor:
    """A weighted sum, since counts that differ may have the same plain one."""
    weights = torch.arange(value.numel(), device=value.device, dtype=torch.float64).cos()
    return (value.detach().flatten().real.double() * weights).sum()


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
