"""Artefacts on a page: one sentence for each finding, above the crop or plot that shows it."""

from collections.abc import Mapping
from html import escape
from pathlib import Path
from typing import Any

import matplotlib as mpl
from matplotlib import ticker
from matplotlib.figure import Figure

from pvvae.files import write_text
from pvvae.pages.html_shell import Section, shell
from pvvae.pages.svg import INK, STYLE, stand_in, svg_of

LEAD = (
    "Sizes are in levels of 8-bit video, from 0 to 255, and frames are counted from 0. The figure "
    "in brackets is the same measure on the source."
)
RGB = ("#d64545", "#2f9e5f", "#3b78e0")


def artefact_cards(facts: Mapping[str, Any], *, name: str = "artefacts") -> str:
    """HTML of the entry ``artefacts`` of results.json; ``name`` must be unique on the page."""
    cards = "".join(
        f'<figure class="card finding"><p>{escape(finding["sentence"])}</p>'
        f"{_picture(finding['picture'], f'{name}-{number}')}</figure>"
        for number, finding in enumerate(facts["findings"])
    )
    lines = "".join(f"<p>{escape(facts[key])}</p>" for key in ("rare", "not_found") if facts[key])
    return (f'<div class="grid halves">{cards}</div>' if cards else "") + lines


def write_artefact_page(path: Path, facts: Mapping[str, Any], *, title: str) -> None:
    """Write a page that shows only these artefacts.

    Raises:
        ConfigError: if the file cannot be written.
    """
    body = artefact_cards(facts) or "<p>The video is too small and too short to be checked.</p>"
    section = Section(key="artefacts", head="Artefacts", lead=LEAD, body=body)
    write_text(path, shell([section], title=title, heading=title))


def _picture(picture: Mapping[str, Any], name: str) -> str:
    if "png" in picture:
        labels = (str(picture.get("reference", "source")), "reconstruction", picture["difference"])
        row = "".join(f"<span>{escape(label)}</span>" for label in labels)
        return (
            f'<img alt="enlarged crop" src="data:image/png;base64,{escape(picture["png"])}">'
            f'<figcaption class="row">{row}</figcaption>'
        )
    lines = picture["lines"]
    with mpl.rc_context(STYLE | {"svg.hashsalt": name}):  # type: ignore[arg-type]
        figure = Figure(figsize=(5.4, 1.9))
        figure.subplots_adjust(left=0.09, right=0.98, bottom=0.22, top=0.96)
        axes = figure.add_subplot()
        for line, colour in zip(lines, RGB if len(lines) == 3 else [stand_in(0)], strict=False):
            x = range(picture["first"], picture["first"] + len(line))
            axes.plot(x, line, color=colour, marker="o", markersize=2.5, linewidth=1.2)
        axes.xaxis.set_major_locator(ticker.MaxNLocator(integer=True, steps=[1, 2, 4, 8, 10]))
        axes.set_xlabel(picture["x"], color=INK, parse_math=False)
        svg = svg_of(figure, name)
    channels = ", for red, green and blue" if len(lines) == 3 else ""
    return f'<div class="plot">{svg}</div><figcaption>{escape(picture["y"])}{channels}</figcaption>'
