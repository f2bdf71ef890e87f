"""Finding the files that a run refers to, and the digests that identify them by content.

Checkpoints, packed shards and latents are known by their manifest or index. Other files are known
by their names and sizes, and by all bytes of weights or a bounded sample of anything else. A copy
has the same digest.
"""

import functools
import hashlib
import json
import os
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from arch.plugins import plugin_file, source_of
from pvvae import formats
from pvvae.addresses import is_remote
from pvvae.config.reading import expected_form, file_digest, parse_yaml, read_object, read_text
from pvvae.errors import ConfigError
from pvvae.files import default_cache, write_json
from pvvae.run.completeness import FINISHED, lost_file
from pvvae.run.completeness import NOTES as RUN_NOTES
from pvvae.run.data_seen import digest_of_index, index_digest
from pvvae.run.declarations import interface_of, read_provenance

# --- Resolving paths from any working folder

NAMED = ("box:", "hub:")
"""Prefixes of names that are not paths."""
REPLACED = ".replaced"
"""The folder beside runs that keeps their replaced versions. Reports skip it, as it is hidden."""


_parsed = functools.lru_cache(maxsize=1024)(parse_yaml)


def peek_config(run: Path) -> Any:
    """A run's stored config, parsed once for all the runs that refer to it; do not change it."""
    path = run.absolute() / "config.yaml"
    return _parsed(read_text(path), str(path))


def home_of(run: Path) -> Path:
    """The path that a replaced run had before. Any other run's path is returned unchanged."""
    if run.parent.name != REPLACED:
        return run
    return run.parent.with_name(run.name.rpartition("-")[0] or run.name)


def project_of(run: Path) -> Path | None:
    """The folder in which a run was started, if its path still ends as its config says."""
    plain, whole = peek_config(run), home_of(run.absolute())
    own = Path(str(plain.get("run", "") if isinstance(plain, dict) else ""))
    if not own.is_absolute() and own.parts and whole.parts[-len(own.parts) :] == own.parts:
        return whole.parents[len(own.parts) - 1]
    return None


def path_in_run(run: Path, name: str) -> Path:
    """A path from a run's config, which is relative to the folder that the run was started in."""
    for project in filter(None, map(project_of, (run, run.resolve()))):
        if (project / name).exists():
            return project / name
    return Path(name)


PLUGIN_PLACES = "plugins"
"""In a run's provenance: the absolute path of each plugin that was given by a relative one."""


def plugin_in_run(run: Path, name: str) -> Path:
    """The file of a plugin that a run's config names, from any working folder.

    A plugin that was typed on the command line is relative to the folder that it was typed in.
    """
    if os.path.isabs(name) or not (run / "config.yaml").is_file():
        return Path(name)
    if (found := path_in_run(run, name)) != Path(name):
        return found
    places = read_provenance(run).get(PLUGIN_PLACES)
    place = places.get(name) if isinstance(places, dict) else None
    is_there = isinstance(place, str) and source_of(plugin_file(place)).is_file()
    return Path(str(place) if is_there else name)


def plugin_fingerprint(name: str) -> Fingerprint | None:
    """The fingerprint of a plugin's own file, or of its copy that is in use."""
    return fingerprint(str(source_of(plugin_file(name))))


def places_of(name: str, *, run: Path) -> tuple[str, ...]:
    """The paths at which to look for ``name`` later: relative to ``run``, and absolute.

    The first place holds if the whole project moves, the second if ``run`` moves alone.
    """
    if name.startswith(NAMED) or not Path(name).exists():
        return (name,)
    path = Path(name).resolve()
    return os.path.relpath(path, run.resolve()), str(path)


def found_at(places: Sequence[str], *, run: Path) -> list[str]:
    """The places from :func:`places_of` that exist, or the last one if none does.

    If ``run`` has been replaced, the replaced versions of these places are candidates too.
    """
    run = run.resolve()
    is_replaced = run.parent.name == REPLACED
    home = run.parent.with_name(run.name) if is_replaced else run
    paths = [os.path.normpath(home / place) for place in places]
    if is_replaced:
        paths = [str(one) for path in paths for one in (path, *replaced_versions(Path(path)))]
    return list(dict.fromkeys(path for path in paths if os.path.exists(path))) or [places[-1]]


