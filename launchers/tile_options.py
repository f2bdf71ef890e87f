"""The options ``--tile``, ``--overlap``, ``--no-tiles`` and ``--windows`` of several commands."""

import argparse
from typing import TYPE_CHECKING

from arch.ranges import Number, Pixels
from launchers.arguments import number
from launchers.memory_budget import (
    room,
)
from pvvae.errors import ConfigError, said_of

if TYPE_CHECKING:
    from pvvae.autoencoder.tiling import Tiling
    from pvvae.model import PredictiveVAE
    from pvvae.pretrained.stored_facts import Sizes


def add_tiles(command: argparse.ArgumentParser, *, default: str) -> None:
    """Declare the options. ``default`` describes what happens without them."""
    choice = command.add_mutually_exclusive_group()
    choice.add_argument(
        "--tile",
        type=height_and_width,
        metavar="PIXELS",
        help=f"tile size, such as 256, or height and width, such as 256x448; default: {default}",
    )
    choice.add_argument("--no-tiles", action="store_true", help="process whole frames")
    choice.add_argument(
        "--windows",
        action="store_true",
        help="let a Transformer attend in windows of its training size, which is faster than tiles",
    )
    command.add_argument(
        "--overlap",
        type=number(Number),
        metavar="PIXELS",
        help="tile overlap in pixels; default: a quarter of a tile",
    )


def height_and_width(word: str) -> tuple[int, int]:
    """Parse ``256`` (a square) or ``256x448`` into height and width."""
    height, separator, width = word.partition("x")
    return number(Pixels)(height), number(Pixels)(width if separator else height)


def chosen_tiling(
    arguments: argparse.Namespace,
    vae: PredictiveVAE,
    sizes: Sizes,
    frame: tuple[int, int],
    *,
    trial: range,
) -> Tiling | None:
    """The tiles that the options ask for, or else those that a Transformer needs, with a message.

    Args:
        arguments: the command's options, among them ``run`` and ``video``.
        vae: the network.
        sizes: heights and widths of its training crops.
        frame: height and width of the video.
        trial: the frames on which tiles are compared with whole frames.

    Raises:
        ConfigError: naming the option that does not fit.
    """
    from pvvae.autoencoder.long_video import helpful_tiling, windows
    from pvvae.autoencoder.tiling import (
        Tiling,
        familiar_tiling,
        size_in_words,
        trained_tiling,
        trained_window,
        usable_sizes,
    )
    from pvvae.data.video.video import iterate_video
    from pvvae.run import progress

    def say(line: str) -> None:
        said = vars(arguments).setdefault("said", set())  # the videos of a folder share it
        if line not in said:
            said.add(line)
            progress.say(line)

    backbone = vae.backbone
    if vars(arguments).get("windows"):
        with said_of("--windows"):
            backbone.use_windows(trained_window(backbone, sizes))
    stride, size, overlap = backbone.stride.space, arguments.tile, arguments.overlap
    for option, value in (*(("--tile", side) for side in size or ()), ("--overlap", overlap or 0)):
        if value % stride:
            raise ConfigError(f"{option}: must be a multiple of {stride}, got {value}")
    if size is None and not arguments.no_tiles:
        sizes = usable_sizes(backbone, sizes, frame)
    trained = None if arguments.no_tiles else trained_tiling(backbone, sizes, frame)
    if size is None and trained is None and overlap is not None:
        raise ConfigError("--overlap: needs --tile")
    tiling = trained and familiar_tiling(backbone, sizes, frame)
    if shape := size or (overlap is not None and trained and trained.shape):
        with said_of("--overlap"):
            tiling = Tiling.of(shape, overlap, stride=stride)
    elif tiling and _can_try(arguments, vae, frame, frames=len(trial)):
        frames = iterate_video(arguments.video, start=trial.start, squared=False)
        tiling = helpful_tiling(vae, sizes, next(windows(frames, len(trial), len(trial))))
    if size is not None or arguments.no_tiles:
        seen = frame if size is None else (min(size[0], frame[0]), min(size[1], frame[1]))
        if crops := familiar_tiling(backbone, sizes, seen):
            say(
                f"{arguments.run}: frames of {size_in_words(seen)} exceed this Transformer's "
                f"training crops of {size_in_words(crops.shape)}, which can cost several dB; leave "
                f"out {'--tile' if size else '--no-tiles'} to get tiles of that size"
            )
    elif tiling is not None:
        say(
            f"{arguments.run}: frames of {size_in_words(frame)} exceed this Transformer's training "
            f"crops, so they are cut into {tiling}; --tile and --no-tiles change this"
        )
    return tiling


def _can_try(
    arguments: argparse.Namespace, vae: PredictiveVAE, frame: tuple[int, int], *, frames: int
) -> bool:
    """Whether a clip of whole frames fits into the time of a trial, and into memory."""
    from pvvae.autoencoder.long_video import is_worth_a_trial
    from pvvae.plan.reconstruction import Cuts, ReconstructionMemory

    if not is_worth_a_trial(vae.backbone, (frames, *frame)):
        return False
    free = room(getattr(arguments, "memory", None))
    return ReconstructionMemory(vae, frame, context=frames).fits(
        Cuts(frames=frames, tiling=None), free
    )
