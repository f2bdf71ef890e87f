"""FVD of samples while Latte learns."""

import pickle

import pytest
import torch
from safetensors.torch import save_file

from pvvae import distributed
from pvvae.data.latents.batches import CachedLatents, Demand
from pvvae.denoiser.validation import SampleFVD, SampleFVDConfig
from pvvae.run.folder import read_metrics
from tests.stages.damage import damage
from tests.stages.short import run_stage

pytestmark = pytest.mark.usefixtures("group", "measured_fast")


@pytest.fixture(scope="module")
def watched(whole, shards, tmp_path_factory, measured_fast):
    """A run of Latte that was looked at twice."""
    run = tmp_path_factory.mktemp("early") / "latte"
    early = f"early={{num: 3, batch: 2, real: {shards}/train, sampler: {{steps: 2}}}}"
    run_stage("latte", shards, whole, f"run={run}", early, "steps=2")
    return run


def held_out(run) -> list[dict[str, float]]:
    return read_metrics(run, "held_out")


def test_every_evaluation_has_fvd_beside_its_floor_and_a_video(watched):
    lines = held_out(watched)
    assert [line["step"] for line in lines] == [0, 2]
    assert lines[0]["fvd_floor"] == lines[1]["fvd_floor"] > 0
    assert lines[0]["fvd"] != lines[1]["fvd"]
    for line in lines:
        assert (watched / "samples" / f"step_{line['step']:08d}.mp4").stat().st_size > 0


def test_a_run_ends_with_the_steps_to_the_fvd_that_was_named(whole, shards, tmp_path, capsys):
    early = f"early={{num: 3, real: {shards}/train, sampler: {{steps: 2}}, target: 1e5}}"
    run_stage("latte", shards, whole, f"run={tmp_path / 'latte'}", early, "steps=2")
    assert "gFVD 100000: reached after 2 steps" in capsys.readouterr().out


def test_looking_changes_nothing_that_is_learned(watched, whole, shards, tmp_path):
    run_stage("latte", shards, whole, f"run={tmp_path / 'plain'}", "steps=2")
    plain = held_out(tmp_path / "plain")
    assert [line["flow"] for line in held_out(watched)] == [line["flow"] for line in plain]


def test_processes_tell_one_another_of_no_sample_that_is_not_shown(
    whole, shards, tmp_path, monkeypatch
):
    demand = Demand(batch=1, micro_batches=1, steps=1, seed=0, validated=1, sp_size=1)
    latents = CachedLatents(whole / "extract_latents", demand)
    early = SampleFVDConfig(num=4, batch=2, shown=1, real=f"{shards}/train")
    look = SampleFVD(early, latents, seed=0, sp_size=1)
    told, gather = [], distributed.gather_objects

    def noting(value):
        told.append(len(pickle.dumps(value)))
        return gather(value)

    monkeypatch.setattr(distributed, "gather_objects", noting)
    look.measure(lambda x, time, label: x, classes=0, folder=tmp_path, step=1)
    clip = 17 * 32 * 32 * 3  # bytes
    assert len(told) == 1 and clip < told[0] < 2 * clip


def test_a_damaged_real_clip_is_left_out(watched, whole, shards, tmp_path, capsys):
    """Each block has one clip, so of one block nothing is left."""
    bad = damage(shards, tmp_path / "bad", 0)
    early = f"early={{num: 3, batch: 1, real: {bad}/train, sampler: {{steps: 2}}}}"
    run_stage("latte", shards, whole, f"run={tmp_path / 'latte'}", early, "steps=1")
    assert capsys.readouterr().err.count("left out of what is measured: ") == 1
    floors = [held_out(run)[0]["fvd_floor"] for run in (watched, tmp_path / "latte")]
    assert floors[0] != floors[1] > 0


def test_features_of_real_clips_that_another_run_has_left_are_used(
    watched, whole, shards, tmp_path
):
    demand = Demand(batch=1, micro_batches=1, steps=1, seed=0, validated=1, sp_size=1)
    latents = CachedLatents(whole / "extract_latents", demand)
    kept = tmp_path / "features"

    def floor() -> float:
        config = SampleFVDConfig(num=3, batch=2, real=f"{shards}/train", real_features=str(kept))
        return SampleFVD(config, latents, seed=0, sp_size=1).floor

    alone = held_out(watched)[0]["fvd_floor"]  # of a run that keeps none
    assert floor() == alone
    files = sorted(kept.iterdir())
    assert len(files) == 3
    files[0].write_bytes(b"cut")
    assert floor() == alone
    assert sorted(kept.iterdir()) == files
    save_file({"features": torch.ones(1, 400)}, files[0])
    assert floor() != alone


@pytest.mark.parametrize(
    ("early", "message"),
    [
        ("{num: 1, real: x}", "early.num: must be 0 .no FVD while training. or at least 2"),
        ("{target: 300}", "early.target: needs early.num: 2 or more"),
        ("{num: 2}", "early.real: missing; name the shards"),
        ("{num: 999, real: SHARDS}", "early.real: .* clips, early.num asks for 999"),
    ],
)
def test_what_cannot_be_measured_is_refused(early, message, whole, shards, tmp_path):
    early = early.replace("SHARDS", f"{shards}/train")
    with pytest.raises(ValueError, match=message):
        run_stage("latte", shards, whole, f"run={tmp_path / 'latte'}", f"early={early}")


def test_real_clips_are_from_anywhere_in_their_videos_if_that_is_asked_for(watched, whole, shards):
    demand = Demand(batch=1, micro_batches=1, steps=1, seed=0, validated=1, sp_size=1)
    latents = CachedLatents(whole / "extract_latents", demand)
    config = SampleFVDConfig(num=3, batch=2, real=f"{shards}/train", random_start=True)
    assert SampleFVD(config, latents, seed=1, sp_size=1).floor != held_out(watched)[0]["fvd_floor"]
