"""Artefacts that only special inputs show: a still scene, a flat colour, repeated round trips."""

from collections.abc import Sequence
from dataclasses import replace

import cv2
import numpy as np

from pvvae.artefacts.findings import (
    CROP,
    ClipArtefacts,
    Finding,
    colour_change,
    crop,
    plot,
    window,
)
from pvvae.metrics.periodicity import Frames

LEAST_RMS = 0.75
"""The minimum RMS, in 8-bit levels, of reported shimmer or patterns; rounding causes up to 0.5."""
OTHER_COLOUR = 8
"""The smallest shift of a flat colour, in 8-bit levels, that is mentioned in a finding."""
LEAST_DRIFT = 1.0
"""The least reported drift of the mean colour from the first round trip to the last, in levels."""


def shimmer(source: Frames, recon: Frames) -> ClipArtefacts:
    """How much the pixels change over time, in frames (T, H, W, 3) of a still source."""
    result = ClipArtefacts(checked=["shimmer"])
    # A change of the whole frame's colour is flicker.
    changes = recon - recon.mean(axis=(1, 2), keepdims=True, dtype=np.float64).astype(np.float32)
    changes -= changes.mean(axis=0)
    squares = np.square(changes)
    size = float(np.sqrt(squares.mean(axis=(0, 1, 2), dtype=np.float64).max()))
    result.measure("shimmer", size, source=0.0)
    if size >= LEAST_RMS:
        frame = int(squares.mean(axis=(1, 2, 3)).argmax())
        local = cv2.blur(squares[frame].sum(axis=2), (CROP, CROP))
        place = window(local.shape, [int(i) for i in np.unravel_index(local.argmax(), local.shape)])
        images = (video[frame][place] for video in (source, recon, changes))
        result.findings.append(
            Finding(
                kind="shimmer",
                what=f"A still scene shimmers: its pixels vary over time by {size:.1f} levels",
                size=size,
                source=0.0,
                picture=crop(*images, shows="this frame minus the mean frame"),
            )
        )
    return result


def flat_pattern(source: Frames, recon: Frames, periodic: Sequence[Finding]) -> ClipArtefacts:
    """Measure how unevenly a flat colour is reconstructed, given spatial findings ``periodic``."""
    result = ClipArtefacts(checked=["flat_pattern"])
    uneven = recon - recon.mean(axis=(1, 2), keepdims=True, dtype=np.float64).astype(np.float32)
    size = float(np.sqrt(np.square(uneven).mean(axis=(0, 1, 2), dtype=np.float64).max()))
    result.measure("flat_pattern", size, source=0.0)
    repeats = [one for one in periodic if one.period_x or one.period_y]
    if size < LEAST_RMS and not repeats:
        return result
    colour = " ".join(map(str, source[0, 0, 0]))
    mean = np.rint(recon.mean(axis=(0, 1, 2))).astype(int)
    if np.abs(mean - source[0, 0, 0]).max() >= OTHER_COLOUR:
        colour += f" becomes {' '.join(map(str, mean))} and"
    place = window(source.shape[1:], [side // 2 for side in source.shape[1:3]], 64)
    images = (video[-1][place] for video in (source, recon, uneven))
    finding = Finding(
        kind="flat_pattern",
        what=f"The flat colour {colour} gets a pattern of {size:.1f} levels",
        size=size,
        source=0.0,
        picture=crop(*images, shows="frame minus its mean colour"),
    )
    if repeats:
        main = max(repeats, key=lambda one: one.size)
        period = max(main.period_x or 0, main.period_y or 0)
        what = f"{finding.what}, which repeats every {period:g} pixels"
        finding = replace(finding, what=what, period_x=main.period_x, period_y=main.period_y)
    result.findings.append(finding)
    return result


def drift(source: Frames, trips: Sequence[Frames]) -> ClipArtefacts:
    """The change of the mean colour, where each of ``trips`` reconstructs the one before."""
    result = ClipArtefacts(checked=["drift"])
    colours = np.stack([video.mean(axis=(0, 1, 2)) for video in (source, *trips)])
    shifts = colours - colours[0]
    size = float(np.abs(shifts[-1]).max())
    result.measure("drift", size, source=0.0)
    if min(size, np.abs(shifts[-1] - shifts[1]).max()) >= LEAST_DRIFT:
        result.findings.append(
            Finding(
                kind="drift",
                what=f"The colour drifts: after {len(trips)} round trips the video is "
                f"{colour_change(shifts[-1])}",
                size=size,
                source=0.0,
                picture=plot(shifts, x="round trips", y="mean colour minus the source's (levels)"),
            )
        )
    return result
