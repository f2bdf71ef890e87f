"""Memory of tensors: what autograd saves, and the peak."""

import weakref
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager
from typing import Any

import torch
from torch import Tensor
from torch.autograd.graph import saved_tensors_hooks
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves


class _Known:
    """The storages seen so far. A freed one is forgotten, since its key may be reused."""

    def __init__(self, tensors: Iterable[Tensor]) -> None:
        self._keys: set[int] = set()
        for tensor in tensors:
            self.meet(tensor.untyped_storage())

    def meet(self, storage: torch.UntypedStorage) -> bool:
        """Record a storage, and return whether it is new."""
        key = storage._cdata
        if key in self._keys:
            return False
        self._keys.add(key)
        weakref.finalize(storage, self._keys.discard, key)
        return True


class SavedActivations:
    """Counts the storages that autograd saves for the backward pass, each once."""

    def __init__(self, parameters: Iterable[Tensor]) -> None:
        """``parameters`` are not activations."""
        self._known = _Known(parameters)
        self.bytes = 0

    def counting(self) -> AbstractContextManager[Any]:
        """A context in which the tensors that autograd saves are counted."""
        return saved_tensors_hooks(self._pack, lambda saved: saved)

    def _pack(self, tensor: Tensor) -> Tensor:
        storage = tensor.untyped_storage()
        if self._known.meet(storage):
            self.bytes += storage.nbytes()
        return tensor


class LiveStorages(TorchDispatchMode):  # type: ignore[no-untyped-call]
    """While active, tracks the current and peak bytes of the storages that operators allocate."""

    def __init__(self, parameters: Iterable[Tensor] = ()) -> None:
        """``parameters`` exist already, and are not counted."""
        super().__init__()  # type: ignore[no-untyped-call]
        self._known = _Known(parameters)
        self.now = 0
        self.peak = 0
        """The largest that ``now`` has been."""

    def __torch_dispatch__(
        self,
        func: Callable[..., Any],
        types: Any,
        args: tuple[Any, ...] = (),
        kwargs: dict[str, Any] | None = None,
    ) -> Any:
        out = self.compute(func, args, kwargs or {})
        for leaf in (out,) if isinstance(out, Tensor) else tree_leaves(out):
            if isinstance(leaf, Tensor):
                self._born(leaf.untyped_storage())
        return out

    def compute(self, func: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        """Run the operator and return its result."""
        return func(*args, **kwargs)

    def _born(self, storage: torch.UntypedStorage) -> None:
        if self._known.meet(storage):
            self.now += storage.nbytes()
            self.peak = max(self.peak, self.now)
            weakref.finalize(storage, self._died, storage.nbytes())

    def _died(self, size: int) -> None:
        self.now -= size
