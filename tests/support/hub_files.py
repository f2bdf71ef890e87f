"""The files that a local hub serves, and the environment of its client."""

from launchers.gpu_checks.comparing import shipped_backbone
from pvvae.autoencoder import Autoencoder
from pvvae.pretrained.vae_folder import describe
from tests.support.tiny import tiny_vae


def files_in(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def vae_files(folder):
    config = shipped_backbone("tiny/lapped_cnn")
    network = tiny_vae(config)
    Autoencoder(network, describe(network, config)).save_pretrained(folder)
    return files_in(folder)


def client_of(hub, home):
    env = {"HF_ENDPOINT": hub.address, "HF_HOME": str(home), "NO_PROXY": "127.0.0.1"}
    return env | {"HF_HUB_CACHE": str(home / "hub")}
