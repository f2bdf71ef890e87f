"""Colours for studies with more rows than the style sheet has colours."""

import re
from functools import cache
from itertools import product
from pathlib import Path

import numpy as np
from matplotlib.colors import to_hex, to_rgb
from numpy.typing import NDArray

from pvvae.report.svg import stand_alone

LUMINANCE = (0.06, 0.28)
"""Range of the added colours' relative luminance: 3:1 on white, and clearly not black."""
WEIGHTS = np.array([3.0, 4.0, 2.0])
"""Weights of red, green and blue in the squared distance between two colours."""
AT_NIGHT = 0.35
"""Share of white that is mixed in on a dark page."""
VARIABLE = re.compile(r"var\(--b(\d+)\)")


@cache
def _own() -> tuple[str, ...]:
    """The style sheet's colours by day."""
    style = (Path(__file__).parents[1] / "page.css").read_text()
    return tuple(re.findall(r"--b\d+: (#[0-9a-f]+)", style[: style.index("}")]))


@cache
def palette(count: int) -> tuple[str, ...]:
    """The style sheet's colours, then each time the one farthest from all before it."""
    grid = np.array(list(product(np.linspace(0, 0.9, 13), repeat=3)))
    luminance = grid**2.2 @ (0.2126, 0.7152, 0.0722)
    grid = grid[(LUMINANCE[0] <= luminance) & (luminance <= LUMINANCE[1])]

    def distance(colour: str) -> NDArray[np.float64]:
        return np.asarray((grid - to_rgb(colour)) ** 2 @ WEIGHTS)

    colours = list(_own())
    nearest = np.min([distance(colour) for colour in colours], axis=0)
    while len(colours) < count:
        colours.append(to_hex(grid[nearest.argmax()]))
        nearest = np.minimum(nearest, distance(colours[-1]))
    return tuple(colours[:count])


def added_style(count: int) -> str:
    """A style element with the colours that the style sheet lacks; empty if it has enough."""
    added = list(enumerate(palette(count)))[len(_own()) :]
    if not added:
        return ""
    day = "".join(f"--b{i}: {colour}; " for i, colour in added)
    night = "".join(f"--b{i}: {_lighter(colour)}; " for i, colour in added)
    names = " ".join(f".b{i} {{ color: var(--b{i}); }}" for i, _ in added)
    dark = f"@media (prefers-color-scheme: dark) {{ :root {{ {night}}} }}"
    return f"<style>:root {{ {day}}} {dark} {names}</style>"


def plot_file(svg: str) -> str:
    """A page's plot as a file of its own."""
    colours = palette(1 + max(map(int, VARIABLE.findall(svg)), default=0))
    return stand_alone(VARIABLE.sub(lambda match: colours[int(match[1])], svg))


def _lighter(colour: str) -> str:
    red, green, blue = (level + AT_NIGHT * (1 - level) for level in to_rgb(colour))
    return to_hex((red, green, blue))
