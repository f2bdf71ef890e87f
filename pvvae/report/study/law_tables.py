"""Tables of a joint law: its values, its forecast and its runs."""

from collections.abc import Callable, Iterable, Sequence
from statistics import fmean

from pvvae.report.formats.csv import csv_table
from pvvae.report.formats.grid import ABSENT, Grid, Line, Slot
from pvvae.study.answers.law_analysis import LawAnalysis
from pvvae.study.answers.law_runs import LawRun
from pvvae.study.answers.law_sentences import (
    digits,
    interval,
    percent,
)
from pvvae.study.spec.law_study import LOSS, PCA, PSNR, STEPS, TRUNK, VALIDATION
from pvvae.study.statistics.training_law import Estimate

FORMULA = "L = E + A n^−alpha + B t^−beta + C n^kappa t^delta v^−gamma"


def law_grids(law: LawAnalysis) -> list[Grid]:
    """Those that have rows."""
    return [grid for make in (_values, _forecast, _runs) if (grid := make(law)).lines]


def _grid(
    title: str, head: Iterable[str], rows: Iterable[Iterable[str | Slot]], *remarks: str
) -> Grid:
    def line(cells: Iterable[str | Slot]) -> Line:
        return Line(slots=tuple(Slot(text=c) if isinstance(c, str) else c for c in cells))

    return Grid(
        title=title,
        groups=(),
        head=line(head),
        lines=tuple(map(line, rows)),
        num_labels=1,
        references="",
        notes=(),
        remarks=remarks,
    )


def _slot(estimate: Estimate, form: Callable[[float], str]) -> Slot:
    return Slot(text=form(estimate.value), interval=interval(estimate, form))


def _values(law: LawAnalysis) -> Grid:
    if law.fitted is None:
        return _grid("", (), ())
    parameters, tokens, videos = law.fitted.law.largest

    def form(value: float) -> str:
        return f"{round(value, 6):.3g}"

    return _grid(
        "The law" if law.identified else "The law, which is not identified",
        ("", *law.values),
        [("Value", *(_slot(one, form) for one in law.values.values()))],
        f"{FORMULA}, where n is the parameters over {parameters:,.0f}, t the tokens seen over "
        f"{tokens:,.0f}, and v the distinct videos over {videos:,.0f}. A token is a latent cell.",
        "Each run is fitted up to one length past the one that its validation clips chose.",
    )


def _forecast(law: LawAnalysis) -> Grid:
    rows = []
    for steps, expected in law.forecast.by_steps.items() if law.forecast else ():
        lengths = (one for run in law.withheld for one in run.lengths)
        found = [one.values[LOSS] for one in lengths if one.arm[STEPS] == steps]
        error = percent(expected / fmean(found) - 1) if found else ABSENT
        rows.append((steps, digits(expected), ", ".join(map(digits, found)) or ABSENT, error))
    return _grid("The withheld run", ("Steps", "Forecast", "Result by seed", "Error"), rows)


def _runs(law: LawAnalysis) -> Grid:
    cells: dict[tuple[int, float], list[LawRun]] = {}
    for run in (*law.runs, *law.withheld):
        cells.setdefault((run.size.width, run.videos), []).append(run)
    columns: dict[str, Callable[[LawRun], float | None]] = {
        "Step 0": lambda run: run.start,
        "PCA": lambda run: run.chosen.values.get(PCA),
        "PSNR, dB": lambda run: run.chosen.values.get(PSNR),
    }
    columns = {name: of for name, of in columns.items() if any(map(of, law.runs))}

    def row(runs: Sequence[LawRun]) -> list[str]:
        first, choice = runs[0], runs[0].chosen.sweeps.get(TRUNK)
        known = ([value for run in runs if (value := of(run))] for of in columns.values())
        return [
            f"{first.size.width}{' (withheld)' if first in law.withheld else ''}",
            f"{first.size.parameters:,}",
            ABSENT if choice is None else f"{choice.rate:g}",
            f"{first.videos:,.0f}",
            ", ".join(run.chosen.arm[STEPS] for run in runs),
            ", ".join(digits(run.chosen.values[LOSS]) for run in runs),
            *(digits(fmean(values)) if values else ABSENT for values in known),
        ]

    head = ("Width", "Parameters", "Rate", "Videos", "Steps by seed", "Loss by seed", *columns)
    return _grid(
        "Runs",
        head,
        map(row, cells.values()),
        f"Steps are chosen on the validation clips, and the {law.design.loss} is that of the other "
        "held-out clips.",
    )


def laws_csv(laws: Sequence[LawAnalysis]) -> str:
    """A line for each length of each finished run."""
    facts, measures = ("videos", "steps", "tokens"), (VALIDATION, LOSS, PCA, PSNR)
    head = ("law", "withheld", "width", "parameters", "seed", "chosen", *facts, *measures)
    rows: list[Sequence[object]] = [head]
    for law in laws:
        for run in (*law.runs, *law.withheld):
            model = (law.design.name, run in law.withheld, run.size.width, run.size.parameters)
            rows += [
                (
                    *model,
                    one.seed,
                    one is run.chosen,
                    *(int(one.data[name]) for name in facts),
                    *(one.values.get(name, "") for name in measures),
                )
                for one in run.lengths
            ]
    return csv_table(rows)
