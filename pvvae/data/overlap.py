"""Finding the held-out clips that were trained on. A VAE's validation leaves them out."""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from pvvae import config as codec
from pvvae import distributed
from pvvae.addresses import is_remote
from pvvae.config.reading import read_object
from pvvae.data.shards.index import PACKED_INDEX
from pvvae.data.shards.samples import load_contents
from pvvae.data.shards.tars import digest_of_ends
from pvvae.data.video.images import frames_in_folder
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.data_seen import LATENTS, data_named, index_digest
from pvvae.run.fingerprints import path_in_run
from pvvae.run.folder import is_begun, is_run, read_config, run_of
from pvvae.run.progress import say

BY_CONTENT = re.compile(r"[0-9a-f]{12,}-\d{7}")
"""Keys of packed clips: a digest of the video, and the first frame."""
PREFIX = 12


LEFT_OUT = ".trained_clips.json"
"""In a run's folder: the numbers of the held-out samples that its validation leaves out."""
SWEEP = "_sweep"
"""Ends the name of the folder with a study's sweep. Its runs only rank learning rates, on a part of
the training clips that their ``init`` has usually seen."""


def trained_samples(run: Path, held_out: str, *, train: str, init: Path | None) -> list[int]:
    """The samples of ``held_out`` that a run's network has been trained on, or will be.

    A run that has begun keeps the clips on which it was validated, so that its scores compare.

    Raises:
        ConfigError: if no other sample is left.
    """
    if run.parent.name.endswith(SWEEP):
        return []
    if is_begun(run):
        if not (run / LEFT_OUT).is_file():
            return []
        if (kept := read_object(run / LEFT_OUT))["of"] == index_digest(held_out):
            return list(kept["samples"])
    found, culprits = np.zeros(1, bool), []
    for shards in dict.fromkeys([train, *(_trained_on(run_of(init), seen=()) if init else ())]):
        with suppress(ConfigError, OSError):  # they may be gone, or are refused where they are read
            if (same := _trained_mask(held_out, shards)).any():
                found = found | same
                culprits.append(shards)
    if found.all():
        raise ConfigError(
            f"data.held_out: all clips of {held_out} are in {' or '.join(culprits)}, which this "
            "run or its init trains on; name other clips, or set data.held_out=null"
        )
    return [int(number) for number in np.flatnonzero(found)]


def keep_trained_samples(run: Path, held_out: str, samples: Sequence[int]) -> None:
    """Store the result of :func:`trained_samples` in a run that is about to begin."""
    if is_begun(run) or not distributed.is_main():
        return
    if not samples:
        (run / LEFT_OUT).unlink(missing_ok=True)
        return
    write_json(run / LEFT_OUT, {"of": index_digest(held_out), "samples": list(samples)})
    say(f"data.held_out: validation leaves out {len(samples)} clips that were trained on")


def _trained_mask(clips: str, shards: str) -> NDArray[np.bool_]:
    """Whether each of ``clips`` is in ``shards``, or one value that holds for all of them."""
    if _is_same_folder(clips, shards):
        return np.ones(1, bool)
    if not (is_remote(clips) or is_remote(shards)):
        trained, measured = (load_contents(Path(name, PACKED_INDEX)) for name in (shards, clips))
        if trained is not None and measured is not None:
            return _same_clips(measured.columns, trained.columns)
    return np.zeros(1, bool)


def _is_same_folder(clips: str, shards: str) -> bool:
    if is_remote(clips) or is_remote(shards):
        return clips.rstrip("/") == shards.rstrip("/")
    if Path(clips).samefile(shards):
        return True
    return (digest := index_digest(shards)) is not None and digest == index_digest(clips)


def say_if_validated_on_training(config: Any) -> None:
    """Warn if the held-out clips of a stage's config are among its training clips."""
    if Path(config.run, LEFT_OUT).is_file():
        return
    named = data_named(codec.encode(config))
    for key, clips in named.items():
        if key.endswith("held_out"):
            _say_overlap(key, clips, _training(named), by="which this run trains on")


