"""The captions of stored latents, and whether mirroring contradicts a caption or a class.

Captions are stored beside the latents, and are not part of their digest. So the same latents serve
with and without text, and captions that are added later need no new encoding.
"""

import hashlib
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
from numpy.typing import NDArray
from safetensors import SafetensorError, safe_open
from safetensors.numpy import save_file

from pvvae import formats
from pvvae.config.reading import expected_form
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.mirroring import names_a_side
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.samples import SEPARATOR, SEVERAL, packed, unpacked
from pvvae.data.validation_clips import clip_id
from pvvae.errors import ConfigError
from pvvae.files import write_atomic, write_json
from pvvae.run.fingerprints import path_in_run
from pvvae.run.folder import is_run, read_config
from pvvae.run.progress import say
from pvvae.stored.steps import Stored, read, upgraded

CAPTIONS_FILE = "captions.safetensors"


@dataclass(frozen=True, eq=False)
class LatentCaptions:
    """The captions of each latent; equal ones are stored once."""

    text: NDArray[np.uint8]
    """The different captions, ``packed``, one after the other. The first is the empty one."""
    bounds: NDArray[np.int64]
    """The offset of each caption in ``text``, followed by the end of the last."""
    number: NDArray[np.int64]
    """(latents,) the index of each latent's entry in ``bounds``."""

    @classmethod
    def of(cls, captions: Iterable[tuple[str, ...]]) -> LatentCaptions:
        """Build the table from one tuple of captions for each latent."""
        numbers = {b"": 0}
        number = [numbers.setdefault(packed(own), len(numbers)) for own in captions]
        parts = list(numbers)
        bounds = np.cumsum([0, *map(len, parts)], dtype=np.int64)
        return cls(np.frombuffer(b"".join(parts), np.uint8), bounds, np.array(number, np.int64))

    def __len__(self) -> int:
        return len(self.number)

    def __getitem__(self, index: int) -> str:
        return next(iter(self.captions(index)), "")

    def captions(self, index: int) -> tuple[str, ...]:
        """All captions of a latent; indexing gives the first."""
        number = self.number[index]
        return unpacked(self.text[self.bounds[number] : self.bounds[number + 1]].tobytes())

    @property
    def digest(self) -> str:
        """The sha256 of all captions, in order."""
        return hashlib.sha256(b"".join(part.tobytes() for part in vars(self).values())).hexdigest()


def keep_captions(folder: Path, index: ShardIndex) -> None:
    """Store the captions of a complete folder of latents, if their clips have any."""
    try:
        index.require_captions()
        captions = _looked_up(LatentDataset(folder), index)
    except ConfigError:  # only training with text needs them, and it says why they are missing
        return
    version = SEVERAL if ord(SEPARATOR) in captions.text else 1
    facts = {key: str(value) for key, value in formats.stamp(version).items()}
    write_atomic(
        folder / CAPTIONS_FILE, partial(_save, captions, facts | {"source": index.captions_digest})
    )


def latent_captions(latents: LatentDataset) -> LatentCaptions:
    """The captions that the latents' clips have now; the stored ones if those clips are gone.

    Raises:
        ConfigError: if there are none.
    """
    path, index = latents.folder / CAPTIONS_FILE, clips_of(latents.folder)
    if path.is_file():
        with expected_form(path, SafetensorError), safe_open(path, framework="np") as file:
            facts = file.metadata()
            formats.check(
                facts | {formats.FORMAT_KEY: int(facts[formats.FORMAT_KEY])}, path, SEVERAL
            )
            if index is None or index.captions_digest in ("", facts["source"]):
                stored = LatentCaptions(*map(file.get_tensor, ("text", "bounds", "number")))
                if len(stored) != len(latents):
                    raise ValueError(f"{len(stored)} captions for {len(latents)} latents")
                return stored
    if index is None:
        raise ConfigError(
            f"text: {latents.folder} has no captions, and its clips are gone; extract the latents "
            "again from clips that have captions"
        )
    index.require_captions()
    return _looked_up(latents, index)


def _save(captions: LatentCaptions, facts: dict[str, str], path: Path) -> None:
    save_file(vars(captions), path, metadata=facts)


def clips_of(folder: Path) -> ShardIndex | None:
    """The shards from which a run of extract_latents made this folder, if they still open."""
    run = folder.parent
    shards = read_config(run).get(folder.name) if is_run(run) else None
    if isinstance(shards, str):
        with suppress(ConfigError):
            local = path_in_run(run, shards)
            return ShardIndex.open(local if local.exists() else shards, cut=True)
    return None


def _looked_up(latents: LatentDataset, index: ShardIndex) -> LatentCaptions:
    names = zip(index.column("key").tolist(), index.column("source").tolist(), strict=True)
    places = {clip_id(key.decode(), source.decode()): i for i, (key, source) in enumerate(names)}
    found = (places.get(clip) for clip in latents.clip_ids().tolist())
    return LatentCaptions.of(() if i is None else index.captions(i) for i in found)


# --- Mirrored latents

MIRRORING_FILE = "mirroring.json"
"""The file with the digest of the captions that decided which clips stayed unmirrored (those that
say left or right), since captions may be edited later."""
REMEDY = "extract the latents again into a new run, which leaves those unmirrored"


def begin_mirroring(run: Path, index: ShardIndex) -> None:
    """Record a new extraction's caption digest."""
    write_json(run / MIRRORING_FILE, {"captions": index.captions_digest} | formats.stamp())


def may_contradict_captions(run: Path) -> bool:
    """Whether clips were mirrored without regard to the captions that they have now."""
    if not (record := _mirroring(run))["spares_sides"]:
        return _has_flips(run)
    known = record["captions"]
    index = clips_of(run / "train")
    return _has_flips(run) and index is not None and index.captions_digest not in ("", known)


def mirrors_all_classes(run: Path) -> bool:
    """Whether an extraction mirrored clips without sparing the classes that name a side."""
    return _has_flips(run) and not _mirroring(run)["spares_sides"]


def mirrored_class(run: Path, classes: Iterable[str]) -> str | None:
    """A line about the first class that names a side, if its clips were mirrored."""
    sided = next(filter(names_a_side, classes), None)
    if sided and mirrors_all_classes(run):
        return f"{run}: the class {sided!r} says left or right, but clips are mirrored; {REMEDY}"
    return None


def say_mirrored_classes(run: Path, classes: Iterable[str]) -> None:
    """Warn if the clips of a class that names a side were mirrored."""
    if line := mirrored_class(run, classes):
        say(line)


def _mirroring(run: Path) -> Stored:
    path = run / MIRRORING_FILE
    return read("mirroring", path) if path.is_file() else upgraded("mirroring", {})


def _has_flips(run: Path) -> bool:
    return is_run(run) and bool(read_config(run).get("flips"))
