"""ZeRO's gradients: the order in which they are reduced, and access to them before the step."""

from bisect import bisect_right
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import accumulate
from typing import Any

import torch
from deepspeed.runtime.zero import stage3, stage_1_and_2
from torch import Tensor, nn

from pvvae import distributed
from pvvae.engine.settings import overridden
from pvvae.engine.sharding import Sharding
from pvvae.errors import ConfigError

Reduce = Callable[..., None]


class UnusedParametersError(ConfigError, RuntimeError):
    """A backward pass did not reach some of the trained parameters."""


class OrderedReduction:
    """Reorders gradients between autograd and ZeRO, and reports parameters that got none.

    ZeRO 2 and 3 (and 1 with overlap) fill buckets in the order in which autograd delivers
    gradients, then sum the buckets elementwise over processes. If the processes' graphs differ,
    this silently adds gradients of *different* parameters (seen on DeepSpeed 0.19.8; by its source,
    ZeRO 3 sorts only within a bucket). Our graphs do differ: one process may encode a single group,
    with 2D convolutions, while another encodes five. So gradients are held back and released in
    reverse order of parameter definition.
    """

    def __init__(self, network: nn.Module) -> None:
        """Hook ``network``'s trainable parameters. Must run before DeepSpeed adds its hooks."""
        trained = [(name, p) for name, p in network.named_parameters() if p.requires_grad]
        self._names = [name for name, _ in reversed(trained)]
        self._parameters = [p for _, p in reversed(trained)]
        self._arrived: set[int] = set()
        self._waiting: dict[int, tuple[Reduce, tuple[Any, ...]]] = {}
        self._next = 0
        self.unused: set[str] | None = None
        """If it is a set, parameters without a gradient are added to it instead of being refused.
        That is safe only in a single process, and under ZeRO 0 to 2."""
        for parameter in self._parameters:
            parameter.register_post_accumulate_grad_hook(  # type: ignore[no-untyped-call]
                lambda p: self._arrived.add(id(p))
            )

    def attach(self, engine: Any, optimizer: Any) -> None:
        """Intercept the calls by which DeepSpeed's hooks put gradients into buckets."""
        # ZeRO 1 and 2 call the first of these methods, ZeRO 3 the second.
        for name in ("process_gradients", "reduce_ready_partitions_and_remove_grads"):
            if hasattr(optimizer, name):
                setattr(optimizer, name, self._sorted(getattr(optimizer, name)))
                break
        reduce_rest = engine._backward_epilogue

        def complete() -> None:
            self._close()
            reduce_rest()

        engine._backward_epilogue = complete

    def _sorted(self, reduce: Reduce) -> Reduce:
        def wait(parameter: nn.Parameter, *rest: Any) -> None:
            self._waiting[id(parameter)] = (reduce, (parameter, *rest))
            self._flush()

        return wait

    def _flush(self) -> None:
        while self._next < len(self._parameters):
            found = self._waiting.pop(id(self._parameters[self._next]), None)
            if found is None:
                return
            self._next += 1
            reduce, inputs = found
            reduce(*inputs)

    def _close(self) -> None:
        pairs = zip(self._names, self._parameters, strict=True)
        missing = {name: p for name, p in pairs if id(p) not in self._arrived}
        if missing and self.unused is not None:
            self.unused.update(missing)
            for reduce, inputs in self._waiting.values():
                reduce(*inputs)
            for parameter in (p for p in missing.values() if p.grad is None):
                parameter.grad = torch.zeros_like(parameter)
            missing = {}
        self._arrived.clear()
        self._waiting.clear()
        self._next = 0
        if missing:
            raise UnusedParametersError(
                f"{len(missing)} trained parameters had no part in the loss: "
                f"{', '.join([*missing][:8])}. Under ZeRO each must have one, on every process and "
                "at every step; freeze them, or multiply their block's output by 0 instead of "
                "skipping it"
            )


