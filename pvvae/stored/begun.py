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
from pvvae.stored.steps import PROVENANCE, release_of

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


@dataclasses.dataclass(frozen=True, kw_only=True)
class Rules:
    """What work had when it began; by default everything, as it has today."""

    heeds_sections: bool = True
    """The command line reaches a study's ``SECTIONS``."""
    yields: bool = True
    """Values of ours yield to the user's."""
    yields_everywhere: bool = True
    """They also yield to the user's files below ``configs``, and to another optimizer's rates."""
    adapts_studies: bool = True
    """A study gets exact scores and ``with_variables``, and its plugins count in its hashes."""
    heeds_edits: bool = True
    """The user's edits of a shipped config count as the user's values."""
    has_block_defaults: bool = True
    """A block that is given in part keeps its other values."""
    has_clean_averages: bool = True
    """A moving average that has much of the initial weights is neither made nor loaded."""


GAINED = {
    (0, 8): ("heeds_sections", "yields"),
    (0, 9): ("yields_everywhere", "adapts_studies"),
    (0, 10): ("heeds_edits", "has_block_defaults", "has_clean_averages"),
}
"""The :class:`Rules` that each release introduced."""


def former_rules(files: Iterable[Path]) -> list[Rules]:
    """The rules other than today's under which any of these files was written, oldest first."""
    found = (
        Rules(**{name: release >= since for since, names in GAINED.items() for name in names})
        for release in sorted(set(filter(None, map(release_of, files))))
    )
    return [rules for rules in dict.fromkeys(found) if rules != Rules()]


def rules_of(*files: Path) -> Rules:
    """The oldest rules under which any of these files was written; today's if none exists."""
    return next(iter(former_rules(files)), Rules())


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


def study_words(words: Sequence[str], rules: Rules, *, has_variables: bool) -> list[str]:
    """The command line that gives a study the design which ``words`` gave it under these rules."""
    later = [*RULES, "quick_sweeps=true"]
    if rules.adapts_studies:
        return [*later, *words]
    heeded = [word for word in words if rules.heeds_sections or not word.startswith(SECTIONS)]
    unadapted = [] if has_variables else ["with_variables=null"]
    return ["exact_scores=false", "hash_plugins=false", *later, *unadapted, *heeded]


def former_values(overrulings: Iterable[Change], rules: Rules) -> list[str]:
    """As overrides, the values of ours that still held against these changes under ``rules``."""
    values: dict[str, Any] = {}
    for change in overrulings:
        is_below = name_in_configs(Path(change.source.partition(", ")[0])) is not None
        is_exempt = not rules.yields_everywhere and (is_below or change.author == "us")
        held = is_exempt or not rules.yields
        # Until 0.9.0, an entry of `sizes` such as mini_balls replaced the user's entry for mini.
        if held or (change.layer != "size" and ", sizes." in change.source):
            values = merge(values, change.overrules)
    return [write_override(path, value) for path, value in values.items()]


def as_begun(
    words: Sequence[str],
    candidates: Sequence[Rules],
    words_of: Callable[[Rules], Sequence[str]],
    kept: Callable[[Sequence[str]], int],
) -> Sequence[str]:
    """Choose between today's command line and its equivalents in earlier releases.

    The one that keeps the most runs wins, and among those that of the oldest release.

    Args:
        words: the user's overrides.
        candidates: from :func:`former_rules`.
        words_of: the overrides that give what ``words`` gave under some rules.
        kept: the number of begun runs that have the settings of these overrides.
    """
    most = 0
    chosen = words
    for rules in reversed(candidates):
        with suppress(ConfigError):  # the user's files may have changed since
            if (former := words_of(rules)) != words:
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
