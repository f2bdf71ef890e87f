"""A run that someone sent executes no code, and a user's own run still finds its plugins."""

import os
import shutil
from pathlib import Path

import pytest
import yaml

from arch.interface import PeerConfig
from arch.registry import load_plugin
from launchers import cli
from pvvae.config import decode, encode
from pvvae.data.latents.metadata import vae_of_latents
from pvvae.errors import ConfigError
from pvvae.files import write_json, write_text
from pvvae.pretrained.generator_files import FileRecord
from pvvae.pretrained.runs import load_vae
from pvvae.run.folder import read_config
from pvvae.run.own_code import code_of
from pvvae.run.run import Run, RunConfig
from pvvae.run.trust import remember
from stages.program import stored_config

MARKS = "import pathlib\npathlib.Path('executed').touch()\n"
RUN = Path("sent/runs/vae")


@pytest.fixture(autouse=True)
def elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))
    monkeypatch.delenv("PVVAE_TRUSTED_CODE", raising=False)


def load_plugins_of_run():
    with code_of(RUN, read_config(RUN)):
        pass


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
    load_plugins_of_run()
    assert Path("executed").exists()


def test_a_plugin_that_this_process_has_named_needs_no_more():
    store(RUN / "x.py", "runs/vae/x.py")
    load_plugin(RUN / "x.py")
    Path("executed").unlink()
    load_plugins_of_run()
    assert not Path("executed").exists()  # it is imported once


@pytest.mark.parametrize("typed", [False, True])
def test_the_paths_that_a_run_has_stored_are_no_consent(typed):
    file = Path("sent/x.py").absolute()
    store(file, "x.py" if typed else file, folder=str(RUN.absolute()), plugins={"x.py": str(file)})
    with pytest.raises(ConfigError, match="which you have not named"):
        load_plugins_of_run()
    assert not Path("executed").exists()


def test_a_note_of_another_user_is_no_consent(monkeypatch):
    store(Path("sent/x.py"), "x.py")
    monkeypatch.setattr(os, "getuid", lambda: 54321)  # the note then belongs to someone else
    remember({"plugins": ["sent/x.py"]})
    with pytest.raises(ConfigError, match="which you have not named"):
        load_plugins_of_run()


def test_a_project_that_moves_keeps_the_plugins_that_it_was_trained_with(group):
    write_text(Path("first/x.py"), MARKS)
    with Run(RunConfig(run="first/run", plugins=("first/x.py",)), stage="predictive"):
        pass
    shutil.rmtree("first")
    Path("executed").unlink()
    store(Path("sent/x.py"), "x.py", folder="/before")
    load_plugins_of_run()
    assert Path("executed").exists()


PEER = {"name": "external", "checkout": "theirs", "target": "x:Net", "latent": "moments"}
PEER |= {"latent_channels": 4, "stride": [4, 8]}


@pytest.mark.parametrize("vae", [PEER, PEER | {"checkout": str(RUN)}, "peer.yaml", "ssvae"])
def test_a_third_party_vae_is_not_imported_from_anywhere(vae):
    write_text(Path("peer.yaml"), yaml.safe_dump({"vae": PEER}))
    for folder in ("theirs", "checkouts/SSVAE"):
        write_text(Path(folder, "x.py"), MARKS)
    write_text(RUN / "config.yaml", yaml.safe_dump({"stage": "extract_latents", "vae": vae}))
    for opening in (vae_of_latents, stored_config):
        with pytest.raises(ConfigError, match="which you have not named"):
            opening(RUN)


def test_a_denoisers_file_gets_only_the_third_party_vae_that_the_user_has_run():
    write_text(Path("theirs/x.py"), MARKS)
    own, other = (decode(PeerConfig, PEER | {"target": name}) for name in ("x:Net", "x:system"))
    file = Path("sent/latte.safetensors")
    with pytest.raises(ConfigError, match=f"set PVVAE_TRUSTED_CODE={Path('theirs').resolve()}"):
        FileRecord(facts=None, vae=own).vaes(file)
    remember({"vae": encode(own)})
    assert FileRecord(facts=None, vae=own).vaes(file) == [own]
    with pytest.raises(ConfigError, match="which you have not named"):
        FileRecord(facts=None, vae=other).vaes(file)


@pytest.mark.parametrize("name", ["study.yaml", "other.yaml"])
def test_the_report_of_a_studys_folder_runs_no_code_that_came_with_it(name, capsys):
    write_text(Path("sent/x.py"), MARKS)
    write_text(Path("sent/vae.yaml"), "{stage: predictive, plugins: [x.py]}")
    study = {"title": "Theirs", "folder": "sent", "stages": {"vae": {"config": "sent/vae.yaml"}}}
    study |= {"factors": {"row": {"one": {}}}, "seeds": [0]}
    study |= {"measures": {"psnr": {"stage": "vae", "of": "held_out", "value": "psnr"}}}
    write_text(Path("sent", name), yaml.safe_dump(study))
    write_json(Path("sent/study.json"), {"command": f"pvvae study sent/{name}"})
    assert cli.main(["study", "sent", "--report"]) == 2
    assert not Path("executed").exists()
    cli.main(["study", f"sent/{name}", "--report"])
    assert Path("executed").exists()
