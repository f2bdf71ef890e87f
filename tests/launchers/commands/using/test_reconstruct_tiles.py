"""``reconstruct`` chooses its tiles: for a Transformer's training size, and for the memory."""

import argparse
import re
from html import escape
from importlib.metadata import distribution
from itertools import islice
from pathlib import Path

import numpy as np
import pytest

from launchers import cli, memory_budget
from pvvae import accelerator
from pvvae.autoencoder import long_video
from pvvae.data.prepare.sample_videos import BIKES
from pvvae.data.video.video import iterate_video, read_video, write_video
from pvvae.plan import reconstruction
from tests.arch.peers.tiny_diffusers import save_tiny
from tests.launchers.squares import FPS, moving_squares

MIB = 2**20


def squares(folder: Path, frames: int, height: int, width: int) -> Path:
    write_video(folder / "in.mp4", moving_squares(frames, height, width), fps=FPS)
    return folder / "in.mp4"


@pytest.fixture
def give(tmp_path, capsys):
    """Run a command on a video, and return what it printed to stdout and to stderr."""

    def run(command: str, video: Path, model: str | Path, *options: str) -> tuple[str, str]:
        words = [command, video, tmp_path / "out.mp4", "--run", model, "--overwrite", *options]
        assert cli.main([str(word) for word in words]) == 0
        return capsys.readouterr()

    return run


@pytest.fixture
def wide(tmp_path) -> Path:
    """Real video, eight times as wide as the training crops of box:vit."""
    frames = islice(iterate_video(distribution(BIKES.package).locate_file(BIKES.file)), 5)
    write_video(tmp_path / "wide.mp4", [frame[96:160, :512] for frame in frames], fps=FPS)
    return tmp_path / "wide.mp4"


def test_a_transformer_keeps_its_quality_on_wide_frames(wide, give):
    def psnr(*options: str) -> tuple[float, str]:
        out, err = give("reconstruct", wide, "box:vit", *options)
        return float(re.search(r"PSNR ([\d.]+)", out)[1]), err

    found, said = psnr()
    assert "tiles of 64x64 that overlap by 16" in said
    assert found >= max(psnr("--tile", size)[0] for size in ("48", "64x96")) - 0.5
    whole, said = psnr("--no-tiles")
    assert "64x512 exceed this Transformer's training crops of 64x64" in said
    assert found > whole + 1


@pytest.mark.parametrize(("gain", "is_tiled"), [(-0.1, False), (0.1, True)])
def test_a_trial_decides_on_the_tiles(gain, is_tiled, wide, give, monkeypatch):
    monkeypatch.setattr(long_video, "gain_of_tiles", lambda *_: gain)
    assert ("cut into" in give("reconstruct", wide, "box:vit")[1]) == is_tiled
    assert "cut into" not in give("reconstruct", wide, "box:lapped_vit")[1]


def test_a_prediction_has_those_tiles_too(wide, give):
    lengths = "--frames", "5", "--observed", "1"
    out, err = give("predict", wide, "box:vit", *lengths)
    assert "tiles of 64x64" in err
    assert out == give("predict", wide, "box:vit", *lengths, "--tile", "64")[0]
    assert out != give("predict", wide, "box:vit", *lengths, "--no-tiles")[0]


@pytest.fixture
def only_tensors(monkeypatch):
    """Let a budget count little besides tensors, so that small videos can exceed one."""
    monkeypatch.setattr(reconstruction, "BASE", 0)
    monkeypatch.setattr(reconstruction.long_video, "MAX_PAST_BYTES", 0)
    monkeypatch.setattr(memory_budget, "held", lambda peak=False: 0)


def test_a_budget_is_met_with_options_that_repeat_the_result(only_tensors, give, tmp_path):
    video = squares(tmp_path, 9, 128, 256)
    assert "to fit" not in give("reconstruct", video, "box:pca")[1]
    said = give("reconstruct", video, "box:pca", "--memory", "14MiB")[1]
    options = re.search(r"as with (--frames 5 --tile \S+ --overlap \d+)", said)[1].split()
    expected = read_video(tmp_path / "out.mp4")
    give("reconstruct", video, "box:pca", *options)
    assert np.array_equal(read_video(tmp_path / "out.mp4"), expected)


