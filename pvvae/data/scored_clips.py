"""Which clips a stage scores: none that were trained on, and none that guided a choice.

Training validates on the validation videos, and logs the test videos beside them. Evaluations score
the test videos. The key ``score_on`` changes both.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from arch.registry import file_name
from pvvae import config as codec
from pvvae import distributed
from pvvae.addresses import is_remote
from pvvae.data.shards.index import PACKED_INDEX, ShardIndex
from pvvae.data.shards.samples import load_contents
from pvvae.data.shards.sides import TEST, VALIDATION, sides_of
from pvvae.data.shards.tars import digest_of_ends
from pvvae.data.validation_clips import ValidationSplit, clip_ids
from pvvae.data.video.images import frames_in_folder
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.data_seen import LATENTS, data_named, index_digest
from pvvae.run.declarations import interface_of
from pvvae.run.fingerprints import path_in_run
from pvvae.run.folder import is_begun, is_run, read_config, run_of
from pvvae.run.progress import say
from pvvae.run.run import RunConfig
from pvvae.run.scored import FILE, scored_clips

type Mask = NDArray[np.bool_]
type Clips = ShardIndex | Sequence[Path]
"""Shards, or files that are a clip each."""

HELD_OUT = "held_out"
"""The name of a prepared data set's folder of validation and test videos."""
BY_CONTENT = re.compile(r"[0-9a-f]{12,}-\d{7}")
"""Keys of packed clips: a digest of the video, and the first frame."""
PREFIX = 12
OTHERS = "name other clips, or set score_on=all to score them all the same"

# --- Choosing the clips


@dataclass(frozen=True, kw_only=True)
class Division:
    """The numbers of the clips that a run scores, among those that a config key names."""

    key: str
    of: str | None
    """The digest of the clips' index."""
    count: int
    trained: int
    """The number of clips that are left out because they were trained on."""
    scored: str
    """A key of ``pvvae.run.scored.SENTENCES``."""
    validation: list[int]
    test: list[int]

    @property
    def sides(self) -> list[list[int]]:
        """The validation clips and then the test clips, if there are any."""
        return [side for side in (self.validation, self.test) if side]

    @property
    def is_whole(self) -> bool:
        """Whether all clips are on one side."""
        return len(self.sides[0]) == self.count

    def keep(self, run: Path) -> None:
        """Store it in a run's folder, so that the run goes on with the same clips."""
        stored = scored_clips(run)
        if distributed.is_main() and stored.get(self.key) != vars(self):
            write_json(run / FILE, stored | {self.key: vars(self)})
            if self.trained:
                say(f"{self.key}: leaves out {self.trained} clips that were trained on")


def for_training(config: RunConfig, key: str, index: ShardIndex) -> Division | None:
    """The clips of ``index`` that a training run scores; None if it scores all.

    Raises:
        ConfigError: if it, or a run along its ``init``, trains on all of them.
    """
    return training_division(
        config,
        key,
        index.where,
        lambda: (sides_of(index), trained_in(config, key, index), clip_ids(index)),
    )


def training_division(
    config: RunConfig,
    key: str,
    where: str,
    facts: Callable[[], tuple[NDArray[np.int64], Mask, Sequence[int]]],
    *,
    of: str | None = None,
) -> Division | None:
    """Like :func:`for_training`, for clips or their latents.

    Args:
        config: the stage's config.
        key: the config key that names them.
        where: their folder.
        facts: gives the side of each, whether it is trained on, and its ``clip_id``.
        of: their digest, if it is not that of the folder's index.
    """
    if config.score_on == "all":
        return None
    if kept := _kept(config, key, of := of or index_digest(where)):
        return kept
    sides, trained, ids = facts()
    validates, is_pilot = sides == VALIDATION, config.score_on == "validation"
    if subset := key != "early.real" and getattr(config, "validation", None):
        validates = np.array(ValidationSplit.of_subset(subset, ids).validates)
    validation, test = validates & ~trained, ~validates & ~trained
    scored = "validation" if is_pilot else "test" if test.any() else "undivided"
    if not validation.any():
        if is_pilot:
            raise ConfigError(f"{key}: all validation videos of {where} are trained on; {OTHERS}")
        validation, test, scored = test, validation, "undivided"
    if subset and not is_pilot:  # the clips that it measures are drawn from both sides at once
        validation, test = ~trained, test & False
    return _division(key, of, trained, scored, validation, test & (not is_pilot))


