"""The overrides with which a pipeline or a study goes on as an earlier release began it.

Earlier, some values of ours replaced the user's, and some results had other designs. Each such
behaviour is an ordinary override today. It holds for every stage, whether or not that has started.
"""

import dataclasses
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from pathlib import Path
from typing import Any

from pvvae.config.codec import block_default, defaults_of, encode
from pvvae.config.layers import Change
from pvvae.config.overrides import merge, write_override
from pvvae.config.sources import COMPARES_FILES, name_in_configs
from pvvae.errors import ConfigError
from pvvae.stored.steps import PROVENANCE, Release, release_of

SECTIONS = ("with_size.", "with_balls.", "with_variables.", "optional.")
"""The parts of a study that could not be changed from the command line before 0.8.0."""
WITHOUT_FOOTAGE = "with_footage=null"
"""The override that gives a study the design which it had before 0.10.0."""
BY_PLACE = "compare_files=false"
"""The override under which a file's place decides whose values it has, as it did before 0.10.0."""
WITHOUT_BLOCK_DEFAULTS = "block_defaults=false"
"""The override under which a block that a study sets in part loses its other values."""
HAS_BLOCK_DEFAULTS: ContextVar[bool] = ContextVar("has_block_defaults", default=True)
RULES = (BY_PLACE, WITHOUT_BLOCK_DEFAULTS)
"""These decide how files are read, so they cannot be keys of those files."""


@contextmanager
def under_rules(words: Sequence[str]) -> Iterator[list[str]]:
    """Apply those of ``RULES`` that are among the words within this block, and yield the others."""
    compares, has_defaults = (rule not in words for rule in RULES)
    with COMPARES_FILES.set(compares), HAS_BLOCK_DEFAULTS.set(has_defaults):
        yield [word for word in words if word not in RULES]


def is_before_footage(files: Iterable[Path]) -> bool:
    """Whether a release whose studies had no ``with_footage`` wrote any of these files."""
    return any(release and release < (0, 10) for release in map(release_of, files))


def is_checked_index(index: Path) -> bool:
    """Whether all work on this index began after missing labels and lengths came to be refused.

    That is so if 0.10.0 or a later release has stored it.
    """
    release = release_of(index)
    return release is not None and release >= (0, 10)


def former_releases(files: Iterable[Path]) -> list[Release]:
    """The releases with other rules than today's that wrote any of these files, oldest first."""
    found = {max(release, (0, 7)) for release in map(release_of, files) if release}
    return sorted(release for release in found if release < (0, 10))


def former_blocks(plain: Mapping[str, Any], config: Any, prefix: str = "") -> dict[str, Any]:
    """The overrides that give ``plain``, which is ``config`` today, its values of before 0.10.0.

    A block that was given in part then lost its default, and took the other keys from its class.
    """
    found: dict[str, Any] = {}
    for field in dataclasses.fields(config):
        given, block = plain.get(field.name), getattr(config, field.name)
        if isinstance(given, Mapping) and dataclasses.is_dataclass(block):
            path, lost = f"{prefix}{field.name}.", block_default(field).keys() - {"name", *given}
            usual = defaults_of(block).items()
            found |= {path + k: v for k, v in usual if k in lost and v != encode(getattr(block, k))}
            found |= former_blocks(given, block, path)
    return found


def had_shared_clip_keys(run: Path) -> bool:
    """Whether ``fps=`` and its like reached a run even if it has them under other keys."""
    release = release_of(run / PROVENANCE)
    return release is not None and release >= (0, 5)


def study_words(words: Sequence[str], release: Release, *, has_variables: bool) -> list[str]:
    """The command line that gives a study the design which ``words`` gave it in that release."""
    later = [*RULES, "quick_sweeps=true"]
    if release >= (0, 9):
        return [*later, *words]
    heeded = [word for word in words if release >= (0, 8) or not word.startswith(SECTIONS)]
    unadapted = [] if has_variables else ["with_variables=null"]
    return ["exact_scores=false", "hash_plugins=false", *later, *unadapted, *heeded]


def former_values(overrulings: Iterable[Change], release: Release) -> list[str]:
    """As overrides, the values of ours that still held in that release against these changes."""
    values: dict[str, Any] = {}
    for change in overrulings:
        # 0.8.0 took every file below configs for ours, and kept the rates of another optimizer.
        is_below = name_in_configs(Path(change.source.partition(", ")[0])) is not None
        held = release < (0, 8) or (release < (0, 9) and (is_below or change.author == "us"))
        # Until 0.9.0, an entry of `sizes` such as mini_balls replaced the user's entry for mini.
        if held or (change.layer != "size" and ", sizes." in change.source):
            values = merge(values, change.overrules)
    return [write_override(path, value) for path, value in values.items()]


def as_begun(
    words: Sequence[str],
    releases: Sequence[Release],
    words_of: Callable[[Release], Sequence[str]],
    kept: Callable[[Sequence[str]], int],
) -> Sequence[str]:
    """Choose between today's command line and its equivalents in earlier releases.

    The one that keeps the most runs wins, and among those that of the oldest release.

    Args:
        words: the user's overrides.
        releases: from :func:`former_releases`.
        words_of: the overrides that give what ``words`` gave in a release.
        kept: the number of begun runs that have the settings of these overrides.
    """
    most = 0
    chosen = words
    for release in reversed(releases):
        with suppress(ConfigError):  # the user's files may have changed since
            if (former := words_of(release)) != words:
                count, most = kept(former), most or max(kept(words), 1)
                chosen, most = (former, count) if count >= most else (chosen, most)
    return chosen


def note(folder: Path, words: Sequence[str], former: Sequence[str]) -> str:
    """The line that tells the user how the overrides ``former`` differ from the typed ``words``."""
    differences = [f"with {word}" for word in former if word not in words]
    differences += [f"without {word}" for word in words if word not in former]
    return (
        f"{folder}: goes on as an earlier release began it, {', '.join(differences)}; set folder= "
        "to a new one to get today's values"
    )
