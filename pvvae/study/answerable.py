"""Why a study could not answer its question even if every run succeeded."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any

from pvvae.data.shards.subset import parse_fraction
from pvvae.errors import ConfigError
from pvvae.study.scaling import power_law_analysis
from pvvae.study.scaling.power_law import has_enough_sizes
from pvvae.study.spec.entries import references
from pvvae.study.spec.expansion import Trial
from pvvae.study.spec.law_study import LawStudy
from pvvae.study.spec.study import Study
from pvvae.study.statistics import correlation


def shortcomings(study: Study, seeds: Collection[int]) -> list[str]:
    """One line for each question that the study's cells and these seeds cannot answer."""
    answer, found = study.answer, []
    if isinstance(study, LawStudy):
        found += [line for design in study.designs for line in design.shortcomings()]
        if len(seeds) < 2:
            found.append("seeds: a law needs intervals, which one seed cannot give; list two")
    if answer.kind == "scaling" or answer.curves:
        if study.drawn.higher_is_better:
            found.append(
                f"answer.y: a scaling law is fitted to a loss, but more {study.drawn.label} is "
                "better; name a measure that falls"
            )
        sizes = Counter(name for arm in study.arms if (name := answer.curve_of(arm)) is not None)
        least = power_law_analysis.FEWEST
        if answer.x == "parameters" and max(sizes.values(), default=0) >= least:
            sizes.clear()  # a network that cannot be scaled still stands beside the others' laws
        found += [
            f"answer: a scaling law needs {least} sizes, and curve {name!r} has {count}; add "
            f"{least - count} more"
            for name, count in sizes.items()
            if count < least
        ]
    if len(seeds) < 2 and (study.claims or answer.kind == "correlation"):
        what = "claims need" if study.claims else "a correlation needs"
        found.append(f"seeds: {what} an interval, which one seed cannot give; list at least two")
    elif answer.kind == "correlation" and len(study.arms) * len(seeds) < correlation.FEWEST:
        found.append(f"answer: a correlation needs {correlation.FEWEST} runs; add rows or seeds")
    return found


def unseen_data(
    study: Study, cells: Sequence[Trial], videos: int | None, *, fatal: bool = False
) -> list[str]:
    """A warning if the runs of a scaling study are too short to see their subsets.

    Args:
        study: the study.
        cells: its cells.
        videos: the number of all training videos, if the study scales over them.
        fatal: whether to return the line that no law can be fitted, instead of the milder one.
    """
    if videos is None or study.data is None:
        return []
    held, seen = [], []
    for cell in (cell for cell in cells if study.data in cell.runs):  # a reference has no such run
        plain = cell.runs[study.data].plain
        if not (buckets := plain.get("data", {}).get("buckets")):
            return []
        drawn = plain["steps"] * plain["data"]["slots"] * max(one["batch"] for one in buckets)
        subset = cell.runs.get(next(references(plain["data"]["train"]), ""))
        held.append(_videos_in(subset.sets, videos) if subset else videos)
        seen.append(min(held[-1], drawn))
    if held == seen or has_enough_sizes(seen) == fatal:
        return []
    fewest = min(drawn for whole, drawn in zip(held, seen, strict=True) if drawn < whole)
    short = (
        f"stage {study.data} draws only {fewest:,} clips in all its steps, but the largest subset "
        f"has {max(held):,} videos"
    )
    if not fatal:
        return [f"{short}, so its runs count only the videos that they have seen; raise its steps"]
    return [
        f"{short}. That leaves too few different sizes for a law or a forecast; raise its steps, "
        "or choose smaller subsets"
    ]


def _videos_in(sets: Mapping[str, Any], videos: int) -> int:
    if isinstance(count := sets.get("count"), int):
        return count
    with suppress(ConfigError):  # the command refuses what is no fraction
        return int(parse_fraction(str(sets.get("fraction", 1))) * videos)
    return videos
