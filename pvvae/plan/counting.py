"""Counting the FLOPs and bytes of one batch on the meta device."""

import functools
import math
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, ClassVar, NamedTuple, cast

import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch._C import DispatchKey
from torch.overrides import TorchFunctionMode
from torch.utils._pytree import tree_leaves
from torch.utils.flop_counter import flop_registry

from pvvae.errors import ConfigError, shown
from pvvae.plan.floors import Operator, fused_norms
from pvvae.plan.storages import LiveStorages, SavedActivations

aten = torch.ops.aten


def cast_parameters[Network: nn.Module](network: Network, dtype: torch.dtype) -> Network:
    """Cast the parameters in place and leave the buffers alone, as DeepSpeed does.

    ``network.to(dtype)`` casts buffers too, which hides a layer that mixes the two precisions.
    """
    for parameter in network.parameters():
        if parameter.is_floating_point():
            parameter.data = parameter.data.to(dtype)
    return network


class FusedAttention(TorchFunctionMode):
    """While active, attention on meta tensors uses fused kernels; other tensors are unaffected.

    On meta tensors, torch would use its textbook attention, which stores every logit. Training uses
    flash attention without a mask, and the memory-efficient kernel with one. Both save queries,
    keys, values, the output and one number per row, and torch knows their shapes and FLOPs.

    Meta tensors have no values for a network's checks to read. So ``all()`` counts as true, and
    every other value as zero or false, as ``isnan().any()`` is in a healthy run.
    """

    def __torch_function__(
        self,
        func: Callable[..., Any],
        types: Any,
        args: tuple[Any, ...] = (),
        kwargs: dict[str, Any] | None = None,
    ) -> Any:
        kwargs = kwargs or {}
        if func is F.scaled_dot_product_attention:
            given = dict(zip(("query", "key", "value", "attn_mask"), args, strict=False)) | kwargs
            if given["query"].is_meta:
                q, k, v = given["query"], given["key"], given["value"]
                return _fused(q, k, v, mask=given.get("attn_mask"))
        if func in READS and args[0].is_meta and args[0].numel() == 1:
            kind = READS[func] or (float if args[0].is_floating_point() else int)
            return kind(_is_true(args[0]))
        if func in (torch.allclose, Tensor.allclose) and args and args[0].is_meta:
            return True
        out = func(*args, **kwargs)
        if func in (torch.all, Tensor.all) and out.is_meta:
            out.is_assumed = True
        elif func in (torch.logical_not, Tensor.__invert__) and out.is_meta and out.ndim == 0:
            out.is_assumed = not (args and _is_true(args[0]))
        return out


READS: dict[Any, type | None] = {Tensor.__bool__: bool, Tensor.__float__: float, Tensor.item: None}
"""The ways in which networks read one value to check or log it, with the type that each gives."""


def _is_true(x: Tensor) -> bool:
    return bool(vars(x).get("is_assumed"))


