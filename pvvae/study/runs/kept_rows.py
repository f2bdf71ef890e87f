"""Rows that stay in a study with an earlier version of their code, and how the versions differ.

Such a row has the keys of the row that it came from, the VAE's keys as they were, and a copy of
the code. Its runs therefore keep their hashes, and further seeds and measures use that code too.
"""

import difflib
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

from arch.plugins import COPY, Copy, using
from pvvae import formats
from pvvae.arch_edits import ARCH, RELEASED, STORED, chosen_edits, source_in_arch
from pvvae.config.reading import expected_form, read_object
from pvvae.errors import ConfigError, quoted
from pvvae.files import write_json
from pvvae.launch import exported
from pvvae.packages import ARCH_VARIABLE
from pvvae.run.code import version_of
from pvvae.run.copies import Snapshot, read_copy
from pvvae.run.declarations import interface_of
from pvvae.run.fingerprints import recorded
from pvvae.run.folder import is_run, read_config
from pvvae.run.inputs import changed_inputs, inputs_of
from pvvae.run.trust import check_copy, is_trusted, refusal, remember_copy
from pvvae.study.outcomes import Arm, Outcome, arm_name
from pvvae.study.spec.entries import ClaimEntry, Sets
from pvvae.study.spec.study import Study

KEPT = "kept_rows.json"
"""In a study's folder: the rows that ``--keep`` has added."""
CODE = "code_copy"
"""Among a row's overrides: the folder of the copy that it runs from. It is no key of a config."""
BACKBONE = "backbone"


@dataclass(frozen=True, kw_only=True)
class KeptRow:
    """An earlier version of a row."""

    source: dict[str, str]
    """The row that it came from."""
    factor: str
    label: str
    """Its own value of ``factor``."""
    code: str
    """Its copy, relative to the study's folder."""
    networks: dict[str, dict[str, Any]]
    """By stage, the section that described its VAE."""

    @property
    def arm(self) -> Arm:
        """The row itself."""
        return self.source | {self.factor: self.label}


def _stored_rows(folder: Path) -> list[KeptRow]:
    if not (path := folder / KEPT).is_file():
        return []
    with expected_form(path):
        return [KeptRow(**one) for one in formats.check(read_object(path), path)["rows"]]


def _copy_of(row: KeptRow, folder: Path) -> Copy:
    if (copy := read_copy(folder / row.code)) is None:
        raise ConfigError(
            f"{folder / row.code}: is missing; restore it, or delete the row {row.label!r} from "
            f"{folder / KEPT}"
        )
    return copy


# --- Keeping rows


def keep_rows(study: Study, stale: Sequence[Outcome], name: str) -> list[KeptRow]:
    """Store the version of each row whose stale outcomes were trained with other code.

    Raises:
        ConfigError: if there is no such row, or ``name`` is taken.
    """
    folder = Path(study.folder)
    if study.laws:
        raise ConfigError(
            "--keep: a scaling law fits one network; give the edit another folder=..."
        )
    rows, added = _stored_rows(folder), []
    edited = [one for one in stale if any(map(_is_edited, _training_runs(one).values()))]
    edited.sort(key=lambda one: max(run.stat().st_mtime for run in _training_runs(one).values()))
    for outcome in {arm_name(one.arm): one for one in edited}.values():
        source, baseline = {f: outcome.arm[f] for f in study.factors}, study.arm({})
        factor = next((f for f in source if source[f] != baseline[f]), next(iter(source)))
        if study.answer.kind == "scaling":  # each version has its own curve
            factor = study.answer.by or factor
        runs = _training_runs(outcome)
        configs = {stage: read_config(run) for stage, run in runs.items()}
        row = KeptRow(
            source=source,
            factor=factor,
            label=f"{source[factor]} ({name})",
            code=os.path.relpath(_stored_code(list(runs.values()), folder), folder),
            networks={s: {BACKBONE: c[BACKBONE]} for s, c in configs.items() if BACKBONE in c},
        )
        files = _copy_of(row, folder).files
        if any(one.source == source and _copy_of(one, folder).files == files for one in rows):
            continue
        if row.arm in (*study.arms, *(one.arm for one in rows)):
            raise ConfigError(f"--keep: there is a row {quoted(row.label)}; choose another name")
        added.append(row)
    if not added and not any(one.label.endswith(f" ({name})") for one in rows):
        raise ConfigError(
            "--keep: no row has runs that were trained before an edit of its code; leave it out"
        )
    write_json(folder / KEPT, {"rows": list(map(asdict, (*rows, *added)))} | formats.stamp())
    return added


