"""Runs as data frames, for notebooks and spreadsheets.

``load("runs")`` has a row for each run, ``load_metrics("runs")`` one for each line that was logged.
Both are frames of polars: ``load("runs").write_parquet("runs.parquet")`` keeps one as a file.
``fit_scaling_law`` fits a law over model size and data to any table of runs. ``train`` makes a run.
"""

import difflib
import functools
import json
import math
import os
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.errors import ConfigError
from pvvae.metrics.results import FILE
from pvvae.notebooks import train as train
from pvvae.run.folder import is_finished, read_config, read_metrics, runs_below
from pvvae.study.outcomes import OUTCOMES, arm_name, read_outcome
from pvvae.study.runs.journal import Journal
from pvvae.study.spec.expansion import RUNS
from pvvae.study.spec.variations import SWEEP

if TYPE_CHECKING:
    from polars import DataFrame

    from pvvae.study.scaling.joint_law import JointLaw

Row = dict[str, Any]


def load(folder: str | Path) -> DataFrame:
    """All runs at or below ``folder``, a row each, whatever state they are in.

    Columns are ``run`` (the path below ``folder``), ``row``, ``stage``, ``state`` (finished,
    unfinished or damaged), ``damage`` (what is wrong with its files), ``step`` and ``started``;
    then the last value of everything that was logged (``train.mse``, ``held_out.psnr``), every
    result with its 95% interval (``results.psnr``, ``.low``, ``.high``), and every key of the
    config (``config.optimizer.lr``). What a run does not have is null.

    In a study, ``row`` names the row that uses the run, or several with `` | `` between them. Runs
    that the study has superseded, as after an edit, are left out.

    Raises:
        ConfigError: if there is no such folder, no run in it, or no polars.
    """
    return _frame(_run(run, names) for run, names in _named_runs(Path(folder)))


def load_metrics(folder: str | Path) -> DataFrame:
    """Every line that the runs at or below ``folder`` logged, in order.

    Columns are ``run``, ``row``, ``stage``, ``kind`` (train, held_out and others), ``step``, one
    for each value, and ``times.`` with what depends on the clock. Damaged runs have no lines here;
    ``load`` says what is wrong with them.

    Raises:
        ConfigError: if there is no such folder, no run in it, or no polars.
    """
    return _frame(row for run, names in _named_runs(Path(folder)) for row in _lines(run, names))


def fit_scaling_law(
    table: Any, *, size: str | None = None, data: str, loss: str, run: str | None = None
) -> JointLaw:
    """Fit loss = floor + a size^-alpha + b data^-beta to runs, which may be from anywhere.

    Args:
        table: a data frame of polars or pandas, or a dict of columns, with a row for each run, or
            for each validation of a run.
        size: name of the column of model sizes, such as parameters. Without it, or with a single
            size, the law is loss = floor + b data^-beta.
        data: name of the column of amounts of data, such as videos or tokens.
        loss: name of the column of held-out losses.
        run: name of the column that says which rows share a run; by default ``run``, if the table
            has it. Such rows are not independent, so the intervals count them once.

    Returns:
        The law, with ``alpha``, ``beta``, ``floor``, their 90% ``intervals``, whether it is
        ``identified``, and ``predict(size, data)``. Rows far above the law are left out, with
        a warning, and listed in ``diverged``.

    Raises:
        ConfigError: for a missing column, a value that is not a positive number, or too few runs.
    """
    import numpy as np

    from pvvae.study.scaling.joint_law import PARAMETERS, fit_joint_law

    names = {"data": data, "loss": loss} | ({} if size is None else {"size": size})
    columns: dict[str, list[Any]] = {
        key: _positive(table, names[key], key=key)
        for key in ("size", "data", "loss")
        if key in names
    }
    if run is not None or "run" in _column_names(table):
        names["run"] = run or "run"
        columns["run"] = list(map(str, _column_of(table, names["run"], key="run")))
    if len({len(values) for values in columns.values()}) > 1:
        lengths = ", ".join(f"{names[key]!r} has {len(values)}" for key, values in columns.items())
        raise ConfigError(f"table: its columns must be equally long, but {lengths}")
    amounts, losses = columns["data"], columns["loss"]
    sizes = columns.get("size", [1.0] * len(losses))
    varying = ("size", "data") if len(set(sizes)) > 1 else ("data",)
    for key in varying:
        if (count := len(set(columns[key]))) < 3:
            single = ", or fit each size alone" if key == "size" else ""
            raise ConfigError(
                f"{key}: an exponent needs three different values of {names[key]!r}, and there "
                f"are {count}; add runs{single}"
            )
    if "size" in varying and (count := len(set(zip(sizes, amounts, strict=True)))) <= PARAMETERS:
        raise ConfigError(
            f"table: a law needs {PARAMETERS + 1} different pairs of size and data, and there are "
            f"{count}; add runs"
        )
    law = fit_joint_law(np.array(sizes), np.array(amounts), np.array(losses), columns.get("run"))
    for row in law.diverged:
        place = ", ".join(f"{names[key]} {columns[key][row]:g}" for key in varying)
        expected = law.predict(sizes[row], amounts[row])
        warnings.warn(
            f"row {row} ({place}) is left out as diverged: its {loss} is {losses[row]:.4g}, where "
            f"the other runs give {expected:.4g}; check that run",
            stacklevel=2,
        )
    return law


def _column_names(table: Any) -> list[Any]:
    if not (isinstance(table, Mapping) or hasattr(table, "columns")):
        raise ConfigError(
            f"table: must be a data frame or a dict of columns, got a {type(table).__name__}"
        )
    return list(table if isinstance(table, Mapping) else table.columns)


