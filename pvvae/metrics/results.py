"""What an evaluation found: values with their intervals, and everything that they depend on.

results.json holds ``metrics``, by name a value with its interval and what has to be read beside
it; ``protocol`` with its hash; ``counts``, ``seeds``, ``weights`` by checksum and ``versions``;
facts of its kind, such as curves; and under ``times`` alone what depends on the clock.
"""

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from importlib.metadata import version
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.files import write_json
from pvvae.metrics.weight_catalog import LPIPS_ALEX

SHOWN_CLIPS_FILE = "clips/about.json"
"""The file that records the step of a training's saved clips, and their observed frames."""
FILE = "results.json"
PACKAGES = ("torch", "numpy", "lpips")
"""Packages whose version can change a value."""


@dataclass(frozen=True, kw_only=True)
class Value:
    """A metric's value, with an optional confidence interval and note."""

    value: float | None
    """None where the metric is not defined."""
    interval: tuple[float, float] | None = None
    """The 95% interval over clips (bootstrap for means, else jackknife); None with too few."""
    note: str | None = None
    """A caveat to show beside it, such as a warning about the number of clips."""

    def plain(self) -> dict[str, Any]:
        """This value as an entry of results.json; what is unknown is left out."""
        plain: dict[str, Any] = {"value": self.value}
        if self.interval is not None:
            plain["interval"] = list(self.interval)
        if self.note is not None:
            plain["note"] = self.note
        return plain


@dataclass(frozen=True, kw_only=True)
class Results:
    """The metrics of one evaluation, with the protocol, seeds and weights that produced them."""

    metrics: Mapping[str, Value]
    protocol: Mapping[str, Any]
    """Every setting that affects a value, apart from the model, as plain data nested by metric."""
    counts: Mapping[str, int]
    """The number of clips of each kind."""
    seeds: Mapping[str, int] = field(default_factory=dict)
    weights: Mapping[str, str] = field(default_factory=dict)
    """SHA-256 of the weights of each network that a metric uses, by name."""
    facts: Mapping[str, Any] = field(default_factory=dict)
    """Other data for the report, stored at the top level of results.json."""
    times: Mapping[str, float] = field(default_factory=dict)
    """Measurements that vary from run to run, such as speed and memory."""

    def plain(self) -> dict[str, Any]:
        """These results as the content of results.json."""
        return {
            "metrics": {name: value.plain() for name, value in self.metrics.items()},
            "protocol": dict(self.protocol),
            "protocol_hash": protocol_hash(self.protocol),
            "counts": dict(self.counts),
            "seeds": dict(self.seeds),
            "weights": dict(self.weights),
            "versions": {name: version(name) for name in PACKAGES},
            **formats.stamp(),
            **self.facts,
            "times": dict(self.times),
        }

    def write(self, path: Path) -> None:
        """Write results.json.

        Raises:
            ConfigError: if the disk is full or refuses.
        """
        write_json(path, self.plain())


def protocol_hash(protocol: Mapping[str, Any]) -> str:
    """Sixteen hexadecimal digits, equal for equal protocols in any order of keys."""
    text = json.dumps(protocol, sort_keys=True, separators=(",", ":"))
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def protocol_differences(one: Mapping[str, Any], other: Mapping[str, Any]) -> list[str]:
    """List the settings in which two protocols differ, as lines ``key: a against b``.

    A metric's part of the protocol is a mapping under its name: where one side lacks a mapping, it
    did not measure that, and nothing is compared.
    """
    lines: list[str] = []
    for key in sorted(one.keys() | other.keys()):
        a, b = one.get(key), other.get(key)
        if isinstance(a, Mapping) and isinstance(b, Mapping):
            lines += [f"{key}.{line}" for line in protocol_differences(a, b)]
        elif a != b and not (
            (isinstance(a, Mapping) and b is None) or (isinstance(b, Mapping) and a is None)
        ):
            lines.append(f"{key}: {_shown(a)} against {_shown(b)}")
    return lines


def _shown(value: Any) -> str:
    return (
        "nothing" if value is None else json.dumps(value) if isinstance(value, list) else str(value)
    )


FRAME_PROTOCOL: Mapping[str, Mapping[str, str]] = {
    "psnr": {
        "pixels": "RGB of 8 bits, as [0, 1]",
        "mean": "of decibels over frames, then over clips; 100 dB at most",
    },
    "ssim": {
        "pixels": "RGB of 8 bits, as [0, 1]; mean over channels",
        "window": "Gaussian 11x11, sigma 1.5, inside the frame; K1 0.01, K2 0.03",
        "mean": "over frames, then over clips",
    },
    "lpips": {
        "network": "AlexNet v0.1",
        "weights_sha256": LPIPS_ALEX.sha256,
        "pixels": "RGB of 8 bits, as [-1, 1]; float32 without TF32",
        "mean": "over frames, then over clips",
    },
}
"""The protocols of the per-frame metrics. All evaluations share them, so their hashes agree."""

PREDICTION_PROTOCOL: Mapping[str, str] = {
    "observed": "the first half of the groups, rounded up",
    "pad": "as in training; a Gaussian one drawn by seed and number of the clip",
    "pixels": "RGB of 8 bits, as [0, 1]",
}
"""How withheld frames are measured (Figure 6)."""


FVD_FEATURES = 400
"""The features that an FVD compares. With fewer clips, its value depends mostly on their number."""


def counted_label(name: str, label: str, results: Mapping[str, Any]) -> str:
    """A score's label, with the number of clips if it is an FVD of few, as in "rFVD of 2 clips".

    ``results`` is the content of the results.json that has the score.
    """
    return with_count(label, fvd_clips(results) if is_fvd(name) else None)


def is_fvd(name: str) -> bool:
    """Whether a metric is an FVD, such as ``rfvd``, ``frozen_fvd`` or ``fvd_floor``."""
    return not {"fvd", "rfvd", "tfvd"}.isdisjoint(name.split("_"))


def fvd_clips(results: Mapping[str, Any]) -> int | None:
    """The clips on the smaller side of the FVDs in a results.json, if it has any."""
    facts = results.get("protocol", {}).get("fvd") or {}
    return min(filter(None, map(facts.get, ("num_real", "num_generated"))), default=None)


def with_count(label: str, clips: int | None) -> str:
    """An FVD's label, with the number of its clips if they are few."""
    return f"{label} of {clips} clips" if clips and clips < FVD_FEATURES else label
