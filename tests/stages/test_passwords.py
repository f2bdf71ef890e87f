"""A password in a data address is never stored by a new run, and never passed on."""

import sys

import pytest
import wandb

from launchers import cli
from pvvae.errors import without_passwords
from pvvae.pages.html_shell import shell
from pvvae.run.tracking import Tracker, TrackingConfig
from tests.support.tiny import CONFIGS

ADDRESS = "memory://me:hunter2@store/mine"


@pytest.mark.parametrize(
    "words",
    [
        ["train", "tiny/cnn/predictive.yaml", f"data.train={ADDRESS}/train"],
        ["train", "tiny/cnn/predictive.yaml", f"data.held_out={ADDRESS}/held_out"],
        ["pipeline", "vit/pipeline.yaml", "size=mini", f"videos={ADDRESS}"],
        ["study", "studies/backbones.yaml", "size=tiny", f"videos={ADDRESS}"],
    ],
)
def test_it_is_refused_before_anything_is_written(words, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert cli.main([words[0], str(CONFIGS / words[1]), *words[2:]]) == 2
    said = "".join(capsys.readouterr())
    assert "FSSPEC_MEMORY_PASSWORD" in said and "hunter2" not in said
    assert list(tmp_path.iterdir()) == []


def test_a_run_that_began_with_one_sends_it_to_no_page_and_no_tracker(tmp_path, monkeypatch):
    page = shell([], title="runs", heading="runs", header=f"<code>{ADDRESS}</code>")
    assert "memory://[redacted]@store/mine" in page and "hunter2" not in page
    monkeypatch.setattr(sys, "argv", ["stages", f"data.train={ADDRESS}"])
    settings = {"data": {"train": ADDRESS}}
    Tracker(TrackingConfig(wandb="offline"), folder=tmp_path, settings=settings).close()
    wandb.teardown()
    sent = b"".join(p.read_bytes() for p in tmp_path.glob("wandb/offline-*/**/*") if p.is_file())
    assert b"@store/mine" in sent and b"hunter2" not in sent


def test_only_secrets_are_hidden():
    for plain in (
        "abfs://box@account/a",
        "sftp://me@host:22/a",
        "https://host:80/a@b",
        "hub:a/b@c",
    ):
        assert without_passwords(plain) == plain
    assert without_passwords("https://token@host/a") == "https://[redacted]@host/a"
    assert without_passwords("ftp://me:a@b:c@host/a") == "ftp://[redacted]@host/a"
