"""A third backbone is one file and one YAML: it trains, and its run loads, without touching us."""

import importlib
import shutil
import sys
from contextlib import chdir
from pathlib import Path

import pytest
import torch

from arch import registry
from arch.interface import BackboneConfig
from pvvae.autoencoder import Autoencoder
from pvvae.pretrained.runs import load_vae
from pvvae.run.processes import STOP_FILE_VARIABLE, Stopped
from stages import program
from tests.arch.plugin_text import PLUGIN
from tests.stages.short import overrides
from tests.support.tiny import CONFIGS

YAML = f"""
extends: {CONFIGS}/tiny/cnn/predictive.yaml
plugins: [networks/per_frame.py]
backbone: {{name: per_frame, latent_channels: 8}}
"""


def test_a_backbone_from_one_file_and_one_yaml_trains(group, shards, tmp_path: Path, monkeypatch):
    registry.discover()  # what were first registered in the copy would be gone after this test
    members = {family: dict(table) for family, table in registry._members.items()}
    monkeypatch.setattr(registry, "_members", members)
    (tmp_path / "networks").mkdir()
    (tmp_path / "networks/per_frame.py").write_text(PLUGIN)
    (tmp_path / "mine.yaml").write_text(YAML)

    words = [*overrides("predictive", shards, tmp_path, backbone="per_frame"), "init=null"]
    run, config = program.load(tmp_path / "mine.yaml", words)
    run(config)

    members[type(config.backbone).__mro__[1]].pop("per_frame")  # as in another process:
    monkeypatch.setattr(sys, "modules", _without_plugins())
    vae = load_vae(tmp_path / "predictive")  # the run folder alone brings the plugin back
    assert type(vae.backbone).__name__ == "PerFrame"
    assert vae(torch.zeros(1, 3, 5, 16, 16))[0].shape == (1, 3, 5, 16, 16)


def test_a_plugin_that_is_not_there_is_named(tmp_path: Path):
    (tmp_path / "mine.yaml").write_text(YAML)
    with pytest.raises(ValueError, match=r"plugins: no plugin file .*networks/per_frame.py"):
        program.load(tmp_path / "mine.yaml", [])


def _without_plugins() -> dict:

    return {name: m for name, m in sys.modules.items() if not name.startswith("plugin_")}


EXTRA_STATE = """
PerFrame.get_extra_state = lambda self: {"version": 2}
PerFrame.set_extra_state = lambda self, state: vars(self).update(state)
"""


@pytest.fixture
def forget(tmp_path, monkeypatch):
    """Work in a project with the plugin p.py; gives a function that forgets the plugin."""
    registry.discover()
    members = {family: dict(table) for family, table in registry._members.items()}
    monkeypatch.setattr(registry, "_members", members)
    (tmp_path / "project").mkdir()
    (tmp_path / "project/p.py").write_text(PLUGIN + EXTRA_STATE)
    (tmp_path / "project/mine.yaml").write_text(YAML.replace("plugins:", "# plugins:"))
    monkeypatch.chdir(tmp_path / "project")
    monkeypatch.syspath_prepend(tmp_path / "project")

    def forget():
        members[BackboneConfig].pop("per_frame", None)
        for name in [name for name in sys.modules if name.rpartition(".")[2] == "p"]:
            del sys.modules[name]

    yield forget
    forget()


def trained(shards, runs):
    words = [*overrides("predictive", shards, runs, backbone="per_frame"), "init=null"]
    run, config = program.load(Path("mine.yaml"), [*words, "plugins=[p.py]", "steps=2"])
    run(config)
    return Path(config.run).absolute()


@pytest.mark.parametrize("is_inside", [True, False])
def test_a_typed_plugin_is_found_from_any_folder(is_inside, group, shards, forget, tmp_path):
    run = trained(shards, Path("runs") if is_inside else tmp_path / "runs")
    (tmp_path / "p.py").write_text("raise SystemExit('a namesake')")
    for folder in (tmp_path / "project", tmp_path):
        with chdir(folder):
            forget()
            assert type(load_vae(run).backbone).__name__ == "PerFrame"
            forget()
            assert program.load(run / "config.yaml", [])[1].backbone.name == "per_frame"


def test_a_plugin_may_be_imported_before_or_after_it_is_loaded(forget):
    module = importlib.import_module("p")
    assert registry.load_plugin(Path("p.py")) is module
    forget()
    registry.load_plugin(Path("p.py"))
    assert importlib.import_module("p").PerFrameConfig is registry.lookup(
        BackboneConfig, "per_frame"
    )
    shutil.copy("p.py", "other.py")
    with pytest.raises(ValueError, match=r"'per_frame' is already in .*/p\.py"):
        registry.load_plugin(Path("other.py"))


def test_a_plugin_with_extra_state_resumes_loads_and_exports(
    group, shards, forget, monkeypatch, capsys
):
    whole = trained(shards, Path("whole"))
    assert "get_extra_state" not in capsys.readouterr().err
    with monkeypatch.context() as patch:
        patch.setenv(STOP_FILE_VARIABLE, "p.py")
        with pytest.raises(Stopped):
            trained(shards, Path("cut"))
    vae = Autoencoder.from_run(trained(shards, Path("cut")))
    vae.save_pretrained("export")
    exported = Autoencoder.from_pretrained("export")
    torch.testing.assert_close(
        exported.vae.state_dict(), load_vae(whole).state_dict(), atol=0, rtol=0
    )
    assert exported.backbone.version == 2
