"""Whether cached latents may be mirrored against their class or caption.

An extraction spares the clips that name a side when it begins. Those from before 0.5.0 did not, and
captions may be edited afterwards.
"""

from collections.abc import Iterable
from pathlib import Path

from pvvae import formats
from pvvae.config.reading import read_object
from pvvae.data.latent_captions import clips_of
from pvvae.data.mirroring import is_sided, names_a_side
from pvvae.data.shards.index import ShardIndex
from pvvae.files import write_json
from pvvae.run.folder import is_run, read_config
from pvvae.run.progress_bar import say

MIRRORING_FILE = "mirroring.json"
EXAMINED = 2000
"""Clips that are counted for the message."""
REMEDY = "extract the latents again into a new run, which leaves those unmirrored"


def begin_mirroring(run: Path, index: ShardIndex) -> None:
    """Record by which captions a new extraction spares clips, and say how many it spares."""
    write_json(run / MIRRORING_FILE, {"captions": index.captions_digest} | formats.stamp())
    examined = range(0, len(index), max(len(index) // EXAMINED, 1))
    if sided := sum(is_sided(index, index.sample(i)) for i in examined):
        say(
            f"flips: {sided:,} of {len(examined):,} clips examined have a class or caption that "
            "says left or right, so their copies are not mirrored"
        )


def may_contradict_captions(run: Path) -> bool:
    """Whether clips were mirrored without regard to the captions that they have now."""
    if not (run / MIRRORING_FILE).is_file():
        return _has_flips(run)
    known = formats.check(read_object(run / MIRRORING_FILE), run / MIRRORING_FILE).get("captions")
    index = clips_of(run / "train")
    return _has_flips(run) and index is not None and index.captions_digest not in ("", known)


def say_mirrored_classes(run: Path, classes: Iterable[str]) -> None:
    """Warn if an earlier release mirrored the clips of a class that names a side."""
    sided = next(filter(names_a_side, classes), None)
    if sided and _has_flips(run) and not (run / MIRRORING_FILE).is_file():
        say(f"{run}: the class {sided!r} says left or right, but clips are mirrored; {REMEDY}")


def _has_flips(run: Path) -> bool:
    return is_run(run) and bool(read_config(run).get("flips"))
