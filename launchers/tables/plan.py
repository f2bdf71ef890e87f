"""What a table needs: the VAEs that it compares, its clips, and its runs."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from arch.ranges import Seed, Several
from arch.registry import lookup, names
from launchers.jobs.command import Command, ConsoleCommand
from launchers.shipped_configs import config_named
from pvvae import config as codec
from pvvae.addresses import is_remote
from pvvae.data.shards.tars import shard_files
from pvvae.errors import ConfigError
from pvvae.report.tables.paper import Kind
from pvvae.run.fingerprints import NAMED, digest_of
from pvvae.run.folder import is_run, run_of

# --- The VAEs to compare

Vae = str | dict[str, Any]
"""A run folder of a VAE stage (or one that ``pvvae export --format pretrained`` wrote), or a peer:
its name, a folder of diffusers, or its config as plain data."""
LISTED = "all its runs are listed nevertheless"
"""The note that a dry run adds for a missing VAE."""


@dataclass(frozen=True, kw_only=True)
class SubjectEntry:
    """The config of one table row: a VAE to compare, and its name."""

    name: str
    """Name in the table; the run folders are named after it too."""
    vae: Vae | None = None
    """The VAE of this row; null takes it from ``config``."""
    config: str | None = None
    """A YAML with ``vae``, such as those of configs/peers."""

    def folder_among(self, subjects: Sequence[SubjectEntry]) -> str:
        """The row's name, made safe for a folder. A digest follows if an earlier row has that."""
        first = next(one for one in subjects if one._plain_name == self._plain_name)
        is_first = first.name == self.name
        return self._plain_name if is_first else f"{self._plain_name}_{digest_of(self.name)[:8]}"

    @property
    def _plain_name(self) -> str:
        return re.sub(r"[^a-z0-9.+*-]+", "_", self.name.lower()).replace("*", "-star").strip("_")


@dataclass(frozen=True, kw_only=True)
class RebuildingSubject(SubjectEntry):
    """A VAE to compare in the reconstruction table (Table 2)."""

    predictor: str | None = None
    """The run folder of the VAE that predicts withheld frames; null uses ``vae`` itself."""


@dataclass(frozen=True, kw_only=True)
class GeneratingSubject(SubjectEntry):
    """A VAE to compare in the generation table (Table 1)."""

    samples: dict[str, str] = field(default_factory=dict)
    """By data set: run folder of stage generate."""
    latte: dict[str, str] = field(default_factory=dict)
    """By data set: run folder of a denoiser, from which samples are made first."""
    made_by: tuple[str, ...] = ()
    """YAML files of the stages that train ``vae``, which are run first; the last one makes it."""


@dataclass(frozen=True, kw_only=True)
class Opened:
    """A row's VAE, and what can be measured with the files that are here."""

    vae: Vae
    plugins: tuple[str, ...]
    quality: bool
    """Whether the VAE's weights are available, so that its quality can be measured."""
    speed: bool
    """Whether the VAE's code is available, so that its speed can be measured."""
    missing: str
    """A note on the missing run, code or weights; empty if nothing is missing."""

    @property
    def sets(self) -> dict[str, Any]:
        """The overrides that select this VAE in a stage's config."""
        plugins = {"plugins": list(self.plugins)} if self.plugins else {}
        return {"vae": self.vae, **plugins}


def open_subject(subject: SubjectEntry, *, made: bool = False, whole: bool = False) -> Opened:
    """Check whether a table row's VAE has its code and weights available, without loading them.

    Args:
        subject: the row.
        made: whether its VAE is trained first, so need not be here.
        whole: whether to plan for a missing VAE too, with a note that it is missing.

    Raises:
        ConfigError: if its run is missing, or it has both or neither of ``vae`` and ``config``.
    """
    from pvvae.pretrained.box import vae_path  # these import torch
    from pvvae.pretrained.vae_folder import is_published
    from pvvae.pretrained.vae_source import peer_of, plugins_of

    vae, plugins = _vae(subject)
    if isinstance(vae, str) and not made and (peer := peer_of(vae)) is not None:
        vae, plugins = codec.encode(peer), (*plugins, *plugins_of(vae))
    if isinstance(vae, str):
        here = made or vae.startswith(NAMED)
        here = here or is_run(run_of(path := vae_path(vae))) or is_published(path)
        if not here and not whole:
            raise ConfigError(
                f"{subject.name}: {vae}: no such run folder; train it first (pvvae train), or "
                "leave this subject out"
            )
        missing = "" if here else f"its run, {vae}, is not here: train it first; {LISTED}"
        return Opened(vae=vae, plugins=plugins, quality=True, speed=True, missing=missing)
    weights, checkout = vae.get("weights"), vae.get("checkout")
    speed = checkout is None or Path(str(checkout)).is_dir()
    quality = speed and weights is not None and _is_available(vae)
    if not speed:
        missing = f"its code, {checkout}, is not here: nothing is measured"
    elif weights is None:
        missing = "no weights are named: speed, memory and size alone"
    else:
        missing = f"its weights, {weights}, are not here: speed, memory and size alone"
    if whole and weights is not None and not quality:
        speed = quality = True
        missing += f"; {LISTED}"
    elif quality:
        missing = ""
    return Opened(vae=vae, plugins=plugins, quality=quality, speed=speed, missing=missing)


def _is_available(peer: dict[str, Any]) -> bool:
    """Whether a peer's weights are here, or will be downloaded from the hub."""
    from arch.interface import PeerConfig

    name, weights = str(peer.get("name")), str(peer["weights"])
    if Path(weights).exists() or weights.startswith(NAMED):
        return True
    return name in names(PeerConfig) and lookup(PeerConfig, name).published == weights


