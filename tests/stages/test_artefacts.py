"""Artefacts and tiles in the evaluation of reconstructions."""

import json

import numpy as np
import pytest

from launchers.cli import main
from pvvae.config.codec import encode
from pvvae.report.runs.page import build_report
from stages.evaluations import evaluate_reconstruction as stage
from tests.stages.cuts import Killed, dying

pytestmark = pytest.mark.usefixtures("group", "measured_fast")


def evaluated(run, shards, **keys):
    clips = str(shards / "held_out")
    keys = {
        "vae": "box:vit",
        "clips": clips,
        "height": 32,
        "width": 32,
        "num": 2,
        "frames": 9,
    } | keys
    stage.run(stage.Config(run=str(run), **keys))
    return json.loads((run / "results.json").read_text()) | {"times": None}


def test_artefacts_change_no_other_score_and_complete_an_evaluation_begun_without_them(
    shards, tmp_path, monkeypatch
):
    whole = evaluated(tmp_path / "whole", shards)
    without = evaluated(tmp_path / "without", shards, artefact_clips=0)
    assert whole["protocol_hash"] == without["protocol_hash"] and "artefacts" not in without
    assert without["metrics"].items() < whole["metrics"].items()
    assert {"seam_ratio", "drift", "source_flicker"} <= whole["metrics"].keys()

    with monkeypatch.context() as patch:  # the rows that an earlier release left
        patch.setattr(stage.ArtefactProber, "row", lambda *_, **__: {})
        patch.setattr(stage, "summarise", dying(None, calls=0))
        with pytest.raises(Killed):
            evaluated(tmp_path / "old", shards)
    assert evaluated(tmp_path / "old", shards) == whole

    page = build_report(tmp_path / "whole", tmp_path / "page").read_text()
    assert whole["artefacts"]["not_found"] in page and "Shimmer" in page
    assert "Seam ratio" not in page


def test_tiles_enter_the_protocol_where_they_are_used(shards, tmp_path):
    plain = stage.Config(run="r", vae="box:vit", clips="c")
    assert "artefact_clips" not in encode(plain)
    tiled = evaluated(tmp_path / "tiled", shards, tile=16)
    assert tiled["protocol"]["tile"] == "tiles of 16x16 that overlap by 0"
    assert "tile_seam" in tiled["metrics"]
    clips = tmp_path / "clips"
    clips.mkdir()
    np.save(clips / "0.npy", np.random.default_rng(0).integers(0, 256, (9, 32, 272, 3), np.uint8))
    large = evaluated(
        tmp_path / "large", shards, clips=str(clips), height=32, width=272, artefact_clips=0
    )
    assert large["protocol"]["tile"] == "tiles of 64x64 that overlap by 16"


def test_the_benchmark_runs_the_stage_with_and_without_artefacts(shards, tmp_path):
    keys = ["vae=box:pca", f"clips={shards}/held_out", "height=32", "width=32", "frames=9", "num=2"]
    config, out = "configs/shared/evaluate_reconstruction.yaml", tmp_path / "bench.json"
    words = ["--rounds", "1", "--json", str(out), "--artefacts", config, *keys]
    assert main(["bench", "metrics", *words]) == 0
    found = json.loads(out.read_text())
    assert found["overhead"] == found["seconds"]["with"][0] / found["seconds"]["without"][0]
