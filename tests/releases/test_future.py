"""A run that this release begins survives changes to shipped configs and new keys."""

from pathlib import Path

import pytest
import yaml

from pvvae import __version__
from pvvae.config import read_yaml, sources
from pvvae.errors import ConfigError
from pvvae.run.declarations import read_provenance
from pvvae.run.resume import recording
from pvvae.run.run import Run
from stages import program
from tests.releases.record import HERE

MINE, BASE = Path("mine.yaml"), Path("package/configs/base.yaml")


@pytest.fixture(autouse=True)
def begun(tmp_path, monkeypatch):
    base = read_yaml(HERE / "project/vit.yaml")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sources, "SHIPPED_CONFIGS", BASE.parent.resolve())
    BASE.parent.mkdir(parents=True)
    BASE.write_text(yaml.safe_dump(base))
    MINE.write_text("extends: configs/base.yaml\nseed: 3\n")
    stage = program.resume(MINE, {})
    with recording(stage.request):
        run = Run(stage.config, stage="predictive")
    run.log(1, "train", {}, times={})
    run.close()


def replace(path: Path, old: str, new: str) -> None:
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


def test_the_run_records_its_release():
    assert read_provenance(Path("runs/vit"))["pvvae_version"] == __version__
    assert program.resume(MINE, {}).note == ""


def test_stored_values_win_except_where_they_change_no_result():
    replace(BASE, "width: 8", "width: 16")
    replace(BASE, "keep_last: 3", "keep_last: 9")
    replace(Path("runs/vit/config.yaml"), "flip: 0.5", "flip: 0.25")  # a default of that time
    stage = program.resume(MINE, {})
    assert not stage.already_finished()
    assert "(backbone.width: 8, not 16; data.flip: 0.25, not 0.5)" in stage.note
    assert stage.config.loop.keep_last == 9
    assert program.resume(MINE, {"run": "new"}).config.backbone.width == 16


def test_a_key_that_the_run_lacks_has_its_default():
    replace(Path("runs/vit/config.yaml"), "pad: learnable\n", "")
    replace(BASE, "steps:", "pad: gaussian\nsteps:")
    stage = program.resume(MINE, {})
    assert stage.config.pad == "learnable" and not stage.already_finished()


def test_removing_one_s_own_key_is_a_change():
    replace(MINE, "seed: 3", "")
    with pytest.raises(ConfigError, match="seed: 3 != 0"):
        program.resume(MINE, {}).already_finished()


def test_extending_another_config_is_a_change():
    replace(BASE.rename(BASE.with_name("wide.yaml")), "width: 8", "width: 16")
    replace(MINE, "base", "wide")
    with pytest.raises(ConfigError, match="width: 8 != 16"):
        program.resume(MINE, {}).already_finished()
