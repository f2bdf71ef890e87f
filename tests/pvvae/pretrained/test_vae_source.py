"""A peer may be named by its name, its config, its folder or its place on the hub."""

import json
from pathlib import Path

import pytest

from launchers.analysis_options import sources_of
from launchers.bench.models import builder
from launchers.tables.plan import SubjectEntry, open_subject
from pvvae import config as codec
from pvvae.errors import ConfigError
from pvvae.pretrained.box import located
from pvvae.pretrained.vae_source import open_vae, peer_names, peer_of
from stages import program
from tests.arch.peers.tiny_diffusers import save_tiny
from tests.pvvae.diffusers.hub import Hub
from tests.support.hub_files import client_of, files_in, vae_files
from tests.support.processes import run_python
from tests.support.tiny import CONFIGS

FROM_HUB = """
import os
from launchers.pipelines.problems import hub_problems
from pvvae.pretrained.vae_source import open_vae, peer_of
from pvvae.run.fingerprints import fingerprint

assert peer_of("hub:someone/ours") is None and peer_of("hub:someone/absent") is None
assert peer_of("hub:someone/alone").name == "diffusers"
assert fingerprint("hub:someone/alone") is None  # until the weights are here
peers = [{"vae": {"name": "diffusers", "weights": f"hub:someone/{n}"}} for n in ("pipe", "absent")]
(problem,) = hub_problems(peers, fetch=True)
assert "absent" in problem, problem
assert open_vae("hub:someone/alone").backbone.trained and fingerprint("hub:someone/alone")
os.environ["PVVAE_OFFLINE"] = "1"
for name in ("pipe", "pipe/vae", "pipe/vae@main"):
    assert open_vae(f"hub:someone/{name}").backbone.latent_config == "t1s2c4"
"""


@pytest.fixture(autouse=True)
def empty_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PVVAE_OFFLINE", "1")


def test_a_name_takes_its_default_folder_or_else_the_publishers_weights():
    assert all(peer_of(name).weights for name in peer_names())
    published = "hub:Wan-AI/Wan2.1-T2V-1.3B-Diffusers/vae"
    assert peer_of("wan2.1").weights == peer_of("configs/peers/wan2.1.yaml").weights == published
    Path("weights/Wan2.1-T2V-1.3B-Diffusers/vae").mkdir(parents=True)
    assert peer_of(Path("wan2.1")).weights == "weights/Wan2.1-T2V-1.3B-Diffusers/vae"


def test_a_folder_wins_over_a_name():
    Path("wan2.1").mkdir()
    assert peer_of("wan2.1") is None
    save_tiny("kl", "wan2.1/vae")
    for name in ("wan2.1", "wan2.1/vae"):
        assert codec.encode(peer_of(name)) == {
            "name": "diffusers",
            "weights": "wan2.1/vae",
            "sizes": {},
        }


def test_our_own_models_and_unknown_names_are_no_peers():
    save_tiny("wan", "pipeline/vae")
    for source in ("box:cnn", located("box:cnn"), "pipeline/vae", "runs/later", "unknown", ""):
        assert peer_of(source) is None
    assert peer_of("pipeline").name == "diffusers"


@pytest.mark.parametrize(
    ("source", "line"),
    [
        ("cogvideox", "not in the hub's cache; unset PVVAE_OFFLINE"),
        ("vidtok", r"no such folder; download the weights \(docs/peers.md#download\)"),
        ("configs/tiny/cnn/predictive.yaml", "names no peer"),
        ("absent.yaml", "no such config file"),
        ("diffusers", "name the folder of a diffusers VAE"),
    ],
)
def test_what_is_missing_is_one_line(source, line):
    with pytest.raises(ConfigError, match=line) as caught:
        open_vae(source)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize("source", ["sd-vae", "pipeline", "mine.yaml"])
def test_every_command_resolves_a_spelling_alike(source):
    save_tiny("kl", "pipeline/vae")
    Path("plugin.py").write_text("")
    Path("mine.yaml").write_text(json.dumps({"vae": "pipeline", "plugins": ["plugin.py"]}))
    peer = peer_of(source)
    for stage in ("evaluate_reconstruction", "extract_latents", "generate"):
        config = program.load(CONFIGS / f"tiny/cnn/{stage}.yaml", [f"vae={source}"])[1]
        assert config.vae == peer
        assert len(config.plugins) == (source == "mine.yaml")
    subject = open_subject(SubjectEntry(name="theirs", vae=source))
    assert (subject.vae, subject.quality, subject.missing) == (codec.encode(peer), True, "")
    assert list(sources_of([Path(source)]).values()) == [peer]
    assert callable(builder(source, (1, 3, 2, 16, 16)))
    with pytest.raises(ConfigError, match=f"multiple of {peer.latents().stride.space}"):
        builder(source, (1, 3, 2, 15, 16))


def test_of_a_repository_only_the_vae_is_downloaded(tmp_path):
    save_tiny("kl", "vae")
    files = files_in(tmp_path / "vae")
    others = {"model_index.json": b"{}", "unet/config.json": b"{}", "vae/code.py": b"raise"}
    with Hub() as hub:
        hub.files = {
            "someone/alone": files,
            "someone/pipe": {f"vae/{name}": one for name, one in files.items()} | others,
            "someone/ours": vae_files(tmp_path / "ours"),
        }
        done = run_python(["-c", FROM_HUB], env=client_of(hub, tmp_path))
    assert done.returncode == 0, done.stderr
    assert not [path for path in hub.requests if path.endswith(tuple(others))]
