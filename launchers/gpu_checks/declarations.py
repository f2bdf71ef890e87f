"""The declaration of a check, and the figures that it measures."""

from dataclasses import dataclass
from typing import Literal

NOT_POSSIBLE = 4
"""Exit status of a measurement that this machine cannot make."""


class NotPossibleError(Exception):
    """Raised when this machine lacks something that a measurement needs."""


@dataclass(frozen=True, kw_only=True)
class Figure:
    """A measured number, and the bound that it must keep."""

    name: str
    value: float
    unit: str = ""
    most: float | None = None
    """The upper bound on the value; None if it has no bound."""

    @property
    def right(self) -> bool:
        """Whether the value is within its bound; NaN is within none."""
        return self.most is None or self.value <= self.most

    @property
    def line(self) -> str:
        """Name, value and bound in one line."""
        bound = ""
        if self.most is not None:
            bound = f" ({'within' if self.right else 'beyond'} {self.most:.4g})"
        return f"{self.name} {self.value:.4g}{self.unit and ' ' + self.unit}{bound}"


Words = tuple[str, ...]
"""A program and its words: ``bench ...``, ``pytest ...`` or ``measure FUNCTION MODULE``."""
State = Literal["pass", "fail", "unfinished", "not possible here"]


@dataclass(frozen=True, kw_only=True)
class GpuCheck:
    """A check of a machine, with the programs that carry it out; exit status 0 is a pass."""

    name: str
    asks: str
    bound: str = "every test passes"
    """The condition for passing, in words."""
    source: str = "tolerances stand in the tests"
    """Where the bound is from."""
    on_gpu: tuple[Words, ...] = ()
    """The programs to run on a GPU; empty if the check needs more, which ``wants`` then names."""
    on_cpu: tuple[Words, ...] = ()
    """The programs at tiny sizes, without a GPU; none where that would say nothing."""
    gpus: int = 1
    """The number of GPUs that ``on_gpu`` needs."""
    wants: str = "a GPU"
    """The missing requirement to report if the check has no program for this machine."""