class Gradients:
    """This process's shard of one network's reduced gradient."""

    def __init__(self, network: nn.Module, optimizer: Any, sharding: Sharding) -> None:
        """Find the gradient of ``network`` in DeepSpeed's ``optimizer``."""
        self._parameters, self._optimizer = list(network.parameters()), optimizer
        self._trained = {n: p for n, p in network.named_parameters() if p.requires_grad}
        self._places = sorted(sharding.places, key=lambda place: (place.flat, place.offset))
        self._squares, self._holders = torch.zeros(0), 1
        self._owners: list[str | None] = []

    def square(self) -> Tensor:
        """This process's share of the squared norm, a scalar. The shares sum to the total."""
        norms, self._holders = self._norms()
        if not norms:  # a process that holds no part of a small network
            return torch.zeros((), device=distributed.device())
        if self._offloaded or len(norms) != len(self._owners):
            self._owners = self._find_owners()
        self._squares = torch.stack(norms).to(distributed.device()).square()
        return self._squares.sum() / self._holders

    def by_parameter(self) -> dict[str, float]:
        """Each parameter's part of the latest :meth:`square` of all processes; collective."""
        squares = dict.fromkeys(self._trained, 0.0)
        for name, square in zip(self._owners, self._squares.tolist(), strict=True):
            if name is not None:
                squares[name] += square / self._holders
        mine = torch.tensor([*squares.values()], dtype=torch.float64, device=distributed.device())
        return dict(zip(squares, distributed.sum_(mine).tolist(), strict=True))

    def _find_owners(self) -> list[str | None]:
        """The parameter to which each of :meth:`_norms` belongs; None for padding."""
        optimizer = self._optimizer
        if self._offloaded:
            names = {optimizer.get_param_id(p): name for name, p in self._trained.items()}
            return [names[key] for key in optimizer.norm_for_param_grads]
        if (parts := getattr(optimizer, "averaged_gradients", None)) is None:
            return [name for name, p in self._trained.items() if p.grad is not None]
        starts = [(place.flat, place.offset) for place in self._places]
        owners: list[str | None] = []
        for flat, group in parts.items():  # its pieces lie side by side, as the weights do
            for offset in [*accumulate((g.numel() for g in group or ()), initial=0)][:-1]:
                last = bisect_right(starts, (flat, offset)) - 1
                owners.append(self._places[last].name if last >= 0 else None)
        return owners

    def clip(self, limit: float, *, square: Tensor | None = None) -> Tensor:
        """Under ZeRO 0, scale the gradient to a norm of at most ``limit``, unless that is 0.

        Returns the norm () before clipping. Without ``square``, the sum of :meth:`square` over
        processes, it is a collective call: all must scale by the same factor.
        """
        norm = (distributed.sum_(self.square()) if square is None else square).sqrt()
        # On a GPU, comparing the norm would force a synchronization.
        if limit and not (norm.is_cpu and norm < limit):
            nn.utils.clip_grads_with_norm_(self._parameters, limit, norm)
        return norm

    @contextmanager
    def forced_overflow(self) -> Iterator[None]:
        """Fill the gradients with NaN so that ZeRO skips the step, and zero them afterwards."""
        gradients, _ = self._held()
        for gradient in gradients:
            gradient.fill_(torch.nan)
        if self._offloaded:
            norms = self._optimizer.norm_for_param_grads  # checked instead when offloading
            for key, norm in norms.items():
                norms[key] = torch.full_like(norm, torch.nan)
        yield
        for gradient in gradients:  # the buffers are reused, and ZeRO 3 never clears their padding
            gradient.zero_()

    @contextmanager
    def known_finite(self) -> Iterator[None]:
        """Turn off ZeRO's own overflow checks, for a gradient that has been checked already.

        Each check synchronizes with the GPU, and DeepSpeed has a setting for only the first. If a
        later version renames them, they simply stay on.
        """
        checks = {
            "is_invalid_grad_norm": lambda norm: False,
            "mask_nan_or_inf_with_val_inplace": lambda norm, **_: None,
        }
        with (
            overridden(self._optimizer, check_grad_overflow=False),
            overridden(stage_1_and_2, **checks),
            overridden(stage3, **checks),
        ):
            if hasattr(self._optimizer, "overflow"):
                self._optimizer.overflow = False  # a skipped step leaves it set
            yield

    @property
    def _offloaded(self) -> bool:
        """Whether the optimizer is offloaded. ZeRO 1 and 2 use the first attribute, 3 the
        second."""
        optimizer = self._optimizer
        return bool(
            getattr(optimizer, "cpu_offload", False)
            or getattr(optimizer, "offload_optimizer", False)
        )

    def _norms(self) -> tuple[list[Tensor], int]:
        """Norms of this process's gradient shards, and the number of processes with a copy."""
        if self._offloaded:  # the gradient is being copied to the CPU; use the norms from before
            found = self._optimizer.norm_for_param_grads.values()
            return [norm.float() for norm in found], 1
        gradients, holders = self._held()
        norms = torch._foreach_norm(gradients, 2, dtype=torch.float32) if gradients else ()
        return list(norms), holders

    def _held(self) -> tuple[list[Tensor], int]:
        """This process's reduced gradients, and the number of processes with a copy."""
        parts = getattr(self._optimizer, "averaged_gradients", None)
        if parts is not None:  # ZeRO 1 to 3
            return [g for group in parts.values() if group is not None for g in group], 1
        whole = [p.grad for p in self._parameters if p.grad is not None]
        return whole, distributed.world_size()
