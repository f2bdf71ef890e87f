"""SVG plots in the page's colours, and as files of their own."""

import io
import re
import textwrap
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from html import escape, unescape
from pathlib import Path
from typing import Any

from matplotlib import rc_context, ticker
from matplotlib.backends.backend_svg import FigureCanvasSVG
from matplotlib.figure import Figure

STYLE_SHEET = Path(__file__).with_name("page.css")
INK, LINE, AMBER = "#010203", "#010204", "#010205"
"""Stand-ins that the page replaces by its own colours, so that dark mode reaches the plots."""
STYLE = {
    "svg.fonttype": "none",  # text stays text, in the page's font
    "font.size": 8.5,
    "axes.edgecolor": LINE,
    "axes.linewidth": 0.8,
    "axes.grid": True,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.spines.left": False,
    "grid.color": LINE,
    "grid.linewidth": 0.6,
    "xtick.color": INK,
    "ytick.color": INK,
    "xtick.major.size": 0,
    "ytick.major.size": 0,
    "figure.facecolor": "none",
    "axes.facecolor": "none",
    "savefig.facecolor": "none",
}
MARKS = {
    "line": '<path d="M0 0h12"/>',
    "dashed": '<path d="M0 0h12" stroke-dasharray="3 2"/>',
    "dotted": '<path d="M0 0h12" stroke-dasharray="1 2"/>',
    "dot": '<circle cx="6" r="1.6"/>',
    "ring": '<circle cx="6" r="3" fill="none"/>',
    "cross": '<path d="M4 -2l4 4m0 -4l-4 4"/>',
    "bar": '<path d="M6 -4v8"/>',
    "band": '<path d="M0 0h12" stroke-width="6" opacity=".3"/>',
}
"""The symbols of a legend."""
ROW, LETTER = 11, 4.8
"""The height of a legend's row and the width of a letter in a wide font, in points."""


@contextmanager
def small_plot(name: str, *, height: float = 2.2) -> Iterator[Any]:
    """The axes of a plot in the page's style. Give their figure to :func:`svg_of` in the block."""
    with rc_context(STYLE | {"svg.hashsalt": name}):
        yield Figure(figsize=(3.6, height), layout="constrained").add_subplot()


def svg_of(figure: Figure, name: str) -> str:
    """Render a figure as inline SVG; call within ``rc_context(STYLE | {"svg.hashsalt": name})``."""
    file = io.StringIO()
    figure.set_canvas(FigureCanvasSVG(figure))
    figure.savefig(file, format="svg", metadata={"Date": None, "Creator": None})
    return _for_page(file.getvalue(), name)


def captioned(svg: str, caption: str) -> str:
    """Attach a caption for the plot's stand-alone file, such as ``Loss; line: training``."""
    return svg.replace("</svg>", f"<desc>{escape(caption)}</desc></svg>")


def _with_legend(svg: str, names: Sequence[tuple[str, str]]) -> str:
    """Draw the captions and the names above the plot, where they hide no data."""
    box = re.search(r'viewBox="0 0 (\S+) (\S+)"', svg)
    assert box is not None  # matplotlib writes it
    width, titles = float(box[1]), []
    entries = [("line", name, colour) for name, colour in names]
    for part in unescape("; ".join(re.findall("<desc>(.*?)</desc>", svg, re.S))).split("; "):
        mark, _, words = part.partition(": ")
        if mark in MARKS:
            entries.append((mark, words, ""))
        else:
            titles.append(part)
    head, x, y = "", width, 0
    for line in textwrap.wrap("; ".join(titles), int(width / LETTER)):
        y += ROW
        head += f'<text x="4" y="{y}" font-size="8.5" fill="var(--ink)">{escape(line)}</text>'
    for mark, words, colour in entries:
        room, ink = 20 + LETTER * len(words), colour or "var(--muted)"
        if x + room > width:
            x, y = 4, y + ROW
        text = f'<tspan fill="{colour}">{escape(words)}</tspan>' if colour else escape(words)
        head += (
            f'<g transform="translate({x:g} {y - 3})" fill="{ink}"><g stroke="{ink}">{MARKS[mark]}'
            f'</g><text x="15" y="3" font-size="8">{text}</text></g>'
        )
        x += room
    svg = svg.replace(box[0], f'viewBox="0 {-y - 6} {box[1]} {float(box[2]) + y + 6:g}"', 1)
    return svg.replace("</svg>", f'<g transform="translate(0 {-y - 6})">{head}</g></svg>')


