"""What a pipeline's ``pvvae data prepare`` has left to do, from a sample of its sources."""

import argparse
import math
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from launchers.machines.command import ConsoleCommand
from launchers.outputs import check_data_folder
from launchers.packing_settings import AN_HOUR, chosen_clips
from launchers.recipe.own_data import sources_of
from pvvae.config import differences
from pvvae.data.packing.folder import UNFINISHED
from pvvae.data.packing.forecast import VIDEO_MARGIN, Forecast
from pvvae.data.packing.headers import Header, read_headers
from pvvae.data.packing.records import RECORDS, read_units
from pvvae.data.packing.settings import PackSettings
from pvvae.data.packing.storing import LONGEST
from pvvae.data.shards.captions import has_captions
from pvvae.data.shards.index import PACKED_INDEX, ShardIndex
from pvvae.data.shards.samples import read_index
from pvvae.errors import ConfigError
from pvvae.planning.loader import StoredClips

SAMPLE = 32
"""Sources whose headers are read. Ours: a second or two, however many there are."""
ENCODING = 4.0
"""Times as long that packing takes if it encodes video. Measured on H.264 of 1280 x 720."""


@dataclass(frozen=True, kw_only=True)
class Preparation:
    """The work that is left of one command."""

    source: Path
    out: Path
    divisible: bool
    """Whether tasks of an array can share it."""
    done: bool = False
    problem: str = ""
    """Why the command would fail."""
    sources: int = 0
    """Those that are not packed yet."""
    clips: StoredClips | None = None
    """What they will give."""
    core_hours: float | None = None
    disk: int | None = None
    least_disk: int = 0
    """Bytes that it will write for sure."""


def preparation_of(command: ConsoleCommand) -> Preparation | None:
    """Look at the sources and the output of a command that packs; None for any other."""
    if command.kind not in ("data prepare", "data pack"):
        return None
    arguments = command.arguments
    divisible = command.kind == "data prepare" and arguments.part is None
    found = Preparation(source=arguments.source, out=arguments.out, divisible=divisible)
    try:
        return _surveyed(arguments, found)
    except (ConfigError, OSError) as error:
        return replace(found, problem=str(error))


def _surveyed(arguments: argparse.Namespace, found: Preparation) -> Preparation:
    out = found.out
    check_data_folder(out, sources=[arguments.source])
    if arguments.check == "headers":
        arguments.usual = {}
    settings = chosen_clips(arguments).settings
    sources = sources_of(arguments)
    sides = [side for side in (out, out / "train", out / "held_out") if _is_begun(side)]
    known = {r.name for side in sides for unit in read_units(side / RECORDS) for r in unit.sources}
    new = [source for source in sources if source.name not in known]
    if not new:
        same = known == {source.name for source in sources}
        changed = max((s.path.stat().st_mtime for s in sources if s.path.exists()), default=0.0)
        captions = {source.name: source.captions for source in sources}
        done = same and all(_is_whole(side, settings, captions, since=changed) for side in sides)
        return replace(found, done=done)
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
        core_hours=pixels / AN_HOUR * (ENCODING if settings.store == "video" else 1.0),
        disk=disk,
        # A part may be written already, and the sample may be larger than the rest.
        least_disk=0 if sides else disk // VIDEO_MARGIN,
    )


def _expected(
    headers: Sequence[Header], settings: PackSettings, *, scale: float
) -> StoredClips | None:
    """The typical clip that sources give, of which ``headers`` are one in ``scale``."""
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
    )


def _clips(header: Header, settings: PackSettings) -> int:
    """The consecutive clips of a source, if it has no cut."""
    frames = math.ceil(header.frames / settings.thinning(header.fps))
    if settings.store != "video":
        return min(max(frames // settings.span, 1), settings.max_clips_per_video or frames)
    longest = max(LONGEST, settings.span)
    pieces, rest = divmod(math.ceil(frames / settings.stride), longest)
    return max(pieces * (longest // settings.frames) + rest // settings.frames, 1)


def _is_begun(side: Path) -> bool:
    return (side / PACKED_INDEX).is_file() or (side / UNFINISHED).is_dir()


def _is_whole(
    side: Path, settings: PackSettings, captions: Mapping[str, tuple[str, ...]], *, since: float
) -> bool:
    """Whether a folder has all its shards, made with these settings and not before ``since``,
    and the captions that its sources have now."""
    with suppress(ConfigError):
        index = read_index(side / PACKED_INDEX)
        if index is not None and not (side / UNFINISHED).exists():
            if (side / PACKED_INDEX).stat().st_mtime < since:
                return False
            ShardIndex.open(side)
            records = (record for unit in read_units(side / RECORDS) for record in unit.sources)
            if not has_captions(index, ((captions[r.name], len(r.used)) for r in records)):
                return False
            stored, asked = index["settings"], asdict(settings)
            return not differences({name: stored.get(name, asked[name]) for name in asked}, asked)
    return False
