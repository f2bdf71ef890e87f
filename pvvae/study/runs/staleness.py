"""Detecting outcomes of an older version of a study, and what has changed."""

import re
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any

from pvvae import config as codec
from pvvae.config.codec import restricted
from pvvae.run.declarations import read_provenance
from pvvae.run.folder import is_run, read_config
from pvvae.run.inputs import CAPTIONS, changed_inputs, in_words
from pvvae.run.outdated import changes_under
from pvvae.run.resume import bound
from pvvae.stored.runs import MIGRATED, migrate
from pvvae.study.outcomes import Outcome
from pvvae.study.runs.kept_rows import as_kept
from pvvae.study.runs.rate_choice import stored_choice
from pvvae.study.spec.entries import REFERENCE, referred
from pvvae.study.spec.expansion import DIGITS, RUNS, Task, Trial
from pvvae.study.spec.study import Study
from pvvae.study.spec.variations import RATE, scaled_rate


def why_another(cell: Trial, study: Study | None = None) -> str:
    """Describe the first run of a cell whose config or inputs have changed; empty if none has.

    Validation clips matter in the stages whose scores ``study`` reads, and without it in all.
    """
    for stage, task in cell.runs.items():
        if "command" in task.plain or not is_run(task.folder):
            continue
        folders = {other: str(run.folder) for other, run in cell.runs.items()}
        lines = _differences(task, folders)
        if lines:
            return (
                f"stage {stage}: {task.folder} was made with another config: {lines[0]}; move "
                "it aside and run the study again"
            )
        with as_kept(task.sets):
            found = changes_under(task.folder, scored=study is None or stage in study.read)
        # Runs of the study itself are known by their addresses, which do not cover captions.
        if changes := [c for c in found if c.key == CAPTIONS or not A_RUN.match(c.input.name)]:
            return (
                f"stage {stage}: since {task.folder} was made, {in_words(changes)}; give the "
                "study another folder=..., or restore them"
            )
    return ""


def _differences(task: Task, folders: Mapping[str, str]) -> list[str]:
    stored = _config(task.folder, (task.folder / "config.yaml").stat().st_mtime_ns)
    then = bound(stored)
    now = bound({**task.plain, "seed": task.seed} if task.seed is not None else task.plain)
    if task.sweep is not None:
        choice = stored_choice(task.sweep)
        if choice is None:
            return [f"its learning rate came from {task.sweep.file}, which is gone"]
        now = codec.apply_values(now, {RATE: scaled_rate(choice.rate, task.rate_times)})
    now = migrate(task.folder, now) if MIGRATED in read_provenance(task.folder) else now
    asked = {key: _asked(now[key], then.get(key), folders) for key in now}
    return codec.differences(restricted(then, asked), asked)  # see stored.hashes


def _asked(now: Any, then: Any, folders: Mapping[str, str]) -> Any:
    """Resolve the references in ``now``, keeping the path in ``then`` for a run that only moved."""
    if now == then:
        return now
    if isinstance(now, str) and (found := REFERENCE.match(now)):
        digits = Path(folders[found[1]]).name[-DIGITS:]  # its label may be another study's
        moved = isinstance(then, str) and any(p[-DIGITS:] == digits for p in Path(then).parts)
        return then if moved else referred(now, folders)
    if isinstance(now, Mapping):
        parts = then if isinstance(then, Mapping) else {}
        return {key: _asked(part, parts.get(key), folders) for key, part in now.items()}
    if isinstance(now, list | tuple):
        items = then if isinstance(then, list) and len(then) == len(now) else [None] * len(now)
        return [_asked(part, old, folders) for part, old in zip(now, items, strict=True)]
    return now


@cache
def _config(folder: Path, _written: int) -> dict[str, Any]:
    """Read a run's config. Its modification time ``_written`` renews the cache when it changes."""
    return read_config(folder, as_written=True)


A_RUN = re.compile(rf"(.*/)?{RUNS}/[^/]+/([^/]*-)?[0-9a-f]{{{DIGITS}}}(/.*)?$")
"""Matches the path of a study's run folder, or of anything inside one."""


def why_stale(study: Study, cell: Trial, earlier: Outcome) -> str:
    """How an outcome's runs differ from those that the study now asks for; empty if they do not.

    Only the first changed stage is named, since the later ones build on it. A stage that was added
    for a new measure is no difference, but reading an existing measure from such a stage is.
    """
    for stage, task in cell.runs.items():
        run = earlier.runs.get(stage)
        if run is not None and earlier.addresses.get(stage, run[-DIGITS:]) != task.address[:DIGITS]:
            return f"{stage}: {_difference(Path(run), task)}"
    for name, measure in study.measures.items():
        if name in earlier.values and measure.stage not in earlier.runs:
            return f"{name}: was not read in stage {measure.stage}"
    return ""


def _difference(run: Path, task: Task) -> str:
    """The edited plugins of a run, or else the first key in which it differs from the task."""
    if not is_run(run):
        return f"was made otherwise, in {run}"
    if edits := [one for one in changed_inputs(run) if one.input.holds == "code"]:
        return in_words(edits)  # other differences, such as the steps, may follow from these
    then = {k: v for k, v in bound(read_config(run, as_written=True)).items() if k != "seed"}
    now = {k: v for k, v in bound(task.plain).items() if k != "seed"}
    if task.sweep is not None and "optimizer" in then:
        now = codec.apply_values(now, {RATE: then["optimizer"].get("lr")})
    lines = codec.differences(_masked(restricted(then, now)), _masked(now))
    if not lines:
        what = "builds on other runs" if task.needs else "was made with other code"
        return what + (", or has another sweep" if task.sweep else "")
    path, _, values = lines[0].partition(": ")
    before, _, after = values.partition(" != ")
    others = len(lines) - 1
    more = f", and {others} key{'s' if others > 1 else ''} more" if others else ""
    return f"{path} was {before} and is {after} now{more}"


def _masked(value: Any) -> Any:
    """Replace each reference or path to a study's run by one placeholder, so they compare equal."""
    if isinstance(value, str):
        return "a run" if A_RUN.match(value) or REFERENCE.match(value) else value
    if isinstance(value, Mapping):
        return {key: _masked(part) for key, part in value.items()}
    if isinstance(value, list | tuple):
        return [_masked(part) for part in value]
    return value