def _vae(subject: SubjectEntry) -> tuple[Vae, tuple[str, ...]]:
    if (subject.vae is None) == (subject.config is None):
        raise ConfigError(f"{subject.name}: must have either the key vae or the key config")
    if subject.vae is not None:
        return subject.vae, ()
    assert subject.config is not None
    plain = codec.read_yaml(config_named(subject.config))
    if not isinstance(plain.get("vae"), str | dict):
        raise ConfigError(f"{subject.name}: {subject.config} has no vae")
    return plain["vae"], tuple(plain["plugins"])


# --- Clips

PACKAGED = "packaged"
"""A table's subfolder for the packaged clips that replace a missing data set, at each size."""


PAPER_DATA = ("data/kinetics400/validation", "data/ucf101/train", "data/realestate10k/train")
"""The clips that the shipped tables name. Any other name is the user's, and must exist."""


@dataclass
class Clips:
    """Finds a table's clips, and records where packaged clips replace a missing data set."""

    folder: Path
    """Folder of the table."""
    whole: bool = False
    """Whether to plan as if every data set were available."""
    replaced: list[str] = field(default_factory=list)
    commands: list[Command] = field(default_factory=list)
    """Commands that pack the replacements."""

    def find(self, where: str, *, side: int) -> str:
        """Return ``where`` if it exists, or else plan packaged clips with this shorter side.

        Raises:
            ConfigError: if it is missing, and is none of the paper's data sets.
        """
        if self.whole or _is_there(where):
            return where
        if where not in PAPER_DATA:
            raise ConfigError(
                f"{where}: no such folder of clips; correct its name, or make it with "
                "`pvvae data prepare`"
            )
        if where not in self.replaced:
            self.replaced.append(where)
        out = str(self.folder / PACKAGED / str(side))
        words = ("data", "sample-videos", out, "--short-side", str(side), "--together")
        command = ConsoleCommand(words=words)
        if command not in self.commands:
            self.commands.append(command)
        return out

    def check_shards(self, where: str, *, key: str) -> None:
        """Refuse missing training clips, for which there is no replacement.

        Args:
            where: a folder of shards, or its address.
            key: the config key that names the folder.

        Raises:
            ConfigError: if there are no shards.
        """
        if not (self.whole or is_remote(where) or shard_files(Path(where))):
            raise ConfigError(
                f"{key}: {where}: not a folder of *.tar shards, which training needs; make "
                "them with `pvvae data prepare SOURCE OUT`, in OUT/train and OUT/held_out"
            )

    def plan(
        self, kind: Kind, config: TableConfig, commands: list[Command], rows: list[PlannedRow]
    ) -> TablePlan:
        """A table's plan, which first packs these clips, and names any stand-ins in its title."""
        instead = f", on packaged real clips in place of {' and '.join(self.replaced)}"
        return TablePlan(
            kind=kind,
            title=config.title + instead * bool(self.replaced),
            folder=self.folder,
            commands=(*self.commands, *commands),
            rows=tuple(rows),
            slurm=config.slurm,
            stand_ins=tuple(self.replaced),
        )


def _is_there(where: str) -> bool:
    """Whether a path exists. A URL counts as existing, and is checked when it is read."""
    return is_remote(where) or Path(where).exists()


# --- Runs

SPEED = "speed"
"""The key of a row's speed measurement among its runs; the others are sizes or data sets."""


@dataclass(frozen=True, kw_only=True)
class TableConfig:
    """The keys that both tables have."""

    title: str
    """Title of the table. Where packaged clips stand in for a data set, that is added to it."""
    folder: str
    """Where the table is written, and below it the runs that it is made of."""
    num: Several = 2048
    """The number of clips or samples to evaluate (section 4.1)."""
    seed: Seed = 0
    """Seed for drawing the evaluation clips and the sampling noise."""
    evaluation: dict[str, Any] = field(default_factory=dict)
    """Other keys of the evaluation stage, the same for all subjects."""
    speed: dict[str, Any] | None = None
    """Keys of the speed stage that differ from configs/shared; null times nothing."""
    paper_rows: bool = True
    """Whether the paper's own numbers are shown too, in grey."""
    slurm: dict[str, Any] = field(default_factory=dict)
    """Options of sbatch for every job of --slurm."""
    plugins: tuple[str, ...] = ()
    """Python files that register networks."""


@dataclass(frozen=True, kw_only=True)
class PlannedRow:
    """One VAE's table row, with the run folders that will hold its measurements."""

    name: str
    runs: Mapping[str, Path]
    """Run folders by size, data set or ``speed``; what is not measured has none."""
    figure: Path | None = None
    """The run folder with this VAE's reconstructions for the figure."""
    samples: Mapping[str, Path] = field(default_factory=dict)
    """Run folders of its samples by data set."""
    missing: str = ""
    """A note below the table on this VAE's missing run, code or weights."""


@dataclass(frozen=True, kw_only=True)
class TablePlan:
    """The commands that measure a table's values, and the rows that they will fill."""

    kind: Kind
    title: str
    folder: Path
    commands: tuple[Command, ...]
    """The commands in the order in which they run."""
    rows: tuple[PlannedRow, ...]
    slurm: Mapping[str, Any]
    stand_ins: tuple[str, ...] = ()
    """Data that are not here, for which packaged clips stand in."""

    @property
    def page(self) -> Path:
        """The path of the table's HTML page."""
        return self.folder / "index.html"


def check_names(subjects: Sequence[SubjectEntry]) -> None:
    """Raise a ConfigError if two subjects have one name."""
    names = [subject.name for subject in subjects]
    if twice := [name for name in names if names.count(name) > 1]:
        raise ConfigError(f"subjects: {twice[0]!r} is listed twice; rename one of them")
