"""Folders of videos, latent files, prepared colours and a study's files, without any training."""

import csv
import json
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import torch
from safetensors import safe_open
from safetensors.torch import save_file

from launchers import cli
from pvvae.autoencoder import Autoencoder
from pvvae.data.clips import DataConfig, TrainingClips
from pvvae.data.prepare.pack import pack
from pvvae.data.schedule import Bucket
from pvvae.data.video.pixels import to_uint8
from pvvae.data.video.video import probe, read_video, write_video
from pvvae.errors import ConfigError
from pvvae.run.folder import read_config
from pvvae.toy.shapes import ball_clips
from tests.launchers.conftest import run_folder
from tests.support.corners import centre, red_spot
from tests.support.processes import ROOT

RUN = ("--run", "box:balls")


@pytest.fixture(autouse=True)
def elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_a_folder_is_ranked_and_a_broken_video_stops_nothing(told, capsys):
    write_video("in/a.mp4", ball_clips(1)[0], fps=10)
    write_video("in/a.mov", np.random.default_rng(0).integers(0, 256, (5, 32, 32, 3), "u1"), fps=10)
    write_video("in/=sub/é, b.MKV", ball_clips(1)[0][:3, :8, :8], fps=10)
    Path("in/0.mp4").write_text("not a video")
    assert cli.main(["reconstruct", "in", "out", *RUN]) == 0
    rows = list(csv.DictReader(Path("out/scores.csv").read_text().splitlines()))
    named = {row["video"]: row for row in rows}
    assert named.keys() == {"a.mov", "a.mp4", "'=sub/é, b.MKV", "0.mp4"}
    assert rows[0] is named["a.mov"] and "0.mp4" in rows[3]["error"]
    assert float(rows[0]["psnr"]) < float(rows[1]["psnr"]) < float(rows[2]["psnr"])
    assert [len(read_video(f"out/{n}.mp4")) for n in ("a", "a.mov", "=sub/é, b")] == [17, 5, 3]
    capsys.readouterr()
    assert cli.main(["reconstruct", "in/a.mp4", "alone.mp4", *RUN]) == 0
    alone = float(capsys.readouterr().out.split("PSNR ")[1].split()[0])
    assert float(named["a.mp4"]["psnr"]) == pytest.approx(alone, abs=0.006)
    assert "--overwrite" in told("reconstruct", "in", "out", "--run", "box:vit")
    assert "lies among the videos" in told("reconstruct", "in", "in/out", *RUN)
    write_video("in/in/a.mp4", ball_clips(1)[0], fps=10)
    assert "this command reads" in told("reconstruct", "in", ".", "--overwrite", *RUN)


def test_a_latent_file_gives_the_video_back_and_another_vae_refuses_it(told):
    write_video("in.mp4", np.concatenate(ball_clips(2))[:20, :30], fps=12.5)
    assert cli.main(["reconstruct", "in.mp4", "z.safetensors", *RUN]) == 0
    assert cli.main(["reconstruct", "z.safetensors", "out.mp4", *RUN]) == 0
    assert read_video("out.mp4").shape == (20, 30, 32, 3) and probe(Path("out.mp4")).fps == 12.5
    vae = Autoencoder.from_pretrained("box:balls")
    stored = vae.load_latents("z.safetensors")
    assert torch.equal(stored.latents, vae.encode_video("in.mp4", normalized=False).latents)
    assert "another encoder" in told("reconstruct", "z.safetensors", "b.mp4", "--run", "box:vit")


@pytest.mark.parametrize("options", [["--tile", "64", "--overlap", "16"], ["--windows"]])
def test_a_latent_file_is_decoded_as_it_was_encoded(options):
    write_video("in.mp4", np.tile(ball_clips(1)[0], (1, 3, 3, 1)), fps=10)
    assert cli.main(["reconstruct", "in.mp4", "z.safetensors", *RUN, *options]) == 0
    for name, given in {"plain": [], "same": options, "other": ["--tile", "32"]}.items():
        assert cli.main(["reconstruct", "z.safetensors", f"{name}.mp4", *RUN, *given]) == 0
    assert np.array_equal(read_video("plain.mp4"), read_video("same.mp4"))
    assert not np.array_equal(read_video("plain.mp4"), read_video("other.mp4"))


def test_only_the_encoder_decides_who_reads_a_latent_file():
    def network():
        torch.manual_seed(0)
        vae = Autoencoder.from_pretrained("box:balls")
        for weight in vae.parameters():  # so that they are no longer exact in fp16
            weight.data += 1e-4 * torch.randn_like(weight)
        return vae

    plain, frames = network(), ball_clips(1)[0]
    scaled = Autoencoder(
        plain.vae, replace(plain.config, latents_mean=(1.0,) * 8, latents_std=(3.0,) * 8)
    )
    scaled.save_latents(scaled.encode_video(frames), "z.safetensors")
    assert scaled.load_latents("z.safetensors").normalized
    plain.backbone.decoder.embed.weight.data += 1
    for reader in (plain, network().half(), network().bfloat16()):
        found = reader.load_latents("z.safetensors")
        assert not found.normalized
        torch.testing.assert_close(
            found.latents, plain.encode_video(frames, normalized=False).latents
        )
    plain.backbone.encoder.embed.weight.data += 1e-4
    with pytest.raises(ConfigError, match="another encoder"):
        plain.load_latents("z.safetensors")


