"""Following which module, and which line of the user's code, a pass is in."""

import dataclasses
import linecache
import os
import sys
import sysconfig
import traceback
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from types import FrameType
from typing import Any, NamedTuple

import torch
from torch import Tensor, nn
from torch.autograd.graph import Node, node_creation_hook

from arch.interface import Stream
from pvvae.training.monitoring.phases import LISTENER

ROOT = Path(__file__).parents[2]
HIDDEN = tuple(f"{Path(file).parent}{os.sep}" for file in (torch.__file__, __file__))
HIDDEN += (sysconfig.get_path("stdlib") + os.sep + "contextlib", "<")
"""The beginnings of the paths whose lines explain nothing: torch's, and those of this package."""
NOT_USERS = (
    *(f"{ROOT / name}{os.sep}" for name in ("arch", "pvvae", "stages", "launchers")),
    *(sysconfig.get_path(name) + os.sep for name in ("stdlib", "purelib", "platlib")),
)


class Line(NamedTuple):
    """A line of source code."""

    file: str
    number: int

    def __str__(self) -> str:
        path = Path(self.file)
        shown = path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path
        return f"{shown}:{self.number}: {linecache.getline(self.file, self.number).strip()}"


class Place(NamedTuple):
    """A module or a phase, with the user's innermost line, and a library's if that is deeper."""

    module: str
    lines: tuple[Line, ...] = ()

    @classmethod
    def of(cls, module: str, stack: Iterable[Line]) -> Place:
        """Choose from the lines of a call stack, of which the innermost comes first."""
        lines = [line for line in stack if not line.file.startswith(HIDDEN)]
        users = [line for line in lines if not line.file.startswith(NOT_USERS)]
        return cls(module, tuple(dict.fromkeys(users[:1] + lines[:1])))

    @property
    def is_users(self) -> bool:
        """Whether the user's own code takes part."""
        return any(not line.file.startswith(NOT_USERS) for line in self.lines)

    def after(self, sentence: str) -> str:
        """A sentence, and below it the lines of code."""
        return "\n    ".join([sentence, *map(str, self.lines)])


def tensors_in(value: Any) -> Iterator[Tensor]:
    """The tensors of floats in a value, which may nest sequences, mappings and dataclasses."""
    if isinstance(value, Tensor):
        if value.is_floating_point() and value.layout == torch.strided and value.numel():
            yield value
    elif isinstance(value, Mapping | tuple | list):
        for part in value.values() if isinstance(value, Mapping) else value:
            yield from tensors_in(part)
    elif dataclasses.is_dataclass(value) and not isinstance(value, type):
        yield from tensors_in([getattr(value, one.name) for one in dataclasses.fields(value)])


def module_names(parts: Mapping[str, nn.Module]) -> dict[nn.Module, str]:
    """The name of every module within ``parts``. One that has several keeps the first."""
    names: dict[nn.Module, str] = {}
    for prefix, part in parts.items():
        for name, module in part.named_modules(prefix=prefix):
            names.setdefault(module, name)
    return names


def in_backward() -> bool:
    """Whether autograd is running a node, which may be repeating a forward pass to get there."""
    return torch._C._current_autograd_node() is not None


class Watcher:
    """Keeps the stack of the modules and phases that are running, forwards and backwards.

    The nodes of the graph belong to the module that made them. Unlike backward hooks on modules,
    that allows in-place operations, any kind of output, and code between the modules.
    """

    def __init__(self, names: Mapping[nn.Module, str], *, with_lines: bool = True) -> None:
        self.names, self._with_lines = names, with_lines
        self.stack = [""]
        self.node: Place | None = None
        """The place that made the node which autograd is running."""
        self._outer: FrameType | None = None
        self._running: list[nn.Module] = []

    def entered(self, module: nn.Module, inputs: Any) -> None:
        """Is called before a module runs, while its caller is still on top of the stack."""

    def left(self, module: nn.Module, output: Any) -> None:
        """Is called after a module has run, while it is still on top of the stack."""

    def switching(self) -> None:
        """Is called before the stack changes."""

    def here(self) -> Place:
        """The place that is running now."""

        def stack() -> Iterator[Line]:
            for frame, number in traceback.walk_stack(sys._getframe()):
                if frame is self._outer:
                    return
                yield Line(frame.f_code.co_filename, number)

        return Place.of(self.stack[-1], stack() if self._with_lines else ())

    def place_of(self, error: BaseException) -> Place:
        """The place in which an error was raised while this watcher was on."""
        frames = [*traceback.walk_tb(error.__traceback__)][::-1]
        owners = (frame.f_locals.get("self") for frame, _ in frames)
        named = (
            self.names[one] for one in owners if isinstance(one, nn.Module) and one in self.names
        )
        lines = (Line(frame.f_code.co_filename, number) for frame, number in frames)
        place = Place.of(next(named, ""), lines)
        return place if self.node is None or place.is_users else self.node

    def run[T](self, work: Callable[[], T]) -> T:
        """Do the ``work`` with the hooks on, and return its result."""
        self._outer, self.stack, self.node = sys._getframe(), [""], None
        with ExitStack() as hooks:
            hooks.enter_context(LISTENER.set(self._phase))
            hooks.enter_context(node_creation_hook(self._created))
            for module in self.names:
                hooks.enter_context(module.register_forward_pre_hook(self._enter, with_kwargs=True))
                hooks.enter_context(module.register_forward_hook(self._leave, always_call=True))
                if isinstance(module, Stream):  # a call of this method runs no hooks
                    vars(module)["stream"] = partial(self._stream, module, module.stream)
                    hooks.callback(vars(module).pop, "stream")
            return work()

    def _push(self, name: str) -> None:
        self.switching()
        self.stack.append(name)

    def _pop(self) -> None:
        self.switching()
        self.stack.pop()

    def _enter(self, module: nn.Module, *inputs: Any) -> None:
        self.entered(module, inputs)
        self._push(self.names[module])
        self._running.append(module)

    def _leave(self, module: nn.Module, inputs: Any, output: Any) -> None:
        if self._running[-1:] == [module]:  # unless an earlier hook has raised
            self.left(self._running.pop(), output)
            self._pop()

    def _stream(
        self, module: nn.Module, stream: Callable[..., Any], *given: Any, **named: Any
    ) -> Any:
        if self._running[-1:] == [module]:
            return stream(*given, **named)  # for its own forward, which counts as the call
        self._enter(module, given, named)
        output = None
        try:
            output = stream(*given, **named)
        finally:
            self._leave(module, given, output)
        return output

    @contextmanager
    def _phase(self, name: str) -> Iterator[None]:
        self._push(name)
        try:
            yield
        finally:
            self._pop()

    def _created(self, node: Node) -> None:
        if "AccumulateGrad" in node.name():  # it outlives the pass
            return
        place = node.metadata["place"] = self.here()  # type: ignore[index]

        def begin(gradients: Any) -> None:
            self._push(place.module)
            self.node = place

        def end(inputs: Any, outputs: Any) -> None:
            self._pop()
            self.node = None

        node.register_prehook(begin)
        node.register_hook(end)
