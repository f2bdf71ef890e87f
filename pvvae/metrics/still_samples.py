"""Whether a generator's samples hardly move, and which network loses the motion.

The finding is read from an evaluation's ``results.json``, so it covers earlier releases' runs too,
as far as they measured any motion.
"""

import math
from collections.abc import Mapping
from typing import Any

LEAST_SHARE = 1 / 3
"""The share of the real clips' motion below which samples hardly move. Ours: samples that looked
frozen had a fifth at most, and real clips keep at least half after a PCA of patches."""
LOSES = math.sqrt(LEAST_SHARE)
"""A network that keeps less than this share is named as a cause, so at least one of two is."""
STILL = 0.05
"""Real footage counts as still below this motion, in percent of the frame's side per frame. Ours:
still frames with strong noise have a ``movement`` of 0.02, and DROID's robot arms one of 0.15."""

MEASURES = {"ball_speed": "speed", "speed": "speed", "movement": "movement"}
"""The metrics of motion, in the order in which they are tried, with the word for each."""
FOR_VAE = "train the VAE for more steps, at a higher resolution, or with less compression (latent=)"
FOR_DENOISER = (
    "train the denoiser for more steps, on overlapping clips (clip_step=), or with more weight on "
    "motion (loss.weight_motion=)"
)


def stillness(results: Mapping[str, Any]) -> str:
    """Say in a few sentences that samples hardly move, with the likely cause and remedy.

    ``results`` is the content of an evaluation's results.json. The text is empty if the samples
    move, if the real clips hardly do, or if the motion was not measured.
    """
    metrics = results.get("metrics", {})
    # Optical flow misses most of a ball's motion, so only its tracked speed counts.
    names = ["ball_speed"] if "real_ball_speed" in metrics else list(MEASURES)
    for name in names:
        made, real, rebuilt = (
            metrics.get(prefix + name, {}) for prefix in ("", "real_", "reconstruction_")
        )
        if _is_far_below(made, real) and real["value"] > _still(name, results):
            share, kept = made["value"] / real["value"], rebuilt.get("value")
            return (
                f"The samples hardly move: they have {share:.0%} of the real clips' "
                f"{MEASURES[name]}. {_cause(share, None if kept is None else kept / real['value'])}"
            )
    return ""


def _is_far_below(made: Mapping[str, Any], real: Mapping[str, Any]) -> bool:
    """Whether samples have too little motion, by more than the choice of a few clips explains."""
    if made.get("value") is None or real.get("value") is None:
        return False
    highest = made.get("interval", [made["value"]])[-1]
    lowest = real.get("interval", [real["value"]])[0]
    return bool(made["value"] < LEAST_SHARE * real["value"] and highest < lowest)


def _still(name: str, results: Mapping[str, Any]) -> float:
    """``STILL`` in the unit of a metric. Speeds are in pixels per frame."""
    if name == "movement":
        return STILL
    _, *sides = results.get("protocol", {}).get("size", "").split("x")
    return STILL / 100 * min(map(int, sides), default=0)


def _cause(share: float, kept: float | None) -> str:
    """Name the cause and its remedy, from the shares of the samples and the reconstructions."""
    if kept is None:
        return (
            f"The likely remedy is to {FOR_DENOISER}. An evaluation with controls=true shows "
            "whether the VAE loses the motion instead."
        )
    if kept >= LOSES:
        return (
            f"The VAE's reconstructions have {kept:.0%}, so the denoiser loses the motion. The "
            f"likely remedy is to {FOR_DENOISER}."
        )
    # What a denoiser keeps of nearly frozen reconstructions says nothing about it.
    if share >= LOSES * kept or kept < LEAST_SHARE**2:
        return (
            f"Even the VAE's reconstructions have only {kept:.0%}, so the VAE loses the motion. "
            f"The likely remedy is to {FOR_VAE}."
        )
    return (
        f"The VAE's reconstructions have only {kept:.0%}, so both the VAE and the denoiser lose "
        f"motion. First {FOR_VAE}. Then {FOR_DENOISER}."
    )
