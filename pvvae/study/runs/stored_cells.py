"""Finding the cells that are finished although only their outcomes were kept."""

from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from pvvae.study.runs.gathering import earlier_outcome, is_done
from pvvae.study.runs.staleness import why_stale
from pvvae.study.spec.expansion import Trial
from pvvae.study.spec.study import Study


def stored_cells(study: Study, cells: Sequence[Trial]) -> set[str]:
    """The names of the cells whose outcome is current, and whose runs were deleted or never copied.

    Only the runs that no other cell uses count as a cell's own, since another cell may have trained
    the shared ones again. If one of its own runs is still in the study's folder, the missing ones
    are made again.
    """
    folder = Path(study.folder)
    uses = Counter(task.address for cell in cells for task in cell.runs.values())

    def is_gone(cell: Trial) -> bool:
        own = (task.folder for task in cell.runs.values() if uses[task.address] == 1)
        is_here = any(run.exists() for run in own if folder in run.parents)
        return not is_here and not all(map(is_done, cell.runs.values()))

    return {cell.name for cell in cells if is_gone(cell) and _has_outcome(study, cell)}


def _has_outcome(study: Study, cell: Trial) -> bool:
    """Whether a cell's outcome comes from the present configs, and has all required measures."""
    outcome = earlier_outcome(Path(study.folder), cell)
    if outcome is None or outcome.stale or why_stale(study, cell, outcome):
        return False
    required = {name for name, measure in study.measures.items() if not measure.optional}
    return required <= outcome.values.keys() and cell.runs.keys() <= outcome.runs.keys()