def _training_runs(outcome: Outcome) -> dict[str, Path]:
    runs = {stage: Path(run) for stage, run in outcome.runs.items() if is_run(Path(run))}
    return {stage: run for stage, run in runs.items() if interface_of(read_config(run), run).trains}


def _is_edited(run: Path) -> bool:
    return any(one.input.holds == "code" for one in changed_inputs(run))


def _used(run: Path) -> dict[str, Any]:
    """A run's config with only the plugins that it used."""
    plain, known = read_config(run), recorded(run)
    inputs = inputs_of(plain).items()
    return plain | {
        "plugins": [one.name for k, one in inputs if one.holds == "code" and k in known]
    }


def _stored_code(runs: Sequence[Path], folder: Path) -> Path:
    """Copy what these runs used from their own copies into the study's folder."""
    with ExitStack() as stack:
        stack.enter_context(exported({ARCH_VARIABLE: str(runs[-1] / COPY)}))
        for run in runs:
            if copy := read_copy(run / COPY):
                check_copy(copy, read_config(run), folder=run)
            elif _used(run)["plugins"]:
                raise ConfigError(f"--keep: {run} has no copy of its code; leave --keep out")
            stack.enter_context(using(copy))
        snapshot = Snapshot(map(_used, runs))
    snapshot.write(place := snapshot.place_in(folder))
    remember_copy(snapshot.digest)
    return place


# --- The study with them


class KeptRows:
    """The kept rows of a study. One is left out while its source is gone, or has the same code."""

    def __init__(self, study: Study) -> None:
        self._rows: list[tuple[KeptRow, Copy]] = []
        for row in _stored_rows(folder := Path(study.folder)):
            if row.source in study.arms and not _is_present(copy := _copy_of(row, folder)):
                if copy.files and not is_trusted(copy):
                    raise refusal(copy.folder, folder)
                self._rows.append((row, copy))

    def added_to(self, study: Study) -> Study:
        """The study with these rows, and with a comparison of each with its present version."""
        for row, _ in self._rows:
            values = study.factors[row.factor]
            values = values | {row.label: values[row.source[row.factor]]}
            measure = study.claims[0].measure if study.claims else next(iter(study.measures))
            claim = ClaimEntry(
                subject=arm_name(row.source), measure=measure, arm=row.source, against=dict(row.arm)
            )
            study = replace(
                study,
                cells=tuple(map(dict, (*study.arms, row.arm))),
                factors=study.factors | {row.factor: values},
                claims=(*study.claims, claim),
            )
        return study

    def source_of(self, arm: Arm) -> Arm:
        """The row that a kept one came from; any other as it is."""
        labels = {(row.factor, row.label): row.source[row.factor] for row, _ in self._rows}
        return {factor: labels.get((factor, label), label) for factor, label in arm.items()}

    def sets_of(
        self, stated: Callable[[Arm, str], Sets], study: Study
    ) -> Callable[[Arm, str], Sets]:
        """Extend the function that gives a cell's overrides to these rows."""

        def sets_of(arm: Arm, stage: str) -> Sets:
            sets = stated(self.source_of(arm), stage)
            # A sweep that several rows share has the baseline's values of the other factors.
            rows = [one for one in self._rows if arm.get(one[0].factor) == one[0].label]
            if not (rows and study.stages[stage].config):
                return sets
            row, copy = next((one for one in rows if one[0].arm == arm), rows[0])
            own = row.networks.get(stage, {})
            rest = {key: value for key, value in sets.items() if key.partition(".")[0] not in own}
            return rest | own | {CODE: str(copy.folder)}

        return sets_of


