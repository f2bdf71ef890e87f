"""Whether a run was made from weights, clips or captions that have changed since."""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from pvvae.errors import ConfigError
from pvvae.run.fingerprints import INPUTS
from pvvae.run.folder import is_begun, is_finished
from pvvae.run.inputs import MADE, Change, changed_captions, changed_inputs, in_words, inputs_named
from pvvae.run.places import peek_config


def matters(key: str, plain: Mapping[str, Any], *, finished: bool) -> bool:
    """Whether an input decides a run's result. Weights do not depend on how they were scored."""
    only_scores = key.startswith("early.") or (finished and key.endswith("held_out"))
    return not ("steps" in plain and only_scores)


def outdating(run: Path, plain: Mapping[str, Any] | None = None, *, finished: bool) -> list[Change]:
    """The changes that matter to a run; ``plain`` defaults to its stored config."""
    found = [*changed_inputs(run, plain), *changed_captions(run, plain)]
    return [one for one in found if matters(one.key, plain or peek_config(run), finished=finished)]


def why_outdated(run: Path) -> str:
    """What has changed under a run, or under its latents or samples; empty if nothing has."""
    with suppress(ConfigError, OSError, ValueError):  # others report a damaged run
        if not ((run / INPUTS).is_file() and is_begun(run) and isinstance(peek_config(run), dict)):
            return ""
        if found := outdating(run, finished=is_finished(run)):
            return in_words(found)
        for key, name in inputs_named(peek_config(run), run=run).items():
            if key in MADE and is_begun(Path(name)):
                found += [one for one in changed_inputs(Path(name)) if one.key != "held_out"]
        return in_words(found)
    return ""
