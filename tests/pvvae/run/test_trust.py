"""A run that someone sent executes no code, and a user's own run still finds its plugins."""

import shutil
from pathlib import Path

import pytest
import yaml

from arch.registry import load_plugin
from launchers import cli
from pvvae.data.latents.metadata import vae_of_latents
from pvvae.errors import ConfigError
from pvvae.files import write_json, write_text
from pvvae.pretrained.runs import load_run_plugins, load_vae
from pvvae.run.folder import read_config
from pvvae.run.run import Run, RunConfig

MARKS = "import pathlib\npathlib.Path('executed').touch()\n"
RUN = Path("sent/runs/vae")


@pytest.fixture(autouse=True)
def elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))


def store(file, name, **facts):
    write_text(file, MARKS)
    plain = {"stage": "predictive", "run": "runs/vae", "plugins": [str(name)], "backbone": {}}
    write_text(RUN / "config.yaml", yaml.safe_dump(plain))
    write_json(RUN / "provenance.json", facts)


@pytest.mark.parametrize(
    ("file", "name"),
    [
        ("sent/runs/vae/x.py", "runs/vae/x.py"),
        ("sent/runs/vae/x.py", "{here}/sent/runs/vae/x.py"),
        ("sent/x.py", "x.py"),
        ("sent/x.py", "sent/x.py"),
    ],
)
def test_code_that_came_with_a_run_waits_until_it_is_named(file, name, monkeypatch, capsys):
    store(Path(file), name.format(here=Path.cwd()), folder="/their/runs/vae")
    with pytest.raises(ConfigError, match=f"set PVVAE_TRUSTED_CODE={Path(file).resolve()}"):
        load_vae(RUN)
    assert cli.main(["data", "inspect", str(RUN)]) == 2
    assert "which you have not named" in capsys.readouterr().err
    assert not Path("executed").exists()
    monkeypatch.setenv("PVVAE_TRUSTED_CODE", "sent")
    load_run_plugins(RUN, read_config(RUN))
    assert Path("executed").exists()


def test_a_plugin_that_this_process_has_named_needs_no_more():
    store(RUN / "x.py", "runs/vae/x.py")
    load_plugin(RUN / "x.py")
    Path("executed").unlink()
    load_run_plugins(RUN, read_config(RUN))
    assert not Path("executed").exists()  # it is imported once


@pytest.mark.parametrize("typed", [False, True])
def test_a_users_own_run_needs_no_note_in_the_cache(typed):
    file = Path("sent/x.py").absolute()
    store(file, "x.py" if typed else file, folder=str(RUN.absolute()) if typed else "/before")
    load_run_plugins(RUN, read_config(RUN))
    assert Path("executed").exists()


def test_a_project_that_moves_keeps_the_plugins_that_it_was_trained_with(group):
    write_text(Path("first/x.py"), MARKS)
    with Run(RunConfig(run="first/run", plugins=("first/x.py",)), stage="predictive"):
        pass
    shutil.rmtree("first")
    Path("executed").unlink()
    store(Path("sent/x.py"), "x.py", folder="/before")
    load_run_plugins(RUN, read_config(RUN))
    assert Path("executed").exists()


def test_a_third_party_vae_is_not_imported_from_inside_a_run():
    peer = {"name": "external", "checkout": str(RUN), "target": "x:Net", "latent": "moments"}
    plain = {"stage": "extract_latents", "vae": peer | {"latent_channels": 4, "stride": [4, 8]}}
    write_text(RUN / "config.yaml", yaml.safe_dump(plain))
    with pytest.raises(ConfigError, match="which you have not named"):
        vae_of_latents(RUN)
