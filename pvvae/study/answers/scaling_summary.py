"""The short answer of a scaling study: each law, its forecast, and the data for a target loss."""

import math
from collections.abc import Sequence

from pvvae.study.answers.claims import effect_of, plain_minus, sentence_of
from pvvae.study.answers.doubts import sized_cells
from pvvae.study.answers.scaling_sentences import identified, interval_text, scales
from pvvae.study.cells import Condition
from pvvae.study.outcomes import loss_format, size_name
from pvvae.study.spec.study import Study
from pvvae.study.statistics.data_needed import SATURATED, Needed, saturated_from
from pvvae.study.statistics.observations import sample_of
from pvvae.study.statistics.scaling import Scaling, gain_of_doubling


def summary_lines(name: str, found: Scaling, study: Study, cells: Sequence[Condition]) -> list[str]:
    """The lines of one curve, the most important first."""
    loss, size = study.drawn.label, size_name(study.answer.x)
    sample = sample_of(found.observations)
    enough, form = saturated_from(sample), loss_format(sample.middle[-1])
    limit = _limit([cell for cell in cells if study.answer.curve_of(cell.arm) == name])
    if enough is not None:
        return [
            f"{name}: saturated; from {enough:,.0f} {size} on, {loss} stays within "
            f"{SATURATED:.0%} of {sample.middle[-1]:{form}}{limit}."
        ]
    if not identified(found):
        trend = "falls, but follows no clear law," if scales(found) else "shows no scaling"
        return [f"{name}: {loss} {trend} from {_span(found)} {size}{limit}."]
    floor = f"{found.floor:{form}} + " if found.floor else ""
    ends = interval_text(found.intervals.exponent if found.intervals else None, ".3f")
    base = "D" if found.smallest == 1 else f"(D / {found.smallest:,.0f})"
    span = f"D ≥ {found.smallest:,.0f}" if found.of_all_sizes else "D"
    lines = [
        f"{name}: {loss} = {floor}{found.scale:{form}} · {base}^−β for {span} "
        f"{size}, with β = {found.exponent:.3f}{ends}{limit}."
    ]
    if found.needed is not None:
        lines.append(f"{name}: {loss} of {found.needed.target:{form}} {_need(found.needed, size)}.")
    if (forecast := found.forecast) is not None:
        whole = found.of_all_sizes
        other = f"; {abs(whole.error):.1%} with the sizes that the law leaves out" if whole else ""
        lines.append(
            f"{name}: the smaller sizes forecast {forecast.predicted:{form}} at "
            f"{forecast.size:,.0f} {size}, {abs(forecast.error):.1%} off the measured "
            f"{forecast.measured:{form}}{other}."
        )
    return lines


def doubling_lines(
    name: str, found: Scaling, study: Study, cells: Sequence[Condition]
) -> list[str]:
    """What twice the largest size would gain, and what the last increase did gain."""
    measure, size = study.drawn, size_name(study.answer.x)
    (fewer, smaller), (most, largest) = sized_cells(name, study, cells)[-2:]
    twice = f"{name}: twice the {size} ({2 * most:,.0f} instead of {most:,.0f})"
    if saturated_from(sample_of(found.observations)) is not None:
        answer = f"would probably lower {measure.label} by less than {SATURATED:.0%}"
    elif scales(found):
        gain, ends = gain_of_doubling(found)
        verb = "would" if identified(found) else "might"
        answer = f"{verb} lower {measure.label} by {gain:.1%}{interval_text(ends, 'z.1%')}"
        answer += f", or {-10 * math.log10(1 - gain):.2f} dB" * (measure.value == "mse")
        answer += "; this is a rough estimate, so add seeds" * (not identified(found))
    else:
        answer = "cannot be judged, since these runs show no clear trend; add seeds or steps"
    effect = effect_of(measure, largest.comparable(measure), smaller.comparable(measure))
    last = sentence_of(f"Going from {fewer:,.0f} to {most:,.0f} {size}", measure, effect)
    return [plain_minus(f"{twice} {answer}."), f"{last}."]


def _span(found: Scaling) -> str:
    return f"{found.sizes[0]:,.0f} to {found.sizes[-1]:,.0f}"


def _need(needed: Needed, size: str) -> str:
    if math.isinf(needed.size):
        return "is below the law's floor, so more data alone will not reach it"
    ends = f" [{', '.join(map(_rounded, needed.interval))}]" if needed.interval else ""
    return f"needs about {_rounded(needed.size)}{ends} {size}"


def _rounded(size: float) -> str:
    return "∞" if math.isinf(size) else f"{float(f'{size:.2g}'):,.0f}"


def _limit(cells: Sequence[Condition]) -> str:
    """How many runs reached their last step before early stopping ended them."""
    runs = [outcome.data.get("at_limit") for cell in cells for outcome in cell.sound]
    count = sum(map(bool, runs))
    return f" ({count} of {len(runs)} runs hit the step limit)" if count else ""
