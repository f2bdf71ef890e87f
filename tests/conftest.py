"""What many tests share: a little real data, and a process group of one."""

import gc
import os
import re
import threading
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import torch

from pvvae import addresses
from pvvae.run.processes import follow_lifeline
from tests.processes import ROOT, forget_power_loss
from tests.toy_clips import pack_toy_clips
from tests.web_server import Server

LONGEST = ("stages", "launchers", "arch")
"""Folders whose tests run whole programs or compile networks."""
SLOW = {ROOT / line for line in (ROOT / "tests/slow.txt").read_text().splitlines()[1:]}

follow_lifeline()  # `pvvae doctor` runs some of these tests, and they end when it is killed
forget_power_loss()
os.environ["PVVAE_OFFLINE"] = "1"  # no test, and no process that one starts, downloads weights


@pytest.fixture(scope="session")
def shards(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Folder with train/ and held_out/: moving patterns of 48 x 48, 17 frames, two classes."""
    return pack_toy_clips(tmp_path_factory.mktemp("toy"))


@pytest.fixture
def server(shards: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[Server]:
    """Gives the clips of ``shards / "train"`` to clients that wait half a second at most."""
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))
    monkeypatch.setattr(addresses, "PAUSES", (0.0,) * 9)
    monkeypatch.setattr(addresses, "SECONDS", 0.5)
    with Server(shards / "train") as found:
        threading.Thread(target=found.serve_forever, daemon=True).start()
        yield found
        found.shutdown()


@pytest.fixture(scope="session")
def group() -> None:
    """This process is a group of its own, with one thread: results must not depend on cores."""
    from pvvae.engine import start

    torch.set_num_threads(1)
    start()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=("quick", "slow"), help="by tests/slow.txt; default: both")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Files of the other tier are not even imported."""
    tier = config.getoption("tier")
    if tier is None or not collection_path.match("test_*.py"):
        return None
    return (collection_path in SLOW) != (tier == "slow") or None


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Long files first, by the time that they are allowed, by place, then by number of tests.

    What begins last must be short, or one worker computes while the others have nothing left.
    """
    files = Counter(item.path for item in items)
    allowed: dict[Path, float] = {}
    for item in items:
        mark = item.get_closest_marker("timeout")
        allowed[item.path] = max(allowed.get(item.path, 0.0), mark.args[0] if mark else 0.0)

    def order(item: pytest.Item) -> tuple[float, int, int, str]:
        folder = item.path.relative_to(ROOT / "tests").parts[0]
        place = LONGEST.index(folder) if folder in LONGEST else len(LONGEST)
        return -allowed[item.path], place, -files[item.path], str(item.path)

    items.sort(key=order)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> Any:
    """Under --dist loadfile, all files that ask for ``whole`` are one: it is made once."""
    if config.getvalue("dist") != "loadfile":
        return None
    from xdist.scheduler import LoadFileScheduling

    config.option.loadscopereorder = False  # our order stays
    asking = re.compile(r"def \w+\([^)]*\bwhole\b")
    stages = sorted((ROOT / "tests/stages").glob("test_*.py"))
    whole = {f"tests/stages/{p.name}" for p in stages if asking.search(p.read_text())}

    class Together(LoadFileScheduling):  # type: ignore[misc]
        def _split_scope(self, nodeid: str) -> str:
            file = str(super()._split_scope(nodeid))
            return "whole" if file in whole else file

    return Together(config, log)


def pytest_collection_finish() -> None:
    """What was imported stays: DeepSpeed collects garbage often, and need not look at it again."""
    gc.collect()
    gc.freeze()
