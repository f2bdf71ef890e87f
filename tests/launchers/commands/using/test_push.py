"""A trained VAE goes to a hub with its card, and comes back from there wherever a run may stand."""

import re
from pathlib import Path

import pytest
import yaml

from launchers import cli
from pvvae.run.folder import read_config
from tests.launchers.squares import moving_squares
from tests.pvvae.diffusers.hub import Hub
from tests.support.hub_files import client_of
from tests.support.processes import run_python

SEND_AND_USE = """
import sys
import torch
from launchers import cli
from pvvae.pretrained.runs import load_vae

run, video, out = sys.argv[1:]
assert cli.main(["push", run, "someone/toy"]) == 0
sent, trained = load_vae("hub:someone/toy").state_dict(), load_vae(run).state_dict()
torch.testing.assert_close(sent, trained, rtol=0, atol=0)
load_vae("hub:someone/toy@" + "0" * 40)
assert cli.main(["reconstruct", video, out, "--run", "hub:someone/toy"]) == 0
sys.exit(cli.main(["reconstruct", video, out + ".mp4", "--run", "hub:someone/absent"]))
"""


def test_a_hub_has_weights_and_card_and_gives_them_to_other_commands(
    vae_run: Path, tmp_path: Path
) -> None:
    from pvvae.data.video.video import write_video

    write_video(tmp_path / "in.mp4", moving_squares(5, 32, 32), fps=8)
    with Hub() as hub:
        settings = {
            "HF_ENDPOINT": hub.address,
            "HF_HOME": str(tmp_path / "home"),
            "HF_TOKEN": "none",
            "NO_PROXY": "127.0.0.1",
        }
        words = ["-c", SEND_AND_USE, vae_run, tmp_path / "in.mp4", tmp_path / "o.mp4"]
        done = run_python(words, env=settings)
    assert done.returncode == 2, done.stderr
    assert "someone/absent: no such folder, and the hub does not give it" in done.stderr
    assert (tmp_path / "o.mp4").is_file()
    files = hub.files["someone/toy"]
    assert {"config.json", "diffusion_pytorch_model.safetensors", "README.md"} <= set(files)
    assert "--run hub:someone/toy" in files["README.md"].decode()


WHO_READS = """
import sys
from launchers import cli

for words in ("new", "open --public", "old", "old --private", "new --public"):
    print("status", cli.main(["push", sys.argv[1], *f"someone/{words}".split()]))
"""


def test_nothing_is_published_unless_the_command_says_so(vae_run, tmp_path):
    with Hub() as hub:
        hub.files["someone/old"] = {}
        settings = client_of(hub, tmp_path) | {"HF_TOKEN": "none"}
        done = run_python(["-c", WHO_READS, vae_run], env=settings)
    assert re.findall(r"status (\d)", done.stdout) == list("00222"), done.stderr
    assert hub.private == {"someone/new"}
    assert {name for name, files in hub.files.items() if files} == {"someone/new", "someone/open"}
    assert done.stderr.count("is public, so nothing was sent; add --public") == 2


def test_a_hub_that_cannot_be_reached_is_one_line(vae_run: Path, tmp_path: Path) -> None:
    settings = {"HF_ENDPOINT": "http://127.0.0.1:9", "HF_TOKEN": "none", "NO_PROXY": "127.0.0.1"}
    settings["PVVAE_OFFLINE"] = "0"
    done = run_python(["-m", "launchers", "push", vae_run, "someone/toy"], env=settings)
    assert done.returncode == 2
    assert done.stderr.startswith("pvvae: someone/toy: the upload failed; if you are not logged in")
    assert done.stderr.count("\n") == 1


def test_offline_nothing_is_sent(vae_run: Path) -> None:
    with Hub() as hub:
        settings = {"HF_ENDPOINT": hub.address, "HF_TOKEN": "none", "PVVAE_OFFLINE": "1"}
        done = run_python(["-m", "launchers", "push", vae_run, "someone/toy"], env=settings)
    assert (done.returncode, hub.files) == (2, {})
    assert "PVVAE_OFFLINE forbids requests to the hub" in done.stderr


def test_a_dry_run_shows_the_card_and_sends_nothing(
    vae_run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert cli.main(["push", str(vae_run), "someone/toy", "--dry-run"]) == 0
    out = capsys.readouterr().out
    assert "# toy\n" in out
    assert re.search(r"diffusion_pytorch_model.safetensors: \d+ Bytes", out)


def test_a_password_that_a_run_began_with_is_not_in_its_card(vae_run, capsys):
    address = "sftp://me:hunter2@store/train"
    plain = read_config(vae_run) | {"data": {"train": address}}
    (vae_run / "config.yaml").write_text(yaml.safe_dump(plain))
    (vae_run / "provenance.json").write_text(f'{{"command": "stages a.yaml data.train={address}"}}')
    assert cli.main(["push", str(vae_run), "someone/toy", "--dry-run"]) == 0
    card = capsys.readouterr().out
    assert "@store/train" in card and "hunter2" not in card


def test_a_repository_without_an_owner_is_one_line(
    vae_run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    before = (vae_run / "config.yaml").read_bytes()
    assert cli.main(["push", str(vae_run), "toy"]) == 2
    assert "toy: a repository of the hub is written OWNER/NAME" in capsys.readouterr().err
    assert (vae_run / "config.yaml").read_bytes() == before