def for_evaluation(
    config: RunConfig, key: str, where: str, clips: Clips, *, models: Sequence[object] = ()
) -> Division | None:
    """The clips that an evaluation of ``models`` scores, all on one side; None if it scores all.

    A prepared ``held_out`` folder is divided for every model alike. Any other folder is a test set
    of its own, without the clips on which the models were trained or validated.

    Raises:
        ConfigError: if none is left.
    """
    is_shards = isinstance(clips, ShardIndex)
    is_held_out = is_shards and where.rstrip("/").rpartition("/")[2] == HELD_OUT
    if config.score_on == "all" or not (models or is_held_out):
        return None
    if kept := _kept(config, key, of := index_digest(where) if is_shards else None):
        return kept
    runs = [run_of(Path(model)) for model in models if isinstance(model, str)]
    named = [pair for run in runs for pair in _data_of_run(run, seen=())]
    trained = _trained(clips, named, key=key, where=where, by="the model was trained on")
    validates = np.zeros(len(clips), bool)
    if is_held_out and isinstance(clips, ShardIndex):
        validates = sides_of(clips) == VALIDATION
    for name, shards in dict.fromkeys(named):
        if name in (HELD_OUT, "validation"):
            validates |= _shared(clips, shards, only_validation=name == HELD_OUT)
    validation, test = validates & ~trained, ~validates & ~trained
    if config.score_on == "validation" and not validation.any():
        raise ConfigError(
            f"{key}: {where} has no validation videos, and score_on=validation scores no others; "
            f"name the {HELD_OUT} folder on which the model was validated"
        )
    if config.score_on == "test" and test.any():
        return _division(key, of, trained, "test", validation & False, test)
    scored = "undivided" if config.score_on == "test" else "validation"
    return _division(key, of, trained, scored, validation, test & False)


def _kept(config: RunConfig, key: str, of: str | None) -> Division | None:
    """The clips with which a run began, since those that it was trained on may be gone by now."""
    kept = scored_clips(run).get(key) if is_begun(run := Path(config.run)) else None
    return Division(**kept) if kept and of and kept["of"] == of else None


def _division(
    key: str, of: str | None, trained: Mask, scored: str, validation: Mask, test: Mask
) -> Division:
    return Division(
        key=key,
        of=of,
        count=len(trained),
        trained=int(trained.sum()),
        scored=scored,
        validation=np.flatnonzero(validation).tolist(),
        test=np.flatnonzero(test).tolist(),
    )


# --- Finding clips among those of other runs


def trained_in(config: RunConfig, key: str, index: ShardIndex) -> Mask:
    """Whether a training run, or one along its ``init``, trains on each clip; not all may be."""
    by = "this run or its init trains on"
    return _trained(index, _data_of_config(config), key=key, where=index.where, by=by)


def trains_on_any(config: RunConfig, index: ShardIndex) -> bool:
    """Whether a training run, or one along its ``init``, trains on any of these clips."""
    return any(_shared(index, at).any() for name, at in _data_of_config(config) if name == "train")


def _trained(
    clips: Clips, named: Sequence[tuple[str, str]], *, key: str, where: str, by: str
) -> Mask:
    masks = {at: _shared(clips, at) for name, at in dict.fromkeys(named) if name == "train"}
    found: Mask = np.any([np.zeros(len(clips), bool), *masks.values()], axis=0)
    if found.all():
        culprits = " or ".join(at for at, mask in masks.items() if mask.any())
        raise ConfigError(f"{key}: all clips of {where} are in {culprits}, which {by}; {OTHERS}")
    return found


def _data_of_config(config: RunConfig) -> list[tuple[str, str]]:
    plain = {"stage": file_name(type(config)), **codec.encode(config)}
    return list(_data(plain, Path, seen=()))


def _data_of_run(run: Path, *, seen: tuple[Path, ...]) -> Iterator[tuple[str, str]]:
    with suppress(ConfigError):  # whoever opens the run says what is wrong with it
        if is_run(run) and run.resolve() not in seen:
            plain = read_config(run)
            yield from _data(plain, lambda at: path_in_run(run, at), seen=(*seen, run.resolve()))


