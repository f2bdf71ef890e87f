"""A run depends on the modules that its plugins import, and on local edits of its network."""

import shutil
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from arch.discriminator import PatchGAN2DConfig
from pvvae.arch_edits import CHECKSUMS
from pvvae.config.reading import file_digest
from pvvae.errors import ConfigError
from pvvae.files import write_text
from pvvae.run import code
from pvvae.run.inputs import changed_inputs, in_words
from pvvae.run.run import Run, RunConfig
from pvvae.run.trust import remember, stored_plugins
from tests.support.edited_arch import edit_in_arch

PLUGIN = """
def build():
    import blocks, numpy, json, pvvae.files
    from layers.norms import Norm
    from far import thing
    importlib.import_module("named")
"""
MODULES = {
    "own/blocks.py": "",
    "own/named.py": "",
    "own/layers/__init__.py": "",
    "own/layers/norms.py": "from . import small\nfrom .deep.er import Er",
    "own/layers/small.py": "from . import norms",
    "own/layers/deep/er.py": "",
    "elsewhere/far.py": "",
}


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))
    for name, text in (MODULES | {"own/net.py": PLUGIN, "own/layers/other.py": ""}).items():
        write_text(Path(name), text)
    monkeypatch.syspath_prepend(tmp_path / "elsewhere")


def test_the_checksums_are_those_of_the_files_in_arch():
    listed = dict(reversed(line.split()) for line in CHECKSUMS.read_text().splitlines())
    there = {code.name_in_arch(file): file_digest(file) for file in code.ARCH.rglob("*.py")}
    assert listed == there, "run: sha256sum $(git ls-files 'arch/*.py') > pvvae/run/arch.sha256"


def test_imports_are_followed_without_executing_them_but_not_into_libraries():
    found = code.imported_files([Path("own/net.py")])
    assert found == {Path(name).resolve() for name in (*MODULES, "own/net.py")}
    assert "far" not in sys.modules


@pytest.mark.usefixtures("group")
def test_an_edit_of_an_imported_module_outdates_a_run_also_after_a_move():
    with Run(RunConfig(run="own/run", plugins=("own/net.py",)), stage="predictive"):
        pass
    shutil.move("own", "moved")
    write_text(Path("moved/layers/other.py"), "edited = True")
    assert changed_inputs(Path("moved/run")) == []
    write_text(Path("moved/layers/small.py"), "edited = True")
    said = in_words(changed_inputs(Path("moved/run")))
    assert said == "the code of moved/layers/small.py has changed"


@dataclass(frozen=True, kw_only=True)
class WithNetwork(RunConfig):
    discriminator: PatchGAN2DConfig


@pytest.mark.usefixtures("group")
@pytest.mark.parametrize(
    ("name", "is_upgrade", "changes"),
    [("layers/parameters.py", False, 1), ("layers/parameters.py", True, 0), ("vit.py", False, 0)],
)
def test_only_a_local_edit_of_its_network_outdates_a_run(name, is_upgrade, changes, monkeypatch):
    with Run(
        WithNetwork(run="run", discriminator=PatchGAN2DConfig(channels=8, layers=1)),
        stage="predictive",
    ):
        pass
    edit_in_arch(monkeypatch, name, is_upgrade=is_upgrade)
    assert len(changed_inputs(Path("run"))) == changes


def test_a_known_plugin_is_not_trusted_with_another_module():
    remember({"plugins": ["own/net.py"]})
    plain = {"plugins": [str(Path(shutil.copytree("own", "sent"), "net.py").absolute())]}
    assert stored_plugins(Path("sent/run"), plain)
    write_text(Path("sent/blocks.py"), "theirs = True")
    with pytest.raises(ConfigError, match="which you have not named"):
        stored_plugins(Path("sent/run"), plain)
