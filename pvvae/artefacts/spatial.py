"""The spatial artefacts of a clip, each under one name although several detectors may see it."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from pvvae.artefacts.edges import (
    MARGIN,
    Borders,
    EdgeSearch,
    Span,
    between_bars,
    overlaps_of,
)
from pvvae.artefacts.findings import ClipArtefacts, Finding, in_colour, listed
from pvvae.artefacts.patterns import Direction, Pattern, PatternSearch, patchy_pattern
from pvvae.artefacts.residual import Residual
from pvvae.metrics.periodicity import Frames

SMALLEST = 16
"""The minimum height and width of frames that are searched for spatial artefacts."""
BLURRED = 2
"""Lines beside a black bar that are not searched, since blur mixes them with the bar."""
MEASURES: dict[Direction, str] = {
    "columns": "vertical_stripes",
    "rows": "horizontal_stripes",
    "both": "checkerboard",
}
"""The metric name for each pattern direction. Clips store mean squares; the summary has the RMS."""
AXES: tuple[Direction, Direction] = ("columns", "rows")


def spatial_artefacts(
    source: Frames,
    recon: Frames,
    *,
    cell: int,
    tile_columns: Sequence[Span] = (),
    tile_rows: Sequence[Span] = (),
    constant: bool = False,
) -> ClipArtefacts:
    """Grids, checkerboards, blocks and seams in some frames (T, H, W, 3) of a clip.

    Black bars are left out, since the errors at their edges look like seams and blocks.

    Args:
        cell: pixels of a latent cell. Measures are taken at this period unless another is found.
        tile_columns, tile_rows: the pixel ranges that tiles cover, if the clip was made in tiles.
        constant: whether to seek only patterns that are the same in all frames.
    """
    height, width = source.shape[1:3]
    rows, columns = map(_searched, between_bars(source), (height, width), strict=True)
    if min(source[0, rows, columns].shape[:2]) < SMALLEST:
        return ClipArtefacts()
    result = ClipArtefacts(checked=["grid", "checkerboard", "blocks", "tile_seam"])
    residual = Residual(source, recon, part=(rows, columns))
    searches = {direction: PatternSearch(residual, direction) for direction in MEASURES}
    edges = {
        axis: EdgeSearch(residual, rows=axis == "rows", first=part.start)
        for axis, part in zip(AXES, (columns, rows), strict=True)
    }
    patterns = {
        d: found for d, search in searches.items() if (found := search.strongest(constant=constant))
    }
    blocks = {axis: borders for axis, edge in edges.items() if (borders := edge.blocks())}
    for axis, other in (AXES, AXES[::-1]):
        # What is clear in one direction is likely in the other, with the same period.
        if other in patterns and (found := searches[axis].like(patterns[other])):
            own = patterns.get(axis)
            if own is None or (own.fit.periods > found.fit.periods and own.t < 2 * found.t):
                patterns[axis] = found
        borders = edges[axis].blocks(like=blocks[other]) if other in blocks else None
        if borders and (axis not in blocks or len(blocks[axis].positions) < len(borders.positions)):
            blocks[axis] = borders
    for direction, name in MEASURES.items():
        if pattern := patterns.get(direction) or searches[direction].at(cell):
            power = 0.0 if pattern.removed else pattern.power
            result.measure(name, power, source=pattern.in_source**2 * max(pattern.power, 0))

    tiles = dict(zip(AXES, (tile_columns, tile_rows), strict=True))
    overlaps = _overlaps(tile_columns, columns, width), _overlaps(tile_rows, rows, height)
    seams = _known_seams(result, edges, dict(zip(AXES, overlaps, strict=True)), cell=cell)
    if seams:  # regular tiles are themselves large blocks, or a coarse pattern
        step = min(spans[1][0] - spans[0][0] for spans in tiles.values() if len(spans) > 1)
        patterns = {d: one for d, one in patterns.items() if max(one.fit.periods) < 0.9 * step}
        blocks = {axis: one for axis, one in blocks.items() if (one.period or 0) < 0.9 * step}
    patterns, blocks = _without_echoes(patterns, blocks)
    patchy = patchy_pattern(residual)
    if patchy and patchy.size**2 > 2 * sum(one.power for one in patterns.values()):
        result.findings.append(patchy)
        patterns, blocks = {}, {}
    result.findings += _pattern_findings(patterns, residual)
    _blocks(result, blocks, edges, residual, cell=cell)
    if "tile_seam" not in result.values:  # the positions of tiles are unknown
        others = [one.step_power for one in patterns.values()] + [b.power for b in blocks.values()]
        least = 4 * max(others, default=0.0) + (16 * patchy.size**2 if patchy else 0.0)
        seams = {a: one for a, edge in edges.items() if (one := edge.seams()) and one.power > least}
    if seams:
        result.findings.append(_seam_finding(seams, edges, residual))
    return result


def _searched(picture: Span, length: int) -> slice:
    start, stop = picture
    spare = int(np.clip((stop - start - SMALLEST) // 2, 0, BLURRED))
    return slice(start + spare * (start > 0), stop - spare * (stop < length))


def _overlaps(tiles: Sequence[Span], part: slice, length: int) -> list[Span]:
    """The overlaps of tiles that are clear of the bars, counted from the start of ``part``."""
    low, high = part.start + MARGIN * (part.start > 0), part.stop - MARGIN * (part.stop < length)
    shared = overlaps_of(tiles, length=length)
    return [(a - part.start, b - part.start) for a, b in shared if low <= a and b <= high]


def _known_seams(
    result: ClipArtefacts,
    edges: dict[Direction, EdgeSearch],
    overlaps: dict[Direction, list[Span]],
    *,
    cell: int,
) -> dict[Direction, Borders]:
    """Measure the seams where tiles meet, and return those that are large enough to report."""
    found: dict[Direction, Borders] = {}
    sizes = []
    for axis, edge in edges.items():
        if overlaps[axis]:
            borders, clear = edge.known_seams(overlaps[axis], cell=cell)
            sizes.append((borders.levels, edge.own_excess(borders.positions, of="source")))
            found |= {axis: borders} if clear else {}
    if sizes:
        result.measure("tile_seam", max(sizes)[0], source=max(max(sizes)[1], 0))
    return found


def _without_echoes(
    patterns: dict[Direction, Pattern], blocks: dict[Direction, Borders]
) -> tuple[dict[Direction, Pattern], dict[Direction, Borders]]:
    """Drop the patterns and blocks that are only side effects of a stronger artefact.

    The squares of a checkerboard have borders, as blocks do. Random blocks partly repeat by chance.
    The lines of a grid cross in a pattern of dots.
    """
    if blocks and patterns:
        of_blocks = max(one.power for one in blocks.values())
        if of_blocks <= 2 * sum(one.step_power for one in patterns.values()):
            blocks = {}
        else:
            size = min(one.period or 1 for one in blocks.values())
            patterns = {
                direction: one
                for direction, one in patterns.items()
                if one.step_power > of_blocks / 4 and max(one.fit.periods) < size
            }
    highest = max((one.levels for one in patterns.values()), default=0.0)
    patterns = {d: one for d, one in patterns.items() if one.levels >= 0.35 * highest}
    if both := patterns.get("both"):
        periods = dict(zip(AXES, reversed(both.fit.periods), strict=True))
        related = [
            axis
            for axis in AXES
            if axis in patterns and _related(patterns[axis].fit.periods[1], periods[axis])
        ]
        weaker = both.power < sum(patterns[axis].power for axis in related)
        for direction in ["both"] if weaker else related:
            del patterns[direction]  # type: ignore[arg-type]
    return patterns, blocks


def _related(one: float, other: float) -> bool:
    ratio = max(one, other) / min(one, other)
    return abs(ratio - round(ratio)) < 0.05


def _pattern_findings(patterns: dict[Direction, Pattern], residual: Residual) -> list[Finding]:
    found = []
    if stripes := {axis: patterns[axis] for axis in AXES if axis in patterns}:
        x, y = (round(stripes[a].fit.periods[1], 1) if a in stripes else None for a in AXES)
        what = (
            "A grid repeats" if x and y else f"{'Vertical' if x else 'Horizontal'} stripes repeat"
        )
        strongest = max(stripes.values(), key=lambda one: one.levels)
        found.append(_finding("grid", what, strongest, residual, x=x, y=y))
    if both := patterns.get("both"):
        y, x = (round(period, 1) for period in both.fit.periods)
        kind, what = {
            "checkerboard": ("checkerboard", "A checkerboard repeats"),
            "diagonal": ("grid", "Diagonal stripes repeat"),
            "other": ("grid", "A grid of equal patches repeats"),
        }[both.shape]
        found.append(_finding(kind, what, both, residual, x=x, y=y))
    return found


def _finding(
    kind: str, what: str, pattern: Pattern, residual: Residual, *, x: float | None, y: float | None
) -> Finding:
    changes = "" if np.ptp(pattern.weights) == 0 else ", changing from frame to frame"
    return Finding(
        kind=kind,
        what=f"{what} every {_periods(x, y)}, with peaks of {pattern.levels:.1f} levels"
        f"{in_colour(pattern.rgb)}{changes}",
        size=pattern.levels,
        source=pattern.in_source * pattern.levels,
        period_x=x,
        period_y=y,
        picture=residual.picture(pattern.weights, side=pattern.crop_side),
    )


def _periods(x: float | None, y: float | None) -> str:
    if x and y:
        return f"{x:g} pixels in both directions" if x == y else f"{x:g} columns and {y:g} rows"
    return f"{x:g} columns" if x else f"{y:g} rows"


def _blocks(
    result: ClipArtefacts,
    blocks: dict[Direction, Borders],
    edges: dict[Direction, EdgeSearch],
    residual: Residual,
    *,
    cell: int,
) -> None:
    """Add the measure of blocking, and a finding if there are blocks."""
    borders = {axis: one.positions for axis, one in blocks.items()} or {
        axis: tuple(range(cell - edge.first % cell, edge.width, cell))
        for axis, edge in edges.items()
    }
    recon, source = (
        np.mean([edges[axis].own_excess(at, of=video) for axis, at in borders.items()])
        for video in ("recon", "source")
    )
    result.measure("blocking", float(recon), source=float(source))
    if not blocks:
        return
    x, y = (blocks[axis].period if axis in blocks else None for axis in AXES)
    levels = max(one.levels for one in blocks.values())
    finding = Finding(
        kind="blocks",
        what=f"Blocks have borders every {_periods(x, y)}, with steps of {levels:.1f} levels",
        size=levels,
        source=max(float(source), 0.0),
        period_x=x,
        period_y=y,
    )
    side = max(48, 2 * max(x or 0, y or 0))
    result.findings.append(replace(finding, picture=residual.picture(_last(residual), side=side)))


def _seam_finding(
    seams: dict[Direction, Borders], edges: dict[Direction, EdgeSearch], residual: Residual
) -> Finding:
    places = [
        f"{axis if len(one.positions) > 1 else axis[:-1]} "
        + listed([edges[axis].first + at for at in one.positions], most=4)
        for axis, one in seams.items()
    ]
    axis, strongest = max(seams.items(), key=lambda item: item[1].power)
    column, row = (seams[a].positions[0] if a in seams else edges[a].width // 2 for a in AXES)
    return Finding(
        kind="tile_seam",
        what=f"A seam of {strongest.levels:.1f} levels runs along {' and along '.join(places)}",
        size=strongest.levels,
        source=max(edges[axis].own_excess(strongest.positions, of="source"), 0.0),
        picture=residual.picture(_last(residual), side=96, centre=(row, column)),
    )


def _last(residual: Residual) -> np.ndarray:
    """One-hot weights (T,) of the last frame, for artefacts whose sign may differ by frame."""
    return np.asarray(np.eye(residual.error.shape[3], dtype=np.float32)[-1])
