"""``pvvae report``: its page stands beside the quickstart's."""

import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from launchers import cli
from pvvae import config as codec
from pvvae.lab.demo import page
from pvvae.pretrained import box as box_module
from tests.pvvae.lab.demo.trained_on import trained_on
from tests.support.small_box import small_box
from tests.support.tiny import CONFIGS

PAGES = [
    shlex.split("report runs/quickstart --out report/quickstart/runs"),
    shlex.split("demo --after runs/quickstart --out report/quickstart --no-open --overwrite"),
]
"""The commands that write the pages of networks that were trained on from the box."""


def _written(_: object, path: Path, *, more: str | None, **fewer: Any) -> Iterator[str]:
    """A page of the demonstration without clips, which take half a minute."""
    path.write_text(f"demonstration, more in {more}")
    yield "Reconstructions"


@pytest.mark.parametrize("first", ["quickstart", "report"])
def test_own_videos_and_the_quickstart_have_a_page_each_in_either_order(
    first: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(box_module, "SHIPPED", small_box(tmp_path / "box"))
    monkeypatch.setattr(page, "demonstrate", _written)
    trained_on(tmp_path / "box", Path("runs/quickstart"))
    orders = {"quickstart": [*PAGES, ["report"]], "report": [["report"], *PAGES]}
    for words in orders[first]:
        assert cli.main(words) == 0, capsys.readouterr().err
    demonstration = Path("report/quickstart/index.html").read_text()
    assert demonstration == "demonstration, more in runs/index.html"
    for name in ("report", "report/quickstart/runs"):
        assert "<h2>Runs</h2>" in Path(name, "index.html").read_text()


@pytest.mark.parametrize("order", [(0, 1), (1, 0)])
def test_the_quickstart_and_the_demo_replace_each_others_page(order, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(box_module, "SHIPPED", small_box(tmp_path / "box"))
    monkeypatch.setattr(page, "demonstrate", _written)
    for name in ("quickstart", "lapped_quickstart"):
        trained_on(tmp_path / "box", Path("runs", name))
    lapped = codec.read_yaml(CONFIGS / "lapped/quickstart/pipeline.yaml")["commands"][-1]
    commands = [(PAGES[-1], "demonstration"), (shlex.split(lapped)[1:], "<h2>Runs</h2>")]
    for words, shown in (commands[i] for i in order):
        assert cli.main(words) == 0
        assert shown in Path("report/quickstart/index.html").read_text()
