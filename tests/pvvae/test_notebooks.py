"""A network of a notebook's cells trains, can be edited, and opens without the notebook."""

import importlib
import itertools
import linecache
import re
import sys
from pathlib import Path
from types import ModuleType

import pytest

from arch import registry
from arch.interface import BackboneConfig
from pvvae import notebooks, runs
from pvvae.errors import ConfigError
from pvvae.pretrained.runs import load_vae
from tests.stages.short import overrides
from tests.support.processes import ROOT


def first_block(page: str, heading: str) -> str:
    text = (ROOT / "docs" / page).read_text().partition(heading)[2]
    return re.findall(r"```python\n(.*?)```", text, re.DOTALL)[0]


NETWORK = first_block("api.md", "## Add a network")
TRAINING = first_block("debugging.md", "## Train from a notebook")


@pytest.fixture
def cell(tmp_path, monkeypatch):
    """Runs code as IPython runs a cell, and returns the notebook's variables."""
    main, numbers = ModuleType("__main__"), itertools.count()
    main._ih = [""]

    def run(source):
        name = f"<cell {next(numbers)}>"
        main._ih.append(source)
        lines = source.splitlines(keepends=True)
        monkeypatch.setitem(linecache.cache, name, (len(source), None, lines, name))
        exec(compile(source, name, "exec"), vars(main))
        return vars(main)

    registry.discover()
    monkeypatch.setattr(registry, "_members", {family: {} for family in registry._members})
    monkeypatch.setitem(sys.modules, "__main__", main)
    monkeypatch.chdir(tmp_path)
    return run


def test_the_manuals_cells_train_and_an_edit_is_never_mistaken_for_the_run(cell, shards):
    short = overrides("predictive", shards, Path("runs"), backbone="unet")
    short += ["steps=2", "discriminator=null", "objective.weight_lpips=0", "data.held_out=null"]
    training = TRAINING.replace('"optimizer.lr=1e-3"', f"*{short}")
    cell(NETWORK)
    run = cell(training)["run"]
    assert runs.load(run).select("state", "step").rows() == [("finished", 2)]
    cell(NETWORK.replace("SiLU", "GELU"))
    with pytest.raises(ConfigError, match=r"since it began, .*cells\.py.*rerun=True"):
        cell(training)
    assert type(load_vae(run).backbone.encoder[1]).__name__ == "SiLU"
    cell(training.replace("init=None", "init=None, rerun=True"))
    assert type(load_vae(run).backbone.encoder[1]).__name__ == "GELU"
    assert Path("runs/.replaced/first-1/finished.json").is_file()


def test_a_mistake_in_the_config_is_an_exception(cell):
    with pytest.raises(ConfigError, match="stepz"):
        runs.train("configs/tiny/cnn/predictive.yaml", "stepz=1", run="runs/a")


def test_a_reloaded_module_replaces_its_network_but_another_may_not(cell, monkeypatch, tmp_path):
    monkeypatch.syspath_prepend(tmp_path)
    Path("reloaded.py").write_text(NETWORK)
    module = importlib.import_module("reloaded")
    monkeypatch.setitem(sys.modules, "reloaded", sys.modules.pop("reloaded"))
    Path("reloaded.py").write_text(NETWORK.replace("UNetConfig", "RenamedConfig"))
    assert importlib.reload(module).RenamedConfig is registry.lookup(BackboneConfig, "unet")
    plain = {"backbone": {"name": "unet"}}
    assert notebooks._plugins_for(plain, Path("run")) == [str(tmp_path / "reloaded.py")]
    with pytest.raises(ValueError, match="already in"):
        cell(NETWORK)
    Path("reloaded.py").write_text(NETWORK + NETWORK.replace("UNetConfig", "Second"))
    with pytest.raises(ValueError, match="already in"):
        importlib.reload(module)


def module_of(cell, *sources):
    for source in sources:
        names = cell(source)
    made = {}
    exec(notebooks._Cells().source_of([names["Net"]]), made)
    return made


def test_a_network_takes_along_what_it_needs_as_it_is_now(cell):
    made = module_of(
        cell,
        "import os.path, torch\nfrom math import *\nfrom functools import partial, reduce",
        "def gain(): return 1\nunrelated = open(os.devnull).close()",
        "for width in (1, 2, 3): pass",
        "KERNEL = torch.ones(2)\nKERNEL /= 4\nKERNEL.add_(1)",
        "def gain(): return floor(10.5)\nscaled = partial(torch.mul, other=gain())",
        "class Base:\n    def value(self): return 0",
        "class Net(Base): pass",
        "Net.value = lambda self: scaled(KERNEL).sum() * width",
    )
    assert made["Net"]().value() == 2 * 1.25 * 10 * 3
    assert not made.keys() & {"unrelated", "reduce", "os"}


def test_a_cell_that_failed_changes_nothing(cell):
    cell("class Net:\n    def value(self): return 1")
    with pytest.raises(ZeroDivisionError):
        cell("1 / 0\nclass Net:\n    def value(self): return 2")
    assert module_of(cell, "")["Net"]().value() == 1


def test_a_value_from_a_loop_is_refused(cell):
    with pytest.raises(ConfigError, match=r"^kind: the network needs it"):
        module_of(cell, "for kind in (object(),): pass", "class Net:\n    value = kind")
