"""The table of modules: their outputs, parameters, time and gradients."""

import math
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import torch
from tabulate import tabulate
from torch import Tensor, nn

from launchers.debugging.watcher import Watcher, in_backward, tensors_in

MOST_ROWS = 60
"""The table is as deep as fits into this many rows, unless a depth is given. Ours: a screen."""
OUTSIDE = ("", "backward", "optimizer")
"""The phases whose own time belongs to no network and no loss."""
SLOW_SHARE, SLOW_RATIO = 0.3, 5.0
"""A few modules count as slow if together they take this share of the time, and each takes this
many times as long as any other. Ours: in our networks, neighbours in that order differ by less."""
HEADERS = (
    *("module", "class", "calls", "output", "parameters", "forward", "backward"),
    *("output\nMB", "output\nRMS", "gradient\nRMS", "parameters'\ngradient"),
)

Seconds = dict[tuple[str, bool], float]
"""The time in a module without its children, by its name and whether it ran backwards."""


def clock() -> float:
    """Seconds, once the device has done all that was asked of it."""
    if torch.cuda.is_available():
        torch.cuda.synchronize()
    return time.perf_counter()


class Stopwatch(Watcher):
    """Measures the own time of every module."""

    def __init__(self, names: Mapping[nn.Module, str]) -> None:
        super().__init__(names, with_lines=False)
        self._passes: list[Seconds] = []
        self._since = 0.0

    def measure(self, work: Callable[[], object], *, repeats: int) -> Seconds:
        """The shortest times of all passes so far, since other programs only make them longer."""
        for _ in range(repeats):
            self._passes.append(defaultdict(float))
            self._since = clock()
            self.run(work)
            self.switching()
        return {key: min(one[key] for one in self._passes) for key in [*self._passes[-1]]}

    def switching(self) -> None:
        now = clock()
        self._passes[-1][self.stack[-1], in_backward()] += now - self._since
        self._since = now


@dataclass
class _Size:
    square: float = 0.0
    elements: int = 0

    def add(self, values: Tensor | None) -> None:
        if values is not None:
            self.square += float(values.detach().double().square().sum())
            self.elements += values.numel()

    def __str__(self) -> str:
        return f"{math.sqrt(self.square / self.elements):.2g}" if self.elements else ""


@dataclass
class _Outputs:
    calls: int = 0
    shape: torch.Size | None = None
    """The shape of the largest."""
    bytes: int = 0
    values: _Size = field(default_factory=_Size)
    gradients: _Size = field(default_factory=_Size)


class Outputs(Watcher):
    """Measures the first tensor that each module returns, and its gradient."""

    def __init__(self, names: Mapping[nn.Module, str]) -> None:
        super().__init__(names)
        self.of: dict[str, _Outputs] = defaultdict(_Outputs)

    def left(self, module: nn.Module, output: Any) -> None:
        if in_backward():  # activation checkpointing repeats the call
            return
        found = self.of[self.names[module]]
        found.calls += 1
        if (first := next(tensors_in(output), None)) is None:
            return
        if found.shape is None or first.numel() > found.shape.numel():
            found.shape = first.shape
        found.bytes += first.nbytes
        found.values.add(first)
        if first.grad_fn is not None:
            first.register_hook(partial(_Size.add, found.gradients))  # type: ignore[no-untyped-call]


def within(name: str, module: str) -> bool:
    """Whether ``name`` is that of ``module``, or of something in it."""
    return f"{name}.".startswith(f"{module}.")


def table(
    outputs: Outputs,
    seconds: Seconds,
    *,
    sizes: Mapping[str, int],
    squares: Mapping[str, float],
    depth: int | None,
    marked: Iterable[str] = (),
) -> str:
    """A row for each module down to ``depth`` and for those ``marked``, and a line of totals.

    ``sizes`` and ``squares`` have the elements and the squared gradient norm of each parameter.
    """
    classes = {name: type(module).__name__ for module, name in outputs.names.items()}
    phases = [name for name, _ in seconds if name not in OUTSIDE]
    names = sorted(dict.fromkeys([*classes, *phases]), key=lambda name: name.startswith("loss."))
    used = {*phases, *outputs.of, *sizes}
    names = [name for name in names if any(within(one, name) for one in used)]
    levels = {name: name.removeprefix("loss.").count(".") for name in names}
    if depth is None:
        rows_at = Counter(levels.values())
        fitting = (d for d in rows_at if sum(n for k, n in rows_at.items() if k <= d) <= MOST_ROWS)
        depth = max(fitting, default=0)
    totals = [sum(seconds.get((name, back), 0.0) for name in set(phases)) for back in (False, True)]
    rows = []
    for name in names:
        if levels[name] > depth and name not in marked:
            continue
        found = outputs.of.get(name, _Outputs())
        own = [
            sum(s for (k, b), s in seconds.items() if b == back and within(k, name))
            for back in (0, 1)
        ]
        gradients = [square for k, square in squares.items() if within(k, name)]
        count = sum(size for k, size in sizes.items() if within(k, name))
        rows.append(
            [
                name,
                classes.get(name, ""),
                found.calls or "",
                "" if found.shape is None else "x".join(map(str, found.shape)),
                f"{count:,}" if count else "",
                *(
                    f"{part / total:.1%}" if part else ""
                    for part, total in zip(own, totals, strict=True)
                ),
                f"{found.bytes / 1e6:,.2f}" if found.bytes else "",
                found.values,
                found.gradients,
                f"{math.sqrt(sum(gradients)):.2g}" if gradients else "",
            ]
        )
    align = ("left", "left", "right", "left", *["right"] * 7)
    lines = [tabulate(rows, HEADERS, disable_numparse=True, colalign=align if rows else None)]
    if seconds:
        optimizer = seconds.get(("optimizer", False), 0.0)
        lines.append(
            f"A step takes {sum(seconds.values()):.3g} s with these hooks: {totals[0]:.3g} s "
            f"forwards, {totals[1]:.3g} s backwards, and {optimizer:.3g} s in the optimizer."
        )
    if depth < max(levels.values(), default=0):
        lines.append(f"--depth {depth + 1} shows the next level of modules.")
    return "\n".join(lines)


def own_shares(seconds: Seconds) -> list[tuple[str, float]]:
    """Each module's share of both passes without its children, the largest first."""
    own: dict[str, float] = defaultdict(float)
    for (name, _), part in seconds.items():
        if name not in OUTSIDE:
            own[name] += part
    total = sum(own.values()) or 1.0
    return sorted(((name, part / total) for name, part in own.items()), key=lambda one: -one[1])


def slow_modules(seconds: Seconds, *, expected: Iterable[str]) -> list[tuple[str, float]]:
    """The few modules that take far longer than all others, except for the ``expected`` ones."""
    shares = own_shares({key: part for key, part in seconds.items() if key[0] not in expected})
    for count in range(1, len(shares) // 3 + 1):
        is_much = sum(share for _, share in shares[:count]) >= SLOW_SHARE
        if is_much and shares[count - 1][1] >= SLOW_RATIO * shares[count][1]:
            slow = dict(shares[:count])
            return [(name, share) for name, share in own_shares(seconds) if name in slow]
    return []
