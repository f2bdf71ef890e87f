"""An entry of a study's ``laws``: the grid of runs of one joint scaling law."""

from dataclasses import dataclass
from fractions import Fraction

from arch.ranges import Count, Positive
from pvvae.errors import ConfigError, quoted

Part = str | Positive
"""A fraction, such as 1/3 or 0.25."""


@dataclass(frozen=True, kw_only=True)
class LawEntry:
    """Every width is trained on every share of the videos, and branches off at every length."""

    stage: str
    """The stage that trains the network. Its ``sweep`` is run for each width."""
    subset: str = "subset"
    """Name of the stage that selects a ``fraction`` of the training videos."""
    widths: tuple[Part, ...]
    """Network widths on which the scaling law is fitted, as multiples of the width in the stage's
    config. Each is rounded to one that can be built."""
    videos: tuple[Part, ...]
    """Fractions of the training videos on which the scaling law is fitted."""
    lengths: tuple[Part, ...] = ("1/8", "1/4", "1/2", "1")
    """Lengths of the runs, as multiples of the stage's steps."""
    withheld_width: Part = "1"
    """Network width of the held-out run that tests the law's forecast, in the same units as
    ``widths``."""
    withheld_videos: Part = "1"
    """Fraction of the training videos that the held-out run uses."""
    withheld_length: Count = 1
    """Factor by which the held-out run multiplies each of the training ``lengths``."""

    def __post_init__(self) -> None:
        fractions("withheld_width", (self.withheld_width,))
        fractions("widths", self.widths)
        fractions("lengths", self.lengths)
        for key, parts in (("videos", self.videos), ("withheld_videos", (self.withheld_videos,))):
            if (most := fractions(key, parts)[-1]) > 1:
                raise ConfigError(f"{key}: a share of the videos is at most 1, got {most}")


def fractions(key: str, parts: tuple[Part, ...]) -> list[Fraction]:
    """The distinct values of ``key``, rising.

    Raises:
        ConfigError: if there is none, or one is no positive fraction.
    """
    if not parts:
        raise ConfigError(f"{key}: needs at least one value")
    found = set()
    for part in parts:
        try:
            if "e" in str(part).lower() and isinstance(part, str):  # 1e999999 would take minutes
                raise ValueError
            found.add(value := Fraction(str(part)))
        except (ValueError, ZeroDivisionError):
            value = Fraction(0)
        if not 0 < value <= 1000:
            raise ConfigError(f"{key}: takes fractions such as 1/3 or 0.5, got {quoted(part)}")
    return sorted(found)
