"""Running metric plugins: measuring each clip, and summarising all clips with an interval."""

import inspect
import math
import traceback
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

import torch
from torch import Tensor

from pvvae import config as codec
from pvvae import distributed
from pvvae.arch_edits import name_in_arch
from pvvae.errors import ConfigError, shown
from pvvae.files import write_json
from pvvae.metrics.intervals import jackknife_interval, mean_interval
from pvvae.metrics.plugins.interface import MetricConfig, Metrics, ScoredClip, check_metrics
from pvvae.metrics.results import Results, Value
from pvvae.metrics.score_catalog import ENDS, LABELS, PLUGIN_PREFIX, SCORES, VALIDATION_FILE
from pvvae.run.code import edits_among, imported_files
from pvvae.run.fingerprints import digest_of
from pvvae.run.progress import say

REAL = "real_"
"""The prefix of the real clips' scores."""
VALIDATION = "held_out"
Rows = Sequence[Mapping[str, Tensor]]


class PluginScorer:
    """The metrics of one config key. A score is named ``metric_KEY``, after a control's prefix."""

    def __init__(
        self,
        metrics: Metrics | None,
        *,
        frames: int,
        seed: int,
        source: str = VALIDATION,
        where: str = "metrics",
        paired: bool = True,
    ) -> None:
        """Build the metrics; a ConfigError says which one cannot be used.

        Args:
            metrics: the value of the config key ``where``.
            frames: the number of frames that they will get.
            seed: the seed of the intervals.
            source: the output that an evaluation declares, or ``VALIDATION``.
            where: the key with which messages begin.
            paired: whether each scored clip was made from the real clip of the same number.
        """
        check_metrics(metrics, where=where, frames=frames)
        self._seed, self._source, self._where, self._paired = seed, source, where, paired
        self._metrics = {key: one for key, one in sorted((metrics or {}).items()) if one}
        self._measures: dict[str, Callable[[ScoredClip], Tensor | float]] = {}
        self._widths: dict[str, int] = {}
        for key, metric in self._metrics.items():
            with self._running(key):
                self._measures[key] = metric.build(distributed.device())
                if not callable(self._measures[key]):
                    raise ConfigError("build gave no function; return one that measures a clip")

    def row(
        self,
        video: Tensor,
        *,
        prefix: str = "",
        target: Tensor | None = None,
        latents: Tensor | None = None,
    ) -> dict[str, Tensor]:
        """Each metric's numbers (1, d) for one clip (1, 3, T, H, W), by the name of its score.

        ``prefix`` names a control, which gets only the metrics that mean something for it.
        """
        given = {"video": video, "target": target, "latents": latents}
        row = {}
        for key, metric in self._metrics.items():
            is_needless = prefix == REAL and metric.needs and "real" not in metric.needs
            if is_needless or (prefix and latents is None and "latents" in metric.needs):
                continue
            # These are copies, so a metric that works in place cannot change another score.
            inputs = {
                name: one.to(distributed.device(), torch.float32, copy=True)
                for name, one in given.items()
                if one is not None and name in ("video", *metric.needs)
            }
            with self._running(key):
                numbers = self._numbers(key, inputs)
                if not (prefix or self._source == VALIDATION or numbers.isfinite().all()):
                    raise ConfigError(
                        "is NaN or infinite for a clip; return a finite value for every clip, "
                        "also for a flat or still one"
                    )
            row[prefix + PLUGIN_PREFIX + key] = numbers
        return row

    def _numbers(self, key: str, inputs: Mapping[str, Tensor]) -> Tensor:
        # A diverged network must be able to roll back, even if a metric would raise on NaN.
        if not all(one.isfinite().all() for one in inputs.values()):
            return torch.full((1, 1), math.nan)
        numbers = _as_numbers(self._measures[key](ScoredClip(**inputs)))
        shape, width = tuple(numbers.shape), numbers.numel()
        if width != 1 and _is_mean(self._metrics[key]):
            raise ConfigError(f"gave shape {shape} for a clip; return one number, such as the mean")
        if not width or numbers.squeeze().ndim > 1:
            raise ConfigError(f"gave shape {shape} for a clip; return one row of features, (1, d)")
        if (first := self._widths.setdefault(key, width)) != width:
            raise ConfigError(f"gave {first} features, then {width}; return as many for every clip")
        return numbers.reshape(1, width)

    def values(self, rows: Rows) -> dict[str, Value]:
        """The scores of the network and of its controls. ``rows`` may hold other values too."""
        found = {}
        for name in sorted({name for row in rows for name in row}):
            prefix, _, key = name.partition(PLUGIN_PREFIX)
            if key not in self._metrics or (prefix == REAL and self._metrics[key].needs):
                continue
            metric = self._metrics[key]
            sides = [name, REAL + PLUGIN_PREFIX + key] if "real" in metric.needs else [name]
            sets = [[row[side] for row in rows if side in row] for side in sides]
            paired = self._paired or prefix == "reconstruction_"
            with self._running(key):
                found[name] = self._value(metric, sets, paired=paired)
            if found[name].value is None:
                line = f"{self._where}.{key}: {name} has no value, since {found[name].note}"
                if not (prefix or self._source == VALIDATION):
                    raise ConfigError(f"{line}; let the metric return finite numbers")
                say(f"{line}; the run goes on without it")
        return found

    def _value(self, metric: MetricConfig, sets: Sequence[list[Tensor]], *, paired: bool) -> Value:
        def score(rows: Tensor, real: Tensor | None = None) -> float:
            number = _as_numbers(metric.summarize(rows, real))
            if number.numel() != 1:
                raise ConfigError(f"summarize gave shape {tuple(number.shape)}; return one number")
            return float(number)

        if bad := sum(not row.isfinite().all() for rows in sets for row in rows):
            return Value(value=None, note=f"it is NaN or infinite for {bad} of the clips")
        if not math.isfinite(value := score(*map(torch.cat, sets))):
            return Value(value=None, note=f"summarize gave {value}")
        if _is_mean(metric):
            ends = mean_interval(torch.cat(sets[0])[:, 0], seed=self._seed)
        else:
            sides = map(torch.cat, sets)
            ends = jackknife_interval(value, score, *sides, paired=paired, seed=self._seed)
        return Value(value=value, interval=ends)

    def added_to(self, results: Results, *, rows: Rows) -> Results:
        """An evaluation's results with the scores of ``rows``, their protocol and their labels."""
        if not self._metrics:
            return results
        return replace(
            results,
            metrics={**results.metrics, **self.values(rows)},
            protocol={**results.protocol, **self._protocol()},
            facts={**results.facts, LABELS: self._labels()},
        )

    def logged(self, rows: Rows, *, run: Path) -> dict[str, float]:
        """The values for a validation's line. Their labels are written into the folder ``run``."""
        if self._metrics and distributed.is_main():
            stored = {LABELS: self._labels(), "protocol": self._protocol()}
            write_json(run / VALIDATION_FILE, stored)
        line = {}
        for name, one in self.values(rows).items():
            line[name] = math.nan if one.value is None else one.value
            if one.interval and name.startswith(PLUGIN_PREFIX):
                line |= {end + name: at for end, at in zip(ENDS, one.interval, strict=True)}
        return line

    def _protocol(self) -> dict[str, Any]:
        kinds: dict[str, type] = {key: type(one) for key, one in self._metrics.items()}
        return {
            PLUGIN_PREFIX + key: codec.encode(one) | _code_of(kinds[key])
            for key, one in self._metrics.items()
        }

    def _labels(self) -> dict[str, Any]:
        used = [one.label for one in self._metrics.values()] + [s.label for s in SCORES.values()]
        return {
            PLUGIN_PREFIX + key: {
                "label": one.label if used.count(one.label) == 1 else f"{one.label} ({key})",
                "unit": one.unit,
                "better": one.better,
                "source": self._source,
            }
            for key, one in self._metrics.items()
        }

    @contextmanager
    def _running(self, key: str) -> Iterator[None]:
        """Run a plugin's code without gradients, and turn its errors into one line.

        The seed is fixed, so that a random projection is the same in every process and run.
        """
        try:
            with torch.no_grad(), torch.random.fork_rng(devices=[]):
                torch.default_generator.manual_seed(0)
                yield
        except ConfigError as error:
            raise ConfigError(f"{self._where}.{key}: {error}") from error
        except Exception as error:
            kind = type(self._metrics[key])
            calls = [
                f"{frame.f_code.co_filename}:{line}"
                for frame, line in traceback.walk_tb(error.__traceback__)
                if frame.f_globals.get("__name__") == kind.__module__
            ]
            place = calls[-1] if calls else inspect.getfile(kind)
            text = shown(f"{type(error).__name__}: {error}", 500)
            raise ConfigError(f"{self._where}.{key}: {text} ({place})") from error


@cache
def _code_of(metric: type) -> dict[str, str]:
    """The digest of a user's code, since scores from before and after an edit do not compare."""
    if metric.__module__.startswith("pvvae.metrics."):
        return {}
    files = imported_files([Path(inspect.getfile(metric))])
    own = (file for file in files if not name_in_arch(file))
    return {"file_digest": digest_of(sorted(edits_among(own).values()))[:16]}


def _is_mean(metric: MetricConfig) -> bool:
    return type(metric).summarize is MetricConfig.summarize and "real" not in metric.needs


def _as_numbers(returned: object) -> Tensor:
    try:
        return torch.as_tensor(returned, dtype=torch.float64).detach().to("cpu", copy=True)
    except TypeError, ValueError:
        raise ConfigError(f"gave {shown(returned)}; return a number or a tensor") from None
