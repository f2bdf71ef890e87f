"""With PVVAE_OFFLINE=1, nothing that loads weights asks the hub; its cache still works."""

from launchers.lab.gpu_checks.shipped_networks import shipped_backbone
from pvvae.autoencoder import Autoencoder
from pvvae.pretrained.vae_folder import describe
from tests.processes import run_python
from tests.pvvae.diffusers.hub import Hub
from tests.tiny import tiny_vae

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


def test_offline_reads_the_hubs_cache_and_sends_no_request(tmp_path):
    config = shipped_backbone("tiny/lapped_cnn")
    network = tiny_vae(config)
    Autoencoder(network, describe(network, config)).save_pretrained(tmp_path / "vae")
    files = {path.name: path.read_bytes() for path in (tmp_path / "vae").iterdir()}
    with Hub() as hub:
        hub.files = {"someone/vae": files, "someone/other": files}
        env = {"HF_ENDPOINT": hub.address, "HF_HOME": str(tmp_path), "NO_PROXY": "127.0.0.1"}
        env |= {"HF_HUB_CACHE": str(tmp_path / "hub")}
        online = run_python(["-c", LOAD], env=env)
        assert online.returncode == 0 and hub.requests, online.stderr
        hub.requests.clear()
        offline = run_python(["-c", LOAD, "all"], env=env | {"PVVAE_OFFLINE": "1"})
    assert offline.returncode == 0, offline.stderr
    assert hub.requests == []
    refusals = [line for line in offline.stdout.splitlines() if line.startswith("refused:")]
    assert ["unset PVVAE_OFFLINE" in line for line in refusals] == [True] * 4
