"""What all figures of a study share: their size, colours, marks and axes, and their files.

A figure has the width of a paper's column. Each series has its own marker and dashes besides its
colour, so that the figure can be read in grey. It is written as SVG for the page, and as PDF.
"""

import io
import re
import textwrap
import warnings
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from itertools import product
from pathlib import Path
from typing import Any

import matplotlib as mpl
import numpy as np
from matplotlib import ticker
from matplotlib.colors import to_hex, to_rgb
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from numpy.typing import NDArray

from pvvae.files import write_bytes, write_text
from pvvae.pages.svg import STYLE, STYLE_SHEET, captioned, stand_alone, svg_of, tick_label
from pvvae.study.analysis import COLOURS
from pvvae.study.spec.entries import Measure
from pvvae.study.statistics.effects import mean_with_interval
from pvvae.study.wording import capitalised

# --- Colours beyond those of the style sheet

LUMINANCE = (0.06, 0.28)
"""Range of the added colours' relative luminance: 3:1 on white, and clearly not black."""
WEIGHTS = np.array([3.0, 4.0, 2.0])
"""Weights of red, green and blue in the squared distance between two colours."""
AT_NIGHT = 0.35
"""Share of white that is mixed in on a dark page."""
VARIABLE = re.compile(r"var\(--b(\d+)\)")


@cache
def _own() -> tuple[str, ...]:
    """The style sheet's colours in light mode."""
    style = STYLE_SHEET.read_text()
    return tuple(re.findall(r"--b\d+: (#[0-9a-f]+)", style[: style.index("}")]))


@cache
def palette(count: int) -> tuple[str, ...]:
    """``count`` colours: the style sheet's, then new ones, each farthest from all earlier ones."""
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


# --- Figures and their files

WIDTH, HEIGHT = 3.3, 2.2
"""The size of a figure without its legend, in inches. It is as wide as a paper's column."""
INK, GREY, GRID = "#1b1f27", "#667086", "#e4e6eb"
"""The colours of text, of marks that belong to no row, and of the grid."""
PRINT_STYLE = STYLE | {
    "font.size": 7.5,
    "pdf.fonttype": 42,  # TrueType, since publishers refuse Type 3 fonts
    "text.parse_math": False,
    "axes.axisbelow": True,
    "axes.labelpad": 3,
    "lines.linewidth": 1.2,
    "lines.markersize": 3.8,
    "legend.frameon": False,
    "legend.fontsize": 7,
    **dict.fromkeys(("text.color", "axes.labelcolor", "xtick.color", "ytick.color"), INK),
    **dict.fromkeys(("axes.edgecolor", "grid.color"), GRID),
}
LEGEND_LETTERS = 60
"""About how many letters of a legend fit the width of a figure."""
MARKERS = "os^Dv<P>X"
DASHES = ("-", (0, (4, 1.5)), (0, (1, 1.2)), (0, (4, 1.2, 1, 1.2)))
Look = dict[str, Any]
"""The colour, marker and dashes of a series, as arguments of ``axes.plot``."""


@dataclass(frozen=True, kw_only=True)
class Plot:
    """A figure as SVG and as PDF, with its file name and title."""

    name: str
    """The name of its files."""
    title: str
    svg: str
    marks: str = ""
    """What its symbols mean, for the legend of its SVG file: ``dot: a run; line: the law``."""
    pdf: bytes = b""
    players: str = ""
    """For a figure of videos, the HTML that plays them on the page in place of the SVG."""
    caption: str = ""
    """For such a figure, what it shows and how its clips were chosen."""

    def __post_init__(self) -> None:
        caption = "; ".join(filter(None, (self.title, self.marks)))
        if not self.players:  # these are added to a finished plot, which has its caption
            object.__setattr__(self, "svg", captioned(self.svg, caption))


@contextmanager
def drawing(name: str, *, x: str, y: str = "", height: float = HEIGHT) -> Iterator[Any]:
    """Empty axes with these labels. Draw on them, and call :func:`finished`, within the block."""
    with mpl.rc_context(PRINT_STYLE | {"svg.hashsalt": name}), warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Glyph .* missing")  # a browser has further fonts
        axes = Figure(figsize=(WIDTH, height), layout="constrained").add_subplot()
        axes.set_xlabel(textwrap.fill(capitalised(x), 44))
        axes.set_ylabel(textwrap.fill(capitalised(y), 32))
        yield axes


def finished(axes: Any, name: str, *, title: str, marks: str = "") -> Plot:
    """Render the figure of ``axes``. Its SVG takes the page's colours, also in dark mode."""
    figure, pdf = axes.figure, io.BytesIO()
    figure.savefig(pdf, format="pdf", metadata={"CreationDate": None, "Creator": None})
    figure.set_layout_engine(None)  # the layout is done, and repeating it is slow
    inks = {INK: "ink", GREY: "muted", GRID: "line"}
    inks |= {colour: f"b{number}" for number, colour in enumerate(palette(COLOURS))}
    svg = re.sub(
        r"(?:(?<=fill: )|(?<=stroke: ))#[0-9a-f]{6}",
        lambda found: f"var(--{inks[found[0]]})" if found[0] in inks else found[0],
        svg_of(figure, name),
    )
    return Plot(name=name, title=capitalised(title), svg=svg, marks=marks, pdf=pdf.getvalue())


