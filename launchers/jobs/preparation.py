"""What a pipeline's ``pvvae data prepare`` has left to do, from a sample of its sources."""

import argparse
import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Literal

from launchers.jobs.command import ConsoleCommand
from launchers.outputs import check_data_folder
from launchers.packing_options import PIXELS_PER_HOUR
from launchers.recipe import prepared
from launchers.recipe.balls import ball_set
from launchers.recipe.prepared import list_sources
from pvvae.data.prepare.cutting import LONGEST
from pvvae.data.prepare.folder import UNFINISHED
from pvvae.data.prepare.forecast import VIDEO_MARGIN, Forecast
from pvvae.data.prepare.headers import Header, read_headers
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import FoundSources
from pvvae.data.shards.index import PACKED_INDEX, RECORDS, ShardIndex
from pvvae.data.shards.samples import lost_side_files
from pvvae.errors import ConfigError
from pvvae.plan.loader import StoredClips
from pvvae.toy.shapes import BALLS

SAMPLE = 32
"""The number of sources sampled for their headers. Ours: a second or two for any data set."""
ENCODING = 4.0
"""How much slower packing is if it encodes video. Measured on H.264 of 1280 x 720."""
BALLS_AN_HOUR, BALL_BYTES = 50_000_000, 200
"""Roughly how many bouncing balls a core stores in an hour, and the disk space of each."""


@dataclass(frozen=True, kw_only=True)
class Preparation:
    """The remaining work of one command that packs clips."""

    source: Path
    out: Path
    divisible: bool
    """Whether tasks of an array can share it."""
    state: Literal["new", "continues", "finished", "outdated"] = "new"
    why: str = ""
    has_new_captions: bool = False
    """Whether it is outdated, although its clips stay the same."""
    problem: str = ""
    """Why the command would fail."""
    sources: int = 0
    """The number of sources that are not packed yet."""
    clips: StoredClips | None = None
    """The clips that those sources are expected to give."""
    core_hours: float | None = None
    disk: int | None = None
    least_disk: int = 0
    """Bytes that it will write for sure."""
    classes: tuple[str, ...] | None = None
    """The classes of its clips, if they are known."""


def preparation_of(command: ConsoleCommand) -> Preparation | None:
    """Estimate the remaining work of a data preparation command; None for any other command."""
    if command.kind == "data shapes" and command.arguments.balls:
        return _of_balls(command.arguments)
    if not command.packs:
        return None
    arguments = command.arguments
    divisible = command.kind == "data prepare" and arguments.part is None
    found = Preparation(source=arguments.source, out=arguments.out, divisible=divisible)
    try:
        return _surveyed(arguments, found)
    except (ConfigError, OSError) as error:
        return replace(found, problem=str(error))


def _of_balls(arguments: argparse.Namespace) -> Preparation:
    balls, out = ball_set(arguments), arguments.out
    found = Preparation(source=Path(BALLS), out=out, divisible=False, classes=())
    try:
        if not balls.missing(out):
            return replace(found, state="finished")
    except (ConfigError, OSError) as error:
        return replace(found, problem=str(error))
    side, count = balls.side, balls.clips + balls.held_out
    clips = StoredClips(
        height=side, width=side, key_every=1, count=balls.clips, frames=balls.frames
    )
    return replace(found, clips=clips, core_hours=count / BALLS_AN_HOUR, disk=count * BALL_BYTES)


