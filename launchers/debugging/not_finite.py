"""Tracing a loss or a gradient that is not finite to the operation where that began.

The first such value of a pass is often harmless, as in an attention mask. So each one passes its
origin on to the results that it spoils, and only the origin of a loss or a gradient is reported.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from typing import Any

import torch
from torch import Tensor, nn
from torch.utils._python_dispatch import TorchDispatchMode

from launchers.debugging.watcher import Place, Watcher, tensors_in


@dataclass(frozen=True, kw_only=True)
class Origin:
    """The operation that made the first value of a chain of values that are not finite."""

    place: Place
    operation: str
    value: str
    """NaN or inf."""
    order: int
    is_backward: bool
    given: str = ""
    """What held such a value before the operation, if anything did, such as a parameter."""
    inputs: str = ""
    """The range of the operation's finite inputs."""
    turned: Place | None = None
    """Where an infinity became a NaN."""
    cause: Origin | None = None
    """For a gradient, the origin of the forward value that spoiled it."""

    def __str__(self) -> str:
        where = self.place.module or "the training step"
        what = f"The gradient in {where}" if self.is_backward else f"The output of {where}"
        how = f"{self.operation} gives {self.value}"
        how += f", since {self.given} is not finite" if self.given else self.inputs
        only = ", although the losses are" * self.is_backward
        parts = [self.place.after(f"{what} is the first that is not finite{only}: {how}.")]
        if self.cause is not None:
            cause = self.cause
            line = f"  It reads the {cause.value} that {cause.operation} gave in the forward pass."
            parts.append(line if cause.place == self.place else cause.place.after(line))
        if self.turned not in (None, self.place):
            assert self.turned is not None
            parts.append(self.turned.after(f"  It becomes a NaN in {self.turned.module}."))
        return "\n".join(parts)


def _key(tensor: Tensor) -> int:
    """What a tensor has in common with its views."""
    return int(tensor.untyped_storage()._cdata)


def _spoiled(value: Any) -> list[Tensor]:
    return [one for one in tensors_in(value) if not one.is_meta and not one.isfinite().all()]


class Tracer(TorchDispatchMode):
    """Looks at the inputs and outputs of every operation of a step."""

    def __init__(self, watcher: Watcher, *, held: Mapping[str, Tensor]) -> None:
        """``held`` names the parameters, buffers and inputs that exist before the step."""
        super().__init__()  # type: ignore[no-untyped-call]
        self._watcher, self._held = watcher, held
        self._spoiled = {_key(one): name for name, one in held.items() if _spoiled(one)}
        self._origins: dict[int, Origin] = {}
        self._count = 0

    def trace(self, step: Callable[[], Mapping[str, Tensor]]) -> Origin | None:
        """The origin of the losses that ``step`` returns, or else of a parameter's gradient."""
        of_gradients: list[Origin] = []

        def look(gradient: Tensor) -> None:
            of_gradients.extend(self._origins_of(gradient))

        with ExitStack() as hooks, self:
            for one in self._held.values():
                if isinstance(one, nn.Parameter) and one.requires_grad:
                    hooks.enter_context(one.register_hook(look))  # type: ignore[no-untyped-call]
            losses = self._watcher.run(step)
        found = self._origins_of(losses) or of_gradients
        return min(found, key=lambda origin: origin.order, default=None)

    def _origins_of(self, value: Any) -> list[Origin]:
        return [self._origins[key] for key in map(_key, _spoiled(value)) if key in self._origins]

    def __torch_dispatch__(
        self, func: Any, types: Any, args: Sequence[Any] = (), kwargs: Any = None
    ) -> Any:
        inputs, kwargs = (args, kwargs), kwargs or {}
        # They are looked at first, since the operation may overwrite them.
        spoiled = [(_key(one), bool(one.isnan().any())) for one in _spoiled(inputs)]
        extremes = [] if spoiled else [one.aminmax() for one in tensors_in(args[:2])]
        result = func(*args, **kwargs)
        written = args[:1] if result is None else result
        for output in _spoiled(written):
            if func.is_view and _key(output) in self._origins:
                continue
            self._count += 1
            node: Any = torch._C._current_autograd_node()
            is_backward = node is not None and not torch.is_grad_enabled()
            place = self._watcher.here()
            if is_backward and (made := node.metadata.get("place")):
                # A hand-written backward or a hook has a line of its own.
                place = Place(made.module, place.lines if place.is_users else made.lines)
            numbers = [one for one in (*args, *kwargs.values()) if isinstance(one, float)]
            given = [self._spoiled.get(key, "an input") for key, _ in spoiled]
            given += ["a constant" for number in numbers if not math.isfinite(number)]
            ranges = " and ".join(f"[{low:.3g}, {high:.3g}]" for low, high in extremes)
            new = Origin(
                place=place,
                operation=node.name() if is_backward else func.overloadpacket.__name__,
                value="NaN" if output.isnan().any() else "inf",
                order=self._count,
                is_backward=is_backward,
                given=next(iter(given), ""),
                inputs=f" for inputs in {ranges}" if ranges else "",
            )
            self._origins[_key(output)] = self._inherited(new, spoiled)
        return result

    def _inherited(self, new: Origin, spoiled: Sequence[tuple[int, bool]]) -> Origin:
        """The origin of a result, given the storages of the spoiled inputs and which have NaNs."""
        known = [(self._origins[key], nan) for key, nan in spoiled if key in self._origins]
        if not known:
            return new

        def blame(one: tuple[Origin, bool]) -> tuple[bool | int, ...]:
            origin, has_nan = one
            is_mask = origin.given != "" and origin.value == "inf"
            is_filler = "empty" in origin.operation  # whatever was in that memory
            is_direct = origin.is_backward == new.is_backward
            return not is_filler, is_direct, has_nan, not is_mask, -origin.order

        origin, has_nan = max(known, key=blame)
        if new.is_backward and not origin.is_backward:
            return replace(new, given="", cause=origin)
        if new.value == "NaN" and not has_nan and origin.turned is None:
            return replace(origin, turned=new.place)
        return origin
