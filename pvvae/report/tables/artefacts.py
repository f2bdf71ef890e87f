"""The artefact measures of several VAEs, as tables below the paper's Table 2."""

from collections.abc import Sequence

from pvvae.metrics.score_catalog import ARTEFACTS
from pvvae.report.tables.protocols import by_score
from pvvae.report.tables.scores import measured
from pvvae.report.tables.table import ScoredSubject, Table, make_table


def artefact_tables(subjects: Sequence[ScoredSubject]) -> list[Table]:
    """One table for each size of clips at which artefacts were measured."""
    named, made = [(subject.name, subject.found) for subject in subjects], []
    for size in dict.fromkeys(size for subject in subjects for size in subject.found):
        scores = [measured(size, name) for name in ARTEFACTS]
        title = f"Artefacts at {size}"
        made.append(make_table(scores, subjects, title=title, differences=by_score(scores, named)))
    return [table for table in made if table.scores]
