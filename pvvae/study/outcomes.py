"""The outcome of one cell with one seed, and its JSON file.

A cell is one value of every factor, and usually one row of a table. Each of its outcomes is written
atomically to ``FOLDER/outcomes/CELL_seedN.json``.
"""

import hashlib
import json
import re
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.errors import ConfigError
from pvvae.run.completeness import missing_file, record_files
from pvvae.run.folder import is_finished
from pvvae.stored.steps import upgraded

SIZE_NAMES = {
    "unique_samples": "unique samples",
    "parameters": "parameters",
    "videos": "source videos",
}
"""What sizes are called in sentences and on axes."""

MARK = ".finished"
"""Marks the folder of a finished command. It is a hidden file, so readers of shards skip it."""


def is_complete(folder: Path, *, command: bool) -> bool:
    """Whether a run is finished and has its files; for a ``command``, ``MARK`` must exist."""
    if command:
        return (folder / MARK).exists() and missing_file(folder) is None
    return is_finished(folder)


def mark_complete(folder: Path) -> None:
    """Note that a command has finished its folder, and the files that belong to it.

    Raises:
        ConfigError: if the command ran again for a lost file, and did not restore it.
    """
    from pvvae.files import write_text

    if lost := missing_file(folder):
        raise ConfigError(
            f"{folder / lost}: is gone, and the command did not make it again; delete {folder}, "
            "and run the study again"
        )
    record_files(folder)
    write_text(folder / MARK, "")


def is_any_complete(folder: Path) -> bool:
    """Whether the stage or command that writes this folder has finished."""
    return is_complete(folder, command=False) or is_complete(folder, command=True)


OUTCOMES = "outcomes"
"""The subfolder of a study that holds its outcome files."""


Arm = Mapping[str, str]
"""Factor name to the label of its value, in the study's order of factors."""
REFERENCE = "(reference)"
"""The only factor in the arm of a trained model that is scored beside a study's rows."""
CLIP_FLOPS = "clip_flops"
"""The cost of encoding and decoding one of the scored clips."""
Point = tuple[float, float]
"""Point of a curve: steps or hours, value; or the ends of an interval."""


@dataclass(frozen=True, kw_only=True)
class RateChoice:
    """What a sweep over learning rates found on its validation clips."""

    rate: float
    """The best learning rate."""
    measure: str
    """``psnr``, ``mean_mse`` or ``flow``."""
    steps: int
    """The number of steps in each of the sweep's runs."""
    rates: tuple[float, ...]
    """All learning rates that were tried, in ascending order."""
    scores: tuple[float | None, ...]
    """The validation score at each rate; None where the run diverged."""

    @classmethod
    def of(cls, plain: Mapping[str, Any]) -> RateChoice:
        """The choice that was stored as ``plain``."""
        scores = tuple(None if score is None else float(score) for score in plain["scores"])
        rates = tuple(float(rate) for rate, _ in zip(plain["rates"], scores, strict=True))
        return cls(
            rate=float(plain["rate"]),
            measure=str(plain["measure"]),
            steps=int(plain["steps"]),
            rates=rates,
            scores=scores,
        )

    @property
    def edge(self) -> str:
        """``lowest`` or ``highest`` if the best rate is at that end of the grid; else empty."""
        return {self.rates[0]: "lowest", self.rates[-1]: "highest"}.get(self.rate, "")


@dataclass(frozen=True, kw_only=True)
class Outcome:
    """The results of one experimental condition (cell) with one seed."""

    arm: Arm
    seed: int
    values: Mapping[str, float] = field(default_factory=dict)
    """The value of each measure; empty if the cell failed."""
    data: Mapping[str, float] = field(default_factory=dict)
    """The amount of training, such as ``unique_samples``, ``epochs`` and ``steps``."""
    costs: Mapping[str, float] = field(default_factory=dict)
    """parameters, flops, seconds, memory (bytes), where known. ``training_seconds`` are those
    without start-up, validation and the stages that do not train."""
    curves: Mapping[str, tuple[Point, ...]] = field(default_factory=dict)
    """Values during training, by measure, where a stage measured them."""
    hours: Mapping[str, tuple[Point, ...]] = field(default_factory=dict)
    """The values of ``curves`` against the measured run's training hours, summed over its
    processes. Older outcomes have none."""
    shared: Mapping[str, Point | None] = field(default_factory=dict)
    """The 95% interval over clips of each measure that comes from a run shared by all seeds.
    Seeds say nothing about such a value."""
    runs: Mapping[str, str] = field(default_factory=dict)
    """Run folder of every stage, in their order."""
    times: Mapping[str, Mapping[str, float]] = field(default_factory=dict)
    """For each stage that a time or a speed is read from: its timings, their spread and the load
    of the machine. Older outcomes have none."""
    flops: Mapping[str, float] = field(default_factory=dict)
    """For each measure logged by a stage with a FLOP budget, the FLOPs of that stage alone."""
    sweeps: Mapping[str, RateChoice] = field(default_factory=dict)
    """By stage, the sweep that chose its learning rate."""
    addresses: Mapping[str, str] = field(default_factory=dict)
    """The config hash, by stage, of each run reused from a pipeline; its folder name lacks it."""
    labels: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """By measure of a metric plugin: the ``label``, ``unit`` and ``better`` that its run stored."""
    clips: Mapping[str, int] = field(default_factory=dict)
    """By measure that is an FVD, the number of clips that it compares."""
    clip_set: str = ""
    """The size, number and checksum of the clips whose reconstructions were scored, if known."""
    scored: tuple[str, ...] = ()
    """The held-out videos that its measures are of, as keys of ``pvvae.run.scored.SENTENCES``."""
    former_defaults: bool = False
    """The value of the study's key of this name."""
    latent: str = ""
    """The latents of its VAE, such as ``t4s16c64``, in a study whose rows differ in the network."""
    machine: str = ""
    """Where it ran, as "2 CPU cores, x86_64" or "8 x NVIDIA H800"."""
    failed: str = ""
    """Why there are no values: a sentence."""
    stale: str = ""
    """Why the outcome no longer matches the study's file, as a sentence. Its values are then shown,
    but never averaged with others."""


