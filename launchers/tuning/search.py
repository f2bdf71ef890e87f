"""The search for the fastest options: which are tried, in what order, and at what cost.

Only options that leave the method unchanged are tried, each on top of the best so far. Every trial
runs in new processes, so that nothing it leaves behind affects the next measurement.
"""

import json
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
from torch import nn

from arch.layers.attention import Call
from arch.layers.attention.kernels import KERNELS, choose
from launchers.tuning import worker
from launchers.tuning.group import Group
from launchers.tuning.worker import NO_MEMORY
from pvvae import config as codec
from pvvae import distributed
from pvvae.config.overrides import write_override
from pvvae.engine import LEVELS
from pvvae.errors import ConfigError, one_line
from pvvae.evaluate.timing.speed import processor_name
from pvvae.files import names_in, write_text
from pvvae.plan.measured import (
    Measurement,
    Row,
    network_of,
    options_of,
    remember,
    work_of,
)
from pvvae.plan.table import GIB, columns
from pvvae.plan.trials.synthetic_data import Training, on_made_up_data
from pvvae.plan.trials.trial import Trial, beyond_rounding, for_trials
from pvvae.run.run import HANG_SECONDS
from pvvae.training.monitoring.gpus import RESERVED
from pvvae.vae.config import VAETrainingConfig
from stages import decoder_finetune, program

# --- Whether tuning pays

SEARCH_MINUTES = 10.0
"""Time limit of the search. The trials of ``torch.compile`` and of the loader run even after it."""
SAVING = 0.15
"""Share of a stage's time that tuning is expected to save, from plans of the paper's stages."""


def shared_steps(config: Training) -> int:
    """The total training steps of all runs that would share this run's tuning result."""
    return max(config.steps, (config.tuning and config.tuning.steps) or 0)


def pays(config: Training, *, hours: float) -> bool:
    """Whether tuning should save more time than it takes, if this run alone takes ``hours``."""
    return SAVING * hours * shared_steps(config) / config.steps >= SEARCH_MINUTES / 60


def choice_name(config: Training) -> str:
    """The prefix of the folder that stores a run's choice. The GPU's name follows it."""
    return f"{program.resolved(config)['stage']}-{network_of(config)}"


def pending_search(config: object) -> str | None:
    """The name of the tuning result that a run needs; None if it needs none or it is stored."""
    if not isinstance(config, Training) or config.tuning is None:
        return None
    name = choice_name(config)
    return None if any(Path(config.tuning.folder).glob(f"{name}-*/choice.json")) else name


# --- The options to try

HEAD_SIZE = 64
"""A head size that every kernel takes; the trial shows whether it takes the network's."""


@dataclass(frozen=True)
class Option:
    """A speed setting to tune, with candidate overrides of which at most one is kept."""

    candidates: list[dict[str, Any]]
    always: bool = False
    """Whether it is tried even if the time is up."""
    of_loader: bool = False
    """Whether it can only shorten the wait for data."""


def options_for(config: Training, group: Group) -> Iterator[Option]:
    """The options to try, in order. Compiling comes late, since every later trial pays for it."""
    engine, values, on_gpu = config.engine, options_of(config), torch.cuda.is_available()
    with torch.device("meta"):
        network = (
            config.backbone if isinstance(config, VAETrainingConfig) else config.denoiser
        ).build()
    fewer = LEVELS[: LEVELS.index(engine.activation_checkpointing)]
    yield Option([{"engine.activation_checkpointing": level} for level in fewer])
    stages: list[dict[str, Any]] = [{"engine.zero_stage": zero} for zero in (0, 1, 2)]
    if group.size > 1:  # ZeRO 3 sends the most, and gains only by hiding it
        stages.append({"engine.zero_stage": 3, "engine.overlap": True})
    yield Option(stages)
    if group.size > 1:
        yield Option([{"engine.overlap": not engine.overlap}])
    if on_gpu and network.segments:  # on a CPU it takes minutes, and bypasses our kernels
        yield Option([{"engine.compile": not engine.compile}], always=True)
    if any(isinstance(module, nn.Conv3d) for module in network.modules()):
        yield Option([{"engine.memory_format": None if engine.memory_format else "channels_first"}])
    for key, value in values.items():
        if key.endswith("attention_backend") and on_gpu:
            yield Option([{key: name} for name in _other_kernels(value, config)])
    for key, value in values.items():
        if key.endswith("workers"):
            spare = distributed.visible_cores() // group.processes - 1
            more = sorted({min(max(2 * value, 2), spare), min(max(4 * value, 8), spare)})
            yield Option([{key: n} for n in more if n > value], always=True, of_loader=True)


def _other_kernels(backend: Any, config: Training) -> list[str]:
    dtype = torch.bfloat16 if config.engine.precision == "bf16" else torch.float32
    call = Call.on(distributed.device(), dtype, HEAD_SIZE, learns=True)
    used = choose(backend, call)[0]
    return [name for name, one in KERNELS.items() if name != used and one.obstacle(call) is None]


# --- Trials

TRIAL_SECONDS = 8.0
"""How long a trial times its steps. Ours: 30 to 100 steps at the paper's size."""
LEAST_PATIENCE = 30.0
SLOWER = 20
"""A step hangs if it exceeds ``LEAST_PATIENCE`` and this multiple of the first trial's slowest."""
COMPILING = ("compile", "attention_backend")


