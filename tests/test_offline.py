"""With PVVAE_OFFLINE=1, nothing that loads weights asks the hub; its cache still works."""

import json

from humanize import naturalsize

from arch.peers.diffusers import ImageVAEConfig
from tests.pvvae.diffusers.hub import Hub
from tests.stages.tiny_text import write_encoder
from tests.support.hub_files import client_of, files_in, vae_files
from tests.support.processes import run_python

LOAD = """
import sys
from arch.peers.diffusers import Wan21Config
from pvvae.autoencoder import Autoencoder
from pvvae.diffusers import AutoencoderPV
from pvvae.pretrained.runs import load_vae
from pvvae.vae.plugins import FrozenFeatures

Autoencoder.from_pretrained("hub:someone/vae")
if sys.argv[1:]:
    AutoencoderPV.from_pretrained("someone/vae", force_download=True)
    for load in (
        lambda: load_vae("hub:someone/other"),
        lambda: AutoencoderPV.from_pretrained("someone/other"),
        lambda: Wan21Config(weights="someone/other").build(),
        lambda: FrozenFeatures("someone/other"),
    ):
        try:
            load()
        except ValueError as error:
            print("refused:", error)
"""
CHECK_THEN_RUN = """
import os, urllib.request
from contextlib import suppress
from arch.peers.diffusers import ImageVAEConfig
from launchers.pipelines.problems import hub_problems
from pvvae.pretrained.box import located
from pvvae.pretrained.text_encoder import TextConfig, TextEncoder, encoder_size

texts = [{"text": {"model": f"someone/{name}"}} for name in ("t5", "mute")]
peer = {"vae": {"name": "sd-vae", "weights": "someone/peer"}}
(problem,) = hub_problems([*texts, {"init": "hub:someone/vae"}, peer], fetch=True)
assert "someone/mute cannot be loaded" in problem and "tokenizer" in problem, problem
with suppress(OSError):
    urllib.request.urlopen(os.environ["HF_ENDPOINT"] + "/submitted")
os.environ["SLURM_JOB_ID"] = "1"
assert TextEncoder.open(TextConfig(model="someone/t5")).channels == encoder_size("someone/t5")[0]
assert (located("hub:someone/vae") / "config.json").is_file()
assert ImageVAEConfig(weights="someone/peer").build().trained
"""


def test_after_the_check_a_job_sends_no_request_though_it_is_not_told_to_be_offline(tmp_path):
    write_encoder(tmp_path / "t5")
    narrow = {"block_out_channels": [4] * 4, "norm_num_groups": 2, "layers_per_block": 1}
    ImageVAEConfig(sizes=narrow).build().network.save_pretrained(tmp_path / "peer")
    t5 = files_in(tmp_path / "t5")
    mute = {name: content for name, content in t5.items() if "token" not in name}
    with Hub() as hub:
        hub.files = {
            "someone/t5": t5,
            "someone/mute": mute,
            "someone/peer": files_in(tmp_path / "peer"),
            "someone/vae": vae_files(tmp_path / "vae"),
        }
        done = run_python(["-c", CHECK_THEN_RUN], env=client_of(hub, tmp_path))
    assert done.returncode == 0, done.stderr
    assert hub.requests[-1] == "/submitted"
    size = naturalsize(sum(map(len, t5.values())))
    assert f"someone/t5: downloading {size} to {tmp_path}/hub" in done.stdout + done.stderr
    assert f"Fetching {len(t5)} files" in done.stderr


def test_offline_reads_the_hubs_cache_and_sends_no_request(tmp_path):
    files = vae_files(tmp_path / "vae")
    with Hub() as hub:
        hub.files = {"someone/vae": files, "someone/other": files}
        env = client_of(hub, tmp_path)
        online = run_python(["-c", LOAD], env=env)
        assert online.returncode == 0 and hub.requests, online.stderr
        hub.requests.clear()
        offline = run_python(["-c", LOAD, "all"], env=env | {"PVVAE_OFFLINE": "1"})
    assert offline.returncode == 0, offline.stderr
    assert hub.requests == []
    refusals = [line for line in offline.stdout.splitlines() if line.startswith("refused:")]
    assert ["unset PVVAE_OFFLINE" in line for line in refusals] == [True] * 4


ENCODE = """
import os, sys, torch
from pvvae.pretrained.text_encoder import TextConfig, TextEncoder, fetch_encoder

fetch_encoder("someone/t5", download=True)
os.environ["PVVAE_OFFLINE"] = "1"
encoders = (TextEncoder.open(TextConfig(model=name)) for name in ("someone/t5", sys.argv[1]))
assert torch.equal(*(one(["a red wall"], device=torch.device("cpu")).tokens for one in encoders))
"""


def test_a_text_encoder_is_downloaded_without_the_shards_of_its_decoder(tmp_path):
    write_encoder(tmp_path / "whole")
    write_encoder(tmp_path / "shards", shard_size="5KB")
    files = files_in(tmp_path / "shards")
    shards = json.loads(files["model.safetensors.index.json"])["weight_map"]
    needed = {shard for key, shard in shards.items() if key.startswith(("encoder", "shared"))}
    with Hub() as hub:
        hub.files = {"someone/t5": files}
        done = run_python(["-c", ENCODE, str(tmp_path / "whole")], env=client_of(hub, tmp_path))
    assert done.returncode == 0, done.stderr
    assert {p.name for p in tmp_path.glob("hub/**/*.safetensors")} == needed < {*shards.values()}