def replaced_versions(run: Path) -> list[Path]:
    """The folders into which earlier runs at this path were moved, the newest first."""
    own = re.compile(rf"{re.escape(run.name)}-\d+")
    found = (path for path in (run.parent / REPLACED).glob("*") if own.fullmatch(path.name))
    return sorted(found, key=version_number, reverse=True)


def version_number(replaced: Path) -> int:
    """The number at the end of a replaced run's name; 0 if the user has renamed it."""
    number = replaced.name.rpartition("-")[2]
    return int(number) if number.isdecimal() else 0


# --- Fingerprints

INPUTS = "inputs.json"
"""In a run folder: the fingerprint of each input, by the key that names it."""
BOXES = Path(__file__).parents[1] / "pretrained" / "models"
SAMPLED, BLOCK = 2**23, 2**12
"""The bytes that are read of one input, and the size of each block. Ours: it takes milliseconds."""
WEIGHTS = (".safetensors", ".pt", ".pth", ".pt2", ".bin", ".ckpt", ".pkl", ".onnx", ".h5")
SAMPLING: Mapping[str, Any] = {"links": True, "fewest": 3, "whole": WEIGHTS}
"""Whether links to folders are followed, the least number of blocks that are read of each file, and
the endings of those that are read whole. The three blocks are the first, middle and last: samples
all have the same size, and continuations of the same clips also begin alike."""
SETTLED = 2.0
"""Seconds after a file's last change before its digest is cached. Ours: some file systems give two
changes within a second the same time."""
NOTES = (".json", ".jsonl", ".txt", ".md", ".yaml", ".csv", ".html", ".log", ".samples", ".details")
"""Endings of files that may come and go beside clips or weights without changing them."""
SETTINGS = ("config.json", "latte.json")
"""Files with such an ending that are part of the fingerprint nevertheless."""


@dataclass(frozen=True)
class Fingerprint:
    """A digest that identifies an input's content, so that later changes can be detected."""

    digest: str
    step: int | None = None
    """The step of the checkpoint, if the input is a training run."""


def fingerprint(
    name: str, *, encoder: bool = False, sampling: Mapping[str, Any] = SAMPLING
) -> Fingerprint | None:
    """The fingerprint of a path, an address, ``box:NAME`` or ``hub:NAME``; None if it has none.

    Args:
        name: as a config gives it.
        encoder: whether only the encoder of a VAE is used.
        sampling: how files are sampled.
    """
    with suppress(ConfigError, OSError):  # whoever opens the input says what is wrong with it
        if is_remote(name):
            return _known(index_digest(name))
        path = _local(name)
        if path is None or not path.exists() or lost_file(path):  # what is gone has not changed
            return None
        if (path / "config.yaml").is_file():
            return _of_run(path, encoder=encoder, sampling=sampling)
        if (path / "index.json").is_file():
            return _known(digest_of_index(path / "index.json"))
        return _of_files(path, **sampling)
    return None


def recorded(run: Path) -> dict[str, Fingerprint]:
    """The fingerprints that a run has recorded; none if it has no record.

    Raises:
        ConfigError: if the record is damaged.
    """
    path = run / INPUTS
    if not path.is_file():
        return {}
    with expected_form(path):
        found = formats.check(read_object(path), path)["inputs"]
        return {key: Fingerprint(str(one["digest"]), one["step"]) for key, one in found.items()}


def digest_of(data: Any) -> str:
    """The sha256 of plain data."""
    return hashlib.sha256(json.dumps(data, sort_keys=True, default=str).encode()).hexdigest()


def _known(digest: str | None) -> Fingerprint | None:
    return None if digest is None else Fingerprint(digest)


def _local(name: str) -> Path | None:
    """The local path behind a name, found without contacting a server."""
    kind, _, rest = name.partition(":")
    if kind == "box":
        return next((p for box in (BOXES, *BOXES.iterdir()) if (p := box / rest).is_dir()), None)
    if kind != "hub":
        return Path(name)
    repository, _, revision = rest.partition("@")
    with suppress(ImportError, ValueError):
        from huggingface_hub import try_to_load_from_cache

        for file in ("config.json", "model_index.json"):
            found = try_to_load_from_cache(repository, file, revision=revision or None)
            # A config is fetched before the weights, and alone it does not identify a model.
            if isinstance(found, str) and any(Path(found).parent.rglob("*.safetensors")):
                return Path(found).parent
    return None


