"""``pvvae metrics`` on the command line."""

import json
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest

from launchers import cli
from pvvae.metrics.results import protocol_hash

Told = Callable[..., str]


@pytest.fixture
def folders(tmp_path: Path) -> Path:
    """A and B of two clips; B is off by one."""
    for side, value in (("A", 100), ("B", 101)):
        (tmp_path / side).mkdir()
        for name in "ab":
            clip = np.full((5, 16, 16, 3), value, np.uint8)
            clip[0, 0, 0] -= 90  # not of one colour
            np.save(tmp_path / side / f"{name}.npy", clip)
    return tmp_path


def test_it_prints_a_table_and_writes_the_same(
    folders: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    out = folders / "out.json"
    words = [str(folders / "A"), str(folders / "B"), "--metrics", "psnr", "--json", str(out)]
    assert cli.main(["metrics", *words]) == 0
    found = json.loads(out.read_text())
    psnr = 20 * np.log10(255)  # every pixel is off by one
    assert found["metrics"]["psnr"]["value"] == pytest.approx(psnr, rel=1e-6)
    assert found["protocol_hash"] == protocol_hash(found["protocol"])
    header, row, note, last = capsys.readouterr().out.splitlines()
    assert note == "note: every frame is black, flat or exact, which inflates PSNR"
    assert header.split() == ["metric", "value", "95%", "interval", "clips"]
    assert row.split()[:2] == ["psnr", f"{psnr:.4f}"] and row.endswith("2 pairs")
    assert last == f"protocol {found['protocol_hash']}"


@pytest.mark.parametrize(
    ("words", "right"),
    [
        (["--metrics", "fid"], "invalid choice: 'fid'"),
        (["--frames", "first17"], "--frames: must be all, first16 or a number, got 'first17'"),
        (["--frames", "0"], "--frames: must be at least 1, got 0"),
        (["--size", "256"], "--size: must be written height x width, as in 256x256, got '256'"),
        (["--num", "0"], "--num: must be at least 1, got 0"),
        (
            ["--c3d", "a.npz"],
            "--c3d: only matters for the metric `is`; add it to --metrics, or leave --c3d out",
        ),
        (["--json", "."], "--json: . is a folder; name a file"),
        (["--html", "a.html"], "--html: the page shows artefacts; add `artefacts` to --metrics"),
        (["--metrics", "artefacts", "--html", "a.png"], "name a file that ends in .html"),
        (["--device", "abacus"], "--device: abacus cannot be used here"),
        (["--metrics", "fvd"], "a.npy: I3D needs 9 frames at least, got 5"),
    ],
)
def test_what_cannot_be_is_one_line(
    words: list[str], right: str, folders: Path, told: Told
) -> None:
    assert right in told("metrics", folders / "A", folders / "B", *words)


def test_an_array_of_floats_is_one_line(folders: Path, told: Told) -> None:
    clip = np.full((5, 16, 16, 3), np.nan, np.float32)
    np.save(folders / "B" / "b.npy", clip)
    line = told("metrics", folders / "A", folders / "B", "--metrics", "psnr")
    assert line.endswith(
        "b.npy: a clip is uint8 (T, H, W, 3), got float32 (5, 16, 16, 3) with 3840 NaN"
    )


def test_a_named_file_of_i3d_is_the_one_that_is_read(folders: Path, told: Told) -> None:
    """Another file than the released one is refused before a byte of it is interpreted."""
    other = folders / "i3d.ckpt"
    other.write_bytes(b"another network")
    for side in "AB":
        for name in "ab":
            clip = np.random.default_rng(0).integers(0, 255, (9, 16, 16, 3), np.uint8)
            np.save(folders / side / f"{name}.npy", clip)
    line = told("metrics", folders / "A", folders / "B", "--metrics", "fvd", "--i3d", other)
    assert f"{other}: cannot be read as weights" in line
    assert "its sha256 should be " in line


@pytest.mark.parametrize("worse", range(4))
def test_psnr_alone_gives_the_flicker_whichever_frame_is_worse(worse, tmp_path, capsys):
    draws = np.random.default_rng(0)
    clip = draws.integers(60, 190, (17, 32, 32, 3))
    recon = clip + 3 * draws.standard_normal(clip.shape)
    recon[1 + worse :: 4] += 14
    recon[0, ..., 0] += 20
    for side, frames in (("A", clip), ("B", recon)):
        (tmp_path / side).mkdir()
        np.save(tmp_path / side / "0.npy", np.rint(frames).astype(np.uint8))
    words = ["metrics", str(tmp_path / "A"), str(tmp_path / "B"), "--metrics", "psnr"]
    assert cli.main([*words, "--json", str(tmp_path / "psnr.json")]) == 0
    page = tmp_path / "page.html"
    more = ["artefacts", "--json", str(tmp_path / "all.json"), "--html", str(page)]
    assert cli.main([*words, *more]) == 0
    alone, both = (json.loads((tmp_path / f"{n}.json").read_text()) for n in ("psnr", "all"))
    for found in (alone, both):
        assert found["metrics"]["psnr_flicker"]["value"] == pytest.approx(13.5, abs=0.2)
    assert alone["protocol_hash"] == both["protocol_hash"]
    flicker, first = both["artefacts"]["findings"]
    assert (flicker["period_t"], first["kind"]) == (4, "first_frame")
    assert f"frames {1 + worse}, {5 + worse} and so on" in flicker["sentence"]
    assert "higher in red" in first["sentence"]
    assert first["sentence"] in capsys.readouterr().out and first["sentence"] in page.read_text()


@pytest.mark.parametrize("level", [0, 16, 250, "exact", "plain"])
def test_the_psnr_leaves_out_flat_or_exact_frames(level, tmp_path, capsys):
    real = np.random.default_rng(0).integers(0, 200, (17, 16, 16, 3), np.uint8)
    rebuilt = real + 10
    if level == "exact":
        rebuilt[:4] = real[:4]
    elif level != "plain":
        real[:4], rebuilt[:4] = level + real[:4] % 3, level
    a, b, out = (tmp_path / name for name in ("a", "b", "out.json"))
    for folder, clip in ((a, real), (b, rebuilt)):
        folder.mkdir()
        np.save(folder / "0.npy", clip)
    assert cli.main(["metrics", str(a), str(b), "--metrics", "psnr", "--json", str(out)]) == 0
    metrics = json.loads(out.read_text())["metrics"]
    said = "leaves out black, flat or exact frames (4 of 17)" in capsys.readouterr().out
    assert said == (level != "plain")
    assert metrics["psnr"]["value"] == pytest.approx(28.13, abs=0.01)