def _column_of(table: Any, name: str, *, key: str) -> Iterable[Any]:
    """The column ``name`` of a user's table; an error names the argument ``key``."""
    if name not in (known := _column_names(table)):
        near = difflib.get_close_matches(str(name), list(map(str, known)), n=3, cutoff=0.0)
        raise ConfigError(f"{key}: the table has no column {name!r}; the nearest are {near}")
    column: Iterable[Any] = table[name]
    return column


def _positive(table: Any, name: str, *, key: str) -> list[float]:
    """Read a table's column as positive floats, also from strings, as in a CSV file."""
    numbers = []
    for row, value in enumerate(_column_of(table, name, key=key)):
        try:
            numbers.append(float(value))
        except TypeError, ValueError:
            numbers.append(math.nan)
        if not 0 < numbers[-1] < math.inf:
            raise ConfigError(
                f"{key}: row {row} of column {name!r} is {value!r}, but must be a positive "
                "number; drop the rows of unfinished or diverged runs"
            )
    return numbers


def _named_runs(top: Path) -> Iterator[tuple[Path, Row]]:
    """The runs below a folder that no study has superseded, with their first two columns."""
    rows_in, journal_of = functools.cache(_rows_in), functools.cache(Journal)
    for run in runs_below(top):
        whole, of_stage, is_added = Path(os.path.abspath(run)), dict[str, list[str]](), False
        if whole.parent.parent.name == RUNS:  # in a study, it is FOLDER/runs/STAGE/NAME
            journal = journal_of(whole.parents[2])
            of_stage = rows_in(whole.parents[2], journal).get(whole.parent.name, {})
            is_added = whole.parent.name.endswith(SWEEP) and whole not in journal.superseded
        if not of_stage or whole.name in of_stage or is_added or run == top:
            name = run.relative_to(top).as_posix() if run != top else run.resolve().name
            yield run, {"run": name, "row": " | ".join(of_stage.get(whole.name, ())) or None}


def _rows_in(study: Path, journal: Journal) -> dict[str, dict[str, list[str]]]:
    """By stage and name, the rows of each run in a study's latest plan or in a valid outcome."""
    found = dict[str, dict[str, list[str]]]()
    uses = [(run, journal.rows.get(run, [])) for run in (*journal.planned, *journal.rows)]
    for path in sorted((study / OUTCOMES).glob("[!.]*.json")):
        with suppress(ConfigError):  # the study's own command reports it
            if not (outcome := read_outcome(path)).stale:
                uses += [(Path(run), [arm_name(outcome.arm)]) for run in outcome.runs.values()]
    for run, rows in uses:
        known = found.setdefault(run.parent.name, {}).setdefault(run.name, [])
        known += [row for row in rows if row not in known]
    return found


def _run(run: Path, names: Row) -> Row:
    row: Row = {**names, "stage": None, "state": "damaged", "damage": None}
    try:
        config, lines = read_config(run), read_metrics(run)
        row |= {
            "stage": config.pop("stage", None),
            "state": "finished" if is_finished(run) else "unfinished",
            "step": max((line["step"] for line in lines), default=None),
            "started": _started(run),
        }
        logged: Row = {}
        for line in lines:
            logged |= _flat(_values(line), f"{line['kind']}.")
        return row | logged | _results(run / FILE) | _flat(config, "config.")
    except ConfigError as error:
        return row | {"state": "damaged", "damage": str(error)}


def _lines(run: Path, names: Row) -> list[Row]:
    try:
        stage, lines = read_config(run).get("stage"), read_metrics(run)
    except ConfigError:
        return []
    return [
        {**names, "stage": stage, "kind": line["kind"], "step": line["step"]}
        | _flat(_values(line))
        | _flat(line.get("times", {}), "times.")
        for line in lines
    ]


def _values(line: Mapping[str, Any]) -> Row:
    return {name: line[name] for name in line if name not in ("kind", "step", "times")}


def _started(run: Path) -> Any:
    path = run / "provenance.json"
    return read_object(path).get("started") if path.exists() else None


def _results(path: Path) -> Row:
    """The metrics and confidence intervals in a results file; empty if the file does not exist."""
    found: Row = {}
    if not path.exists():
        return found
    with expected_form(path):
        for name, value in formats.check(read_object(path), path)["metrics"].items():
            low, high = value.get("interval") or (None, None)
            found |= {f"results.{name}": value["value"]}
            if low is not None:
                found |= {f"results.{name}.low": low, f"results.{name}.high": high}
    return found


def _flat(values: Mapping[str, Any], before: str = "") -> Row:
    """Flatten nested mappings into one with dotted keys, each prefixed with ``before``."""
    flat: Row = {}
    for name, value in values.items():
        if isinstance(value, Mapping):
            flat |= _flat(value, f"{before}{name}.")
        else:
            flat[f"{before}{name}"] = value
    return flat


def _frame(rows: Iterable[Row]) -> DataFrame:
    try:
        import polars
    except ImportError:
        raise ConfigError(
            "runs as a data frame need polars: pip install polars (the extra 'tables' has it)"
        ) from None
    rows = list(rows)
    names = dict.fromkeys(name for row in rows for name in row)
    columns = {name: _column([row.get(name) for row in rows]) for name in names}
    return polars.DataFrame(columns, strict=False)


def _column(values: Sequence[Any]) -> list[Any]:
    """Make a column of one type. Numbers, booleans and strings stay; the rest becomes JSON."""
    known = [value for value in values if value is not None]
    if all(isinstance(value, bool) for value in known):
        return list(values)
    if all(isinstance(value, int | float) and not isinstance(value, bool) for value in known):
        whole = all(isinstance(value, int) for value in known)
        return list(values) if whole else [None if v is None else float(v) for v in values]
    return [  # texts are themselves
        value if value is None or isinstance(value, str) else json.dumps(value) for value in values
    ]
