"""The options of the commands that make shards, and the settings that follow from them."""

import argparse
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, fields
from pathlib import Path
from typing import TYPE_CHECKING, Any

from arch.ranges import Count, Length, Number, Pixels, Positive, Share
from launchers.arguments import folder_here, number
from pvvae import config as codec
from pvvae.data.prepare.settings import PackSettings
from pvvae.errors import ConfigError, prefixed

if TYPE_CHECKING:
    from launchers.arguments import Parser
    from pvvae.data.prepare.headers import Header

# --- Options

FRAMES, SHORT_SIDE = 17, 256
"""The default clip length and shorter side, as in section 4.1 and configs/own."""


def add_packing_options(command: Parser, *, held_out: float | None) -> None:
    """Declare source, folder and options of a command that packs.

    Options that describe the clips default to None, so that :func:`chosen_clips` can fill them in.

    Args:
        command: its parser.
        held_out: default of ``--held-out-fraction``; None is what the data set itself holds out, or
            a tenth.
    """
    command.add_argument(
        "source",
        type=folder_here,
        metavar="SOURCE",
        help="videos or images: a folder, a table, a list of files, or one video",
    )
    command.add_argument("out", type=Path, metavar="OUT", help="folder for the prepared clips")
    _add_clip_words(command)
    command.add_argument(
        "--shards",
        type=number(Count),
        metavar="N",
        help="number of tar files to write, at least; default: 16",
    )
    command.add_argument(
        "--clips-per-shard",
        type=number(Count),
        metavar="N",
        help="maximum number of clips per shard; default: 256",
    )
    command.add_argument(
        "--store",
        choices=("frames", "file", "video"),
        help="store clips as arrays (frames), as the original files (file), or as new videos "
        "of this size that are quick to read (video); default: frames",
    )
    command.add_argument(
        "--check",
        choices=("frames", "headers"),
        default="frames",
        help="frames: decode every video to detect damage; headers: check container headers "
        "without decoding, with --store file; default: frames",
    )
    command.add_argument(
        "--group",
        type=number(Count),
        metavar="N",
        help="with --store video: a key frame every N frames; default: 8",
    )
    command.add_argument(
        "--quality",
        type=number(Number),
        metavar="CRF",
        help="with --store video: CRF; lower gives higher quality and larger files; default: 18",
    )
    command.add_argument(
        "--held-out",
        nargs="+",
        default=[],
        metavar="NAME",
        help="videos that are not trained on: names, or patterns such as 'test/*'",
    )
    usual = "none" if held_out == 0 else "a tenth, or what the data set itself holds out"
    command.add_argument(
        "--held-out-fraction",
        type=number(Share),
        default=held_out,
        metavar="PART",
        help=f"part of the videos that is not trained on, from 0 to 1; default: {usual}",
    )
    command.add_argument(
        "--frame-folders", action="store_true", help="every folder of images is one video"
    )
    command.add_argument(
        "--only",
        choices=("videos", "images"),
        help="use only the videos or only the images of a folder that has both; default: both",
    )
    command.add_argument(
        "--skip-unreadable",
        action="store_true",
        help="skip annotation files that cannot be read, also in a pipeline or study",
    )
    command.add_argument(
        "--processes",
        type=number(Count),
        metavar="N",
        help="processes that read videos; default: one for each core",
    )


