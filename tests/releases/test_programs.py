"""Programs written against a release keep working: flags, config values, names and hooks."""

import copy
import importlib
import json
import lzma
import tomllib
from contextlib import chdir
from fnmatch import fnmatchcase

import pytest
import torch

from arch.aliases import moved_names
from arch.latte import LatteConfig
from arch.vit import ViTConfig
from pvvae.autoencoder import Autoencoder
from pvvae.pretrained.box import located
from pvvae.workflows.study.spec.expansion import ORIGINAL_KEYS
from tests.releases import surface
from tests.releases.record import HERE, RELEASES
from tests.support.processes import ROOT


@pytest.fixture(scope="module")
def now():
    with chdir(ROOT):
        return surface.surface()


def recorded(release: str) -> dict:
    return json.loads(lzma.decompress((HERE / f"{release}.json.xz").read_bytes()))


@pytest.mark.parametrize("name", RELEASES)
def test_nothing_public_was_removed_or_changed(name, now):
    accepted = tomllib.loads((HERE / "accepted.toml").read_text()).get(name, [])
    found = surface.broken(recorded(name) | {"exports": {}}, now)  # those may be aliases
    assert [line for line in found if not any(fnmatchcase(line, a) for a in accepted)] == []


@pytest.mark.parametrize("release", RELEASES)
def test_every_name_that_a_release_exported_can_be_imported(release):
    exports = recorded(release)["exports"]
    names = [(module, name) for module in exports for name in exports[module]]
    assert ("pvvae.engine", "Engine") in names
    names += [("pvvae.run", "Run"), ("pvvae.run", "RunConfig")]  # the first manual's stages
    assert [pair for pair in names if not hasattr(importlib.import_module(pair[0]), pair[1])] == []


def test_a_renamed_flag_and_a_changed_value_are_noticed(now):
    later = copy.deepcopy(now)
    train = later["commands"]["pvvae train"]
    train["--gpus"] = train.pop("--processes")
    later["keys"]["predictive"] |= {"seed": 1, "added": None}
    assert list(surface.broken(now, later)) == [
        "commands pvvae train --processes is gone",
        "keys predictive seed was 0, is 1",
    ]


def test_every_name_on_the_api_page_exists(now):
    assert {f"{module}.{name}" for module, name in surface.public_names()} <= now["python"].keys()


def test_every_former_import_path_works_and_warns():
    table = tomllib.loads((ROOT / "arch/aliases.toml").read_text())
    for former in table["modules"]:
        module = importlib.import_module(former)
        for name, (target, current) in moved_names(former).items():
            with pytest.warns(DeprecationWarning, match=f"use {target}.{current}"):
                assert getattr(module, name) is getattr(importlib.import_module(target), current)


def test_former_names_of_classes_and_members():
    from arch.layers.sequence import Sequence
    from pvvae.objective import Cut

    from arch.layers.token_group import TokenGroup

    assert Sequence is TokenGroup
    assert Cut({"rec": torch.tensor(1.0), "gan": torch.tensor(2.0)}, {}).pull == 3


@pytest.mark.parametrize("base", [ViTConfig, LatteConfig])
def test_a_plugin_s_anywhere_hook_is_called(base):
    from pvvae.pretrained.denoisers import denoiser_config
    from pvvae.pretrained.runs import vae_config

    with pytest.warns(FutureWarning, match="rename it to portable"):

        class Plugin(base):
            def anywhere(self):
                return "plugin", super().anywhere().attention_backend

    vit, latte = vae_config(located("box:vit"))[0], denoiser_config(located("box:vit_latte"))
    values = vars(vit if base is ViTConfig else latte) | {"attention_backend": "sdpa"}
    assert Plugin(**values).portable() == ("plugin", "auto")


def test_folder_arguments_and_names_of_the_box(tmp_path):
    from pvvae.diffusers import AutoencoderPV

    with pytest.warns(FutureWarning, match="folder= is deprecated"):
        vae = AutoencoderPV.from_pretrained(folder="box:vit", torch_dtype=torch.float32)
    with pytest.warns(FutureWarning, match="folder= is deprecated"):
        vae.save_pretrained(folder=tmp_path)
    assert type(vae.decode(torch.zeros(1, vae.config.z_dim, 1, 1, 1), False)) is tuple
    assert json.loads((tmp_path / "config.json").read_text())["_format_version"] == 1
    saved, boxed = map(Autoencoder.from_pretrained, (tmp_path, "box:vit"))
    torch.testing.assert_close(saved.state_dict(), boxed.float().state_dict())


def test_the_classes_that_study_hashes_name_have_not_moved():
    """The keys that were added to a class that is not found would silently enter every hash."""
    for path in json.loads(ORIGINAL_KEYS.read_text()):
        module, _, name = path.rpartition(".")
        assert getattr(importlib.import_module(module), name).__module__ == module


def test_modules_that_were_merged_keep_their_own_meaning_of_a_name():
    from pvvae.report.formats import latex, markdown
    from pvvae.vae.losses.reconstruction import kl_divergence

    assert (latex.escaped("5%"), markdown.escaped("5%")) == ("5\\%", "5%")
    assert kl_divergence.__module__ == "pvvae.vae.losses"
    with pytest.raises(ImportError):
        from pvvae.report.formats import word  # noqa: F401
