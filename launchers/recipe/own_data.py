"""A user's videos or images: how large they are, and how they become prepared clips."""

import hashlib
import re
import shlex
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from launchers import cli
from launchers.recipe.prepared import list_sources, prepared_elsewhere
from pvvae.addresses import is_remote
from pvvae.data.prepare.headers import read_headers
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.shards.index import PACKED_INDEX, ShardIndex
from pvvae.errors import ConfigError

SAMPLE = 256
"""Sources whose headers are read. Ours: this takes two seconds, and estimates a share within 6
percentage points."""
FEWEST_CLIPS = 3
"""One clip is held out, and FVD needs two training clips."""
SPLITTING = ("held-out", "split", "keep-copies")
"""Prefixes of the options of ``pvvae data prepare`` that change the held-out split."""
LISTS = ("columns", "held-out")
"""Options of ``pvvae data prepare`` that take several words."""


@dataclass(frozen=True, kw_only=True)
class OwnData:
    """What ``videos=`` or ``images=`` names: a source for ``pvvae data prepare``, or its output."""

    variable: str
    source: str
    frames: int
    """Frames of the longest clips that are needed; 1 for images."""
    options: Mapping[str, str]
    """Options of ``pvvae data prepare`` by name, without the leading dashes."""
    needs_captions: bool = False
    fps: float | None = None
    """The highest rate at which a stage reads the clips, if one sets any."""

    @cached_property
    def prepared(self) -> str | None:
        """The folder that holds ``train`` and ``held_out``, if the source is prepared already."""
        if is_remote(self.source):
            return self.source.rstrip("/")
        path = Path(self.source)
        if (path / "train" / PACKED_INDEX).is_file():
            return str(path)
        if path.name == "train" and (path / PACKED_INDEX).is_file():
            return str(path.parent)
        return None

    def folder(self, short_side: int) -> str:
        """The folder of its prepared clips. The same videos and options always get the same one."""
        if self.prepared is not None:
            return self.prepared
        whole = Path(self.source).resolve()
        options = self._options(short_side)
        options.pop("processes", None)
        digest = hashlib.sha256(repr((str(whole), sorted(options.items()))).encode()).hexdigest()
        name = re.sub(r"[^A-Za-z0-9]+", "_", whole.stem).strip("_")[:40] or self.variable
        folder = f"data/{name}_{digest[:8]}"
        if not Path(folder).exists():
            with suppress(ConfigError, ValueError):  # ``frame_sizes`` says what is wrong
                arguments = cli.parse(self._command(short_side, folder))
                has_choices = any(name.startswith(SPLITTING) for name in options)
                return str(prepared_elsewhere(arguments, has_choices=has_choices) or folder)
        return folder

    def preparation(self, short_side: int) -> tuple[str, ...] | None:
        """The command that prepares it, without ``pvvae``; None if it is prepared."""
        if self.prepared is not None:
            return None
        return self._command(short_side, self.folder(short_side))

    def _command(self, short_side: int, folder: str) -> tuple[str, ...]:
        source = f"./{self.source}" if self.source.startswith("-") else self.source
        words = ["data", "prepare", source, folder]
        for name, value in self._options(short_side).items():
            if value != "false":
                values = shlex.split(value) if name in LISTS else [value]
                words += [f"--{name}", *([] if value == "true" else values)]
        return tuple(words)

    def frame_sizes(self) -> NDArray[np.int64]:
        """Height and width (N, 2) of its videos, or of a sample of them; nothing is decoded.

        Raises:
            ConfigError: if it cannot be read, or has too few clips to train and evaluate on.
        """
        try:
            return self._source_sizes() if self.prepared is None else self._prepared_sizes()
        except (ConfigError, ValueError) as error:
            raise ConfigError(f"{self.variable}: {error}") from None

    def _options(self, short_side: int) -> dict[str, str]:
        usual = {"short-side": str(short_side), "no-enlarge": "true", "frames": str(self.frames)}
        if self.options.get("store") == "file":  # files are kept as they are
            usual = {"frames": str(self.frames), "min-side": "0"}
        return usual | dict(self.options)

    def _source_sizes(self) -> NDArray[np.int64]:
        if not Path(self.source).exists():
            raise ConfigError(f"{self.source}: no such folder or file")
        if (Path(self.source) / PACKED_INDEX).is_file():
            raise ConfigError(_no_held_out(self.source))
        arguments = cli.parse(self._command(PackSettings.short_side, "data"))
        listed = list_sources(arguments)
        sources = listed.sources
        if self.needs_captions and not any(source.caption for source in sources):
            for fault in listed.faults:
                if fault.severity != "warning":
                    raise ConfigError(f"{fault.text}; text=true needs its captions")
            raise ConfigError(
                f"{self.source} has no captions; put NAME.txt beside each video or name a table's "
                "column as prepare.columns=caption=NAME, or leave out text=true"
            )
        sample = sources[:: -(-len(sources) // SAMPLE) or 1]
        settings = PackSettings(frames=self.frames, fps=self.fps or arguments.fps)
        headers = read_headers(sample, settings, processes=0)
        usable = [one for one in headers if one.clips and one.frames >= self.frames]
        if not usable:
            failed = next((one for one in headers if one.reason), None)
            why = (
                f"{failed.source.name} {failed.reason}"
                if failed
                else "if its images are the frames of videos, add prepare.frame_folders=true"
            )
            raise ConfigError(f"{self.source} has no clip of {self.frames} frames; {why}")
        packing = PackSettings(fps=arguments.fps, stride=arguments.stride or 1)
        fastest = max(packing.stored_rate(one.fps) for one in usable)
        if self.fps and 0 < fastest < 0.98 * self.fps:  # 29.97 passes for 30
            raise ConfigError(
                f"{self.source} gives at most {fastest:g} frames a second, not {self.fps:g}; set "
                f"fps={fastest:g} or less"
            )
        if len(sample) == len(sources) and sum(one.clips for one in usable) < FEWEST_CLIPS:
            raise ConfigError(
                f"{self.source} has fewer than {FEWEST_CLIPS} clips of {self.frames} frames, too "
                "few to train on some and evaluate on others; add more"
            )
        sizes = np.array([one.size for one in usable])
        if "short-side" in self.options:
            scale = np.minimum(arguments.short_side / sizes.min(axis=1, keepdims=True).clip(1), 1)
            sizes = np.rint(sizes * scale).astype(np.int64)
        return sizes

    def _prepared_sizes(self) -> NDArray[np.int64]:
        if not is_remote(self.source) and not Path(f"{self.prepared}/held_out").is_dir():
            raise ConfigError(_no_held_out(self.source))
        index = ShardIndex.open(f"{self.prepared}/train", cut=True)
        if self.needs_captions:
            index.require_captions()
        long = index.column("frames") >= self.frames
        if not long.any():
            raise ConfigError(
                f"{self.source} has no clip of {self.frames} frames; prepare it with "
                f"--frames {self.frames}, or name the original videos"
            )
        return np.stack([index.column("height")[long], index.column("width")[long]], axis=1)


def _no_held_out(folder: str) -> str:
    return (
        f"{folder} has no held_out folder to evaluate on; name the original files, or the output "
        "of `pvvae data prepare`"
    )
