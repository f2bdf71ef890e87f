"""Weights from a local server and from folders, in their publishers' layouts."""

import re
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from types import SimpleNamespace

import pytest
import tenacity
import torch
from safetensors.torch import save_file

from launchers.cli import main
from pvvae import addresses
from pvvae.config.reading import file_digest
from pvvae.errors import ConfigError
from pvvae.metrics import weight_catalog
from pvvae.metrics.lpips import lpips_network
from pvvae.metrics.weight_catalog import I3D_KINETICS, LPIPS_ALEX, LPIPS_VGG, RAFT, Release
from pvvae.metrics.weight_loading import content_digest, fetch, load, weights_digest
from tests.support.web_server import Server, url


def torchvision_state(net):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PVVAE_OFFLINE", "1")  # the server counts requests
        state = lpips_network(net).net.state_dict()
    features = {re.sub(r"slice\d", "features", name): value for name, value in state.items()}
    return features | {"classifier.1.weight": torch.zeros(2, 2)}


def i3d_state():
    """The names of i3d_pretrained_400.pt."""
    state = {}
    for name, value in load(I3D_KINETICS).items():
        name = re.sub(r"Branch_(\d)/Conv3d_0(.)_\dx\d", r"b\1\2", name.partition("/")[2])
        for ours, theirs in {
            **{"Logits/Conv3d_0c_1x1": "logits", "b0a": "b0", "Conv_0": "conv3d", "/": "."},
            **{
                "BatchNorm_0": "bn",
                "kernel": "weight",
                "mean": "running_mean",
                "var": "running_var",
            },
        }.items():
            name = name.replace(ours, theirs)
        state[name] = value
        if name.endswith("bn.bias"):
            state[name.replace("bias", "weight")] = torch.ones_like(value)
    return state


@pytest.fixture
def pauses(monkeypatch):
    """The pauses that downloads ask for; none is waited out."""
    asked = []
    monkeypatch.setattr(tenacity.nap, "time", SimpleNamespace(sleep=asked.append))
    return asked


@pytest.fixture
def host(tmp_path, monkeypatch, pauses):
    """A server for ``tmp_path``. As the mirror, it replaces every real address."""
    with Server(tmp_path) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        monkeypatch.setenv("PVVAE_WEIGHTS", url(server))
        monkeypatch.setenv("TORCH_HOME", str(tmp_path / "torch"))
        monkeypatch.delenv("PVVAE_OFFLINE")
        yield server
        server.shutdown()


def published(source, path, host):
    release = Release(file=path.name, urls=(f"{url(host)}/{path.name}",), sha256=file_digest(path))
    return replace(source, package="not_installed", releases=(release,))


@pytest.fixture
def alex(host, tmp_path):
    torch.save(torchvision_state("alex"), tmp_path / "alex.pth")
    return published(LPIPS_ALEX, tmp_path / "alex.pth", host)


def cached(folder):
    return [path.name for path in folder.iterdir() if path.suffix != ".lock"]


def test_concurrent_users_download_once(alex, host, tmp_path):
    with ThreadPoolExecutor(3) as pool:
        found = pool.map(lambda _: load(alex, cache=tmp_path / "cache"), range(3))
    assert set(map(content_digest, found)) == {LPIPS_ALEX.content_sha256}
    assert (host.asked, cached(tmp_path / "cache")) == (1, [alex.copy_name])


@pytest.mark.parametrize("reason", ["cut off", "wrong checksum", "refused", "PVVAE_OFFLINE"])
def test_a_failure_is_one_line_and_leaves_no_file(
    reason, alex, host, pauses, tmp_path, monkeypatch
):
    if reason == "cut off":
        host.trouble.extend(["cuts"] * 99)
    elif reason == "wrong checksum":
        (tmp_path / "alex.pth").write_text("<html>Please sign in</html>")
    elif reason == "refused":
        host.shutdown()
        host.server_close()
    else:
        monkeypatch.setenv("PVVAE_OFFLINE", "1")
    with pytest.raises(ConfigError, match=f"^LPIPS, AlexNet: .*{reason}.*weights --fetch.*$"):
        load(alex, cache=tmp_path / "cache")
    assert cached(tmp_path / "cache") == []
    assert host.asked == {"cut off": 1 + len(addresses.PAUSES), "wrong checksum": 1}.get(reason, 0)
    assert bool(pauses) == (reason in ("cut off", "refused"))


def test_a_failed_download_is_retried_with_growing_pauses(
    alex, host, pauses, tmp_path, monkeypatch
):
    monkeypatch.setattr(addresses, "SECONDS", 3.0)
    host.trouble.extend(["errs", "cuts", "stalls"])
    assert content_digest(load(alex, cache=tmp_path / "cache")) == alex.content_sha256
    assert (host.asked, pauses) == (4, [1.0, 5.0, 15.0])


