"""Whether a VAE run was worth it: its held-out PSNR against the PCA baseline and its own start."""

from collections.abc import Mapping, Sequence
from typing import Any

LEAST_MOTION = 0.15
"""Motion explained below which a VAE hardly predicts motion. Ours: one that halved its prediction
error by blurring had 0.11."""


def verdict(lines: Sequence[Mapping[str, Any]]) -> str:
    """One sentence from the lines of metrics.jsonl; empty before a validation after step 0."""
    scored = [x for x in lines if x["kind"] == "held_out" and isinstance(x.get("psnr"), float)]
    if not scored or scored[-1]["step"] == 0:
        return ""
    first, last = scored[0], scored[-1]
    references = {
        "the PCA baseline": last.get("pca_psnr"),
        "its own start": first["psnr"] if first["step"] == 0 else None,
    }
    gains = [
        f"{_relation(last['psnr'] - psnr)} {name}"
        for name, psnr in references.items()
        if isinstance(psnr, float)
    ]
    rest = last.get("psnr_nontrivial")
    without = f"; it is {rest:.2f} dB without flat or exact frames" if rest else ""
    return (
        f"held-out PSNR is {last['psnr']:.2f} dB, {' and '.join(gains)}{without}" if gains else ""
    )


def _relation(gain: float) -> str:
    if round(gain, 2) == 0:
        return "equal to"
    if -0.05 < gain < 0:
        return "nearly equal to"
    return f"{abs(gain):.2f} dB {'BELOW' if gain < 0 else 'above'}"
