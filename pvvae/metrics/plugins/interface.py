"""What a metric implements, what it receives, and where it can apply."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import ClassVar

import torch
from torch import Tensor

from arch import ranges
from arch.registry import family_in
from pvvae.errors import ConfigError
from pvvae.metrics.score_catalog import HELD_OUT, SCORES, Better


class ScoredClip:
    """One clip to measure. Its ``video`` is (1, 3, T, H, W) in [-1, 1], rounded to 8 bits."""

    def __init__(
        self, video: Tensor, *, target: Tensor | None = None, latents: Tensor | None = None
    ) -> None:
        self.video, self._target, self._latents = video, target, latents

    @property
    def target(self) -> Tensor:
        """The true clip that ``video`` should equal."""
        if self._target is None:
            raise ConfigError("reads clip.target; add 'target' to its needs")
        return self._target

    @property
    def latents(self) -> Tensor:
        """The latents (1, c, t, h, w) that ``video`` was decoded from, at the VAE's own scale."""
        if self._latents is None:
            raise ConfigError("reads clip.latents; add 'latents' to its needs")
        return self._latents


@family_in("pvvae.metrics.plugins")
@dataclass(frozen=True, kw_only=True)
class MetricConfig:
    """The family of ``metrics``, ``held_out.metrics`` and ``early.metrics``."""

    name: ClassVar[str]
    manual: ClassVar[str] = "docs/evaluation.md"
    only_measures: ClassVar[bool] = True
    """Tells a run that no network depends on this class, so that editing it outdates no latents."""
    label: ClassVar[str] = ""
    unit: ClassVar[str] = ""
    better: ClassVar[Better | None] = None
    needs: ClassVar[tuple[str, ...]] = ()
    """Any of ``target`` and ``latents`` for :meth:`measure`, and ``real`` for :meth:`summarize`."""
    min_frames: ClassVar[int] = 1

    def __post_init__(self) -> None:
        ranges.check(self)

    def measure(self, clip: ScoredClip) -> Tensor | float:
        """The clip's value, or its features (1, d) for :meth:`summarize`."""
        raise NotImplementedError

    def build(self, device: torch.device) -> Callable[[ScoredClip], Tensor | float]:
        """Load any network, and return the function that takes the place of :meth:`measure`."""
        return self.measure

    def summarize(self, rows: Tensor, real: Tensor | None) -> Tensor | float:
        """The score of all clips' rows (N, d): their mean, or Fréchet distance from ``real``."""
        from pvvae.metrics.fvd import frechet_distance  # few training runs need it

        return rows.mean() if real is None else frechet_distance(real, rows)


Metrics = dict[str, MetricConfig | None]
"""Metrics under keys of the user's choice; null removes one that an extended config has."""


def check_metrics(
    metrics: Metrics | None,
    *,
    where: str,
    frames: int | None = None,
    lacks: Mapping[str, str] | None = None,
) -> None:
    """Raise ConfigError for a metric that is incomplete, or cannot apply to clips of ``frames``.

    ``lacks`` gives the reason and the remedy for each need that the stage cannot meet.
    """
    for key, metric in (metrics or {}).items():
        if metric is not None and (problem := _problem(key, metric, frames, lacks or {})):
            raise ConfigError(f"{where}.{key}: {problem}")


def _problem(key: str, metric: MetricConfig, frames: int | None, lacks: Mapping[str, str]) -> str:
    kind, needs = type(metric), metric.needs
    if not re.fullmatch(r"\w+", key, re.ASCII):
        return "a key has only letters, digits and _; rename it"
    if key in SCORES or key in HELD_OUT:
        return f"a built-in score has this name; choose another key, such as my_{key}"
    if not (metric.label and isinstance(metric.label, str) and isinstance(metric.unit, str)):
        return f"its label and unit must be texts; set label = '...' in {kind.__name__}"
    if metric.better not in ("higher", "lower"):
        return f"has no direction; set better = 'higher' or 'lower' in {kind.__name__}"
    if not isinstance(needs, tuple | list | set) or set(needs) - {"target", "latents", "real"}:
        return f"its needs are {needs!r}; give a tuple with any of 'target', 'latents' and 'real'"
    if kind.measure is MetricConfig.measure and kind.build is MetricConfig.build:
        return f"measures nothing; define measure(self, clip) in {kind.__name__}"
    if frames is not None and frames < metric.min_frames:
        remedy = "use longer clips, or leave it out of this stage"
        return f"needs {metric.min_frames} frames, but would get {frames}; {remedy}"
    return next((f"needs clip.{need}, but {lacks[need]}" for need in needs if need in lacks), "")
