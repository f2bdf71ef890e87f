"""The training clip that is nearest to each sample, and whether the sample copies it."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np
import torch

from pvvae import distributed
from pvvae.addresses import is_remote
from pvvae.config.reading import expected_form, read_object
from pvvae.data.held_out import HeldOutClips, held_out_clips, say_left_out
from pvvae.data.prepare.recorded_shots import recorded_shots
from pvvae.data.random_crops import RandomCrops
from pvvae.data.read_ahead import read_ahead
from pvvae.data.video.video import Frames
from pvvae.data.windows import Windows
from pvvae.distributed.collectives import alive
from pvvae.errors import ConfigError
from pvvae.files import write_array, write_json
from pvvae.pretrained.denoisers import generator_facts
from pvvae.run.fingerprints import path_in_run
from pvvae.run.folder import read_config

FOLDER, FILE = "nearest", "nearest.json"
SAMPLES, SEARCHED = 16, 4096
"""Most samples that are looked up, and most clips that are searched. Ours."""
COPY = 0.25
"""A sample is a copy if its squared error is below this share of the clip's variance. Ours."""
LEAST_VARIANCE = 0.004
"""The floor on a clip's variance, for pixels in [0, 1]; a flat clip's copy then needs 30 dB."""


@dataclass(frozen=True, kw_only=True)
class Nearest:
    """The training clip that is nearest to one generated sample."""

    source: str
    """The video that it is from."""
    psnr: float
    copy: bool
    searched: int = 0
    """Number of clips that it is the nearest of; 0 if unknown."""


def write_nearest(run: Path, samples: Sequence[Frames], clips: HeldOutClips) -> list[Nearest]:
    """Store the nearest of ``clips`` for each sample (T, H, W, 3); a collective call.

    The distance is the squared error of pixels. Mirror images count, since training flips clips.
    """
    device = distributed.device()
    made = torch.from_numpy(np.stack(samples)).to(device) / 255
    mine: dict[int, list[list[float]] | str] = {}
    places = range(distributed.rank(), len(clips), distributed.world_size())
    for i, clip in zip(places, read_ahead(clips, places, workers=0), strict=True):
        if isinstance(clip, ConfigError):
            mine[i] = str(clip)
        else:
            x = torch.tensor(clip.frames, device=device) / 255
            mine[i] = [(made - y).square_().flatten(1).mean(1).tolist() for y in (x, x.flip(2))]
        alive()
    errors, problems = torch.full((len(clips), 2, len(made)), torch.inf), []
    parts: Any = distributed.gather_objects(mine)
    for i, found in sorted(item for part in parts for item in part.items()):
        if isinstance(found, str):
            problems.append(found)
        else:
            errors[i] = torch.tensor(found)
    say_left_out(problems, of=len(clips))
    return distributed.from_main(lambda: _write(run, errors, clips))


def _write(run: Path, errors: torch.Tensor, clips: HeldOutClips) -> list[Nearest]:
    found = []
    for number, (error, index) in enumerate(zip(*errors.flatten(0, 1).min(dim=0), strict=True)):
        place, mirrored = divmod(int(index), 2)
        best = clips[place]
        write_array(nearest_path(run, number), best.frames[:, :, ::-1] if mirrored else best.frames)
        variance = max(float((best.frames / 255).var(axis=(0, 1, 2)).mean()), LEAST_VARIANCE)
        psnr = float(-10 * error.clamp(min=1e-10).log10())
        found.append(
            Nearest(
                source=best.source,
                psnr=psnr,
                copy=bool(error < COPY * variance),
                searched=len(clips),
            )
        )
    write_json(run / FOLDER / FILE, {"samples": [asdict(one) for one in found]})
    return found


def read_nearest(run: Path) -> list[Nearest]:
    """What :func:`write_nearest` found; nothing if the run did not look.

    Raises:
        ConfigError: if the file is damaged.
    """
    path = run / FOLDER / FILE
    if not path.is_file():
        return []
    with expected_form(path):
        return [Nearest(**one) for one in read_object(path)["samples"]]


def nearest_path(run: Path, number: int) -> Path:
    """File of the clip, uint8 (T, H, W, 3), that is nearest to a sample."""
    return run / FOLDER / f"{number:06d}.npy"


def copies_sentence(found: Sequence[Nearest], *, balls: bool = False) -> str:
    """How many samples are copies, and what that means; ``balls`` are often alike by chance."""
    copies = sum(one.copy for one in found)
    if balls and 0 < 4 * copies <= len(found) and found[0].searched >= SEARCHED // 4:
        return (
            f"{copies} of {len(found)} samples resemble one of the {found[0].searched:,} training "
            "clips that were searched. A few new balls do so by chance."
        )
    counted = f"{copies} of {len(found)} samples are close copies of a training clip"
    if found[0].searched >= SEARCHED:
        counted += f", of the {SEARCHED:,} that were searched"
    if 2 * copies >= len(found):
        return f"{counted}: this small data set was memorised. New scenes need far more video."
    return f"{counted}. The others are new, or have not been learned yet."


# --- Finding a generator's training clips


@dataclass(frozen=True, kw_only=True)
class LearnedClips:
    """A generator's training data and how it was read, as far as its run folders record this."""

    frame_stride: int = 1
    fps: float | None = None
    train: str | None = None
    held_out: str | None = None
    num: int | None = None
    windows: Windows = "all"
    clip_step: int | None = None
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
            step=self.clip_step,
            find_shots=recorded_shots,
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
    with suppress(ConfigError, KeyError):  # other programs' samples name no run
        return clips_learned_by(path_in_run(samples, read_config(samples)["latte"]))
    return LearnedClips()


def clips_learned_by(run: Path) -> LearnedClips:
    """Follow a denoiser back to the clips of its latents."""
    found = LearnedClips()
    with suppress(ConfigError, KeyError):  # an export names no clips
        facts = generator_facts(run)
        found = LearnedClips(frame_stride=facts.frame_stride, fps=facts.fps)
        training = read_config(run)
        settings, subset = training["latents"], _folder(run, training.get("subset"))
        if is_cached := isinstance(settings, str):
            run = path_in_run(run, settings)
            settings = read_config(run)
        return replace(
            found,
            train=subset or _folder(run, settings["train"]),
            held_out=_folder(run, settings["held_out"]),
            num=settings.get("num"),
            windows=settings.get("windows", "all"),
            clip_step=settings.get("clip_step"),
            moving=settings if is_cached and not subset and settings.get("camera_motion") else None,
        )
    return found


def _folder(run: Path, name: str | None) -> str | None:
    return name if name is None or is_remote(name) else str(path_in_run(run, name))
