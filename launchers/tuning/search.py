"""Trying options one after another, each on top of the best so far."""

import sys
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import torch

from launchers.tuning.budget import MINUTES, pays
from launchers.tuning.group import Group
from launchers.tuning.options import Option, options_for
from launchers.tuning.trials import SECONDS, Trials, trials_of
from launchers.tuning.worker import NO_MEMORY
from pvvae.config.overrides import write_override
from pvvae.errors import ConfigError
from pvvae.training.monitoring.throughput import RESERVED
from pvvae.workflows.evaluate.timing.speed import processor_name
from pvvae.workflows.plan.measured import Measurement, Row, options_of, remember, work_of
from pvvae.workflows.plan.table import GIB, columns
from pvvae.workflows.plan.trials.synthetic_data import Training
from pvvae.workflows.plan.trials.trial import Trial, beyond_rounding

TOO_SHORT = "The stage is too short for a search to pay, so no option was tried."
GAIN = 0.02
"""Share of a step that an option must save. Ours: less may be noise."""
SPARING = {"engine.activation_checkpointing": "all"}
"""What a config that does not fit is tried with."""


def measure(
    config: Training,
    group: Group,
    *,
    within: Path,
    minutes: float = MINUTES,
    keep: Sequence[str] = (),
    options: Callable[[Training, Group], Iterable[Option]] = options_for,
    seconds: float = SECONDS,
    must_pay: bool = False,
) -> Measurement:
    """Find the fastest options that give the same numbers, and remember their times for plans.

    Args:
        config: of a stage that trains.
        group: its processes.
        within: a folder that all nodes see.
        minutes: after which only compiling and more workers are still tried.
        keep: paths of keys that are not varied.
        options: what to try.
        seconds: of each trial's timed steps.
        must_pay: whether to stop after the first trial if that shows the stage to be too short.

    Raises:
        ConfigError: if the config itself takes no steps.
    """
    deadline, values = time.monotonic() + 60 * minutes, options_of(config)
    with trials_of(config, group, within=within, seconds=seconds) as trials:
        search = Search(trials, values, keep=keep, steps=config.steps)
        search.begin()
        hours = config.steps * (search.best.seconds or 0.0) / 3600
        is_short = must_pay and not pays(config, hours=hours)
        for option in () if is_short else options(config, group):
            search.vary(option, is_late=lambda: time.monotonic() > deadline)
    made_up = f"On made-up data, so the loader is not measured ({trials.made_up})."
    found = Measurement(
        work=work_of(config),
        device=processor_name(),
        on_gpu=torch.cuda.is_available(),
        nodes=group.nodes,
        processes=group.processes,
        options=values,
        rows=tuple(search.rows),
        best=search.best.sets,
        note=TOO_SHORT if is_short else made_up if trials.made_up else "",
    )
    remember(found)
    return found


