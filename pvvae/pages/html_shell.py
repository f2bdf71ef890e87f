"""The frame of every HTML page: one file without external resources."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from html import escape
from pathlib import Path

from pvvae.errors import without_passwords
from pvvae.files import write_text

PAGE = "index.html"


@dataclass(frozen=True, kw_only=True)
class Section:
    """A section of a page, which also gets a link in the navigation bar."""

    key: str
    head: str
    body: str
    """HTML."""
    lead: str = ""
    """A sentence below the head."""


def shell(
    sections: Sequence[Section],
    *,
    title: str,
    heading: str,
    header: str = "",
    over: str = "",
    controls: str = "",
) -> str:
    """The whole page; sections without a body are left out.

    Args:
        sections: from top to bottom.
        title: the title of the browser's window.
        heading: the page's main heading.
        header: HTML below the heading.
        over: a line of small text above the heading.
        controls: HTML at the page's foot; the page then has the player's style and script.
    """
    files = Path(__file__).parent
    style, script = (files / "page.css").read_text(), ""
    if controls:
        style += (files / "player.css").read_text()
        script = f"<script>\n{(files / 'player.js').read_text()}</script>\n"
    shown = [section for section in sections if section.body]
    links = "".join(f'<a href="#{section.key}">{escape(section.head)}</a>' for section in shown)
    main = "\n".join(_section(section) for section in shown)
    small = f"<small>{escape(over)}</small>" if over else ""
    return without_passwords(
        f'<!DOCTYPE html>\n<html lang="en">\n<head>\n<meta charset="utf-8">\n'
        f'<meta name="viewport" content="width=device-width, initial-scale=1">\n'
        f"<title>PV-VAE: {escape(title)}</title>\n<style>\n{style}</style>\n</head>\n<body>\n"
        f"<nav><div><b>PV-VAE</b>{links}</div></nav>\n<main>\n<header>"
        f"<h1>{small}{escape(heading)}</h1>{header}</header>\n"
        f"{main}\n{controls}</main>\n{script}</body>\n</html>\n"
    )


def _section(section: Section) -> str:
    under = f'<p class="under">{escape(section.lead)}</p>' if section.lead else ""
    head = f"<h2>{escape(section.head)}</h2>"
    return f'<section id="{section.key}">{head}{under}{section.body}</section>'


def write_index(out: Path, sections: Sequence[Section], *, lead: str, **titles: str) -> Path:
    """Write the page of a folder, with the HTML ``lead`` below the ``titles`` of :func:`shell`."""
    write_text(out / PAGE, shell(sections, header=f'<div class="lead">{lead}</div>', **titles))
    return out / PAGE


def wide_table(head: str, rows: Iterable[str], *, look: str = "") -> str:
    """A table that scrolls sideways, from the cells of its head and its rows."""
    classes = look and f' class="{look}"'
    return (
        f'<div class="wide"><table{classes}><thead><tr>{head}</tr></thead>'
        f"<tbody>{''.join(rows)}</tbody></table></div>"
    )


def tags(tag: str, contents: Iterable[str]) -> str:
    """One element for each piece of HTML."""
    return "".join(f"<{tag}>{content}</{tag}>" for content in contents)


def plot_grid(plots: Iterable[tuple[str, str]], names: Iterable[str], look: str = "thirds") -> str:
    """Plots with their titles, below a legend of the names that the colours stand for."""
    legend = "".join(f'<span class="b{i % 6}">{escape(one)}</span>' for i, one in enumerate(names))
    figures = "".join(
        f'<figure class="plot"><figcaption>{escape(title)}</figcaption>{svg}</figure>'
        for title, svg in plots
    )
    return f'<p class="legend">{legend}</p><div class="grid {look}">{figures}</div>'
