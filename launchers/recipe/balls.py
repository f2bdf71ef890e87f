"""``videos=toy:balls``: the command that draws the clips, and keys that preserve their physics."""

import argparse
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from launchers import cli
from launchers.recipe.clip_keys import CLIPS_OF, clip_resolutions, in_words, resolutions
from launchers.recipe.keys import Stage, keys_for
from launchers.recipe.own_data import OwnData
from pvvae.config.overrides import dotted
from pvvae.data.prepare.toy_shards import BALLS_TAR, BallSet
from pvvae.data.shards.index import PACKED_INDEX
from pvvae.errors import ConfigError, quoted
from pvvae.toy.shapes import BALLS, FRAMES

TOY = "toy:"
LABEL = "balls"
"""The last word in the folder names of runs on the balls."""
CLIPS = 32_768
"""The default number of training clips. Ours: the bundled generator does not memorise so many."""
HELD_OUT = 2_048
"""Held-out clips, which are as many as the paper evaluates."""
SAMPLES = 128
"""Samples that are scored at each validation of the denoiser."""
OPTIONS = ("clips", "held-out", "seed")
"""Options of ``pvvae data shapes`` that ``prepare.OPTION=`` may set."""
WHOLE_FRAMES = {"min_scale": 1.0, "data.min_scale": 1.0}
LAWFUL: Mapping[str, Any] = {
    **WHOLE_FRAMES,
    **dict.fromkeys(CLIPS_OF, 0),
    **dict.fromkeys(("frame_stride", "data.frame_stride"), 1),
    **dict.fromkeys(("fps", "data.fps")),
}
"""The only values of these keys that leave the walls and the speeds as they are."""


def names_balls(videos: str | None) -> bool:
    """Whether ``videos=`` is ``toy:balls``, or a folder that such clips were stored in.

    Raises:
        ConfigError: for another name that begins with ``toy:``, and is no folder.
    """
    if videos is None:
        return False
    with suppress(OSError):  # the check of the data says why it cannot be read
        if videos != BALLS and Path(videos).exists():
            stored = (Path(videos, part, BALLS_TAR) for part in ("", "train"))
            return any(path.is_file() and path.with_name(PACKED_INDEX).is_file() for path in stored)
    if videos.startswith(TOY) and videos != BALLS:
        raise ConfigError(f"videos: there is no synthetic world {quoted(videos)}; use {BALLS}")
    return videos == BALLS


def with_whole_frames(stage: Stage) -> Stage:
    """The stage without the random crops that would move the walls."""
    return stage.with_sets(keys_for(stage, WHOLE_FRAMES, names=set()))


def with_scores(stage: Stage, folder: str, *, stated: Mapping[str, Any]) -> Stage:
    """Make a denoiser score samples at every validation, beside the held-out clips in ``folder``.

    It skips their FVD, unless the ``stated`` keys of a study ask for samples themselves.
    """
    if stage.output != "denoiser":
        return stage
    has_fvd = any(key.partition(".")[0] == "early" for key in stated)
    sets = {"early.num": SAMPLES, "early.real": f"{folder}/held_out", "early.fvd": has_fvd}
    missing = {key: value for key, value in sets.items() if key not in stage.sets}
    return stage.with_sets(keys_for(stage, missing, names=set()))


def check_lawful(stages: Sequence[Stage]) -> None:
    """Reject crops, camera motion and frame rates that would alter the balls' scored physics."""
    for stage in stages:
        for key, value in dotted(stage.plain).items():
            if key in LAWFUL and value not in (None, LAWFUL[key]):
                raise ConfigError(
                    f"{key}: {value} would change the walls or the speeds of {BALLS}; leave it out"
                )
    if oblong := {(height, width) for height, width in _sizes(stages) if height != width}:
        raise ConfigError(
            f"videos: a crop of {in_words(oblong)} would cut off walls of {BALLS}; use equal "
            "heights and widths"
        )


def drawing_command(source: OwnData, stages: Sequence[Stage]) -> tuple[str, tuple[str, ...]]:
    """The folder of balls at the stages' largest resolution, and the command that makes it.

    Raises:
        ConfigError: for ``text=true``, or a wrong option.
    """
    if source.needs_captions:
        raise ConfigError(f"text: {BALLS} has no captions; leave it out")
    options = {name: value for name, value in sorted(source.options.items()) if name != "store"}
    if unknown := options.keys() - OPTIONS:
        known = ", ".join(f"prepare.{name.replace('-', '_')}" for name in OPTIONS)
        raise ConfigError(f"prepare.{min(unknown)}: {BALLS} takes only {known}; leave it out")
    side = max(max(size) for size in _sizes(stages))
    endings = "".join(f"_{name.replace('-', '_')}{value}" for name, value in options.items())
    folder = f"data/{LABEL}_{source.frames}x{side}{endings}"
    words = ["data", "shapes", "--out", folder, "--balls"]
    for name, value in {"side": side, "frames": source.frames, "clips": CLIPS, **options}.items():
        words += [f"--{name}", str(value)]
    cli.parse(words)
    return folder, tuple(words)


def ball_set(arguments: argparse.Namespace) -> BallSet:
    """The data set that ``pvvae data shapes --balls`` makes."""
    return BallSet(
        clips=arguments.clips,
        held_out=arguments.held_out or HELD_OUT,
        seed=arguments.seed,
        side=arguments.side,
        frames=arguments.frames or FRAMES,
    )


def _sizes(stages: Sequence[Stage]) -> set[tuple[int, int]]:
    return resolutions(stages).union(*(clip_resolutions(stage).values() for stage in stages))
