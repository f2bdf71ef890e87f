"""How the sentences and tables of a study write numbers, intervals and names."""

import math
import re

ConfidenceInterval = tuple[float, float]


def plain_minus(text: str) -> str:
    """Replace the hyphen of each negative number by a typographic minus sign."""
    return re.sub(r"(?<![\w-])-(?=\d)", "−", text)


def decimals(size: float, digits: int) -> int:
    """The decimal places that show a positive number with this many significant digits."""
    return max(digits - 1 - math.floor(math.log10(size)), 0)


def interval_words(low: str, high: str, *, level: float) -> str:
    """An interval as it follows a value in a sentence."""
    return f" ({level:.0%} interval: {low} to {high})"


def estimate_words(
    value: float, ends: ConfidenceInterval | None, *, level: float, unit: str = "", least: int = 2
) -> str:
    """A value with its interval, if it has a finite one.

    The digits show the interval's half-width to two places. The value has at least ``least``
    significant digits and at most four, and three without an interval. With the ``unit`` "%", the
    numbers are shares.
    """
    scale = 100.0 if unit == "%" else 1.0
    ends = ends if ends and all(map(math.isfinite, ends)) else None
    size = scale * max(abs(value), 0.01 * max(map(abs, ends or (0.0,)))) or 1.0
    places = decimals(size, max(least, 3 - (unit == "%")))
    if ends and ends[1] > ends[0]:
        half = scale * (ends[1] - ends[0]) / 2
        places = min(max(decimals(half, 2), decimals(size, least)), decimals(size, 4))
    places = min(places, 1) if unit == "%" else places

    def written(number: float) -> str:
        return plain_minus(f"{scale * number:z,.{places}f}") + with_space(unit)

    return written(value) + (interval_words(*map(written, ends), level=level) if ends else "")


def with_space(unit: str) -> str:
    """A unit as it follows a number."""
    return unit if unit in ("", "%") else f" {unit}"


def counted(count: float, noun: str) -> str:
    """A count with its noun, which is given in the plural: 1 seed, 2 seeds."""
    return f"{count:,.0f} {noun.removesuffix('s') if round(count) == 1 else noun}"


def millions(count: float) -> str:
    """A number of parameters with all its digits, as a row is named: 0.5M, 20M, 1.2B."""
    return f"{count / 1e9:.12g}B" if count >= 1e9 else f"{count / 1e6:.12g}M"


def named(name: str) -> str:
    """The name of a row within a sentence: in quotation marks if it could be read as prose."""
    return f"“{name}”" if re.search(r"[,\s]|^(all|none|\d.*)$", name) else name


def capitalised(text: str) -> str:
    """Begin with a capital, unless the first word is a name such as gFVD or vit_plus."""
    return text[0].upper() + text[1:] if re.match(r"[a-z][a-z'-]*(?:[ ,:]|$)", text) else text


def off_by(error: float) -> str:
    """The relative error of a forecast in words."""
    size = f"{abs(error):.1%}" if abs(error) >= 0.0005 else "less than 0.1%"
    return f"{size} too {'high' if error > 0 else 'low'}"