def write_plot_files(plots: Iterable[Plot], folder: Path) -> None:
    """Write figures to ``folder/plots``, each as SVG and as PDF."""
    for plot in plots:
        write_text(folder / "plots" / f"{plot.name}.svg", plot_file(plot.svg))
        write_bytes(folder / "plots" / f"{plot.name}.pdf", plot.pdf)


# --- Marks and axes


def look_of(number: int) -> Look:
    """The look of the series that has this colour."""
    return {
        "color": palette(COLOURS)[number % COLOURS],
        "marker": MARKERS[number % len(MARKERS)],
        "linestyle": DASHES[number % len(DASHES)],
    }


def means_with_band(
    axes: Any, places: Sequence[float], values: Sequence[Sequence[float]], look: Look
) -> None:
    """Draw the mean of the seeds' ``values`` at each place, and its 95% interval as a band."""
    found = [mean_with_interval(np.array(seeds)) for seeds in values]
    band(axes, places, [ends or (mean, mean) for mean, ends in found], look)
    axes.plot(places, [mean for mean, _ in found], markevery=1 + len(places) // 12, **look)


def band(axes: Any, places: Sequence[float], ends: Sequence[Sequence[float]], look: Look) -> None:
    """Shade the range between the two ``ends`` at each place."""
    low, high = zip(*ends, strict=True)
    axes.fill_between(places, low, high, color=look["color"], alpha=0.16, linewidth=0)


def legend(axes: Any, series: Sequence[tuple[str, Look]]) -> None:
    """Name the series above the axes, where they hide no data. The figure grows to hold them."""
    if not series:
        return
    names = [shortened(name) for name, _ in series]
    letters = np.array([len(name) + 8 for name in names])  # with the symbol before each name
    widths = {n: sum(map(max, np.array_split(letters, n))) for n in range(1, len(names) + 1)}
    columns = max((n for n, width in widths.items() if width <= LEGEND_LETTERS), default=1)
    handles = [Line2D([], [], **look) for _, look in series]
    figure = axes.figure
    figure.set_figheight(figure.get_figheight() + 0.05 + 0.15 * -(-len(names) // columns))
    figure.legend(handles, names, loc="outside upper center", ncols=columns, columnspacing=1.0)


def value_axis(axes: Any, values: Sequence[float], *, log: bool | None = None) -> None:
    """Fit the vertical axis to the range of ``values``, so that wide bands do not squeeze them.

    By default it is logarithmic if they span more than a factor of four. With ``log`` it is so
    whenever they are positive, and with ``log=False`` never.
    """
    low, high = min(values), max(values)
    is_wide = log is not False and 0 < 4 * low < high
    if is_wide or (log and low > 0):
        axes.set_yscale("log")
        margin = max(high / low, 1.01) ** 0.08
        axes.set_ylim(low / margin, high * margin)
    elif high > low:
        axes.set_ylim(low - 0.08 * (high - low), high + 0.08 * (high - low))
    subs = (1.0,) if high > 200 * low else (1.0, 2.0, 5.0) if high > 10 * low else (1, 2, 3, 5, 7)
    axes.yaxis.set_major_locator(ticker.LogLocator(subs=subs) if is_wide else ticker.MaxNLocator(5))
    axes.yaxis.set_minor_locator(ticker.NullLocator())
    axes.yaxis.set_major_formatter(ticker.FuncFormatter(tick_label))


def linear_axis(axes: Any, *, ticks: int = 5) -> None:
    """Give the horizontal axis a few ticks that are written out."""
    axes.xaxis.set_major_locator(ticker.MaxNLocator(ticks))
    axes.xaxis.set_major_formatter(ticker.FuncFormatter(tick_label))


def size_axis(axes: Any, sizes: Iterable[float]) -> None:
    """Make the horizontal axis logarithmic, with a tick at each size as far as there is room."""
    ordered = sorted(sizes, reverse=True)
    ticks, apart = ordered[:1], (ordered[0] / ordered[-1]) ** 0.095
    for size in ordered[1:]:
        if size * apart < ticks[-1]:
            ticks.append(size)
    axes.set_xscale("log")
    axes.set_xticks(ticks, [_thousands(size) for size in ticks])
    axes.xaxis.set_minor_locator(ticker.NullLocator())


def _thousands(size: float) -> str:
    for step, letter in ((1e9, "B"), (1e6, "M"), (1e4, "K")):
        if size >= step:
            return f"{size / (1e3 if letter == 'K' else step):.3g}{letter}"
    return f"{size:,.0f}" if size >= 100 else f"{size:.3g}"


def axis_label(measure: Measure) -> str:
    """A measure's label with its unit."""
    return f"{measure.label} ({measure.unit})" if measure.unit else measure.label


def shortened(name: str) -> str:
    """A row's name on one line that fits a legend."""
    name = " ".join(name.splitlines())
    return name if len(name) <= 40 else f"{name[:39]}…"
