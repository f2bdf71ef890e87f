"""Columns of comparison tables: where a score is read, its direction and protocol."""

import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from pvvae.evaluate.timing.rounds import in_words, is_crowded
from pvvae.metrics.results import Value
from pvvae.metrics.score_catalog import (
    ARTEFACTS,
    BYTES,
    HELD_OUT,
    LABELS,
    SCORES,
    Better,
    ScoreEntry,
    formatted,
)

Found = Mapping[str, Mapping[str, Any]]
"""One subject's results by source, which is a stage's output, a clip size or a data set."""
ReadValue = Callable[[Found], Value | None]

RECONSTRUCTION, GENERATION = "reconstruction_scores", "generation_scores"
CONTINUATION = "continuation_scores"
LAST = "held_out"
"""Source of a training run's last held-out values."""
REBUILDING, TRAINING = "reconstruction_speed", "training_speed"
"""The sources that hold the timings of reconstruction and of training."""
SCORED = {
    RECONSTRUCTION: "Reconstructions:",
    GENERATION: "Samples:",
    CONTINUATION: "Continuations:",
    LAST: "Validation:",
}
"""What stands before a plugin's label, since one plugin may score several sources."""
BY_FLOW = ("predicted_motion_explained", "steadiness", "speed")
"""Scores that are not shown for bouncing balls, whose motion optical flow misses."""
SUPERSEDED = {"predicted_motion_explained": "predicted_displacement_explained"}
"""Scores that miss small objects, each with the one that is shown instead where it is known."""


@dataclass(frozen=True, kw_only=True)
class Score:
    """How one metric is read, formatted and ranked in a comparison table."""

    title: str
    source: str
    """The key in ``Found`` of the results whose protocol applies to this score."""
    read: ReadValue
    better: Better | None
    form: str
    """Format specification of the value."""
    printed: str = ""
    """The format of the paper's values, if it has other digits."""
    scale: float = 1.0
    unit: str = ""
    group: str = ""
    """What is written above several columns: a size, or a data set."""
    parts: tuple[str, ...] = ()
    """Parts of the protocol that belong to this column alone."""
    beside: Callable[[Found], str] = lambda _: ""
    """Facts that have to be read beside the value: clips and noise floor of an FVD."""
    timed: bool = False
    """Whether the value is a speed or memory measurement, which varies between identical runs."""
    crowded: Callable[[Found], bool] = lambda _: False
    """Whether the value was measured beside other programs: its column has no best then."""

    @property
    def arrow(self) -> str:
        """Which way is better."""
        return {"higher": "↑", "lower": "↓", None: ""}[self.better]

    @property
    def name(self) -> str:
        """Group and title."""
        return f"{self.group} {self.title}".strip()

    @property
    def key(self) -> str:
        """A key that is unique within a table: group, title and unit."""
        return f"{self.name} {self.unit}".strip()

    def value(self, found: Found) -> float | None:
        """The value in the column's unit; None if it is missing or not finite."""
        read = self.read(found)
        if read is None or read.value is None or not math.isfinite(read.value):
            return None
        return read.value * self.scale

    def text(self, found: Found, *, reference: bool = False) -> str:
        """The value as it is shown, or as the paper prints it; empty where there is none."""
        value = self.value(found)
        form = self.printed if reference and self.printed else self.form
        return "" if value is None else formatted(value, form)

    def interval(self, found: Found) -> str:
        """The 95% interval as it is shown beside the value; empty where there is none.

        ``± d`` where the value stands in its middle, as far as digits show; else ``[low, high]``.
        """
        value, read = self.value(found), self.read(found)
        if value is None or read is None or read.interval is None:
            return ""
        low, high = (bound * self.scale for bound in read.interval)
        plain = self.form.lstrip("+")
        below, above = formatted(value - low, plain), formatted(high - value, plain)
        if below == above and value > low:
            return f"± {below}"
        return f"[{formatted(low, self.form)}, {formatted(high, self.form)}]"

    def note(self, found: Found) -> str:
        """The caveat that the evaluation stored with the value; empty without one."""
        read = self.read(found)
        return (read.note or "") if read is not None else ""


def declared(entry: ScoreEntry, source: str, read: ReadValue) -> Score:
    """A column with the label, unit and format of an entry in ``pvvae.metrics.score_catalog``."""
    return Score(
        title=entry.label,
        source=source,
        read=read,
        better=entry.better,
        form=entry.form,
        printed=entry.printed,
        scale=entry.scale,
        unit=entry.unit,
        group=entry.group,
        parts=entry.parts,
    )


