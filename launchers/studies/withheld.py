"""The withheld runs of a study's laws, which begin only after their forecasts are written."""

from collections.abc import Sequence
from pathlib import Path

from pvvae.errors import ConfigError
from pvvae.workflows.study.outcomes import Outcome
from pvvae.workflows.study.scaling.joint_law_analysis import (
    analyse_law,
    forecast_path,
    make_forecast,
    write_forecast,
)
from pvvae.workflows.study.spec.expansion import Trial
from pvvae.workflows.study.spec.law_study import MODEL, TRUNK, LawStudy


def cells_to_run(study: LawStudy, cells: Sequence[Trial]) -> tuple[Trial, ...]:
    """The fitted cells, and with ``withheld`` the withheld ones too.

    Raises:
        ConfigError: if no cell is left.
    """
    found = tuple(cell for cell in cells if study.withheld or not study.is_withheld(cell.arm))
    if not found:
        raise ConfigError("--only: these cells are withheld; add withheld=true")
    return found


def missing_forecasts(study: LawStudy, cells: Sequence[Trial]) -> list[str]:
    """A line for each law whose withheld run is among ``cells``, but has no forecast yet."""
    models = {cell.arm[MODEL] for cell in cells}
    paths = (forecast_path(Path(study.folder), d) for d in study.designs if d.withheld in models)
    return [
        f"withheld: {path} is not there yet; the study writes it when it is run without "
        "withheld=true"
        for path in paths
        if not path.is_file()
    ]


def write_forecasts(study: LawStudy, cells: Sequence[Trial], outcomes: Sequence[Outcome]) -> None:
    """Write the forecast of each law whose fitted runs are finished, until its test has begun."""
    for design in study.designs:
        trunks = [cell.runs[TRUNK] for cell in cells if cell.arm[MODEL] == design.withheld]
        own = [task for t in trunks for task in (t, *t.before) if task.stage.startswith(TRUNK)]
        # Splits and latents of a sweep are shared with the fitted models.
        begun = any(task.folder.exists() for task in own if "optimizer" in task.plain)
        begun |= any(task.sweep is not None and not task.before for task in trunks)
        if begun or any(one.arm.get(MODEL) == design.withheld for one in outcomes):
            continue
        law = analyse_law(study, design, outcomes)
        if law.fitted is not None and len(law.runs) >= law.planned:
            path = forecast_path(Path(study.folder), design)
            write_forecast(
                path, make_forecast(design, law.runs, law.fitted, identified=law.identified)
            )
            print(f"{path}: commit this forecast, then repeat the command with withheld=true")
