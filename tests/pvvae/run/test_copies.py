"""A plugin finds its modules in any layout, and a copy of it is not touched by later edits."""

import importlib
import json
import shutil
import sys
from pathlib import Path

import pytest

from arch import registry
from arch.plugins import COPY, MANIFEST, using
from pvvae.errors import ConfigError
from pvvae.files import write_text
from pvvae.run.code import imported_files
from pvvae.run.copies import Snapshot, read_copy
from pvvae.run.trust import VARIABLE, remember_copy, stored_plugins

OLD, NEW = "value = 1", "value = 2"
RETURNS = "def value(kind='a'):\n    "
IMPORTS = f"import importlib\n{RETURNS}return importlib.import_module"
LAYOUTS = {
    "neighbour": {"net.py": f"import blocks\n{RETURNS}return blocks.value", "blocks.py": OLD},
    "lazy": {"net.py": f"{RETURNS}from blocks import value; return value", "blocks.py": OLD},
    "subfolder": {"net.py": f"{RETURNS}import sub.er; return sub.er.value", "sub/er.py": OLD},
    "import_module": {"net.py": f"{IMPORTS}('blocks').value", "blocks.py": OLD},
    "pattern": {"net.py": f"{IMPORTS}(f'blocks_{{kind}}').value", "blocks_a.py": OLD},
    "variable": {"net.py": f"{IMPORTS}(kind).value", "a.py": OLD},
    "config": {"net.py": f"{IMPORTS}(chr(99) + chr(102)).value", "cf.py": OLD},
    "builtin": {"net.py": f"{RETURNS}return __import__('sub.er').er.value", "sub/er.py": OLD},
    "relative": {
        "pkg/nets/net.py": f"{RETURNS}from ..blocks import value; return value",
        "pkg/__init__.py": "",
        "pkg/nets/__init__.py": "",
        "pkg/blocks.py": OLD,
    },
    "absolute": {
        "pkg/net.py": f"from pkg import blocks\n{RETURNS}return blocks.value",
        "pkg/__init__.py": "",
        "pkg/blocks.py": OLD,
    },
    "folder": {"pkg/__init__.py": f"{IMPORTS}('.' + kind, __name__).value", "pkg/a.py": OLD},
    "installed": {
        "net.py": f"{RETURNS}import far.away; return far.away.value",
        "../src/far/__init__.py": "",
        "../src/far/away.py": "from far.er import value",
        "../src/far/er.py": OLD,
    },
    "data": {
        "net.py": "import pathlib\nHERE = pathlib.Path(__file__).parent\n"
        f"{RETURNS}return int((HERE / 'taps' / f'{{kind}}.txt').read_text()[-1])",
        "taps/a.txt": OLD,
    },
    "resources": {
        "pkg/__init__.py": "from importlib import resources\n"
        f"{RETURNS}return int(resources.files('pkg').joinpath('a.txt').read_text()[-1])",
        "pkg/a.txt": OLD,
    },
}


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))
    monkeypatch.delenv(VARIABLE, raising=False)
    monkeypatch.syspath_prepend(tmp_path / "src")  # as an editable install does
    yield
    for name in [name for name in sys.modules if name.partition(".")[0] == "far"]:
        del sys.modules[name]


def written(layout, folder="own"):
    """Write a layout; returns its plugin and all its files, of which the last has the value."""
    files = [Path(folder, name).resolve() for name in LAYOUTS[layout]]
    for file, text in zip(files, LAYOUTS[layout].values(), strict=True):
        write_text(file, text)
    importlib.invalidate_caches()
    return files[0].parent if files[0].stem == "__init__" else files[0], files


def copied(plugin, folder=Path("run", COPY)):
    snapshot = Snapshot([{"plugins": [str(plugin)]}], arch=False)
    snapshot.write(folder)
    return snapshot, read_copy(folder)


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_copy_keeps_its_version_beside_the_edited_one(layout):
    plugin, files = written(layout)
    write_text(Path("own/unrelated.py"), "")
    texts = ["cf"] * (layout == "config")
    assert imported_files([plugin], texts) == set(files)
    copy = copied(plugin)[1]
    files[-1].write_text(NEW)
    with using(copy):
        old = registry.load_plugin(plugin)
        assert imported_files([plugin], texts) == set(files)
    assert (registry.load_plugin(plugin).value(), old.value()) == (2, 1)


def test_a_name_that_nothing_hints_at_may_be_any_module_of_the_folder():
    plugin, files = written("config")
    write_text(other := Path("own/other.py").resolve(), "")
    assert imported_files([plugin]) == {*files, other}


def test_two_plugins_each_import_their_own_blocks():
    (first, _), (second, files) = written("lazy", "first"), written("lazy", "second")
    files[-1].write_text(NEW)
    modules = list(map(registry.load_plugin, (first, second)))
    assert [module.value() for module in modules] == [1, 2]
    assert "blocks" not in sys.modules


def test_a_plugin_may_have_the_name_of_the_library_that_it_imports():
    write_text(Path("own/einops.py"), "from einops import rearrange")
    assert registry.load_plugin(Path("own/einops.py")).rearrange.__module__.startswith("einops.")
    libraries = copied("own/einops.py")[1].libraries
    assert libraries == {"einops": f"einops=={importlib.metadata.version('einops')}"}


def test_an_installed_plugin_is_named_as_a_module_and_its_copy_needs_no_installation():
    written("installed")
    assert registry.load_plugin(Path("far.away")) is sys.modules["far.away"]
    copy = copied("far.away")[1]
    shutil.rmtree("src")
    with using(copy):
        assert registry.load_plugin(Path("far.away")).value == 1


def test_a_copy_never_imports_a_module_that_it_lacks_from_the_users_files():
    plugin, _ = written("variable")
    written("installed", "other")
    with using(copied(plugin)[1]), pytest.raises(ImportError, match="far is not in the copy"):
        registry.load_plugin(plugin).value("far")


@pytest.mark.parametrize("change", ["blocks.py", "torchy.py", MANIFEST])
def test_a_copy_is_trusted_only_as_it_was_made(change, monkeypatch):
    plugin, _ = written("neighbour")
    snapshot, copy = copied(plugin)
    write_text(Path("run/config.yaml"), "{}")
    shutil.rmtree("own")
    plain = {"plugins": [str(plugin)]}
    with pytest.raises(ConfigError, match=f"set {VARIABLE}={copy.folder}"):
        stored_plugins(Path("run"), plain)
    remember_copy(snapshot.digest)
    assert stored_plugins(Path("run"), plain) == [copy.folder / "net.py"]
    manifest = json.loads((copy.folder / MANIFEST).read_text()) | {"packages": {"scipy": "blocks"}}
    write_text(copy.folder / change, json.dumps(manifest) if change == MANIFEST else NEW)
    with pytest.raises(ConfigError, match="which you have not named"):
        stored_plugins(Path("run"), plain)
    monkeypatch.setenv(VARIABLE, "run")
    assert stored_plugins(Path("run"), plain) == [copy.folder / "net.py"]


def test_a_copy_that_has_lost_a_file_says_so():
    copy = copied(written("neighbour")[0])[1]
    (copy.folder / "blocks.py").unlink()
    with pytest.raises(ConfigError, match=r"blocks\.py: is missing; restore it"):
        read_copy(copy.folder)