def test_a_missing_file_is_not_asked_for_again(alex, host, pauses, tmp_path):
    (tmp_path / "alex.pth").unlink()
    with pytest.raises(ConfigError, match="Not Found"):
        load(alex, cache=tmp_path / "cache")
    assert (host.asked, pauses) == (1, [])


def test_a_hub_copy_is_tried_next_and_verified_by_its_tensors(alex, host, tmp_path, monkeypatch):
    state, path = torchvision_state("alex"), tmp_path / "hub.safetensors"
    monkeypatch.delenv("PVVAE_WEIGHTS")
    hub = Release(file=path.name, urls=(f"{url(host)}/{path.name}",), sha256=None)
    source = replace(alex, releases=(*alex.releases, hub))
    (tmp_path / "alex.pth").unlink()
    save_file({name: value + 1 for name, value in state.items()}, path)
    with pytest.raises(ConfigError, match=r"Not Found.*other values"):
        load(source, cache=tmp_path / "cache")
    assert cached(tmp_path / "cache") == []
    save_file(state, path)
    assert content_digest(load(source, cache=tmp_path / "cache")) == alex.content_sha256


def test_torchscript_is_opened_only_with_the_published_checksum(host, tmp_path, monkeypatch):
    """torch no longer writes TorchScript, but saves such a tree of objects in the same layout."""
    scripted = type("Scripted", (), {"__module__": "__torch__"})
    monkeypatch.setitem(sys.modules, "__torch__", SimpleNamespace(Scripted=scripted))
    root, path = scripted(), tmp_path / "i3d_torchscript.pt"
    for name, value in i3d_state().items():
        name = re.sub(r"\.b(\d)", r".branch_\1", name.lower()).replace("logits", "conv3d_0c_1x1")
        *parents, leaf = name.replace(".bn.", ".batch3d.").split(".")
        module = root
        for parent in parents:
            setattr(module, parent, getattr(module, parent, scripted()))
            module = getattr(module, parent)
        setattr(module, leaf, value)
    torch.save(root, path)
    found = load(published(I3D_KINETICS, path, host), cache=tmp_path / "cache")
    assert content_digest(found) == I3D_KINETICS.content_sha256
    with pytest.raises(ConfigError, match="its sha256 should be"):
        load(I3D_KINETICS, file=path)


def test_a_named_folder_has_the_files_that_users_have(tmp_path, monkeypatch):
    (tmp_path / "vgg16.tv_in1k").mkdir()
    save_file(torchvision_state("vgg"), tmp_path / "vgg16.tv_in1k/model.safetensors")
    torch.save(lpips_network("alex").state_dict(), tmp_path / "lpips_alex.pth")
    torch.save(i3d_state(), tmp_path / "i3d_pretrained_400.pt")
    monkeypatch.setenv("PVVAE_WEIGHTS", str(tmp_path))
    for source in (LPIPS_VGG, LPIPS_ALEX, I3D_KINETICS):
        found = load(replace(source, package="not_installed"), cache=tmp_path / ".cache")
        assert content_digest(found) == source.content_sha256


def test_a_fetched_folder_serves_a_machine_without_network(alex, host, tmp_path, monkeypatch):
    (tmp_path / "raft.pth").write_bytes(b"flow")
    raft = replace(RAFT, url=f"{url(host)}/raft.pth", sha256=file_digest(tmp_path / "raft.pth"))
    monkeypatch.setattr(weight_catalog, "ALL", (alex, raft))
    assert main(["weights", "--fetch", str(tmp_path / "all")]) == 0
    monkeypatch.setenv("PVVAE_WEIGHTS", str(tmp_path / "all"))
    assert content_digest(load(alex, cache=tmp_path / "empty")) == alex.content_sha256
    assert (fetch(raft), host.asked) == (tmp_path / "all/raft.pth", 2)


def test_the_publisher_precedes_the_package_and_other_tensors_get_another_digest(
    host, tmp_path, monkeypatch
):
    state = {name: value + 1 for name, value in torchvision_state("alex").items()}
    torch.save(state, tmp_path / "alex.pth")
    source = replace(published(LPIPS_ALEX, tmp_path / "alex.pth", host), package=LPIPS_ALEX.package)
    assert weights_digest(LPIPS_ALEX, file=LPIPS_ALEX.find()) == LPIPS_ALEX.sha256
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))
    assert weights_digest(source) == content_digest(load(source)) != source.content_sha256
    assert host.asked == 1


def test_a_failed_download_falls_back_to_the_package_once(alex, host, tmp_path, capsys):
    host.trouble.extend(["cuts"] * 99)
    source = replace(alex, package=LPIPS_ALEX.package)
    with ThreadPoolExecutor(3) as pool:
        found = pool.map(lambda _: load(source, cache=tmp_path / "cache"), range(3))
    assert set(map(content_digest, found)) == {source.content_sha256}
    (line,) = [line for line in "".join(capsys.readouterr()).splitlines() if "third-party" in line]
    assert source.requirement in line and "cut off" in line
    assert host.asked == 1 + len(addresses.PAUSES)