def _fused(q: Tensor, k: Tensor, v: Tensor, *, mask: Tensor | None) -> Tensor:
    if q.ndim != 4:  # the kernels take (batch, heads, tokens, channels)
        shape = (*q.shape[:-1], v.shape[-1])
        if mask is not None:
            mask = mask.new_empty(q.shape[-2], k.shape[-2])
        q, k, v = (x.expand(*shape[:-2], -1, -1).reshape(-1, 1, *x.shape[-2:]) for x in (q, k, v))
        return _fused(q, k, v, mask=mask).reshape(shape)
    if k.shape[:2] != q.shape[:2]:  # several heads or clips share their keys
        k, v = (x.repeat(q.shape[0] // x.shape[0], q.shape[1] // x.shape[1], 1, 1) for x in (k, v))
    if mask is None and v.shape[-1] == q.shape[-1]:
        return cast(Tensor, aten._scaled_dot_product_flash_attention(q, k, v)[0])
    size = (q.shape[0], q.shape[1], q.shape[2], k.shape[2])
    bias = None if mask is None else mask.to(q).expand(size)
    return cast(Tensor, aten._scaled_dot_product_efficient_attention(q, k, v, bias, True)[0])


# --- Counting operators

WEIGHT_AT = {aten.convolution: 1, aten.convolution_backward: 2}
"""Which argument of a convolution is its kernel."""


class KnownShapes(LiveStorages):  # type: ignore[no-untyped-call]
    """While active, counts FLOPs and storages of what is computed on the meta device.

    An operator that returns new tensors, or fills one that it is given, is computed once for each
    signature. This saves time: torch infers the shapes of most elementwise operators in Python, in
    a millisecond each, and a plan repeats the same operators and shapes thousands of times.
    """

    _inferred: ClassVar[dict[Any, tuple[Any, Operator]]] = {}
    """A cache of each call signature's output shapes and cost."""

    def __init__(self, parameters: Iterable[Tensor] = ()) -> None:
        """``parameters`` exist already, and are not counted."""
        super().__init__(parameters)
        self.flops = 0
        """FLOPs so far, by torch's own formulas, in which a multiply-add counts as two."""
        self.operators: Counter[Operator] = Counter()
        """The kernels that a GPU would run."""

    def compute(self, func: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        traits = _traits(func)
        if traits.composite:
            with self:
                return func.decompose(*args, **kwargs)
        filled = None
        if traits.fills is not None:
            place, name = traits.fills
            filled = args[place] if place < len(args) else kwargs[name]
        repeats = traits.makes_new or filled is not None
        signature = _signature(func, args, kwargs) if repeats else None
        if known := self._inferred.get(signature):
            description, work = known
            out = _made(description) if filled is None else filled
        else:
            out = func(*args, **kwargs)
            if not traits.is_kernel:
                return out
            work = _work(traits.flops(*args, **kwargs, out_val=out), (args, kwargs, out))
            if func._overloadpacket in WEIGHT_AT:
                work = work._replace(channels=min(args[WEIGHT_AT[func._overloadpacket]].shape[:2]))
            # An operator may resize what it fills, and must then run every time.
            if signature is not None and signature == _signature(func, args, kwargs):
                self._inferred[signature] = _described(out), work
        if work.moved:
            self.operators[work] += 1
        self.flops += work.flops
        return out


class _Operators(KnownShapes):  # type: ignore[no-untyped-call]
    """Counts operators alone, which saves following each storage until it is freed."""

    def _born(self, storage: torch.UntypedStorage) -> None:
        pass


def _work(flops: int, values: Any) -> Operator:
    tensors = [one for one in tree_leaves(values) if isinstance(one, Tensor) and one.is_meta]
    # An expanded tensor is read once.
    moved = sum(min(one.nbytes, one.untyped_storage().nbytes()) for one in tensors)
    return Operator(flops, moved, is_half=bool(tensors) and tensors[0].element_size() == 2)


class _Meta(NamedTuple):
    """Size, strides and type of a meta tensor."""

    size: torch.Size
    stride: tuple[int, ...]
    dtype: torch.dtype


class _Many(NamedTuple):
    """A tuple or a list."""

    kind: type
    items: tuple[Any, ...]


class _Traits(NamedTuple):
    """The properties of an operator that decide how it is counted and cached."""

    composite: bool
    """Whether it decomposes into other operators, which are counted instead."""
    makes_new: bool
    """It takes tensors, changes none of them and returns no view of one."""
    fills: tuple[int, str] | None
    """Position and name of the one tensor whose values it overwrites, and which it returns."""
    is_kernel: bool
    """Whether it launches a kernel, unlike views and plain allocations."""
    flops: Callable[..., int]


@functools.cache
def _traits(func: Any) -> _Traits:
    packet = func._overloadpacket
    arguments, returns = func._schema.arguments, func._schema.returns
    takes_tensors = any("Tensor" in str(argument.type) for argument in arguments)
    made_of_others = func.has_kernel_for_dispatch_key(DispatchKey.CompositeImplicitAutograd)
    # Some have both, such as SiLU's backward pass, which is one kernel and would count as six.
    has_kernel = func.has_kernel_for_dispatch_key(DispatchKey.CPU)
    written = [(i, one) for i, one in enumerate(arguments) if one.is_write]
    fills = None
    if len(written) == len(returns) == 1 and torch.Tag.inplace_view not in func.tags:
        place, argument = written[0]
        fills = (place, argument.name) if returns[0].is_write else None
    return _Traits(
        composite=made_of_others and not has_kernel and packet not in flop_registry,
        makes_new=takes_tensors and all(one.alias_info is None for one in (*arguments, *returns)),
        fills=fills,
        is_kernel=not (func.is_view or "empty" in str(packet) or packet is aten._unsafe_view),
        flops=_convolution_backward
        if packet is aten.convolution_backward
        else flop_registry.get(packet, _nothing),
    )


def _convolution_backward(gradient: Tensor, x: Tensor, weight: Tensor, *more: Any, **_: Any) -> int:
    """Backward FLOPs: a forward pass per gradient. Torch ignores groups for the weight's."""
    *_others, transposed, _padding, _groups, wanted = more
    forward = 2 * (x if transposed else gradient).numel() * math.prod(weight.shape[1:])
    return forward * int(wanted[0] + wanted[1])


def _nothing(*args: Any, **kwargs: Any) -> int:
    return 0


def _signature(func: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    """The cache key of a call; None if one of its tensors is not on the meta device."""
    try:
        return func, _key(args), tuple(kwargs), _key(kwargs.values())
    except _HasNumbersError:
        return None


class _HasNumbersError(Exception):
    """A tensor is not on the meta device."""


def _key(values: Iterable[Any]) -> tuple[Any, ...]:
    found: list[Any] = []
    for value in values:
        if isinstance(value, Tensor):
            if not value.is_meta:
                raise _HasNumbersError
            found.append((value.size(), value.stride(), value.dtype))
        elif isinstance(value, (tuple, list)):
            found.append((tuple, _key(value)))
        else:
            found.append((type(value), value))  # 1 and 1.0 are equal, and make other types
    return tuple(found)


def _described(value: Any) -> Any:
    if isinstance(value, Tensor):
        if not value.is_meta:
            raise _HasNumbersError
        return _Meta(value.size(), value.stride(), value.dtype)
    if isinstance(value, tuple | list):
        return _Many(type(value), tuple(map(_described, value)))
    return (value,)


def _made(description: Any) -> Any:
    if isinstance(description, _Meta):
        size, stride, dtype = description
        return torch.empty_strided(size, stride, dtype=dtype, device="meta")
    if isinstance(description, _Many):
        return description.kind(map(_made, description.items))
    return description[0]


# --- Counting a micro-batch, phase by phase

Phases = Callable[[], Iterator[str]]
"""Does the work of one micro-batch, and names each phase after it is done."""


@dataclass(frozen=True)
class MemoryPlan:
    """A micro-batch's FLOPs, and the memory that it needs beyond the engines' permanent state."""

    saved: int
    """Bytes of activations, when the forward pass of the trained network ends."""
    peak: int
    """Peak bytes of all live tensors, saved or temporary, during the micro-batch."""
    flops: int
    """Operations of all phases together."""


def flops_of(phases: Phases) -> dict[str, int]:
    """FLOPs of each phase: forward and backward kernels, two for a multiplication and addition."""
    return {name: flops_in(found) for name, found in operators_of(phases).items()}


def flops_in(operators: Counter[Operator]) -> int:
    """FLOPs of these kernels."""
    return sum(times * one.flops for one, times in operators.items())


def operators_of(phases: Phases) -> dict[str, Counter[Operator]]:
    """The kernels of each phase."""
    found = {}
    with _Operators() as known, FusedAttention(), fused_norms(), _torch_linear(), _on_meta():
        for name in phases():
            found[name], known.operators = known.operators, Counter()
    return found


def memory_of(phases: Phases, networks: list[nn.Module]) -> MemoryPlan:
    """The memory of a micro-batch, without weight gradients, which count as engine state."""
    tensors = [t for network in networks for t in (*network.parameters(), *network.buffers())]
    saved = SavedActivations(tensors)
    trained = [t for t in tensors if t.requires_grad]
    hooks = [t.register_post_accumulate_grad_hook(_let_go) for t in trained]  # type: ignore[no-untyped-call]
    held = 0
    with (
        KnownShapes(tensors) as known,
        FusedAttention(),
        _torch_linear(),
        saved.counting(),
        _on_meta(),
    ):
        for name in phases():
            held = saved.bytes if name == "forward" else held
    for hook in hooks:
        hook.remove()
    return MemoryPlan(saved=held, peak=known.peak, flops=known.flops)


@contextmanager
def _on_meta() -> Iterator[None]:
    """Turn torch's errors about missing values into a ConfigError."""
    try:
        yield
    except (RuntimeError, TypeError) as error:
        if not re.search(r"\bmeta\b|data.dependent", str(error), re.IGNORECASE):
            raise
        raise ConfigError(
            "the network's work depends on its tensors' values, so it cannot be planned or counted "
            f"({shown(error, 200)}); skip that code where a tensor `is_meta`"
        ) from None


@contextmanager
def _torch_linear() -> Iterator[None]:
    """Temporarily restore torch's own ``F.linear``, in case DeepSpeed has replaced it.

    For an engine under ZeRO 3, DeepSpeed 0.19.8 puts another function in place of ``F.linear`` and
    leaves it there. Recomputed segments then compute their last product too, which none needs.
    """
    found, F.linear = F.linear, torch._C._nn.linear
    try:
        yield
    finally:
        F.linear = found


def _let_go(parameter: Tensor) -> None:
    parameter.grad = None
