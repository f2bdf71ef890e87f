"""Programs that follow the manual of 0.9.0 keep working: flags, config values, names and hooks."""

import copy
import json
import lzma
import tomllib
from contextlib import chdir
from fnmatch import fnmatchcase

import pytest
import torch

from pvvae.autoencoder import Autoencoder
from tests.releases import surface
from tests.releases.record import HERE, SNAPSHOT
from tests.support.processes import ROOT

DOCUMENTED = json.loads(lzma.decompress(SNAPSHOT.read_bytes()))


@pytest.fixture(scope="module")
def now():
    with chdir(ROOT):
        return surface.surface(DOCUMENTED["imports"])


def test_nothing_that_the_manual_documented_was_removed_or_changed(now):
    accepted = tomllib.loads((HERE / "accepted.toml").read_text())["differences"]
    found = surface.broken(DOCUMENTED, now)
    assert [line for line in found if not any(fnmatchcase(line, a) for a in accepted)] == []


def test_a_renamed_flag_and_a_changed_value_are_noticed(now):
    later = copy.deepcopy(now)
    train = later["commands"]["pvvae train"]
    train["--gpus"] = train.pop("--processes")
    later["keys"]["predictive"] |= {"seed": 1, "added": None}
    assert list(surface.broken(now, later)) == [
        "commands pvvae train --processes is gone",
        "keys predictive seed was 0, is 1",
    ]


def test_a_name_that_cannot_be_imported_is_noticed():
    imports = {"pvvae.errors": ["ConfigError", "Lost"], "pvvae.lost": ["Lost"]}
    assert list(surface.python_names(imports)) == ["pvvae.errors.ConfigError"]


def test_every_name_that_the_manual_documents_today_exists():
    imports = surface.documented_imports(ROOT)
    names = {f"{module}.{name}" for module in imports for name in imports[module]}
    assert "pvvae.autoencoder.Autoencoder" in names
    assert names <= surface.python_names(imports).keys()


def test_a_model_of_the_box_is_saved_through_diffusers(tmp_path):
    from pvvae.diffusers import AutoencoderPV

    vae = AutoencoderPV.from_pretrained("box:vit", torch_dtype=torch.float32)
    vae.save_pretrained(tmp_path)
    assert type(vae.decode(torch.zeros(1, vae.config.z_dim, 1, 1, 1), False)) is tuple
    assert json.loads((tmp_path / "config.json").read_text())["_format_version"] == 1
    saved, boxed = map(Autoencoder.from_pretrained, (tmp_path, "box:vit"))
    torch.testing.assert_close(saved.state_dict(), boxed.float().state_dict())
