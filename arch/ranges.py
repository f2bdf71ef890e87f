"""Allowed ranges of a config's numbers: declared in their types, checked when a config is built.

    lr: Annotated[float, Range(0.0, 1.0)]
    heads: Count

Every range has finite bounds, so none admits NaN or infinity. The upper bound of a count is there
to catch typing mistakes, and does not say what a machine can hold.
"""

import dataclasses
import functools
from collections.abc import Iterator, Mapping
from typing import Annotated, Any, Literal, Union, get_args, get_origin, get_type_hints

BILLION = 10**9
"""The upper bound for counts. Ours: the largest video data sets have 10^8 clips."""

FAR = 1_000.0
"""If the upper bound is at least this, a message names only the bound that was violated."""


@dataclasses.dataclass(frozen=True)
class Range:
    """Numbers from ``least`` to ``most``, both included unless said otherwise."""

    least: float
    most: float
    above: bool = False
    """Whether ``least`` itself is refused."""
    below: bool = False
    """Whether ``most`` itself is refused."""

    def __contains__(self, value: float) -> bool:
        low = self.least < value if self.above else self.least <= value
        return low and (value < self.most if self.below else value <= self.most)

    def wanted(self, value: float) -> str:
        """The requirement that ``value`` violates, as the words that follow "must be"."""
        if self.most < FAR or self.below:
            ends = "(" if self.above else "[", ")" if self.below else "]"
            return f"in {ends[0]}{self.least:g}, {self.most:g}{ends[1]}"
        if value > self.most:
            return f"at most {self.most:,.12g}"
        return f"{'above' if self.above else 'at least'} {self.least:g}"


Count = Annotated[int, Range(1, BILLION)]
"""A count of at least one."""
Number = Annotated[int, Range(0, BILLION)]
"""A count that may be zero, or an index."""
Several = Annotated[int, Range(2, BILLION)]
"""A count of at least two, such as the samples for a covariance."""
Steps = Annotated[int, Range(1, 99_999_999)]
"""Steps of a run; checkpoints have names of eight digits."""
Step = Annotated[int, Range(0, 99_999_999)]
"""A step of a run."""
Length = Annotated[int, Range(1, 1_000_000)]
"""A clip's number of frames. Our upper bound is nine hours of video."""
Pixels = Annotated[int, Range(1, 65_536)]
"""A height or width in pixels. Our upper bound is the side of a 4-gigapixel picture."""
TileKey = Pixels | Literal["auto", "trained", "windows"] | None
"""The type of a stage's key ``tile``."""
Channels = Annotated[int, Range(1, 65_536)]
"""A layer's number of channels. Our upper bound is four times the widest published Transformer."""
Cells = Annotated[int, Range(1, 1_024)]
"""A stride: the number of pixels or frames per latent along one axis. The bound is our choice."""
Depth = Annotated[int, Range(1, 1_000)]
"""A positive number of layers, blocks or heads. The upper bound is our choice."""
Workers = Annotated[int, Range(0, 1_024)]
"""A number of data loader workers. Our upper bound exceeds the core count of a machine."""
Extra = Annotated[int, Range(0, 1_000)]
"""A number of optional layers or blocks, which may be zero. The upper bound is our choice."""
Share = Annotated[float, Range(0.0, 1.0)]
"""A probability, or a part of a whole."""
Decay = Annotated[float, Range(0.0, 1.0, below=True)]
"""The decay of a moving average."""
Weight = Annotated[float, Range(0.0, 1e6)]
"""A loss weight, where 0 turns the loss off; ours: no published weight is near the upper bound."""
Positive = Annotated[float, Range(0.0, 1e6, above=True)]
"""A factor or quantity above zero."""
Seed = Annotated[int, Range(0, 2**63 - 1)]
"""Seed of random draws; its largest value is that of an int64."""


def check(config: Any) -> None:
    """Refuse a dataclass with a number outside its declared range.

    Raises:
        ValueError: naming the first such key, what it must be, and what it is.
    """
    kind: Any = type(config)
    hints = hints_of(kind)
    for field in dataclasses.fields(config):
        for path, allowed, value in numbers(hints[field.name], getattr(config, field.name)):
            if value not in allowed:
                raise ValueError(f"{field.name}{path} must be {allowed.wanted(value)}, got {value}")


def numbers(hint: Any, value: Any, path: str = "") -> Iterator[tuple[str, Range, float]]:
    """All numbers in ``value`` that its type declares a range for: path, range, number."""
    if value is None or isinstance(value, str | bool):
        return
    origin, inner = get_origin(hint), get_args(hint)
    if origin is Annotated:
        if isinstance(value, int | float):
            yield path, declared(hint), value
    elif origin is Union:
        for option in inner:
            yield from numbers(option, value, path)
    elif origin is tuple and isinstance(value, tuple):
        each = inner[:1] * len(value) if inner[-1] is Ellipsis else inner
        for i, (part, item) in enumerate(zip(each, value, strict=True)):
            yield from numbers(part, item, f"{path}[{i}]")
    elif origin is dict and isinstance(value, Mapping):
        for key, item in value.items():
            yield from numbers(inner[1], item, f"{path}.{key}")


def declared(hint: Any) -> Range:
    """The range in an annotated type."""
    return next(extra for extra in get_args(hint)[1:] if isinstance(extra, Range))


@functools.cache
def hints_of(target: Any) -> dict[str, Any]:
    """A class's type hints with their ranges. Cached, since this is the slowest part of a check."""
    return get_type_hints(target, include_extras=True)
