"""Runs and result files side by side, in any format."""

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from pvvae.config.overrides import dotted
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError, one_line
from pvvae.metrics.results import FILE
from pvvae.metrics.score_catalog import ENDS, LABELS, VALIDATION_FILE
from pvvae.pages.html_shell import Section, shell
from pvvae.report.runs.run_records import RunRecord, find_records, short_names
from pvvae.report.tables.formats import (
    html_table,
    latex_table,
    markdown_table,
    text_table,
)
from pvvae.report.tables.grid import Grid, sideways
from pvvae.report.tables.result_files import HELD_OUT, SCORES, read_results
from pvvae.report.tables.scores import (
    CONTINUATION,
    GENERATION,
    LAST,
    REBUILDING,
    RECONSTRUCTION,
    TRAINING,
    plugin_scores,
)
from pvvae.report.tables.table import (
    ScoredSubject,
    all_differences,
    by_score,
    described,
    make_table,
)
from pvvae.run.folder import is_run, read_config
from pvvae.run.inputs import inputs_of
from pvvae.run.scored import reported

SOURCES = (RECONSTRUCTION, GENERATION, REBUILDING, TRAINING)
"""Outputs whose results are compared."""


class DamagedRunError(ConfigError):
    """A run's files cannot be read. Its column stays empty, and the others are still shown."""


def _page(grid: Grid) -> str:
    table = Section(key="comparison", head="Comparison", body=html_table(grid))
    return shell([table], title="comparison", heading="Side by side")


FORMATS: dict[str, Callable[[Grid], str]] = {
    "text": lambda grid: text_table(grid) + "\n",
    "markdown": markdown_table,
    "latex": latex_table,
    "html": _page,
}


def comparison(paths: Sequence[Path], *, format: str = "text", anyway: bool = False) -> str:
    """Results side by side: one column a path, the best and the second of each row marked.

    Args:
        paths: run folders of evaluations or of training, folders that hold one evaluation of each
            kind, and files that ``pvvae metrics --json`` wrote.
        format: one of ``FORMATS``.
        anyway: whether results of different protocols are put side by side all the same. Rows that
            depend on what differs are then marked, and have no best.

    Raises:
        ConfigError: if a path holds no result yet, or two evaluations of one kind; if protocols
            differ and that was not asked for.
    """
    read = [_column(path) for path in paths]
    columns, damage = [found for found, _ in read], [line for _, line in read if line]
    if len(damage) == len(paths):
        raise ConfigError(damage[0])
    names = short_names(paths)
    named = list(zip(names, columns, strict=True))
    differing = all_differences(named)
    if differing and not anyway:
        raise ConfigError(
            f"these results were measured with different protocols: {'; '.join(differing)}. "
            "Add --anyway to compare them, with the affected scores marked"
        )
    scores = (*SCORES, *HELD_OUT, *plugin_scores(columns))
    table = make_table(
        scores,
        [ScoredSubject(name=name, found=found) for name, found in named],
        differences=by_score(scores, named),
        remarks=[
            *described(named),
            *damage,
            *_differing_settings(dict(zip(names, paths, strict=True))),
        ],
    )
    return FORMATS[format](sideways(table))


def _differing_settings(paths: Mapping[str, Path]) -> Iterator[str]:
    """Yield a line for each setting in which the runs, or the runs that they read, differ."""
    found = {name: _settings_of(path) for name, path in paths.items() if path.is_dir()}
    lines: dict[tuple[str, str], list[str]] = {}
    for stage in dict.fromkeys(stage for stages in found.values() for stage in stages):
        runs = {name: stages[stage] for name, stages in found.items() if stage in stages}
        for key in dict.fromkeys(key for plain in runs.values() for key in plain):
            values = {
                name: json.dumps(plain.get(key), ensure_ascii=False) for name, plain in runs.items()
            }
            section, _, last = key.rpartition(".")
            is_other_network = (
                len({str(plain.get(f"{section}.name")) for plain in runs.values()}) > 1
            )
            is_own_key = last != "name" and not all(key in plain for plain in runs.values())
            if len(set(values.values())) > 1 and not (is_other_network and is_own_key):
                listed = ", ".join(f"{value} in {name}" for name, value in values.items())
                lines.setdefault((key, listed), []).append(stage)
    for (key, listed), stages in lines.items():
        yield f"The setting {key} of {', '.join(stages)} is {listed}."


def _settings_of(folder: Path) -> dict[str, dict[str, Any]]:
    """By stage, the settings of the runs in a folder and of those that they were made from."""
    found: dict[str, dict[str, Any]] = {}
    runs = [folder] if is_run(folder) else sorted(filter(is_run, folder.glob("[!.]*")))
    for run in runs:
        with suppress(ConfigError):
            plain = read_config(run)
            if (stage := str(plain.get("stage"))) not in found:
                read = {key: Path(one.name) for key, one in inputs_of(plain, run=run).items()}
                read = {key: path for key, path in read.items() if is_run(path)}
                found[stage] = {k: v for k, v in dotted(plain).items() if k not in ("run", *read)}
                runs += read.values()
    return found


def _column(path: Path) -> tuple[dict[str, dict[str, Any]], str]:
    """A path's results and an error message; a damaged run has only the message."""
    try:
        return _results_of(path), ""
    except DamagedRunError as error:
        return {}, str(error)


def _results_of(path: Path) -> dict[str, dict[str, Any]]:
    if path.is_file():
        # A file does not say which stage wrote it.
        return dict.fromkeys((RECONSTRUCTION, GENERATION, CONTINUATION), read_results(path))
    return _results_below(path)


def _results_below(folder: Path) -> dict[str, dict[str, Any]]:
    records = find_records(folder)
    found: dict[str, dict[str, Any]] = {}
    for record in records:
        if record.damage:
            raise DamagedRunError(one_line(record.damage))
        path = record.folder / FILE
        has_plugins = record.output == CONTINUATION and record.config.get("metrics")
        if not (record.output in SOURCES or has_plugins) or not path.exists():
            continue
        if record.output in found:
            raise ConfigError(f"{folder}: holds several runs of {record.stage}; name one of them")
        try:
            found[record.output] = read_results(path)
        except ConfigError as error:
            raise DamagedRunError(one_line(error)) from None
    if not found and records[0].folder == folder:
        found = _last_held_out(records[0])
    if not found:
        raise ConfigError(
            f"{folder}: nothing to compare yet, since it holds neither an evaluation's {FILE} "
            "nor a training run's held-out scores"
        )
    return found


def _last_held_out(record: RunRecord) -> dict[str, dict[str, Any]]:
    lines = [reported(line) for line in record.metrics if line["kind"] == "held_out"]
    if not lines:
        return {}
    last, path, metrics = lines[-1], record.folder / VALIDATION_FILE, {}
    stored = read_object(path) if path.is_file() else {}
    for name in stored.get(LABELS, ()):
        ends = [last.get(end + name) for end in ENDS]
        metrics[name] = {"value": last.get(name), "interval": None if None in ends else ends}
    return {LAST: last | stored | {"metrics": metrics}}
