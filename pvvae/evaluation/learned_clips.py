"""The clips that a generator learned, and those that were held out from it."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from pvvae.addresses import is_remote
from pvvae.data.held_out import HeldOutClips, held_out_clips
from pvvae.data.random_crops import RandomCrops
from pvvae.data.windows import Windows
from pvvae.errors import ConfigError
from pvvae.evaluation.nearest_clips import SEARCHED
from pvvae.pretrained.denoisers import generator_facts
from pvvae.run.fingerprints import path_in_run
from pvvae.run.folder import read_config


@dataclass(frozen=True, kw_only=True)
class LearnedClips:
    """How the generator of some samples read its clips, as far as its runs still say."""

    frame_stride: int = 1
    fps: float | None = None
    train: str | None = None
    held_out: str | None = None
    num: int | None = None
    windows: Windows = "all"
    moving: Mapping[str, Any] | None = None
    """The config of latents whose crops pan and zoom."""

    def searched(self, size: tuple[int, int, int]) -> HeldOutClips:
        """The training clips in which copies are looked for, at ``size`` (T, H, W)."""
        if self.train is None:
            raise ConfigError("the generator's training clips are unknown")
        clips = held_out_clips(
            self.train,
            frames=size[0],
            height=size[1],
            width=size[2],
            limit=self.num if self.moving else min(self.num or SEARCHED, SEARCHED),
            stride=self.frame_stride,
            fps=self.fps,
            partly=True,
            windows=self.windows,
        )
        if self.moving is None:
            return clips
        crops = RandomCrops(
            clips,
            per_clip=self.moving.get("crops") or 1,
            min_scale=self.moving["min_scale"],
            camera_motion=self.moving["camera_motion"],
            flips=False,  # the search includes mirror images
            seed=self.moving["seed"],
        )
        crops.keep_first(SEARCHED)
        return crops


def learned_clips(samples: Path) -> LearnedClips:
    """Follow a run of stage generate back to the clips of its latents."""
    found = LearnedClips()
    with suppress(ConfigError, KeyError):  # other programs' samples and exports name fewer runs
        run = path_in_run(samples, read_config(samples)["latte"])
        facts = generator_facts(run)
        found = LearnedClips(frame_stride=facts.frame_stride, fps=facts.fps)
        training = read_config(run)
        settings, subset = training["latents"], _folder(run, training.get("subset"))
        if is_cached := isinstance(settings, str):
            run = path_in_run(run, settings)
            settings = {"windows": "first"} | read_config(run)
        return replace(
            found,
            train=subset or _folder(run, settings["train"]),
            held_out=_folder(run, settings["held_out"]),
            num=settings.get("num"),
            windows=settings.get("windows", "all"),
            moving=settings if is_cached and not subset and settings.get("camera_motion") else None,
        )
    return found


def _folder(run: Path, name: str | None) -> str | None:
    return name if name is None or is_remote(name) else str(path_in_run(run, name))