def test_a_damaged_latent_file_is_one_line():
    vae, path = Autoencoder.from_pretrained("box:balls"), Path("z.safetensors")
    vae.save_latents(encoded := vae.encode_video(ball_clips(1)[0], normalized=False), path)
    with safe_open(path, "pt") as file:
        record = json.loads(file.metadata()["pvvae_latents"])
    wrong = {"frames": 18, "width": 0, "fps": -1, "std": [1], "encoder": 3, "format_version": 2}
    for text in ("[]", "{", *(json.dumps(record | {key: wrong[key]}) for key in wrong)):
        save_file({"latents": encoded.latents.contiguous()}, path, {"pvvae_latents": text})
        with pytest.raises(ConfigError, match=r"^z\.safetensors: "):
            vae.load_latents(path)
    path.write_bytes(path.read_bytes()[:-9])
    with pytest.raises(ConfigError, match=r"^z\.safetensors: "):
        vae.load_latents(path)


@pytest.mark.parametrize("planar", [False, True])
def test_training_batches_of_prepared_video_have_their_colours_in_place(planar):
    write_video("in/spot.mp4", red_spot(), fps=25)
    pack(Path("in"), Path("data"), short_side=64, frames=9, store="video")
    bucket = Bucket(frames=9, height=64, width=64, batch=1)
    config = DataConfig(train="data", slots=1, buckets=(bucket,), flip=0.0)
    x = TrainingClips(config, steps=1, seed=0, planar=planar).batch(0, 0).x
    assert centre(to_uint8(x)[0]) == pytest.approx([32, 32], abs=0.15)


def test_a_folder_with_the_former_chroma_gets_a_lost_shard_back_as_it_was():
    write_video("in/spot.mp4", red_spot(), fps=25)
    words = ["data", "pack", "in", "--short-side", "64", "--frames", "9", "--store", "video"]
    assert cli.main([*words, "new"]) == cli.main([*words, "old", "--no-aligned-chroma"]) == 0
    assert "chroma" not in Path("old/index.json").read_text()
    (old,), (new,) = (Path(name).glob("*.tar") for name in ("old", "new"))
    before = old.read_bytes()
    old.unlink()
    assert cli.main([*words, "old"]) == 0
    assert (
        [shard.read_bytes() for shard in Path("old").glob("*.tar")]
        == [before]
        != [new.read_bytes()]
    )


@pytest.mark.parametrize("words", ["out.safetensors", "out --format pretrained"])
def test_an_abandoned_checkpoint_is_exported_and_not_the_later_one_of_its_step(
    words, vae_run, told
):
    vae = Autoencoder.from_run(vae_run)
    weights = {name: weight + 1 for name, weight in vae.vae.state_dict().items()}
    other = run_folder(Path("other"), read_config(vae_run), {"vae": weights})
    (step,) = (other / "checkpoints").rename(vae_run / "checkpoints/abandoned_1").glob("step_*")
    assert cli.main(["export", str(step), *words.split()]) == 0
    exported = Autoencoder.from_pretrained(words.split()[0])
    torch.testing.assert_close(exported.vae.state_dict(), weights)
    assert "was abandoned" in told("push", step, "someone/vae", "--dry-run")


def test_an_abandoned_denoiser_is_exported(latte_run):
    (step,) = latte_run.glob("checkpoints/step_*")
    step.with_name("abandoned_1").mkdir()
    step = step.rename(step.with_name("abandoned_1") / step.name)
    assert [cli.main(["export", str(step), out]) for out in ("out", "out.safetensors")] == [0, 0]


def test_a_study_gives_latex_and_plots_from_any_working_folder(monkeypatch):
    stored = ROOT / "docs/results/latte-recipe"
    assert cli.main(["study", str(stored / "study.yaml"), "--report", "--out", "paper"]) == 0
    latex = Path("paper/study.tex").read_text()
    assert latex.isascii() and "Weighted channels &" in latex and "$-$" in latex
    assert Path("paper/plots/paired-gfvd.svg").is_file()
    shutil.copytree(stored / "outcomes", "project/runs/mine/outcomes")
    shutil.copy(stored / "study.yaml", "project/mine.yaml")
    monkeypatch.chdir("project")
    assert cli.main(["study", "mine.yaml", "folder=runs/mine", "--report"]) == 0
    monkeypatch.chdir("../paper")
    assert cli.main(["study", "../project/runs/mine", "--report", "--out", "again"]) == 0
    assert Path("again/study.tex").read_text() == latex
