"""A measured number and the bound that it must keep; or why there can be none."""

from dataclasses import dataclass

NOT_POSSIBLE = 4
"""Exit status of a measurement that this machine cannot make."""


class NotPossibleError(Exception):
    """Says what a measurement needs that is not here."""


@dataclass(frozen=True, kw_only=True)
class Figure:
    """A value of a check."""

    name: str
    value: float
    unit: str = ""
    most: float | None = None
    """What the value may be at most; None is a figure without a bound."""

    @property
    def right(self) -> bool:
        """Whether the bound is kept; NaN keeps none."""
        return self.most is None or self.value <= self.most

    @property
    def line(self) -> str:
        """Name, value and bound in one line."""
        bound = ""
        if self.most is not None:
            bound = f" ({'within' if self.right else 'beyond'} {self.most:.4g})"
        return f"{self.name} {self.value:.4g}{self.unit and ' ' + self.unit}{bound}"
