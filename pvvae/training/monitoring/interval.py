"""The steps between two log lines: their means, spikes and timings, and the progress line."""

import json
import time
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from statistics import fmean, median, pstdev
from typing import Any, cast

import torch
from torch import Tensor

from arch.interface import Network
from pvvae import distributed
from pvvae.config.reading import expected_form, read_object
from pvvae.errors import ConfigError
from pvvae.files import append_text, is_file, write_json
from pvvae.run.checkpoints import Write
from pvvae.run.progress import say
from pvvae.training.monitoring.throughput import SOURCE_PREFIX, Wait, Work, pace

# --- The time of each rank

RANKS_FILE = "ranks.jsonl"
"""The file in the run folder that gets the timings of all ranks at every log line."""


@dataclass(frozen=True)
class RankTime:
    """One process's timings over an interval, in seconds per step."""

    step: float
    """The time of a whole step; nearly equal on all processes, since they wait for each other."""
    data: float
    """The time spent waiting for data."""
    forward: float
    """The time in forward passes, which never wait for other processes, except under ZeRO 3."""


def slowest(times: Sequence[RankTime]) -> tuple[int, float]:
    """The rank that spends longest on data and forward passes, and its ratio to the median."""
    own = [time.data + time.forward for time in times]
    most = max(range(len(own)), key=lambda rank: own[rank])
    usual = median(own)
    return most, own[most] / usual if usual else 1.0


def note_ranks(folder: Path, step: int, mine: RankTime) -> dict[str, float]:
    """Write the times of all processes to the run folder; a collective call.

    Returns:
        ``slowest_rank`` and ``slowest_ratio``, from :func:`slowest`; empty for a single process.
    """
    if distributed.world_size() == 1:
        return {}
    times = cast(Sequence[RankTime], distributed.gather_objects(mine))
    rank, ratio = slowest(times)
    if distributed.is_main():
        columns = {
            f"{name}_seconds": [asdict(time)[name] for time in times] for name in asdict(mine)
        }
        append_text(folder / RANKS_FILE, json.dumps({"step": step, **columns}) + "\n")
    return {"slowest_rank": rank, "slowest_ratio": ratio}


# --- Spikes

SPIKES_FILE = "spikes.json"
"""The checkpoint file with each series' recent values, so a resumed run finds the same spikes."""
LEAST_DEVIATION = 1e-10
"""OLMo-core's standard deviation below which a series counts as constant, to ignore rounding."""


class Spikes:
    """Detects spikes: values that exceed their recent mean by many standard deviations.

    As in OLMo-core's StabilityMonitorCallback, nothing spikes before the window is full. A spike
    then joins the window, so a new level spikes only for a while. Skipped steps are left out. Every
    process that is given the same values gives the same answers.
    """

    def __init__(self, *, window: int, sigma: float) -> None:
        """Flag values ``sigma`` standard deviations above the mean of the last ``window`` ones."""
        self._window, self._sigma = window, sigma
        self._series: dict[str, deque[float]] = {}

    def look(self, values: Mapping[str, float]) -> list[str]:
        """Add a step's values to their series, and return the sorted names of those that spike."""
        found = [name for name, value in sorted(values.items()) if self._leaps(name, value)]
        for name, value in values.items():
            self._past(name).append(value)
        return found

    def snapshot(self) -> Write:
        """Copy the series, and return a function that writes the copy on the main process."""
        series = {name: list(past) for name, past in self._series.items()}

        def write(folder: Path) -> list[Path]:
            if not distributed.is_main():
                return []
            write_json(folder / SPIKES_FILE, series)
            return [folder / SPIKES_FILE]

        return write

    def load(self, folder: Path) -> None:
        """Restore the series from a checkpoint. They start empty if it has none."""
        path = folder / SPIKES_FILE
        series = read_object(path) if is_file(path) else {}
        with expected_form(path):
            self._series = {
                name: deque(map(float, past), self._window) for name, past in series.items()
            }

    def _leaps(self, name: str, value: float) -> bool:
        past = self._past(name)
        if len(past) < self._window:
            return False
        mean = fmean(past)
        deviation = pstdev(past, mean)
        return deviation > LEAST_DEVIATION and value > mean + self._sigma * deviation

    def _past(self, name: str) -> deque[float]:
        return self._series.setdefault(name, deque(maxlen=self._window))


# --- The progress line

