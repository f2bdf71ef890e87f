"""Who else needs a run's files. Code that deletes or replaces weights or latents asks here first.

The rule is that a command removes only what pvvae made in the place that it was given, and nothing
that another run still needs. Another project's runs cannot be found by searching, so each run
leaves a note beside the runs that it reads. A note names its input by content. It therefore holds
when that input is moved aside, and lapses when its reader is deleted or made from other inputs.
"""

import fnmatch
import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from pvvae import formats
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.files import names_in, write_json
from pvvae.run.completeness import MANIFEST
from pvvae.run.declarations import interface_of, read_provenance
from pvvae.run.fingerprints import (
    digest_of,
    fingerprint,
    home_of,
    path_in_run,
    peek_config,
    project_of,
    recorded,
    replaced_versions,
)
from pvvae.run.folder import abandoned_folders, checkpoint_folders, is_finished, is_run, run_of
from pvvae.run.inputs import changed_inputs, inputs_of

READERS = ".readers"
"""The folder beside runs that holds the notes of their readers."""
STARTED_AT = "folder"
"""The key of ``provenance.json`` with the full path at which a run began, links included."""


def note_reader(reader: Path) -> None:
    """Leave a note beside each run that ``reader`` reads, wherever its folder can be written."""
    known, place = recorded(reader), Path(os.path.abspath(reader))
    for key, path in _read_by(reader):
        with suppress(ConfigError, OSError):
            if key in known and (content := content_of(path)):
                folder, digest = _notes_of(path), known[key].digest
                name = f"{content}-{digest_of([str(place), digest])[:16]}.json"
                # The relative path holds when the project moves.
                note = {"reader": [os.path.relpath(place, folder), str(place)], "input": digest}
                write_json(folder / name, note | formats.stamp(), shared=True)


def _read_by(reader: Path) -> Iterator[tuple[str, Path]]:
    """The checkpoints and the runs of latents that a run reads, with the keys that name them."""
    known = recorded(reader)
    for key, one in inputs_of(peek_config(reader), run=reader).items():
        if key not in known or not is_run(run_of(path := Path(one.name).resolve())):
            continue
        if one.holds == "latents":
            yield key, path
            yield from ((key, vae) for _, vae in _read_by(path))  # which decodes the samples
        elif run_of(path) != path:
            yield key, path
        elif (step := known[key].step) is not None:
            yield key, path / f"checkpoints/step_{step:08d}"
        else:
            yield from ((key, last) for last in checkpoint_folders(path / "checkpoints")[-1:])


def content_of(path: Path) -> str:
    """A short digest of a checkpoint or a run; empty if it has none."""
    if is_run(path):
        return found.digest[:16] if (found := fingerprint(str(path))) else ""
    with suppress(ConfigError, OSError, KeyError):
        manifest = read_object(path / MANIFEST)
        return str(manifest.get("digest") or digest_of(manifest["files"]))[:16]
    return ""


def _notes_of(path: Path) -> Path:
    return home_of(run_of(path).resolve()).parent / READERS


def readers_of(path: Path) -> list[Path]:
    """The runs, replaced ones too, that were made from a checkpoint or a run of latents."""
    folder, found = _notes_of(path), []
    names = names_in(folder)
    for name in sorted(fnmatch.filter(names, f"{content_of(path)}-*.json")) if names else ():
        file = folder / name
        with suppress(ConfigError, OSError, LookupError, TypeError):
            note = formats.check(read_object(file), file)
            for place in (Path(os.path.normpath(folder / one)) for one in note["reader"]):
                found += _made_from(place, note["input"])
    return list(dict.fromkeys(found))


def _made_from(place: Path, digest: str) -> list[Path]:
    try:
        versions = filter(is_run, (place, *replaced_versions(place)))
        return [run for run in versions if digest in {one.digest for one in recorded(run).values()}]
    except ConfigError, OSError:  # a colleague's folder may be closed to us
        return [place]


def is_needed(checkpoint: Path) -> bool:
    """Whether a run needs these weights to finish, or to decode its latents or samples."""
    try:
        return any(
            not is_finished(run)
            or interface_of(peek_config(run), run).output in ("latents", "denoiser")
            for run in readers_of(checkpoint)
        )
    except ConfigError, OSError:
        return True


def export_readers(export: Path, runs: Iterable[Path]) -> list[Path]:
    """Those of ``runs`` that need an export as it is now. Exports get no notes."""
    found = []
    for run in runs:
        with suppress(ConfigError, OSError):
            plain = peek_config(run)
            keys = {
                key
                for key, one in inputs_of(plain, run=run).items()
                if path_in_run(run, one.name).resolve().is_relative_to(export.resolve())
            }
            lasts = interface_of(plain, run).output in ("latents", "denoiser")
            if keys and (lasts or not is_finished(run)):
                found += [run] if keys - {one.key for one in changed_inputs(run)} else []
    return found


def is_borrowed(run: Path) -> bool:
    """Whether links lead from this path to a run that began, and can still be found, at another.

    A run that was started through a link to another disk belongs to that link.
    """
    here, real = Path(os.path.abspath(run)), run.resolve()
    if here == real or not is_run(run):
        return False
    with suppress(ConfigError, OSError):
        began = read_provenance(run).get(STARTED_AT)
        if began and Path(began).resolve() == real:
            return Path(began) != here
        # It has moved since, or an earlier release began it. Its config still names its path.
        named = Path(str(peek_config(run).get("run")))
        if named.is_absolute():
            return named != here
        return project_of(real) is not None or here.parts[-len(named.parts) :] != named.parts
    return True


def earlier_weights(source: Path) -> Iterator[Path]:
    """All checkpoints that are kept of a run and of the runs that it replaced, the newest first.

    ``source`` may also name one of these checkpoints, even if that has been moved since.
    """
    places = dict.fromkeys(
        path.parent.parent if path.parent.name == "checkpoints" else path
        for path in (source, source.resolve())
    )
    runs = [*places, *(one for place in places for one in replaced_versions(place))]
    for run in {one.resolve(): one for one in runs}.values():
        folder = run / "checkpoints"
        yield from reversed([*abandoned_folders(folder), *checkpoint_folders(folder)])
