"""The rule for outdated runs, which pipelines, studies, reports, ``status`` and resuming share.

A run is outdated if an input that decides its result has changed since it was read, or if it was
made from outdated latents or samples. ``inputs.py`` finds the changes, and each stage's declaration
says what its inputs are used for.
"""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from pvvae.errors import ConfigError
from pvvae.run.declarations import INDEXED, interface_of
from pvvae.run.fingerprints import INPUTS, peek_config
from pvvae.run.folder import is_begun, is_finished
from pvvae.run.inputs import (
    CAPTIONS,
    MADE,
    Change,
    changed_captions,
    changed_inputs,
    in_words,
    inputs_of,
)
from pvvae.run.interface import Input

NEEDLESS_LATER = ("start", "monitoring")
"""Uses of inputs that do not affect the remaining steps of a training run."""


def matters(one: Input, *, trains: bool, finished: bool) -> bool:
    """Whether an input decides a run's result. Weights do not depend on how they were scored."""
    return not (trains and (one.use == "monitoring" or (finished and one.use == "validation")))


def outdating(
    run: Path, plain: Mapping[str, Any] | None = None, *, finished: bool, scored: bool = False
) -> list[Change]:
    """The input changes that make a run out of date; ``plain`` defaults to its stored config."""
    found = [*changed_inputs(run, plain), *changed_captions(run, plain)]
    trains = interface_of(plain or peek_config(run), run).trains
    return [one for one in found if scored or matters(one.input, trains=trains, finished=finished)]


def changes_under(run: Path, *, scored: bool = False) -> list[Change]:
    """The changes that outdate a stored run, or else those that outdate its latents or samples.

    ``scored`` says that a training run's validation scores are used, and not only its weights.
    """
    if found := outdating(run, finished=is_finished(run), scored=scored):
        return found
    for one in inputs_of(peek_config(run), run=run).values():
        if one.holds in MADE and is_begun(Path(one.name)):
            changes = outdating(Path(one.name), finished=True)
            found += [change for change in changes if scored or change.input.use != "validation"]
    return found


def why_outdated(run: Path) -> str:
    """:func:`changes_under` in words; empty if nothing has changed, or the run cannot tell."""
    with suppress(ConfigError, OSError, ValueError):  # others report a damaged run
        if (run / INPUTS).is_file() and is_begun(run) and isinstance(peek_config(run), dict):
            return in_words(changes_under(run))
    return ""


def blocking(run: Path, plain: Mapping[str, Any], *, done: bool) -> list[Change]:
    """The input changes that prevent a run from being resumed or reused.

    Finished training is kept. An unfinished run no longer needs its initial weights, and it refuses
    other shards, latents and captions separately, each with a digest of its own.
    """
    if done:
        return [] if interface_of(plain).trains else outdating(run, plain, finished=True)
    found = (one for one in outdating(run, plain, finished=False) if one.key != CAPTIONS)
    return [c for c in found if c.input.use not in NEEDLESS_LATER and c.input.holds not in INDEXED]