def _of_run(run: Path, *, encoder: bool, sampling: Mapping[str, Any]) -> Fingerprint | None:
    plain = peek_config(run)
    output = interface_of(plain, run).output if isinstance(plain, dict) else None
    if output == "latents":
        return _known(index_digest(run))
    if output == "samples":
        return _of_files(run / "clips", **sampling) if (run / FINISHED).exists() else None
    if output == "files":
        return _of_results(run) if (run / FINISHED).exists() else None
    if encoder and output == "decoder":  # its encoder is the one that it started from
        given = [recorded(run).get(key) for key in ("init", "teacher")]
        return _known(digest_of([one and one.digest for one in given]) if any(given) else None)
    for path in sorted(run.glob(f"checkpoints/step_{8 * '[0-9]'}/manifest.json"))[-1:]:
        with expected_form(path):
            saved = read_object(path)  # it keeps its digest if its optimizer's state is deleted
            return Fingerprint(saved.get("digest") or digest_of(saved["files"]), int(saved["step"]))
    return None


def _of_results(run: Path) -> Fingerprint:
    """Fingerprint a run of a user's stage, whose results may be small files of any type."""
    own = {*RUN_NOTES, "config.yaml", "metrics.jsonl"} - {FINISHED}
    tables = [path for path in run.glob("[!.]*") if path.suffix in NOTES and path.name not in own]
    found = (_of_files(path, **SAMPLING) for path in (run, *sorted(tables)))
    return Fingerprint(digest_of([one and one.digest for one in found]))


def _of_files(path: Path, *, links: bool, fewest: int, whole: Sequence[str]) -> Fingerprint | None:
    files = [path] if path.is_file() else sorted(_files(path, links=links))
    if not files:
        return None
    digest, blocks = hashlib.sha256(), SAMPLED // len(files) // BLOCK
    for file in files:
        size = file.stat().st_size
        digest.update(os.fsencode(f"{file.relative_to(path)}\0{size}\0"))
        offsets: Sequence[int] = (0, size // 2, max(0, size - BLOCK))
        if blocks >= fewest:
            offsets = range(0, size, max(BLOCK, -(-size // blocks))) if blocks else ()
        if file.suffix.lower() in whole and len(offsets) * BLOCK < size:
            digest.update(_whole_digest(file).encode())
        elif offsets:
            with file.open("rb") as opened:
                for offset in offsets:
                    digest.update(os.pread(opened.fileno(), BLOCK, offset))
    return Fingerprint(digest.hexdigest())


def _whole_digest(file: Path) -> str:
    """The sha256 of a file, which the user's cache keeps while its size and its times stay."""
    facts = file.stat()
    state = [file.resolve(), facts.st_size, facts.st_mtime_ns, facts.st_ctime_ns]
    note = default_cache() / "digests" / f"{digest_of(state)}.json"
    with suppress(ConfigError, OSError, KeyError):  # absent or damaged
        return str(read_object(note)["sha256"])
    is_settled, found = time.time() - facts.st_ctime > SETTLED, file_digest(file)
    if is_settled:
        with suppress(ConfigError, OSError):  # a cache that cannot be written only costs time
            write_json(note, {"sha256": found}, shared=True)
    return found


def _files(folder: Path, *, links: bool) -> Iterator[Path]:
    """Files below ``folder``, without hidden ones, notes and runs."""
    for root, folders, names in os.walk(folder, followlinks=links):
        here = Path(root)
        folders[:] = [f for f in folders if f[0] != "." and not (here / f / "config.yaml").exists()]
        if links:  # but none that leads back up
            above = {path.resolve() for path in (here, *here.absolute().parents)}
            folders[:] = [f for f in folders if (here / f).resolve() not in above]
        for name in names:
            counts = name in SETTINGS or not (name[0] == "." or name.endswith(NOTES))
            if counts and (here / name).is_file():
                yield here / name
