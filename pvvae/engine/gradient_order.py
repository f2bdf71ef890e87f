"""Passing gradients to ZeRO in the same order on every process, even if their graphs differ."""

from collections.abc import Callable
from typing import Any

from torch import nn

Reduce = Callable[..., None]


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
        missing = [name for name, p in pairs if id(p) not in self._arrived]
        self._arrived.clear()
        self._waiting.clear()
        self._next = 0
        if missing:
            raise RuntimeError(
                f"{len(missing)} trained parameters had no part in the loss: "
                f"{', '.join(missing[:8])}. Under ZeRO each must have one, on every process and "
                "at every step; freeze them, or let them in with weight 0"
            )