def measured(source: str, name: str) -> Score:
    """A metric's column; FVD adds its clip count and noise floor, artefacts the source's value."""
    score = declared(SCORES[name], source, metric(source, name))
    if name in BY_FLOW:
        balls = at(source, "protocol", "balls")
        better = at(source, "metrics", SUPERSEDED.get(name, ""), "value")
        return replace(
            score,
            read=lambda found: (
                None if balls(found) or better(found) is not None else score.read(found)
            ),
        )
    if name in ARTEFACTS:

        def of_source(found: Found) -> str:
            value = number(found, source, f"source_{name}")
            return "" if value is None else f"source {formatted(value, score.form)}"

        return replace(score, beside=of_source)
    return replace(score, beside=beside_fvd(source)) if name in ("fvd", "rfvd") else score


def plugin_scores(subjects: Iterable[Found]) -> list[Score]:
    """A column for each metric plugin of any subject, in the words that its run stored."""
    stored = {
        (source, name): words
        for found in subjects
        for source in SCORED
        for name, words in (at(source, LABELS)(found) or {}).items()
        if words["source"] == source
    }
    return [
        Score(
            title=words["label"],
            unit=words["unit"],
            better=words["better"],
            group=SCORED[source],
            source=source,
            read=metric(source, name),
            form=",.4g",
            parts=(name,),
        )
        for (source, name), words in stored.items()
    ]


def timed(source: str, name: str) -> Score:
    """The column of an entry of ``times``; times and speeds also show the machine's load."""
    entry = SCORES[f"times.{name}"]
    if name in BYTES:
        return replace(declared(entry, source, plain_number(source, "times", name)), timed=True)
    return replace(
        declared(entry, source, clocked(source, name)),
        beside=load_beside(source),
        timed=True,
        crowded=crowded_at(source),
    )


def held_out(name: str) -> Score:
    """The row of a training run's last value on its held-out clips."""
    return declared(HELD_OUT[name], LAST, plain_number(LAST, name))


def metric(source: str, name: str) -> ReadValue:
    """Read a metric of ``source``, with its interval and note."""

    def read(found: Found) -> Value | None:
        plain = at(source, "metrics", name)(found)
        if not isinstance(plain, Mapping):
            return None
        interval = plain.get("interval")
        return Value(
            value=plain.get("value"),
            interval=(float(interval[0]), float(interval[1])) if interval else None,
            note=plain.get("note"),
        )

    return read


def plain_number(source: str, *keys: str) -> ReadValue:
    """A reader for a number that is stored outside the ``metrics`` section."""

    def read(found: Found) -> Value | None:
        number = at(source, *keys)(found)
        return Value(value=float(number)) if isinstance(number, int | float) else None

    return read


def clocked(source: str, name: str) -> ReadValue:
    """Read a time or a speed, with the range of 90% of its rounds if that was recorded."""

    def read(found: Found) -> Value | None:
        times = at(source, "times")(found) or {}
        number, low, high = (times.get(f"{name}{end}") for end in ("", "_low", "_high"))
        if not isinstance(number, int | float):
            return None
        spread = None if low is None or high is None else (float(low), float(high))
        return Value(value=float(number), interval=spread)

    return read


def load_beside(source: str) -> Callable[[Found], str]:
    """How busy the machine was while a source was timed."""
    return lambda found: in_words(at(source, "times")(found) or {})


def crowded_at(source: str) -> Callable[[Found], bool]:
    """Whether the machine was too busy for a source's times to be compared."""
    return lambda found: is_crowded(at(source, "times")(found) or {})


def at(source: str, *keys: str) -> Callable[[Found], Any]:
    """A reader for ``found[source][key][key]...``, which gives None if a key is missing."""

    def read(found: Found) -> Any:
        value: Any = found.get(source)
        for key in keys:
            value = value.get(key) if isinstance(value, Mapping) else None
        return value

    return read


def number(found: Found, source: str, name: str) -> float | None:
    """A metric's bare value."""
    value = metric(source, name)(found)
    return None if value is None else value.value


def beside_fvd(source: str) -> Callable[[Found], str]:
    """A reader for an FVD's annotation: clip counts, and the FVD between halves of real clips."""

    def facts(found: Found) -> str:
        counts = counts_of(source)(found)
        floor = at(source, "floor", "fvd")(found)
        half = at(source, "floor", "clips")(found)
        words = [counts] if counts else []
        if floor is not None:
            digits = f"{floor:.2f}" if floor < 100 else f"{floor:,.0f}"
            words.append(f"real vs real {digits} ({half:,} vs {half:,})")
        return "; ".join(words)

    return facts


def counts_of(source: str) -> Callable[[Found], str]:
    """A reader for the number of evaluated clips as text, or of generated and real clips."""

    def facts(found: Found) -> str:
        counts = at(source, "counts")(found) or {}
        made = counts.get("samples", counts.get("generated"))
        if made is not None and "real" in counts:
            return f"{made:,} vs {counts['real']:,} clips"
        return f"{counts['clips']:,} clips" if "clips" in counts else ""

    return facts
