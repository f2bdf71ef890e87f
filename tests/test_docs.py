"""Every file and folder of the project that README and docs name is there."""

import ast
import re
import tomllib
from pathlib import Path
from typing import Any

import pytest

ROOT = Path(__file__).parents[1]
PAGES = ("README.md", "CONTRIBUTING.md", *(f"docs/{p.name}" for p in (ROOT / "docs").glob("*.md")))
ROOMS = "arch|configs|docs|launchers|pvvae|stages|tests|tools"
NAMED = re.compile(rf"`((?:{ROOMS})/[\w./-]*|[\w./-]+\.(?:md|py|sbatch|sh))`")
BASES = (Path(), Path("docs"), Path("pvvae"))
"""What a path may be relative to, apart from the folder of the file named before it."""
ELSEWHERE = {"arch/unet.py", "configs/tiny/unet/backbone.yaml", "stages/NAME.py", "table.md"}
ELSEWHERE |= {"change.py", "renoise.py", "blocks.py", "patches.py", "mine.yaml"}
"""Files of the reader's own, and of a run."""


def _missing(text: str) -> list[str]:
    """Paths in ``text`` that name nothing; a bare name lies beside what its line names before."""
    found = []
    for line in text.splitlines():
        beside = Path()
        for path in NAMED.findall(line):
            places = [base / path for base in (*BASES, beside) if (ROOT / base / path).exists()]
            if places and "/" in path:
                beside = places[0] if path.endswith("/") else places[0].parent
            elif not places and path not in ELSEWHERE:
                found.append(path)
    return found


@pytest.mark.parametrize("page", PAGES)
def test_what_a_page_names_is_there(page: str) -> None:
    assert _missing((ROOT / page).read_text()) == []


ALL = sorted(str(path.relative_to(ROOT)) for path in (ROOT / "docs").rglob("*.md"))
ALL += ["configs/README.md", "CHANGELOG.md"]
LINK = re.compile(r"\]\((?!https?:|#)([^)\s#]+)")


@pytest.mark.parametrize("page", sorted({*PAGES, *ALL}))
def test_no_link_and_no_picture_of_a_page_is_dead(page: str) -> None:
    beside = (ROOT / page).parent
    links = LINK.findall((ROOT / page).read_text())
    assert [link for link in links if not (beside / link).exists()] == []


ANCHOR = re.compile(r"\]\((?!https?:)([^)\s#]*)#([^)\s]+)\)")


def _anchors(page: Path) -> set[str]:
    """What links may name of a page: its headings, as GitHub and the site write them."""
    text = re.sub(r"```.*?```", "", page.read_text(), flags=re.DOTALL)
    heads = re.findall(r"^#+ (.+)$", text, re.MULTILINE)
    return {re.sub(r"[^\w\s-]", "", head).strip().lower().replace(" ", "-") for head in heads}


@pytest.mark.parametrize("page", sorted({*PAGES, *ALL}))
def test_every_part_of_a_page_that_a_link_names_is_there(page: str) -> None:
    path = ROOT / page
    links = ANCHOR.findall(path.read_text())
    assert [(p, a) for p, a in links if a not in _anchors(path.parent / p if p else path)] == []


def test_the_readme_is_short_and_shows_pictures_that_load_soon() -> None:
    text = (ROOT / "README.md").read_text()
    pictures = {ROOT / path for path in re.findall(r"!\[[^\]]+\]\(([^)]+)\)", text)}
    assert len(text.splitlines()) <= 150
    assert sum(path.stat().st_size for path in pictures) <= 2_000_000


def test_the_hand_written_manual_has_at_most_36000_words() -> None:
    pages = [path for path in (ROOT / "docs").glob("*.md") if path.name != "reference.md"]
    assert sum(len(path.read_text().split()) for path in pages) <= 36_000


POINTER = re.compile(r"\bdocs/([\w/-]+\.md)(?:#([\w-]+))?")


@pytest.mark.parametrize("folder", ["arch", "configs", "launchers", "pvvae", "stages", "tools"])
def test_every_page_that_a_message_or_a_comment_points_to_is_there(folder: str) -> None:
    files = (
        p for p in (ROOT / folder).rglob("*") if p.suffix in {".py", ".yaml", ".md", ".sbatch"}
    )
    for page, anchor in {one for path in files for one in POINTER.findall(path.read_text())}:
        assert anchor in {"", *_anchors(ROOT / "docs" / page)}, f"{page}#{anchor}"


def test_every_page_is_in_the_navigation_of_the_site() -> None:
    there = {path.name for path in (ROOT / "docs").glob("*.md")}
    site = tomllib.loads((ROOT / "zensical.toml").read_text())
    assert sorted(_pages(site["project"]["nav"])) == sorted(there)


def _pages(nav: list[dict[str, Any]]) -> list[str]:
    """Pages of a navigation, in the order of it."""
    found = []
    for entry in nav:
        for value in entry.values():
            found += [value] if isinstance(value, str) else _pages(value)
    return found


QUOTED = re.findall(
    r"^### `+(.+?)`+$", (ROOT / "docs/troubleshooting.md").read_text(), re.MULTILINE
)
OF_OTHERS = {"CUDA out of memory", "pvvae: command not found"}
"""Lines that PyTorch and the shell print."""
LITERAL = 20
"""Letters that a message must have of its own to be told from others."""


def _messages() -> list[re.Pattern[str]]:
    """Every text of the sources with values in it, as what it may look like when it is printed."""
    found = []
    for package in ("arch", "launchers", "pvvae", "stages"):
        for path in (ROOT / package).rglob("*.py"):
            for node in ast.walk(ast.parse(path.read_text())):
                if isinstance(node, ast.JoinedStr):
                    parts = [p.value if isinstance(p, ast.Constant) else None for p in node.values]
                    if sum(len(str(part)) for part in parts if part is not None) >= LITERAL:
                        written = (".*" if p is None else re.escape(str(p)) for p in parts)
                        found.append(re.compile("".join(written)))
    return found


def test_every_line_of_troubleshooting_is_still_printed() -> None:
    messages = _messages()
    assert QUOTED
    gone = [q for q in QUOTED if not any(message.search(q) for message in messages)]
    assert set(gone) == OF_OTHERS


def test_a_name_that_leads_nowhere_is_found() -> None:
    text = "| a | `pvvae/engine/in_order.py` |\n| b | `pvvae/run/folder.py`, `run.py`, `gone.py` |"
    assert _missing(text) == ["pvvae/engine/in_order.py", "gone.py"]
