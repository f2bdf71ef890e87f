"""The files of a generate run: the stored samples, and their export as videos and images."""

import re
import sys
from hashlib import sha256
from pathlib import Path
from typing import Literal

import numpy as np

from pvvae.config.reading import expected_form, read_json
from pvvae.data.video.clip_files import (
    CONTACT_SHEET,
    contact_sheet,
    write_frames,
    write_gif,
    write_mp4,
)
from pvvae.data.video.video import SAMPLE_FPS, Frames, write_video
from pvvae.errors import ConfigError

Shown = Literal["mp4", "gif", "frames", "sheet"]
"""Output formats: one file or folder per sample, or a contact sheet of the first ones."""
SHEET = 16
"""Clips on the contact sheet, four by four."""
LABELS = "labels.json"
"""The file that lists each sample's class; "" for no class."""
FIRSTS = "first.json"
"""The file that lists the video or image that each sample continues, if any."""
PROMPTS = "prompts.json"
"""The file that lists each sample's prompt, if the generator takes text."""
WORD_BYTES = 96
"""Maximum bytes per part of a file name: two parts and a temporary suffix must fit in 255."""
UNSAFE = re.compile(r"""[/\\:*?<>"'|$`;&!\x00-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]""")
"""Characters that shells interpret, Windows forbids in file names, or terminals do not show."""


def clip_path(run: Path, index: int) -> Path:
    """File of a sample, uint8 (T, H, W, C), in its run's folder."""
    return run / "clips" / f"{index:06d}.npy"


def show_samples(
    run: Path, formats: tuple[Shown, ...], *, out: Path, fps: float = SAMPLE_FPS
) -> None:
    """Export the samples of a run to ``out``.

    Args:
        run: the folder with the samples and their labels.
        formats: the output formats.
        fps: playback frame rate.

    Raises:
        ConfigError: for a damaged file.
    """
    stems = sample_stems(run)
    for i, stem in enumerate(stems):
        if "mp4" in formats:
            write_mp4(out / stem, read_sample(clip_path(run, i)), fps=fps)
        if "gif" in formats:
            write_gif(out / stem, read_sample(clip_path(run, i)), fps=fps)
        if "frames" in formats:
            write_frames(out / stem, read_sample(clip_path(run, i)))
    if "sheet" in formats:
        shown = [read_sample(clip_path(run, i)) for i in range(min(SHEET, len(stems)))]
        write_video(out / CONTACT_SHEET, contact_sheet(shown), fps=fps)


def sample_stems(run: Path, unsafe: re.Pattern[str] = UNSAFE) -> list[str]:
    """Each sample's file name: its number, the file that it continues, its class or prompt."""
    classes = read_labels(run, PROMPTS) or read_labels(run)
    firsts = read_json(run / FIRSTS) if (run / FIRSTS).is_file() else [""] * len(classes)
    with expected_form(run / FIRSTS):
        parts = [(Path(first).stem, name) for first, name in zip(firsts, classes, strict=True)]
    return [
        "_".join([f"{i:06d}", *(file_word(part, unsafe) for part in named if part)])
        for i, named in enumerate(parts)
    ]


def file_word(text: str, unsafe: re.Pattern[str] = UNSAFE) -> str:
    """``text`` as a part of a file name. If it has to be cut, a digest keeps it distinct."""
    encoding = sys.getfilesystemencoding()
    whole = unsafe.sub("-", text.encode(encoding, "replace").decode(encoding)).encode()
    if len(whole) <= WORD_BYTES:
        return whole.decode()
    return f"{whole[: WORD_BYTES - 9].decode(errors='ignore')}-{sha256(whole).hexdigest()[:8]}"


def find_samples(run: Path, *, num: int) -> tuple[list[Path], tuple[int, int, int]]:
    """Files of the first ``num`` samples of a run, and their frames, height and width.

    Raises:
        ConfigError: if there are fewer, or one is no clip or of another shape than the first.
    """
    paths = sorted((run / "clips").glob("[!.]*.npy"))[:num]
    if not paths:
        raise ConfigError(f"samples: {run}: has none; name the folder of a run of stage generate")
    if len(paths) < num:
        raise ConfigError(
            f"num: {run} has {len(paths)} samples, not {num}; generate more, or set "
            f"num={len(paths)}"
        )
    shapes = [read_sample(path).shape[:3] for path in paths]
    for path, shape in zip(paths, shapes, strict=True):
        if shape != shapes[0]:
            raise ConfigError(
                f"{path}: is {_by(shape)} (frames x height x width), the samples before it are "
                f"{_by(shapes[0])}; name samples of one run"
            )
    frames, height, width = shapes[0]
    return paths, (frames, height, width)


def read_sample(path: Path) -> Frames:
    """A sample (T, H, W, 3), uint8, as a memory map.

    Raises:
        ConfigError: if the file is damaged, or holds something else.
    """
    with expected_form(path, OSError, EOFError):
        clip: Frames = np.load(path, mmap_mode="r", allow_pickle=False)
        if clip.dtype != np.uint8 or clip.ndim != 4 or clip.shape[3] != 3:
            raise ValueError(f"{clip.dtype} {clip.shape}, not uint8 (T, H, W, 3)")
        return clip


def read_labels(run: Path, file: str = LABELS) -> list[str | None]:
    """The class of each sample, "" or None for no class; empty if the run has no list.

    With ``PROMPTS`` as the ``file``, its prompt.

    Raises:
        ConfigError: if the file is damaged.
    """
    path = run / file
    names = read_json(path) if path.is_file() else []
    if not isinstance(names, list) or not all(isinstance(name, str | None) for name in names):
        raise ConfigError(
            f"{path}: damaged: must hold a list of {'classes' if file == LABELS else 'texts'}"
        )
    return names


def _by(shape: tuple[int, ...]) -> str:
    return " x ".join(map(str, shape))