@dataclass(kw_only=True)
class Trials:
    """Runs trials. The first that succeeds is the reference for the others."""

    config: Training
    """The config of all trials, before their options are applied."""
    freeze_encoder: bool
    group: Group
    folder: Path
    """The folder for the trials' files, which all nodes can see."""
    seconds: float
    made_up: str
    """The reason for using synthetic data; empty if the stage's real data is used."""
    first: Trial | None = None

    def with_sets(self, sets: Mapping[str, Any]) -> Training:
        """The config of a trial.

        Raises:
            ConfigError: if the options cannot be combined.
        """
        plain = codec.apply_values(codec.encode(self.config), sets)
        config: Training = codec.decode(type(self.config), plain)
        return config

    def take(self, sets: Mapping[str, Any]) -> Trial | str:
        """Run a trial with these options. Return its result, or the reason why it failed."""
        folder = Path(tempfile.mkdtemp(dir=self.folder))
        config = self.with_sets({**sets, "run": str(folder / "run")})
        patience = config.watch.hang_seconds or HANG_SECONDS
        compiles = config.engine.compile or any(key.endswith(COMPILING) for key in sets)
        if self.first is not None and not compiles:
            patience = min(patience, max(LEAST_PATIENCE, SLOWER * self.first.slowest))
        request = {
            "config": codec.encode(config),
            "freeze_encoder": self.freeze_encoder,
            "seconds": self.seconds,
            "steps": None if self.first is None else self.first.steps,
            "patience": patience,
        }
        write_text(folder / worker.REQUEST, json.dumps(request))
        status = self.group.run(worker.__name__, [str(folder)], log=self.log)
        names = names_in(folder)  # other nodes have written them
        if worker.RESULT in names:
            found = Trial(**json.loads((folder / worker.RESULT).read_text()))
            self.first = self.first or found
            return found
        if worker.HUNG in self.log.read_text(errors="replace"):
            return f"hangs: a step took more than {patience:.0f} s"
        if worker.FAILURE in names and status == 1:
            return (folder / worker.FAILURE).read_text()
        return f"crashes with {f'signal {-status}' if status < 0 else f'status {status}'}"

    @property
    def log(self) -> Path:
        """The path of the last trial's log."""
        return self.folder / "trial.log"


@contextmanager
def trials_of(
    config: Training, group: Group, *, within: Path | None = None, seconds: float = TRIAL_SECONDS
) -> Iterator[Trials]:
    """Prepare trials on the stage's own data, or on made-up data if that is not there.

    Args:
        config: the config of a stage that trains.
        group: the process group that runs the trials.
        within: a folder that all nodes see, for files that are removed afterwards.
        seconds: how long each trial times its steps.

    Raises:
        ConfigError: for a config that these processes cannot run.
    """
    config.check_processes(group.size)
    with tempfile.TemporaryDirectory(prefix=".pvvae-trials-", dir=within) as name:
        folder, made_up = Path(name).absolute(), ""
        prepared = for_trials(config, folder)
        try:
            prepared.check(group.size)
        except ConfigError as error:
            made_up = one_line(error).partition(";")[0]
            prepared = on_made_up_data(prepared, folder, processes=group.size)
        yield Trials(
            config=prepared,
            freeze_encoder=isinstance(config, decoder_finetune.Config),
            group=group,
            folder=folder,
            seconds=seconds,
            made_up=made_up,
        )


# --- The search

TOO_SHORT = "The stage is too short for a search to pay, so no option was tried."
GAIN = 0.02
"""Share of a step that an option must save. Ours: less may be noise."""
SPARING = {"engine.activation_checkpointing": "all"}
"""The options to fall back on if the config itself runs out of memory."""


def measure(
    config: Training,
    group: Group,
    *,
    within: Path,
    minutes: float = SEARCH_MINUTES,
    keep: Sequence[str] = (),
    options: Callable[[Training, Group], Iterable[Option]] = options_for,
    seconds: float = TRIAL_SECONDS,
    must_pay: bool = False,
) -> Measurement:
    """Find the fastest options that give the same numbers, and remember their times for plans.

    Args:
        config: the config of a stage that trains.
        group: the process group that runs the trials.
        within: a folder that all nodes see.
        minutes: the time after which only compiling and more workers are still tried.
        keep: paths of keys that are not varied.
        options: what to try.
        seconds: how long each trial times its steps.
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
    """A greedy search for the fastest options, which records every trial and the best so far."""

    best: Row

    def __init__(
        self, trials: Trials, values: Mapping[str, Any], *, keep: Sequence[str], steps: int
    ) -> None:
        """Start from the config's ``values``. A slower start-up must pay off within ``steps``."""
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
    """Format all trials as a text table of speed, data wait and memory."""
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
    """Why a trial leaves too little memory for validation and fragmentation, if it does."""
    if (
        found.peak
        and found.peak > (1 - RESERVED) * torch.cuda.get_device_properties(0).total_memory
    ):
        return f"needs {found.peak / GIB:.1f} GiB, which leaves too little"
    return None
