"""The public data set opens and decodes the latents that each release stored."""

from pathlib import Path

import torch
from safetensors.torch import load_file

from pvvae.latents import StoredLatents


def test_stored_latents_open_and_decode_from_any_working_folder(release, monkeypatch):
    run = Path("runs/latents").absolute()
    monkeypatch.chdir("runs")
    for split in ("train", "held_out"):
        data, stored = (
            StoredLatents(run, split, sample=False),
            load_file(run / split / "00000.safetensors"),
        )
        z = torch.stack([item["latent"] for item in data])
        torch.testing.assert_close(data.denormalize(z), stored["mean"].float())
        assert [item["label"] for item in data] == stored["label"].tolist()
    assert data.decode(z[:1]).shape == (1, 3, 9, 16, 16)
