"""An edit of a source file gives other hashes to exactly the rows that use it."""

from pathlib import Path

import pytest

from arch import registry
from launchers.studies.code import StudyCode
from launchers.studies.request import read
from pvvae.files import write_json, write_text
from tests.support.edited_arch import edit_in_arch
from tests.support.tiny import CONFIGS


def addresses(asked):
    cells = asked.whole.cells
    return {cell.name: {task.address for task in cell.runs.values()} for cell in cells}


def changed(before, asked):
    return [name for name, now in addresses(asked).items() if now != before[name]]


@pytest.fixture
def blocks(plain, config, tmp_path):
    """A module that only one row's plugin imports."""
    write_text(tmp_path / "own/loss.py", "def loss():\n    import blocks")
    write_text(tmp_path / "own/blocks.py", "scale = 1")
    write_text(tmp_path / "own/vae.yaml", f"{{extends: {config}, plugins: [loss.py]}}")
    row = plain["factors"]["objective"]["+ predictive"]
    row["vae"] = {"config": str(tmp_path / "own/vae.yaml")}
    return tmp_path / "own/blocks.py"


def test_an_edit_of_a_plugins_module_changes_all_seeds_of_its_row(ask, blocks):
    before = addresses(ask())
    blocks.write_text("scale = 2")
    assert changed(before, ask()) == ["+ predictive, seed 0", "+ predictive, seed 1"]


LOSS = """
import importlib
from dataclasses import dataclass
from arch.registry import register
from pvvae.vae.plugins import LatentMask, MaskingConfig

@register(MaskingConfig, __package__.rpartition(".")[2])
@dataclass(frozen=True, kw_only=True)
class Mask(MaskingConfig):
    kind: str = "blocks"

    def draw(self, grid, draws):
        importlib.import_module(f".{self.kind}", __package__)
        return LatentMask()
"""


def test_of_two_packages_with_computed_imports_an_edit_changes_the_rows_of_one(
    ask, plain, tmp_path, monkeypatch
):
    registry.discover()
    monkeypatch.setattr(registry, "_members", {k: dict(v) for k, v in registry._members.items()})
    for name in ("first", "second"):
        for file, text in {"__init__": "from . import mask", "mask": LOSS, "blocks": ""}.items():
            write_text(tmp_path / name / f"{file}.py", text)
        plain["factors"]["objective"][name] = {"vae": {"objective.masking": {"name": name}}}
    plain |= {"plugins": ["first", "second"], "seeds": [0]}
    before = addresses(ask())
    (tmp_path / "second/blocks.py").write_text("scale = 2")
    assert changed(before, ask()) == ["second, seed 0"]


def test_a_study_of_release_0_9_keeps_its_hashes_until_the_next_edit(ask, blocks, monkeypatch):
    with monkeypatch.context() as former:
        former.setattr(StudyCode, "changes_among", lambda *_: [])
        asked = ask()
    before, run = addresses(asked), asked.whole.cells[0].runs["images"].folder
    write_json(run / "provenance.json", {"pvvae_version": "0.9.0"})
    edit_in_arch(monkeypatch, "interface.py")
    assert changed(before, ask()) == []
    ask().keep_counts()
    assert changed(before, ask()) == []
    blocks.write_text("scale = 2")
    assert changed(before, ask()) == ["+ predictive, seed 0", "+ predictive, seed 1"]
    monkeypatch.undo()  # the edit of arch, which the study began with, is gone
    assert changed(before, ask()) == list(before)


def test_an_edit_in_arch_changes_the_rows_of_that_network_and_an_upgrade_none(
    tmp_path, monkeypatch
):
    def ask():
        words = ["videos=toy:balls", "size=mini", "sweep=false", "equal=steps"]
        path = Path(CONFIGS, "studies/backbones.yaml")
        return read(path, [*words, "networks=[cnn, vit]"], seeds=[0], only=None)

    monkeypatch.chdir(tmp_path)
    before = addresses(ask())
    edit_in_arch(monkeypatch, "layers/causal_conv.py")
    assert changed(before, ask()) == ["cnn, seed 0"]
    edit_in_arch(monkeypatch, "layers/causal_conv.py", is_upgrade=True)
    assert changed(before, ask()) == []