def arm_name(arm: Arm) -> str:
    """Values of an arm in words: "full, 50%"."""
    return ", ".join(arm.values())


def is_reference(arm: Arm) -> bool:
    """Whether an arm is that of a model which the study scores, but does not train."""
    return REFERENCE in arm


def file_name(arm: Arm, seed: int) -> str:
    """Name of the file with the outcome of an arm and a seed, unless another arm has it."""
    return f"{plain_name(arm_name(arm))}_seed{seed}.json"


def distinct_name(text: str) -> str:
    """:func:`plain_name` with a digest after it, which tells apart texts of one plain name."""
    digest = hashlib.sha256(text.encode(errors="backslashreplace")).hexdigest()
    return f"{plain_name(text)}-{digest[:8]}"


def outcome_path(folder: Path, arm: Arm, seed: int) -> Path:
    """The file of an outcome. Of arms with one plain name, the first to be stored gets that."""
    plain = folder / OUTCOMES / file_name(arm, seed)
    distinct = plain.with_name(f"{distinct_name(arm_name(arm))}_seed{seed}.json")
    is_taken = plain.is_file() and arm_name(read_outcome(plain).arm) != arm_name(arm)
    return distinct if is_taken or distinct.is_file() else plain


def plain_name(text: str) -> str:
    """Turn ``text`` into a name that is safe for a file or a folder."""
    words = text.lower().replace("+", "plus ").replace("%", "pct ").replace("/", " of ")
    words = words.replace("*", " star")
    return re.sub(r"[^a-z0-9.]+", "-", words).strip("-.") or "cell"


def write_outcome(folder: Path, outcome: Outcome) -> Path:
    """Write one outcome of the study in ``folder``, and return its path."""
    from pvvae.files import write_json

    path = outcome_path(folder, outcome.arm, outcome.seed)
    # Keys are sorted in the file, so the order of factors is kept beside them.
    plain = plain_outcome(outcome) | {"factors": list(outcome.arm)}
    write_json(path, plain | formats.stamp(), shared=True)
    return path


def plain_outcome(outcome: Outcome) -> dict[str, Any]:
    """Convert an outcome to JSON data. Keys that later releases added are omitted if empty."""
    later = (
        "times",
        "hours",
        "flops",
        "sweeps",
        "addresses",
        "labels",
        "latent",
        "clips",
        "clip_set",
        "scored",
    )
    plain = {key: value for key, value in asdict(outcome).items() if value or key not in later}
    return {key: v for key, v in plain.items() if (key, v) != ("former_defaults", True)}


def read_outcomes(folder: Path) -> list[Outcome]:
    """All outcomes of the study in ``folder``, in order of their files' names.

    Raises:
        ConfigError: for a file that is no outcome.
    """
    return [read_outcome(path) for path in sorted((folder / OUTCOMES).glob("[!.]*.json"))]


def read_outcome(path: Path) -> Outcome:
    """Read one outcome from its JSON file.

    Raises:
        ConfigError: if the file does not hold an outcome.
    """
    try:
        plain = upgraded("outcome", formats.check(json.loads(path.read_text()), path))
        arm = {name: str(plain["arm"][name]) for name in plain.pop("factors")}
        curves, hours = (
            {name: tuple((float(x), float(y)) for x, y in points) for name, points in told.items()}
            for told in (plain["curves"], plain["hours"])
        )
        shared = {
            name: None if ends is None else (float(ends[0]), float(ends[1]))
            for name, ends in plain["shared"].items()
        }
        times = {
            stage: {name: float(value) for name, value in clocks.items()}
            for stage, clocks in plain["times"].items()
        }
        read = {"arm": arm, "curves": curves, "hours": hours, "shared": shared, "times": times}
        sweeps = {stage: RateChoice.of(one) for stage, one in plain["sweeps"].items()}
        labels = {
            name: {key: str(words[key]) for key in ("label", "unit", "better")}
            for name, words in plain["labels"].items()
        }
        keys: dict[str, Any] = {**plain, **read, "sweeps": sweeps, "labels": labels}
        keys["scored"] = tuple(map(str, plain["scored"]))
        return Outcome(**keys)
    except formats.NewerFormatError:
        raise
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise ConfigError(
            f"{path}: not an outcome of a study ({error}); remove it, and the same command makes "
            "it again"
        ) from None


def size_name(x: str) -> str:
    """Name of a size in a sentence."""
    return SIZE_NAMES.get(x, x.replace("_", " "))


def size_of(outcome: Outcome, x: str) -> float | None:
    """A run's size ``x``, such as its samples or parameters; None unless it is positive.

    A run counts only the data that it has seen, so it has no more videos than distinct clips.
    """
    size = outcome.data.get(x, outcome.costs.get(x))
    if size is not None and x == "videos":
        size = min(size, outcome.data.get("unique_samples", size))
    return None if size is None or not size > 0 else size


def loss_format(loss: float) -> str:
    """The format of losses of about this size: 22,110, not 2.211e+04."""
    return ",.0f" if abs(loss) >= 1000 else ".4g"