class Search:
    """The rows so far, and the best of them."""

    best: Row

    def __init__(
        self, trials: Trials, values: Mapping[str, Any], *, keep: Sequence[str], steps: int
    ) -> None:
        """``values`` are the config's own; a run of ``steps`` must earn back a slower start."""
        self._steps, self._start_up = steps, 0.0
        self._trials, self._values, self._keep = trials, values, set(keep)
        self.rows: list[Row] = []

    def begin(self) -> None:
        """Try the config as it is, or with everything recomputed if it does not fit.

        Raises:
            ConfigError: if that fails.
        """
        sets: dict[str, Any] = {}
        found = self._trials.take(sets)
        if found == NO_MEMORY and self._changes(SPARING) and not self._keep & SPARING.keys():
            self._add(Row(sets=sets, verdict=NO_MEMORY))
            sets = dict(SPARING)
            found = self._trials.take(sets)
        if isinstance(found, str):
            print(self._trials.log.read_text(errors="replace")[-4000:], file=sys.stderr)
            raise ConfigError(f"nothing could be measured, since the config itself {found}")
        self.best = self._add(self._row(sets, found, "the reference"))
        self._start_up = found.start_up

    def vary(self, option: Option, *, is_late: Callable[[], bool]) -> None:
        """Try an option's candidates, and keep the fastest."""
        start = self.best
        if option.of_loader and start.waited <= GAIN * (start.seconds or 0.0):
            return
        for candidate in option.candidates:
            sets = self._changes(start.sets | candidate)
            if self._keep & sets.keys() or any(row.sets == sets for row in self.rows):
                continue
            try:
                self._trials.with_sets(sets)
            except ConfigError:  # such as ZeRO 0 with bf16
                continue
            if is_late() and not option.always:
                self._add(Row(sets=sets, verdict="not tried: the time is up"))
            else:
                self._try(sets, of_loader=option.of_loader)

    def _try(self, sets: dict[str, Any], *, of_loader: bool) -> None:
        found, first = self._trials.take(sets), self._trials.first
        assert first is not None and self.best.seconds is not None
        if isinstance(found, str):
            self._add(Row(sets=sets, verdict=f"dropped: {found}"))
        elif (fault := beyond_rounding(found, first) or _too_full(found)) is not None:
            self._add(Row(sets=sets, verdict=f"dropped: {fault}"))
        else:
            # A slow loader would hide what the others gain.
            own, other = (0.0, 0.0) if of_loader else (found.waited, self.best.waited)
            wins = found.seconds - own < (1 - GAIN) * (self.best.seconds - other)
            verdict = "faster" if wins else "no faster"
            saved = self._steps * (self.best.seconds - other - found.seconds + own)
            if wins and saved < (later := found.start_up - self._start_up):
                wins, verdict = False, f"saves {saved:.0f} s, but starts {later:.0f} s later"
            row = self._add(self._row(sets, found, verdict))
            if wins:
                self.best, self._start_up = row, found.start_up

    def _row(self, sets: dict[str, Any], found: Trial, verdict: str) -> Row:
        waited = found.waited if not self._trials.made_up else 0.0
        seconds = found.seconds - found.waited + waited
        return Row(sets=sets, seconds=seconds, waited=waited, peak=found.peak, verdict=verdict)

    def _changes(self, sets: Mapping[str, Any]) -> dict[str, Any]:
        return {k: v for k, v in sets.items() if k not in self._values or self._values[k] != v}

    def _add(self, row: Row) -> Row:
        print(f"pvvae: {_label(row)}: {row.verdict}", file=sys.stderr, flush=True)
        self.rows.append(row)
        return row


def table(found: Measurement) -> str:
    """All trials, for people."""
    usual = next(row.seconds for row in found.rows if row.seconds is not None)

    def cells(row: Row) -> list[str]:
        if row.seconds is None:
            return [_label(row), "", "", "", ""]
        memory = f"{row.peak / GIB:.1f}" if row.peak else "-"
        share = f"{row.waited / row.seconds:.0%}"
        return [_label(row), f"{row.seconds:.3g}", f"{usual / row.seconds:.2f}", share, memory]

    heads = ["Options", "seconds", "speed", "for data", "GiB"]
    head, *lines = columns(heads, [cells(row) for row in found.rows]).splitlines()
    verdicts = ["CHOSEN" if row.sets == found.best else row.verdict for row in found.rows]
    lines = [f"{line}  {verdict}" for line, verdict in zip(lines, verdicts, strict=True)]
    title = f"Steps on {found.nodes} x {found.processes} {found.device}"
    return "\n".join([title, head, *lines, *filter(None, [found.note])])


def _label(row: Row) -> str:
    words = (write_override(key.removeprefix("engine."), value) for key, value in row.sets.items())
    return " ".join(words) or "as configured"


def _too_full(found: Trial) -> str | None:
    """Validation and fragments need room too."""
    if (
        found.peak
        and found.peak > (1 - RESERVED) * torch.cuda.get_device_properties(0).total_memory
    ):
        return f"needs {found.peak / GIB:.1f} GiB, which leaves too little"
    return None