@pytest.mark.parametrize(("budget", "times"), [("14MiB", 0), ("1GiB", 1)])
def test_freed_memory_is_kept_only_where_it_is_plentiful(
    budget, times, only_tensors, give, monkeypatch, tmp_path
):
    calls = []
    monkeypatch.setattr(accelerator, "keep_freed_memory", lambda: calls.append(budget))
    give("reconstruct", squares(tmp_path, 9, 128, 256), "box:pca", "--memory", budget)
    assert len(calls) == times


def test_a_budget_that_cannot_be_met_is_refused(told, tmp_path):
    video, out = squares(tmp_path, 5, 32, 32), tmp_path / "out.mp4"
    line = told("reconstruct", video, out, "--run", "box:pca", "--memory", "100MiB")
    assert re.match(r"--memory: this VAE and video need at least .* more than 100.0 MiB", line)
    assert not out.exists()


@pytest.mark.parametrize(
    ("most", "message"),
    [
        (5 * 128 * 128, "CUDA out of memory. Tried to allocate 2.00 GiB"),
        (5 * 128 * 128, "CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling `cublasCreate`"),
        (0, "GET was unable to find an engine to execute this computation"),
    ],
)
def test_running_out_of_memory_starts_again_in_smaller_pieces(
    most, message, only_tensors, monkeypatch, capsys, tmp_path
):
    round_trip = long_video.round_trip

    def limited(vae, x, past, *, streams):
        if past is not None and x[:, 0].numel() > most:  # when a part is already written
            raise RuntimeError(message)
        return round_trip(vae, x, past, streams=streams)

    monkeypatch.setattr(long_video, "round_trip", limited)
    video, out = squares(tmp_path, 21, 128, 256), tmp_path / "out.mp4"
    status = cli.main(["reconstruct", str(video), str(out), "--run", "box:pca"])
    said = capsys.readouterr()
    assert "starts again in smaller pieces" in said.err
    if most:
        assert status == 0
        assert "21 frames" in said.out
        assert read_video(out).shape == (21, 128, 256, 3)
    else:
        assert status == 2
        assert "pvvae: not enough memory for --frames 5 --tile" in said.err and message in said.err
        assert not out.exists()


@pytest.mark.parametrize(
    ("word", "size"),
    [("4GiB", 4 << 30), ("4g", 4 << 30), ("4", 4 << 30), ("1.5 GB", 15e8), ("500M", 500 * MIB)],
)
def test_sizes_are_read_as_people_write_them(word, size):
    assert memory_budget.memory_size(word) == size


@pytest.mark.parametrize("word", ["", "0", "-1G", "much", "4Gx", "nan", "4294967296"])
def test_other_sizes_are_refused(word):
    with pytest.raises(argparse.ArgumentTypeError, match="such as 4GiB"):
        memory_budget.memory_size(word)


@pytest.mark.parametrize("kind", ["ltx2", "mochi", "cogvideox", "kl"])
def test_a_folder_of_diffusers_takes_any_length_and_size(kind, give, told, tmp_path):
    folder, video = tmp_path / kind, squares(tmp_path, 22, 6, 70)
    save_tiny(kind, folder)
    for options in ((), ("--tile", "64")):
        give("reconstruct", video, folder, *options)
        assert read_video(tmp_path / "out.mp4").shape == (22, 6, 70, 3)
    line = told("predict", video, tmp_path / "predicted.mp4", "--run", folder)
    assert "is another project's VAE, which was not trained to predict" in line


def test_the_seams_of_hard_tiles_are_named_and_shown(wide, give, tmp_path):
    page = tmp_path / "page.html"
    options = "--tile", "48", "--overlap", "0", "--html", str(page)
    out, _ = give("reconstruct", wide, "box:cnn", *options)
    findings = out.splitlines()[1:]  # the first line has the path, and so this test's name
    seam = next(line for line in findings if "seam" in line and "not found" not in line)
    assert escape(seam) in page.read_text()
    assert "data:image/png" in page.read_text()
