"""The table of probes: sources of features, and trivial baselines."""

from collections.abc import Sequence

from pvvae.lab.analysis.probes.trained import (
    FLOOR,
    HEADS,
    MATCHED,
    OWN,
    ProbedSource,
    differences,
)
from pvvae.metrics.results import Value
from pvvae.metrics.score_catalog import PROBES, ScoreEntry
from pvvae.report.tables.scores import Score, declared, metric
from pvvae.report.tables.table import ScoredSubject, Table, make_table

PROBE_SOURCE = "probe"
"""Under what name a row's numbers stand."""
WORDS = {
    "zero": "no motion",
    "mean": "mean of the clips learned from",
    "dis": "OpenCV's DIS",
    "repeated": "last frame repeated",
    "staying": "points stay where they are",
    FLOOR: "its VAE's own reconstruction",
    MATCHED: "without a head, by likeness",
}
OF_EACH = (FLOOR, MATCHED)
"""Rivals that every source has of its own."""


def probe_table(found: Sequence[ProbedSource], *, title: str) -> Table:
    """A row a source with the best marked; rivals in grey, the floor of each VAE among them."""
    names = [_split(name)[1] for name in found[0].results.metrics if _split(name)[0] == OWN]
    subjects = [
        ScoredSubject(
            name=f"{one.label} ({one.about})", found=_probe_row(one, OWN), colour=place % 6
        )
        for place, one in enumerate(found)
    ]
    for who, words in WORDS.items():
        if who in OF_EACH:
            each = [(one, f"{words}: {one.label}") for one in found]
            subjects += [_rival(one, who, name) for one, name in each if _probe_row(one, who)]
        elif _probe_row(found[0], who):
            subjects.append(_rival(found[0], who, words))
    counts = found[0].results.counts
    heads = "one head each" if counts["heads"] == 1 else f"means of {counts['heads']} heads"
    remarks = (
        f"{counts['clips']} clips; heads fitted on {counts['fitted_on']} others; {heads}; "
        "95% intervals over clips.",
        *_heads_apart(found, PROBES[names[0]]),
        *_differences(found, PROBES[names[0]]),
    )
    columns = [_probe_column(name) for name in names]
    return make_table(
        columns, subjects, title=title, remarks=remarks, references="Without features"
    )


def _heads_apart(found: Sequence[ProbedSource], entry: ScoreEntry) -> list[str]:
    """A sentence of each head's own mean, where there are several."""
    if found[0].results.counts["heads"] == 1:
        return []
    each = "; ".join(
        f"{one.label} "
        + ", ".join(format(head[0], entry.form) for head in one.results.facts[HEADS])
        for one in found
    )
    return [f"{entry.label} of each head: {each}."]


def _differences(found: Sequence[ProbedSource], entry: ScoreEntry) -> list[str]:
    """A sentence of every two sources on the same clips."""
    seed = found[0].results.seeds["intervals"]
    sentences = []
    for pair, (value, *_) in differences(found, seed=seed).items():
        if value.value is None or value.interval is None:
            continue
        low, high = (format(end, entry.form) for end in value.interval)
        sentences.append(f"{pair}: {format(value.value, entry.form)} [{low}, {high}]")
    return [f"{entry.label} on the same clips, {'; '.join(sentences)}."] if sentences else []


def _probe_column(name: str) -> Score:
    return declared(PROBES[name], PROBE_SOURCE, metric(PROBE_SOURCE, name))


def _rival(one: ProbedSource, who: str, words: str) -> ScoredSubject:
    return ScoredSubject(name=words, found=_probe_row(one, who), reference=True)


def _probe_row(one: ProbedSource, who: str) -> dict[str, dict[str, object]]:
    """What make_table reads of a row; nothing where there is no such rival."""
    values: dict[str, Value] = {
        _split(name)[1]: value
        for name, value in one.results.metrics.items()
        if _split(name)[0] == who
    }
    plain = {name: value.plain() for name, value in values.items()}
    return {PROBE_SOURCE: {"metrics": plain}} if plain else {}


def _split(name: str) -> tuple[str, str]:
    """``WHO_SCORE``."""
    who, _, score = name.partition("_")
    return who, score