def _add_clip_words(command: Parser) -> None:
    command.add_argument(
        "--frames", type=number(Length), metavar="N", help=f"length of a clip; default: {FRAMES}"
    )
    command.add_argument(
        "--stride",
        type=number(Count),
        metavar="N",
        help="keep every Nth frame; default: 1",
    )
    command.add_argument(
        "--fps",
        type=number(Positive),
        metavar="F",
        help="maximum frame rate; default: all",
    )
    command.add_argument(
        "--short-side",
        type=number(Pixels),
        metavar="PIXELS",
        help=f"length of a clip's shorter side; default: {SHORT_SIDE}",
    )
    command.add_argument(
        "--no-enlarge",
        dest="enlarge",
        action="store_false",
        default=None,
        help="smaller videos keep their size, so --short-side is a maximum",
    )
    command.add_argument(
        "--no-fast-decode",
        dest="fast_decode",
        action="store_false",
        default=None,
        help="with --store video, write a tenth fewer bytes, which take twice as long to decode",
    )
    command.add_argument(
        "--no-aligned-chroma",
        dest="aligned_chroma",
        action="store_false",
        default=None,
        help="with --store video, shift colours by half a pixel, to make an old folder again",
    )
    command.add_argument(
        "--min-side",
        type=number(Number),
        metavar="PIXELS",
        help="leave out videos whose shorter side is below this; default: half of --short-side, "
        "or 16 with --no-enlarge",
    )
    command.add_argument(
        "--max-clips-per-video",
        type=number(Count),
        metavar="N",
        help="maximum number of clips per video; default: all",
    )


# --- Settings

PIXELS_PER_HOUR = 1.6e11
"""Pixels that one core packs in an hour, 45 minutes of 1920 x 1080 at 30 frames a second. Ours:
measured on two videos that were decoded, searched for cuts and stored as arrays."""


@dataclass(frozen=True, kw_only=True)
class ChosenClips:
    """The settings for packing, and whether the user chose the size of the clips."""

    settings: PackSettings
    is_size_chosen: bool
    larger: str
    """The options to suggest for larger clips."""

    @property
    def notice(self) -> str:
        """A warning about the default size, before packing starts; empty if one was chosen."""
        if self.is_size_chosen:
            return ""
        return (
            f"clips get {SHORT_SIDE} pixels on the shorter side, too few for buckets of 512; "
            f"for those: {self.larger}"
        )

    def check_size(self, headers: Sequence[Header], *, processes: int) -> None:
        """Require a choice of size before hours are spent on scaling down large videos.

        Raises:
            ConfigError: if it was not chosen, and packing takes more than an hour.
        """
        large = (header for header in headers if min(header.size) > SHORT_SIDE)
        pixels = sum(header.frames * header.size[0] * header.size[1] for header in large)
        hours = pixels / PIXELS_PER_HOUR / processes
        if hours > 1 and not self.is_size_chosen:
            raise ConfigError(
                f"this takes about {hours:.1f} hours, so choose a clip size first: "
                f"--short-side {SHORT_SIDE} is enough for configs/own, {self.larger} for the "
                "paper's, which need 512"
            )


def chosen_clips(arguments: argparse.Namespace) -> ChosenClips:
    """The settings of a packing command: its options, then its config, then the defaults.

    Raises:
        ConfigError: for a config that says nothing of clips, or has a key or value that is wrong.
    """
    given = {field.name: vars(arguments)[field.name] for field in fields(PackSettings)}
    said = {name: value for name, value in given.items() if value is not None}
    if arguments.config:
        said = _of_config(arguments.config, said) | said
        settings = codec.decode(PackSettings, arguments.usual | said)
    else:  # decoding looks for networks, and imports them all
        settings = PackSettings(**arguments.usual | said)
    return ChosenClips(
        settings=settings,
        # Files are kept as large as they are.
        is_size_chosen="short_side" in said or settings.store == "file",
        larger=arguments.larger,
    )


def _of_config(path: Path, said: Mapping[str, Any]) -> dict[str, Any]:
    """Read the packing settings from a settings file, or derive them from a training config."""
    plain = codec.read_yaml(path)
    if "stage" not in plain:
        settings = {name: value for name, value in plain.items() if name != "plugins" or value}
        with prefixed(str(path)):
            codec.decode(PackSettings, settings)
        return settings

    from launchers.needed_clips import needed_clips  # with all that training needs

    needed = needed_clips(path, fps=said.get("fps"))
    clips = {"frames": needed.frames, "short_side": needed.short_side}
    # Files that are kept whole keep their rate.
    return clips if said.get("store") == "file" else clips | {"fps": needed.fps}