def say_if_trained_on(clips: str, *, key: str, models: Sequence[object]) -> None:
    """Warn if one of ``models``, or a run that it began from, was trained on ``clips``."""
    for model in dict.fromkeys(one for one in models if isinstance(one, str)):
        with suppress(ConfigError):  # whoever opens the model says what is wrong with it
            shards = list(_trained_on(run_of(Path(model)), seen=()))
            if _say_overlap(key, clips, shards, by=f"which {model} was trained on"):
                return


def _training(named: Mapping[str, str]) -> list[str]:
    return [where for key, where in named.items() if key.endswith("train")]


def _trained_on(run: Path, *, seen: tuple[Path, ...]) -> Iterator[str]:
    if not is_run(run) or run.resolve() in seen:
        return
    plain = read_config(run)
    for shards in _training(data_named(plain)):
        yield shards if is_remote(shards) else str(path_in_run(run, shards))
    for key in ("init", LATENTS):
        if isinstance(plain.get(key), str):
            yield from _trained_on(path_in_run(run, plain[key]), seen=(*seen, run.resolve()))


def _say_overlap(key: str, clips: str, training: Sequence[str], *, by: str) -> bool:
    for shards in dict.fromkeys(training) if distributed.is_main() else ():
        with suppress(ConfigError, OSError):  # they may be gone, or are refused where they are read
            if what := _overlap(clips, shards):
                say(
                    f"{key}: {what} are in {shards}, {by}; clips that were trained on are not "
                    "held out, and their scores are too good"
                )
                return True
    return False


def _overlap(clips: str, shards: str) -> str:
    """How many of ``clips`` are in ``shards``, in words; empty if none is."""
    if _is_same_folder(clips, shards):
        return f"all clips of {clips}"
    if is_remote(clips) or is_remote(shards):
        return ""
    # Only shards that were packed here know their clips by content.
    trained, measured = (load_contents(Path(name, PACKED_INDEX)) for name in (shards, clips))
    if trained is None:
        return ""
    if measured is None:
        count = _packed_videos(Path(clips), trained.columns)
        return f"{count} videos of {clips}" if count else ""
    found = _same_clips(measured.columns, trained.columns)
    return f"{found.sum()} of the {len(found)} clips of {clips}" if found.any() else ""


def _same_clips(
    measured: Mapping[str, NDArray[Any]], trained: Mapping[str, NDArray[Any]]
) -> NDArray[np.bool_]:
    keys, digests = measured["key"], measured["digest"]
    found: NDArray[np.bool_] = (digests != b"") & _among(digests, trained["digest"])
    if BY_CONTENT.fullmatch(keys[0].decode()):  # the first release numbered its clips
        found |= _among(keys, trained["key"])
    return found


def _packed_videos(folder: Path, trained: Mapping[str, NDArray[Any]]) -> int:
    """Count the videos in ``folder`` that are in ``trained``; only matching names are read."""
    names = {name.rpartition(b"/")[2] for name in np.unique(trained["source"]).tolist()}
    files = [p for p in folder.rglob("*") if p.name.encode(errors="replace") in names]
    keys = np.array([digest_of_ends(_parts(p), name=p.name) for p in files], f"S{PREFIX}")
    return int(_among(keys, trained["key"].astype(f"S{PREFIX}")).sum()) if files else 0


def _parts(video: Path) -> Iterator[tuple[Path, None]]:
    yield from ((path, None) for path in (frames_in_folder(video) if video.is_dir() else [video]))


def _among(few: NDArray[Any], many: NDArray[Any]) -> NDArray[np.bool_]:
    """``np.isin``, without sorting ``many``, which may be millions."""
    known = np.unique(few)
    hits = many[known[np.searchsorted(known, many).clip(max=len(known) - 1)] == many]
    return np.isin(few, hits)