_LOSSES_PER_LINE = 6  # losses that fit in a line
LABELS = {
    "flow": "flow loss",
    "mse": "MSE",
    "diff": "temporal MSE",
    "lpips": "LPIPS",
    "loss_log": "log error",  # the recipes' label for the plugin log_error
    "kl": "KL",
    "code_usage": "share of codes used",
    "gan": "GAN loss",
    "discriminator": "discriminator loss",
}
"""How progress lines name the keys of metrics.jsonl, most important first."""
SLOW_RANK_RATIO = 1.1
"""The ``slowest_ratio`` above which the line names the slowest rank. Ours: less is noise."""


def summary(done: int, steps: int, values: Mapping[str, Any], times: Mapping[str, float]) -> str:
    """The progress line: the step, the main losses, any skips and spikes, speed and memory."""
    losses = [f"{name} {value}" for name, value in main_losses(values, _LOSSES_PER_LINE).items()]
    parts = [f"step {done:,} of {steps:,}", *losses]
    if values.get("skipped"):
        parts.append(f"{values['skipped']} skipped")
    if values.get("replaced"):
        parts.append(f"{values['replaced']} unusable clips replaced")
    if values.get("spikes"):
        spiked = ", ".join(map(_label, values["spiked"].split()))
        parts.append(f"{values['spikes']} spike{'s' * (values['spikes'] > 1)} ({spiked})")
    units = {
        "seconds_per_step": "{:.3g} s/step",
        "clips_per_second": "{:.3g} clips/s",
        "peak_share": "{:.1%} of peak",
        "data_wait_share": "{:.0%} waiting for data",
        "memory_gib": "{:.3g} GiB",
    }
    parts += [unit.format(times[name]) for name, unit in units.items() if name in times]
    if times.get("slowest_ratio", 0.0) > SLOW_RANK_RATIO:
        parts.append(
            f"rank {times['slowest_rank']} takes {times['slowest_ratio']:.2g} times the median"
        )
    return ", ".join(parts)


def main_losses(values: Mapping[str, Any], count: int) -> dict[str, str]:
    """The ``count`` most important losses by their labels, rounded to three digits."""
    ordered = {name: values[name] for name in LABELS if name in values} | dict(values)
    losses = [(k, v) for k, v in ordered.items() if isinstance(v, float) and k != "lr"]
    return {_label(name): f"{value:.3g}" for name, value in losses[:count]}


def _label(name: str) -> str:
    if name in LABELS:
        return LABELS[name]
    if name.startswith("loss_"):  # a plugin's
        return f"{name.removeprefix('loss_')} loss"
    return name.replace("_", " ")


# --- Means over an interval

UNLOGGED = "unlogged_steps.json"
"""The checkpoint file that holds the values of the steps since the last log line."""
COUNTS = ("clips", "pixels")
"""The values of a step that are summed for the throughput, instead of averaged like losses."""


@dataclass(frozen=True)
class _Unlogged:
    """The steps of an interval that came before a stop, summed over processes."""

    values: list[dict[str, float]] = field(default_factory=list)
    norms: list[dict[str, float]] = field(default_factory=list)
    count: int = 0
    """The number of steps, including skipped ones."""
    replaced: int = 0


