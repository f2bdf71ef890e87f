"""What clips a packing command makes: by its options, else by its config, else the usual ones."""

import argparse
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, fields
from pathlib import Path
from typing import TYPE_CHECKING, Any

from launchers.packing_options import SHORT_SIDE
from pvvae import config as codec
from pvvae.errors import ConfigError
from pvvae.workflows.prepare.settings import PackSettings

if TYPE_CHECKING:
    from pvvae.workflows.prepare.headers import Header

AN_HOUR = 1.6e11
"""Pixels that one core packs in an hour, 45 minutes of 1920 x 1080 at 30 frames a second. Ours:
measured on two videos that were decoded, searched for cuts and stored as arrays."""


@dataclass(frozen=True, kw_only=True)
class ChosenClips:
    """Settings of a pack, and whether the size of its clips was chosen."""

    settings: PackSettings
    is_size_chosen: bool
    larger: str
    """Words of the command that make larger clips."""

    @property
    def notice(self) -> str:
        """What to know about the usual size before work goes into it; empty if it was chosen."""
        if self.is_size_chosen:
            return ""
        return (
            f"clips get {SHORT_SIDE} pixels on the shorter side, too few for buckets of 512; "
            f"for those: {self.larger}"
        )

    def check_size(self, headers: "Sequence[Header]", *, processes: int) -> None:
        """Ask for the size before hours go into it, where sources have more pixels than usual.

        Raises:
            ConfigError: if it was not chosen, and packing takes more than an hour.
        """
        large = (header for header in headers if min(header.size) > SHORT_SIDE)
        pixels = sum(header.frames * header.size[0] * header.size[1] for header in large)
        hours = pixels / AN_HOUR / processes
        if hours > 1 and not self.is_size_chosen:
            raise ConfigError(
                f"this takes about {hours:.1f} hours, so choose a clip size first: "
                f"--short-side {SHORT_SIDE} is enough for configs/own, {self.larger} for the "
                "paper's, which need 512"
            )


def chosen_clips(arguments: argparse.Namespace) -> ChosenClips:
    """The clips that a command shall make.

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
    """What a config says of clips: a file of settings, or one that trains on clips."""
    plain = codec.read_yaml(path)
    if "stage" not in plain:
        settings = {name: value for name, value in plain.items() if name != "plugins" or value}
        try:
            codec.decode(PackSettings, settings)
        except ConfigError as error:
            raise ConfigError(f"{path}: {error}") from None
        return settings

    from launchers.needed_clips import needed_clips  # with all that training needs

    needed = needed_clips(path, fps=said.get("fps"))
    clips = {"frames": needed.frames, "short_side": needed.short_side}
    # Files that are kept whole keep their rate.
    return clips if said.get("store") == "file" else clips | {"fps": needed.fps}