def arch_variables(sets: Sets) -> dict[str, str]:
    """The variables that give a run with these overrides its row's version of ``arch``."""
    return {ARCH_VARIABLE: sets[CODE]} if CODE in sets else {}


@contextmanager
def as_kept(sets: Sets) -> Iterator[None]:
    """Let the block see the user's code as a run with these overrides has it."""
    with (
        exported(arch_variables(sets)),
        using(read_copy(Path(sets[CODE])) if CODE in sets else None),
    ):
        yield


def _is_present(copy: Copy) -> bool:
    """Whether the user's files are as in a copy."""
    own = {name: digest for name, digest in copy.files.items() if not name.startswith(f"{STORED}/")}
    now = Snapshot([]).files
    return now.items() == copy.files.items() - own.items() and all(
        version_of(copy.original_of(copy.folder / name)) == digest for name, digest in own.items()
    )


# --- Differences


def code_changes(study: Study, outcomes: Sequence[Outcome]) -> Iterator[str]:
    """For each kept row, a unified diff to the next version of its code."""
    folder = Path(study.folder)
    with suppress(ConfigError):  # a page can be made of outcomes alone
        rows = [row for row in _stored_rows(folder) if row.arm in study.arms]
        for number, row in enumerate(rows):
            old = _copy_of(row, folder)
            later = next((one for one in rows[number + 1 :] if one.source == row.source), None)
            if later:
                name, copies = arm_name(later.arm), [_copy_of(later, folder)]
            else:
                own = [one for one in outcomes if one.arm == row.source and not one.stale]
                runs = [
                    folder.joinpath(*Path(r).parts[-3:]) for o in own[:1] for r in o.runs.values()
                ]
                if not any(map(is_run, runs)):
                    continue
                name = arm_name(row.source)
                copies = list(filter(None, (read_copy(run / COPY) for run in runs)))
            plugins = [str(old.original_of(old.folder / one)) for one in old.plugins.values()]
            configs = [{"plugins": plugins, **one} for one in (*row.networks.values(), {})]
            yield _diff(
                _sources([old], configs), _sources(copies, configs), arm_name(row.arm), name
            )


def _sources(copies: Sequence[Copy], configs: Sequence[Mapping[str, Any]]) -> dict[Path, bytes]:
    """The content of what these configs use from some copies, by the original's path."""
    with ExitStack() as stack:
        for copy in reversed(copies):
            stack.enter_context(using(copy))
        found = {file: source.read_bytes() for file, source in Snapshot(configs).originals.items()}
    edits = chosen_edits(str(copies[0].folder)) if copies else None
    return found | {file: source.read_bytes() for file, source in (edits or {}).items()}


def _diff(old: Mapping[Path, bytes], new: Mapping[Path, bytes], before: str, after: str) -> str:
    files = sorted({*old, *new})
    own = [file.parent for file in files if not file.is_relative_to(ARCH)]
    lines: list[str] = []
    for file in files:
        is_ours = file.is_relative_to(ARCH)
        name = file.relative_to(ARCH.parent if is_ours else os.path.commonpath(own))
        with exported({ARCH_VARIABLE: RELEASED}):
            unedited = is_ours and source_in_arch(file)
        sides = [one.get(file, unedited or b"") for one in (old, new)]
        try:
            texts = [side.decode().splitlines() for side in sides]
        except UnicodeDecodeError:
            lines += [f"The binary file {name} differs."] * (sides[0] != sides[1])
        else:
            lines += difflib.unified_diff(
                texts[0], texts[1], f"{name} of {before}", f"{name} of {after}", lineterm=""
            )
    return "\n".join(lines)
