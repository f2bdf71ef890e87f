"""The scale of latents that are encoded during training."""

import json
import os
from pathlib import Path

import pytest

from pvvae.data import held_out
from pvvae.data.latents.batches import Demand
from pvvae.denoiser.online_latents import FILE, OnlineConfig, OnlineLatents
from pvvae.pretrained import box
from tests.support.small_box import small_box


def test_clips_that_the_scale_is_found_from_are_decoded_by_the_workers(
    shards: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(box, "SHIPPED", small_box(tmp_path / "box"))
    readers, read = tmp_path / "readers", held_out.read_clip

    def noted(*words, **options):  # type: ignore[no-untyped-def]
        with readers.open("a") as file:
            file.write(f"{os.getpid()}\n")
        return read(*words, **options)

    monkeypatch.setattr(held_out, "read_clip", noted)
    found = []
    for workers in (0, 2):
        config = OnlineConfig(
            vae="box:vit", train=str(shards / "train"), height=32, width=32, workers=workers
        )
        run = tmp_path / f"run{workers}"
        run.mkdir()
        latents = OnlineLatents(
            config, Demand(batch=2, micro_batches=1, steps=1, seed=0, validated=0, sp_size=1)
        )
        latents.find_scale(run)
        found.append(json.loads((run / FILE).read_text()))
        mine = readers.read_text().split().count(str(os.getpid()))
        assert (mine, len(readers.read_text().split())) == ((8, 8) if workers == 0 else (0, 8))
        readers.unlink()
    assert found[0] == found[1]
    assert found[0]["count"] == 8