def stand_alone(svg: str, *, names: Sequence[tuple[str, str]] = ()) -> str:
    """Turn a page's plot into a file of its own, with light-mode colours and a legend.

    ``names`` are the name and the colour of each run that the plot itself does not name.
    """
    svg = _with_legend(svg, names)
    style = STYLE_SHEET.read_text()
    day = style[: style.index("}")]
    colours = dict(re.findall(r"--([\w-]+): (#[0-9a-f]+)", day))
    svg = re.sub(r"var\(--([\w-]+)\)", lambda match: colours[match[1]], svg)
    spaces = 'xmlns="http://www.w3.org/2000/svg" xmlns:xlink="http://www.w3.org/1999/xlink"'
    ground = f'style="background: {colours["card"]}; font-family: sans-serif"'
    return svg.replace("<svg", f"<svg {spaces} {ground}", 1) + "\n"


def scale(axes: Any, values: Sequence[float], *, log: bool) -> None:
    """Set the y axis's ticks; with ``log``, make it logarithmic if the values vary over 4-fold."""
    positive = [value for value in values if value > 0]
    if log and len(positive) == len(values) and max(values) > 4 * min(values):
        axes.set_yscale("log")
        wide = max(values) > 60 * min(values)
        axes.yaxis.set_major_locator(ticker.LogLocator(subs=(1.0,) if wide else (1.0, 2.0, 5.0)))
        axes.yaxis.set_minor_locator(ticker.NullLocator())
    else:
        axes.yaxis.set_major_locator(ticker.MaxNLocator(5))
    axes.yaxis.set_major_formatter(ticker.FuncFormatter(tick_label))


def tick_label(value: float, _position: int | None = None) -> str:
    """A number at an axis; tens of thousands read 50K, not 5e+04."""
    return f"{value / 1e3:.4g}K" if 1e4 <= abs(value) < 1e7 else f"{value:z.4g}"


def stand_in(colour: int) -> str:
    """A placeholder colour, which ``svg_of`` replaces by the page's colour with this index."""
    return f"#0102{colour + 16:02x}"


def _for_page(svg: str, name: str) -> str:
    """Strip an SVG's header and fixed size, and replace placeholder colours by CSS variables."""
    svg = svg[svg.index("<svg") :].strip()
    svg = re.sub(r'(<svg[^>]*?) (?:width|height)="[^"]*"', r"\1", svg)
    svg = re.sub(r'(<svg[^>]*?) (?:width|height)="[^"]*"', r"\1", svg)
    svg = re.sub(r' xmlns(?::xlink)?="[^"]*"', "", svg)
    svg = re.sub(r"<metadata>.*?</metadata>", "", svg, flags=re.S)
    svg = re.sub(r"font: ([\d.]+)px [^;\"]*", r"font-size: \1px", svg)
    svg = re.sub(r' id="(?:figure|axes|patch|line2d|text|matplotlib|xtick|ytick)[^"]*"', "", svg)
    svg = svg.replace(INK, "var(--muted)").replace(LINE, "var(--line)")
    svg = svg.replace(AMBER, "var(--predicted)")
    svg = re.sub(r"#0102([1-9a-f][0-9a-f])", lambda m: f"var(--b{int(m[1], 16) - 16})", svg)
    return svg.replace("<svg", f'<svg role="img" aria-label="{name}"', 1)
