"""Noticing that clips which are measured as held out were trained on."""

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
from pvvae.data.shards.index import PACKED_INDEX
from pvvae.data.shards.samples import load_contents
from pvvae.data.shards.tars import digest_of_ends
from pvvae.data.video.images import frames_in_folder
from pvvae.errors import ConfigError
from pvvae.run.data_seen import LATENTS, data_named, index_digest
from pvvae.run.fingerprints import path_in_run
from pvvae.run.folder import is_run, read_config, run_of
from pvvae.run.progress import say

BY_CONTENT = re.compile(r"[0-9a-f]{12,}-\d{7}")
"""Keys of packed clips: a digest of the video, and the first frame."""
PREFIX = 12


def say_if_validated_on_training(config: Any) -> None:
    """Warn if the held-out clips of a stage's config are among its training clips."""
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
    if is_remote(clips) or is_remote(shards):
        return f"all clips of {clips}" if clips.rstrip("/") == shards.rstrip("/") else ""
    if Path(clips).samefile(shards):
        return f"all clips of {clips}"
    if (digest := index_digest(shards)) is not None and digest == index_digest(clips):
        return f"all clips of {clips}"
    # Only shards that were packed here know their clips by content.
    trained, measured = (load_contents(Path(name, PACKED_INDEX)) for name in (shards, clips))
    if trained is None:
        return ""
    if measured is None:
        count = _packed_videos(Path(clips), trained.columns)
        return f"{count} videos of {clips}" if count else ""
    keys, digests = measured.columns["key"], measured.columns["digest"]
    found = (digests != b"") & _among(digests, trained.columns["digest"])
    if BY_CONTENT.fullmatch(keys[0].decode()):  # the first release numbered its clips
        found |= _among(keys, trained.columns["key"])
    return f"{found.sum()} of the {len(keys)} clips of {clips}" if found.any() else ""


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
