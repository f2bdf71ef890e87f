"""Whether a run was made from weights, clips or captions that have changed since."""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from pvvae.errors import ConfigError
from pvvae.run.declarations import interface_of
from pvvae.run.fingerprints import INPUTS
from pvvae.run.folder import is_begun, is_finished
from pvvae.run.inputs import MADE, Change, changed_captions, changed_inputs, in_words, inputs_of
from pvvae.run.interface import Input
from pvvae.run.places import peek_config


def matters(one: Input, *, trains: bool, finished: bool) -> bool:
    """Whether an input decides a run's result. Weights do not depend on how they were scored."""
    return not (trains and (one.use == "monitoring" or (finished and one.use == "validation")))


def outdating(run: Path, plain: Mapping[str, Any] | None = None, *, finished: bool) -> list[Change]:
    """The changes that matter to a run; ``plain`` defaults to its stored config."""
    found = [*changed_inputs(run, plain), *changed_captions(run, plain)]
    trains = interface_of(plain or peek_config(run), run).trains
    return [one for one in found if matters(one.input, trains=trains, finished=finished)]


def why_outdated(run: Path) -> str:
    """What has changed under a run, or under its latents or samples; empty if nothing has."""
    with suppress(ConfigError, OSError, ValueError):  # others report a damaged run
        if not ((run / INPUTS).is_file() and is_begun(run) and isinstance(peek_config(run), dict)):
            return ""
        if found := outdating(run, finished=is_finished(run)):
            return in_words(found)
        for one in inputs_of(peek_config(run), run=run).values():
            if one.holds in MADE and is_begun(Path(one.name)):
                found += [c for c in changed_inputs(Path(one.name)) if c.input.use != "validation"]
        return in_words(found)
    return ""