def _surveyed(arguments: argparse.Namespace, found: Preparation) -> Preparation:
    out = found.out
    check_data_folder(out, sources=[arguments.source])
    settings, listed = prepared.settings_of(arguments), list_sources(arguments)
    sides = [side for side in (out, out / "train", out / "held_out") if _is_begun(side)]
    folder = prepared.PreparedFolder(out)
    if sides:
        found = _compared(found, folder, listed, arguments, sides)
    new = [source for source in listed.sources if source.name not in folder.names]
    found = replace(
        found,
        classes=tuple(
            sorted(
                {
                    one.label
                    for one in listed.sources
                    if one.label and one.name not in listed.held_out
                }
            )
        ),
    )
    if not new:
        return found
    sample = new[:: -(-len(new) // SAMPLE)]
    headers = read_headers(sample, settings, processes=0)
    if not sides and len(sample) == len(new) and not any(header.clips for header in headers):
        first = f"{sample[0].name}: {headers[0].reason}"
        raise ConfigError(f"{arguments.source}: none of its {len(new)} files can be used; {first}")
    scale, held = len(new) / len(sample), arguments.held_out_fraction
    pixels = scale * sum(header.frames * header.size[0] * header.size[1] for header in headers)
    disk = round(scale * Forecast([headers], settings).size())
    return replace(
        found,
        sources=len(new),
        clips=_expected(headers, settings, scale=scale * (0.9 if held is None else 1 - held)),
        core_hours=pixels / PIXELS_PER_HOUR * (ENCODING if settings.store == "video" else 1.0),
        disk=disk,
        # A part may be written already, and the sample may be larger than the rest.
        least_disk=0 if sides else disk // VIDEO_MARGIN,
    )


def _expected(
    headers: Sequence[Header], settings: PackSettings, *, scale: float
) -> StoredClips | None:
    """Estimate the size and number of all clips from a sample of 1 / ``scale`` of the sources."""
    usable = sorted((one for one in headers if one.clips and min(one.size)), key=lambda h: h.size)
    if not usable:
        return None
    typical = usable[len(usable) // 2]
    short, long = sorted(typical.size)
    side = short if settings.store == "file" else min(settings.short_side, short)
    is_video = settings.store != "frames" and not typical.source.is_image
    return StoredClips(
        height=side,
        width=long * side // short,
        key_every=settings.group if is_video else 1,
        count=round(scale * sum(_clips(header, settings) for header in usable)),
        frames=1 if typical.source.is_image else settings.frames,
        fast_decode=is_video and settings.store == "video" and settings.fast_decode is not False,
        shots=tuple(length for header in usable for length in _shots(header, settings)),
        sampled=1 / scale if scale else math.inf,
    )


def _shots(header: Header, settings: PackSettings) -> list[int]:
    """The stored frames of each stretch that a clip can span, in a source without scene cuts."""
    if settings.store == "file":
        return [header.frames]
    if settings.store == "frames":
        pieces = [settings.frames] * _clips(header, settings)
    else:
        frames = math.ceil(header.frames / settings.thinning(header.fps) / settings.stride)
        longest = max(LONGEST, settings.span)
        whole, rest = divmod(frames, longest)
        pieces = [longest] * whole + [rest] * (rest >= settings.frames)
    return [sum(pieces)] if settings.stride == 1 else pieces


def _clips(header: Header, settings: PackSettings) -> int:
    """The number of consecutive clips in a source without scene cuts."""
    frames = math.ceil(header.frames / settings.thinning(header.fps))
    if settings.store != "video":
        return min(max(frames // settings.span, 1), settings.max_clips_per_video or frames)
    longest = max(LONGEST, settings.span)
    pieces, rest = divmod(math.ceil(frames / settings.stride), longest)
    return max(pieces * (longest // settings.frames) + rest // settings.frames, 1)


def _is_begun(side: Path) -> bool:
    return any((side / name).exists() for name in (PACKED_INDEX, RECORDS, UNFINISHED))


def _compared(
    found: Preparation,
    folder: prepared.PreparedFolder,
    listed: FoundSources,
    arguments: argparse.Namespace,
    sides: Sequence[Path],
) -> Preparation:
    """Find the state of an existing output folder; ``continues`` if only packing can tell."""
    found = replace(found, state="continues")
    lacks_side = (
        len(sides) == 1 and sides != [found.out] and len(listed.sources) > len(folder.names)
    )
    if lacks_side or folder.indexes.keys() != set(sides):
        return replace(found, why="it is not complete")
    if not folder.has_settings(prepared.settings_of(arguments)):
        return replace(found, why="it was made with other settings")
    touched = folder.touched(listed.sources)
    own_split = arguments.held_out_fraction is None and not arguments.held_out
    if why := ", ".join(folder.changes(listed, touched, own_split=own_split)):
        return replace(found, state="outdated", why=why)
    if not folder.has_captions_of(listed.sources):
        return replace(found, state="outdated", why="captions changed", has_new_captions=True)
    if any((side / UNFINISHED).exists() for side in sides):
        return replace(found, why="it was interrupted")
    try:
        for side, index in folder.indexes.items():
            ShardIndex.open(side)
            if lost_side_files(side, index):
                return replace(found, why="a file is missing")
    except ConfigError:
        return replace(found, why="a shard is missing")
    if len(touched) > prepared.SAMPLE or not all(map(folder.holds, touched)):
        return replace(found, why="files are newer than their clips, so they are compared")
    return replace(found, state="finished")
