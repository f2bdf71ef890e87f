"""Whether the gain of one curve over another, or the gap between them, grows with the size."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np
from scipy.interpolate import PchipInterpolator

from pvvae.study.answers.claims import change_words, is_relative
from pvvae.study.answers.doubts import sized_cells, step_zero
from pvvae.study.cells import Condition, listed
from pvvae.study.scaling.power_law import APART, has_enough_sizes
from pvvae.study.spec.entries import Measure
from pvvae.study.spec.study import Study
from pvvae.study.statistics.effects import Effect, paired_effect
from pvvae.study.wording import counted, named

CLOSED = 0.25
"""A gap has closed if its interval at the largest size holds zero, and leaves at most this share of
the gap at the smallest size. Ours: an interval may hold zero only because it is wide."""


@dataclass(frozen=True, kw_only=True)
class Gain:
    """How the difference between two curves changes with the size."""

    curve: str
    against: str
    measure: str
    sizes: tuple[float, ...]
    """The sizes that both curves have, in ascending order."""
    effects: tuple[Effect, ...]
    """The paired change from ``against`` to ``curve`` at each size."""
    trend: Effect
    """By how much that ratio or difference changes with ten times the size. Each seed gives one
    slope over the logarithm of the size, and the interval is over those slopes."""
    grows: bool | None
    """Whether the gain grows or shrinks; None if the interval allows both."""
    left_out: tuple[float, ...] = ()
    """The sizes that are left out because one of their runs is no better than at step 0."""


def gain_over_sizes(
    study: Study,
    cells: Sequence[Condition],
    measure: Measure,
    curve: str,
    against: str,
    *,
    only_learned: bool = False,
) -> Gain | None:
    """Fit the trend of the gain of ``curve``; None unless a seed has three sizes on both curves.

    Rows that have learned nothing score alike on both curves, which can fake a growing gain.
    ``only_learned`` leaves out their sizes.
    """
    others = sized_cells(against, study, cells, measure=measure)
    pairs, left_out = [], []
    for size, cell in sized_cells(curve, study, cells, measure=measure):
        # The same row of the other curve, or in a benchmark its row of about the same size.
        near = [
            other
            for own, other in others
            if (
                {**other.arm, study.answer.by: curve} == dict(cell.arm)
                if study.answer.by
                else abs(math.log(own / size)) < math.log(APART)
            )
        ]
        if only_learned and any(_has_unlearned_run(row, measure) for row in (cell, *near[:1])):
            left_out.append(size)
            continue
        theirs = near[0].comparable(measure) if near else {}
        if study.answer.x == "parameters":
            theirs = _at_size(others, size, measure)
        if cell.comparable(measure).keys() & theirs.keys():
            pairs.append((size, cell.comparable(measure), theirs))
    relative = is_relative(measure, (v for _, *both in pairs for one in both for v in one.values()))
    by_seed: dict[int, list[tuple[float, float]]] = {}
    for size, own, theirs in pairs:
        for seed in own.keys() & theirs.keys():
            step = math.log(own[seed] / theirs[seed]) if relative else own[seed] - theirs[seed]
            by_seed.setdefault(seed, []).append((size, step))
    slopes = {
        seed: float(np.polyfit(np.log10(sizes), steps, 1)[0])
        for seed, points in by_seed.items()
        for sizes, steps in [zip(*points, strict=True)]
        if has_enough_sizes(sizes)
    }
    after = {seed: math.exp(slope) if relative else slope for seed, slope in slopes.items()}
    trend = paired_effect(after, dict.fromkeys(after, float(relative)), relative=relative)
    if trend is None:
        return None
    effects = (paired_effect(own, theirs, relative=relative) for _, own, theirs in pairs)
    return Gain(
        curve=curve,
        against=against,
        measure=measure.name,
        sizes=tuple(size for size, _, _ in pairs),
        effects=tuple(filter(None, effects)),
        trend=trend,
        grows=(trend.change > 0) == measure.higher_is_better if trend.seen else None,
        left_out=tuple(left_out),
    )


def _at_size(
    curve: Sequence[tuple[float, Condition]], size: float, measure: Measure
) -> dict[int, float]:
    """Each seed's value at a size between a curve's own, or just beyond them.

    Two networks rarely reach the same parameters, and that difference would count as a gap.
    """
    by_seed: dict[int, dict[float, float]] = {}
    for own, cell in curve:
        for seed, value in cell.comparable(measure).items():
            by_seed.setdefault(seed, {})[own] = value
    found = {}
    for seed, points in by_seed.items():
        if size in points:
            found[seed] = points[size]
        elif len(points) > 1 and min(points) / APART < size < APART * max(points):
            line = PchipInterpolator(np.log(list(points)), list(points.values()))
            found[seed] = float(line(math.log(size)))
    return found


def _has_unlearned_run(cell: Condition, measure: Measure) -> bool:
    starts, sign = step_zero(cell, measure), -1 if measure.higher_is_better else 1
    values = cell.values(measure.name).items()
    return any(sign * value >= sign * starts[seed] for seed, value in values if seed in starts)


def gap_verdict(gain: Gain, measure: Measure) -> str:
    """What the gap between two curves does as the size grows; empty if the runs cannot tell."""
    if not gain.trend.seen:
        return ""
    way, first, last = np.sign(gain.trend.change), gain.effects[0], gain.effects[-1]
    # At each end, the gap is 1 on the side to which it moves, -1 on the other, and 0 if unclear.
    before, after = (way * np.sign(one.change) * one.seen for one in (first, last))
    if before < 0 < after:
        return "closes and reverses"
    start, end = _step(first.change, first), _step(last.change, last)
    if min(before, after) < 0 and abs(end) < abs(start):  # an unclear end may still be far from 0
        if not after and last.interval:
            left = max(-way * _step(limit, last) for limit in last.interval)
            return "closes" if left <= CLOSED * abs(start) else "shrinks"
        return "shrinks"
    if after > 0 and -way * start <= CLOSED * abs(end):
        return "grows"
    gaining = gain.curve if (way > 0) == measure.higher_is_better else gain.against
    return f"shifts in favour of {named(gaining)}"


def _step(change: float, effect: Effect) -> float:
    return math.log1p(change) if effect.relative else change


def gain_sentence(gain: Gain, measure: Measure, *, size: str, as_gap: bool = False) -> str:
    """Whether the gain grows, with its trend and its values at both ends.

    A curve that is worse at both ends has a disadvantage, and not a gain. ``as_gap`` speaks of the
    gap between the curves instead, which can also close. The sentence that leaves out sizes follows
    the one that has them all, and so gives only the trend.
    """
    ends, sign = (gain.effects[0], gain.effects[-1]), 1 if measure.higher_is_better else -1
    is_behind = all(sign * one.change < 0 for one in ends)
    noun, word = ("disadvantage", "against") if is_behind else ("gain", "over")
    verdict = "" if gain.grows is None else "grows" if gain.grows != is_behind else "shrinks"
    subject = f"{noun} of {named(gain.curve)} {word} {named(gain.against)}"
    score = f"the {measure.label} of {named(gain.curve)}" if as_gap else f"its {measure.label}"
    if as_gap:
        noun, verdict = "gap", gap_verdict(gain, measure)
        subject = f"gap between {named(gain.curve)} and {named(gain.against)}"
    kind = "ratio" if gain.trend.relative else "difference"
    trend = (
        f"the {kind} changes by {change_words(gain.trend, measure.unit)} with each tenfold increase"
    )
    said = verdict or "does not clearly change"
    if gain.left_out:
        sizes = listed([counted(one, size) for one in gain.left_out])
        said = f"the {noun} {said}, and " if gain.trend.interval else ""
        return (
            f"Without the rows of {sizes}, where a run is no better than at step 0, {said}{trend}."
        )
    axis = size if size == "parameters" else "data"
    opening = f"The {subject} {said} with the {axis}"
    if gain.trend.interval is None:
        opening = f"One seed cannot say whether the {subject} grows with the {axis}"
    elif as_gap and not verdict:
        opening = f"These runs cannot tell whether the {subject} grows or shrinks with the {axis}"
    first, last = (_side(one if as_gap else replace(one, interval=None), measure) for one in ends)
    return (
        f"{opening}: {score} is {first} with {counted(gain.sizes[0], size)} and "
        f"{last} with {gain.sizes[-1]:,.0f}, and {trend}.{_turn(gain, measure) * as_gap}"
    )


def _side(effect: Effect, measure: Measure) -> str:
    if not effect.change:
        return "the same"
    sign, side = (1, "higher") if effect.change > 0 else (-1, "lower")
    return f"{change_words(effect, measure.unit, sign=sign)} {side}"


def _turn(gain: Gain, measure: Measure) -> str:
    """A sentence if the gap at a size in between clearly lies beyond those at both ends."""
    first, last = gain.effects[0].interval, gain.effects[-1].interval
    ends = [*first, *last] if first and last else []
    turns = [
        (max(min(ends) - one.interval[1], one.interval[0] - max(ends)), size, _side(one, measure))
        for size, one in zip(gain.sizes, gain.effects, strict=True)
        if ends and one.interval
    ]
    beyond, size, side = max(turns, default=(0, 0, ""))
    return f" The gap turns in between, at {side} with {size:,.0f}." * (beyond > 0)


def leading_pair(
    study: Study, cells: Sequence[Condition], curves: Sequence[str]
) -> list[tuple[str, str]]:
    """Of two curves, first the one that a claim tests, or else the one that ends ahead."""
    if len(curves) != 2 or not (main := gain_over_sizes(study, cells, study.drawn, *curves)):
        return []
    sides = (
        [study.answer.curve_of(study.arm(side)) or "" for side in (claim.arm, claim.against)]
        for claim in study.comparisons
    )
    is_ahead = (main.effects[-1].change > 0) == study.drawn.higher_is_better
    better_first = curves if is_ahead else curves[::-1]
    one, other = next((pair for pair in sides if set(pair) == set(curves)), better_first)
    return [(one, other)]


def gains_of(
    study: Study, cells: Sequence[Condition], pair: tuple[str, str], measures: Sequence[Measure]
) -> list[Gain]:
    """The gain of a pair's first curve in ``answer.y``, and then in the other ``measures``."""
    if (main := gain_over_sizes(study, cells, study.drawn, *pair)) is None:
        return []
    learned = gain_over_sizes(study, cells, study.drawn, *pair, only_learned=True)
    gains = (gain_over_sizes(study, cells, one, *pair) for one in measures if one != study.drawn)
    # A baseline, such as the PCA, is the same on both curves.
    others = [gain for gain in gains if gain and any(any(one.changes) for one in gain.effects)]
    return [main, *([learned] if learned and learned.left_out else []), *others]