def _data(
    plain: Mapping[str, Any], find: Callable[[str], Path], *, seen: tuple[Path, ...]
) -> Iterator[tuple[str, str]]:
    """The last part of each key that names shards, and their folder, along ``init`` too."""
    subset = plain.get("validation")
    for key, shards in (data_named(plain) | ({"validation": subset} if subset else {})).items():
        where = shards if is_remote(shards) else str(find(shards))
        if not (subset and key.endswith(HELD_OUT)):
            yield key.rpartition(".")[2], where
        if key.endswith("train") and (origin := _uncropped(where)):
            yield "train", origin
    for key in ("init", LATENTS, "latte"):
        if isinstance(plain.get(key), str):
            earlier = _data_of_run(run_of(find(plain[key])), seen=seen)
            yield from (one for one in earlier if not (subset and one[0] == HELD_OUT))


def _uncropped(shards: str) -> str | None:
    """The shards from which a run cropped these, if one did."""
    run, name = Path(shards).parent, Path(shards).name
    if not is_run(run) or interface_of(plain := read_config(run), run).output != "crops":
        return None
    origin: str | None = plain.get(name)
    return origin if origin is None or is_remote(origin) else str(path_in_run(run, origin))


def _shared(clips: Clips, shards: str, *, only_validation: bool = False) -> Mask:
    """Whether each of ``clips`` is in ``shards``, or among their validation videos."""
    with suppress(ConfigError, OSError):  # they may be gone, or are refused where they are read
        if isinstance(clips, ShardIndex):
            if _is_same_folder(clips.where, shards):
                return sides_of(clips) != TEST if only_validation else np.ones(len(clips), bool)
            if origin := not only_validation and _uncropped(clips.where):
                whole = ShardIndex.open(origin)  # a crop has no digest, but names its video
                videos = whole.column("source")[_shared(whole, shards)]
                return np.isin(clips.column("source"), videos)
        # Only shards that were packed here know their clips by content.
        if not is_remote(shards) and (contents := load_contents(Path(shards, PACKED_INDEX))):
            other = ShardIndex(Path(shards), contents)
            taken = sides_of(other) != TEST if only_validation else np.s_[:]
            columns = {name: other.column(name)[taken] for name in ("key", "digest", "source")}
            if isinstance(clips, ShardIndex):
                return _same_clips(clips, columns)
            return _packed_videos(clips, columns)
    return np.zeros(len(clips), bool)


def _is_same_folder(clips: str, shards: str) -> bool:
    if is_remote(clips) or is_remote(shards):
        return clips.rstrip("/") == shards.rstrip("/")
    if Path(clips).samefile(shards):
        return True
    return (digest := index_digest(shards)) is not None and digest == index_digest(clips)


def _same_clips(clips: ShardIndex, others: Mapping[str, NDArray[Any]]) -> Mask:
    keys, digests = clips.column("key"), clips.column("digest")
    found: Mask = (digests != b"") & _among(digests, others["digest"])
    if BY_CONTENT.fullmatch(keys[0].decode()):  # the first release numbered its clips
        found |= _among(keys, others["key"])
    return found


def _packed_videos(files: Sequence[Path], others: Mapping[str, NDArray[Any]]) -> Mask:
    """Whether each file is a video of ``others``; only those with matching names are read."""
    names = {name.rpartition(b"/")[2] for name in np.unique(others["source"]).tolist()}
    keys = [
        digest_of_ends(_parts(path), name=path.name)
        if path.name.encode(errors="replace") in names and path.exists()
        else ""
        for path in files
    ]
    return _among(np.array(keys, f"S{PREFIX}"), others["key"].astype(f"S{PREFIX}"))


def _parts(video: Path) -> Iterator[tuple[Path, None]]:
    yield from ((path, None) for path in (frames_in_folder(video) if video.is_dir() else [video]))


def _among(few: NDArray[Any], many: NDArray[Any]) -> NDArray[np.bool_]:
    """``np.isin``, without sorting ``many``, which may be millions."""
    known = np.unique(few)
    hits = many[known[np.searchsorted(known, many).clip(max=len(known) - 1)] == many]
    return np.isin(few, hits)
