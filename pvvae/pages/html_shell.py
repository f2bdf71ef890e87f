"""The frame of every HTML page: one file without external resources."""

from collections.abc import Sequence
from dataclasses import dataclass
from html import escape
from pathlib import Path

from pvvae.errors import without_passwords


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