class LogInterval:
    """Collects the steps since the last log line, and computes their means, spikes and speed."""

    def __init__(
        self,
        wait: Wait,
        work: Work,
        *,
        spikes: Spikes | None = None,
        peak: float | None = None,
    ) -> None:
        """Start an empty interval.

        Args:
            wait: the trainer's timer of waiting for data.
            work: the trainer's FLOP counter.
            spikes: the spike detector; None turns detection off.
            peak: FLOP/s that one process could do, if known.
        """
        self._wait, self._work, self._spikes, self._peak = wait, work, spikes, peak
        self._taken: list[tuple[dict[str, Tensor], dict[str, float]]] = []
        self._count = 0
        self._earlier = _Unlogged()
        self.times: dict[str, float] = {}
        self.own = RankTime(0.0, 0.0, 0.0)
        """This process's timings in the last closed interval."""
        self.begin()

    def begin(self) -> None:
        """Restart the timers if the interval has no steps yet, so that earlier work is excluded."""
        if self._count == 0:
            self._began = time.perf_counter()
            self._wait.take()
            self._work.take()
            self._work.forward.take()

    def skip(self) -> None:
        """Count a step that was not taken; it has no values."""
        self._count += 1

    def add(self, values: Mapping[str, Tensor], norms: Mapping[str, float]) -> None:
        """Record a step: this process's share of each value, and the global gradient norms."""
        self._count += 1
        self._taken.append(({name: v.detach() for name, v in values.items()}, dict(norms)))

    def snapshot(self, *, replaced: int = 0) -> Write:
        """Copy the steps so far, so that a resumed run logs the same line; a collective call.

        ``replaced`` is the number of unusable clips that were replaced in them.
        """
        unlogged = self._unlogged(replaced)

        def write(folder: Path) -> list[Path]:
            if not unlogged.count or not distributed.is_main():
                return []
            write_json(folder / UNLOGGED, asdict(unlogged))
            return [folder / UNLOGGED]

        return write

    def load(self, folder: Path) -> None:
        """Replace the steps so far by those that a checkpoint holds, if any."""
        path = folder / UNLOGGED
        with expected_form(path):
            self._earlier = _Unlogged(**read_object(path)) if is_file(path) else _Unlogged()
        self._taken, self._count = [], 0

    def _unlogged(self, replaced: int) -> _Unlogged:
        return _Unlogged(
            values=self._earlier.values + self._summed(),
            norms=self._earlier.norms + [norms for _, norms in self._taken],
            count=self._earlier.count + self._count,
            replaced=self._earlier.replaced + replaced,
        )

    def close(self, *, replaced: int = 0) -> dict[str, float | str]:
        """End the interval, and return its means over steps and processes; a collective call.

        ``skipped`` counts the steps that were not taken, ``spikes`` those in which something
        spiked; ``spiked`` says what. ``replaced`` is as in :meth:`snapshot`.
        """
        unlogged = self._unlogged(replaced)
        steps = unlogged.values
        means: dict[str, float | str] = {}
        for name in sorted({name for step in steps for name in step}):
            parts = [step[name] for step in steps if name in step]
            is_count = name.startswith(SOURCE_PREFIX)
            means[name] = round(sum(parts)) if is_count else sum(parts) / len(parts)
        means["skipped"] = unlogged.count - len(steps)
        means |= self._spiked(steps, unlogged.norms)
        if unlogged.replaced:
            means["replaced"] = unlogged.replaced
        timed = steps[len(self._earlier.values) :]
        sums = {name: sum(step.get(name, 0.0) for step in timed) for name in COUNTS}
        for name in COUNTS:
            means.pop(name, None)
        seconds, waited = time.perf_counter() - self._began, self._wait.take()
        mine = (seconds, waited, self._work.forward.take())
        self.own = RankTime(*(part / self._count for part in mine))
        self.times = pace(
            seconds=seconds,
            waited=waited,
            steps=self._count,
            clips=sums["clips"],
            pixels=sums["pixels"],
            flops=self._flops(),
            peak=None if self._peak is None else self._peak * distributed.world_size(),
        )
        self.times["processes"] = distributed.world_size()  # a run may go on with others
        self._taken, self._count, self._earlier = [], 0, _Unlogged()
        self.begin()
        return means

    def _summed(self) -> list[dict[str, float]]:
        """Each step's values, summed over processes in one all-reduce."""
        # Every process has the same names: which losses are on depends on the step alone.
        parts = [values[name].double() for values, _ in self._taken for name in sorted(values)]
        if not parts:
            return []
        whole = iter(distributed.sum_(torch.stack(parts)).tolist())
        return [{name: next(whole) for name in sorted(values)} for values, _ in self._taken]

    def _flops(self) -> float:
        """FLOPs summed over processes; 0 if no peak is known."""
        done = torch.tensor(self._work.take(), dtype=torch.float64, device=distributed.device())
        return float(distributed.sum_(done))

    def _spiked(
        self, steps: Sequence[Mapping[str, float]], all_norms: Sequence[dict[str, float]]
    ) -> dict[str, float | str]:
        if self._spikes is None:
            return {}
        found = []
        for step, norms in zip(steps, all_norms, strict=True):
            losses = {
                name: value
                for name, value in step.items()
                if name not in COUNTS and not name.startswith(SOURCE_PREFIX)
            }
            found.append(self._spikes.look(losses | norms))
        names = sorted({name for names in found for name in names})
        spikes: dict[str, float | str] = {"spikes": sum(map(bool, found))}
        return spikes | {"spiked": " ".join(names)} if names else spikes


def say_attention(network: Network, *, dtype: torch.dtype, key: str = "backbone") -> None:
    """Print which attention kernel training uses on a GPU, if the network offers a choice.

    Raises:
        ConfigError: if the requested kernel cannot run on this device.
    """
    try:
        line = network.attention_used(distributed.device(), dtype)
    except ValueError as error:
        raise ConfigError(f"{key}.{error}") from None
    if line is not None and distributed.device().type != "cpu":
        say(line)
