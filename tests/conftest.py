"""What many tests share: a little real data, and a process group of one."""

import atexit
import gc
import os
import threading
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import torch

from pvvae import addresses, outages
from pvvae.run.processes import follow_lifeline
from tests.support.processes import ROOT, collect_garbage_seldom, forget_power_loss
from tests.support.tiers import Durations, unit_of
from tests.support.toy_clips import pack_toy_clips
from tests.support.web_server import Server

DURATIONS = Durations()

follow_lifeline()  # `pvvae doctor` runs some of these tests, and they end when it is killed
forget_power_loss()
collect_garbage_seldom()
os.environ["PVVAE_OFFLINE"] = "1"  # no test, and no process that one starts, downloads weights
os.environ["PVVAE_TRUSTED_CODE"] = str(ROOT / "tests")  # runs that are made up name these plugins
# The tests' hubs are local, and the hub's client fails on the very long timeouts of some sites.
os.environ.pop("HF_HUB_ETAG_TIMEOUT", None)


@pytest.fixture(scope="session")
def shards(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Folder with train/ and held_out/: moving patterns of 48 x 48, 17 frames, two classes."""
    return pack_toy_clips(tmp_path_factory.mktemp("toy"))


@pytest.fixture
def server(shards: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[Server]:
    """Gives the clips of ``shards / "train"`` to clients that wait half a second at most."""
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))
    monkeypatch.setattr(addresses, "PAUSES", (0.0,) * 9)
    monkeypatch.setattr(outages, "PAUSES", (0.0,))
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


@pytest.fixture(scope="module", autouse=True)
def _torchs_own_linear() -> Iterator[None]:
    """ZeRO 3 replaces ``F.linear`` for the whole process with one that rounds differently.

    Later files would then no longer repeat the bits of a pipeline that was trained before it.
    """
    linear = torch.nn.functional.linear
    yield
    torch.nn.functional.linear = linear


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--tier", choices=("quick", "slow", "slow-core"), help="see tests/support/tiers.py"
    )
    parser.addoption("--store-durations", action="store_true", help="update tests/durations.json")


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("store_durations") and not hasattr(config, "workerinput"):
        config.pluginmanager.register(DURATIONS)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Files of the other tier are not even imported."""
    tier = config.getoption("tier")
    if tier is None or not collection_path.match("test_*.py"):
        return None
    return not DURATIONS.is_in(tier, str(collection_path.relative_to(ROOT))) or None


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run long files first, or one worker would compute while the others have nothing left.

    The tests of ``make matrix`` have no stored durations, so their time limits order them.
    """
    allowed: Counter[Path] = Counter()
    for item in items:
        if item.get_closest_marker("matrix") and (limit := item.get_closest_marker("timeout")):
            allowed[item.path] = max(allowed[item.path], limit.args[0])

    def order(item: pytest.Item) -> tuple[float, float, str]:
        file = item.nodeid.partition("::")[0]
        return -allowed[item.path], -DURATIONS.seconds(file), file

    items.sort(key=order)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> Any:
    """Under --dist loadfile, one worker takes all files that share a trained pipeline."""
    if config.getvalue("dist") != "loadfile":
        return None
    from xdist.scheduler import LoadFileScheduling

    config.option.loadscopereorder = False  # our order stays

    class Together(LoadFileScheduling):  # type: ignore[misc]
        def _split_scope(self, nodeid: str) -> str:
            return unit_of(super()._split_scope(nodeid))

    return Together(config, log)


def pytest_collection_finish() -> None:
    """What was imported stays: DeepSpeed collects garbage often, and need not look at it again."""
    gc.collect()
    gc.freeze()
    atexit.register(gc.unfreeze)  # or Triton reports its frozen objects as leaked
