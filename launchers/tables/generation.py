"""Table 1: samples of Latte on each VAE's latents, and what its training step costs.

All rows train on a data set with the same configs. They differ only in ``vae``, and therefore in
the number of channels that the denoiser takes.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from arch.interface import BackboneConfig, LatentFacts, PeerConfig
from arch.ranges import Count, Pixels
from launchers.jobs.command import Command, StageCommand, shared_stage
from launchers.shipped_configs import config_named
from launchers.tables.plan import (
    SPEED,
    Clips,
    GeneratingSubject,
    Opened,
    PlannedRow,
    TableConfig,
    TablePlan,
    Vae,
    check_names,
    open_subject,
)
from pvvae import config as codec
from pvvae.data.latents.clip_timing import comparable_sets
from pvvae.errors import ConfigError, prefixed
from pvvae.evaluate.clip_set import MANIFEST
from pvvae.metrics.weight_catalog import C3D_MEAN, C3D_UCF101
from pvvae.report.comparison_figure import SampleFigure
from pvvae.run.folder import is_run, read_config

# --- Training a row's VAE and Latte

CHANNELS = "denoiser.latent_channels"


@dataclass(frozen=True, kw_only=True)
class LearnEntry:
    """The configs that train Latte on a data set, with any VAE."""

    latents: str
    """A YAML of stage extract_latents; ``vae`` and ``train`` are set in it."""
    latte: str
    """A YAML of stage latte; ``latents`` and the denoiser's channels are set in it."""


@dataclass(frozen=True, kw_only=True)
class Lesson:
    """A VAE and a data set on which a Latte is to be trained."""

    files: LearnEntry
    opened: Opened
    facts: LatentFacts | None
    """Channels and stride of the VAE's latents, where they are known before it is built."""
    real: str
    """The training clips."""
    folder: Path
    """The prefix of the two run folders, which end in ``_latents`` and ``_latte``."""


def learning(
    lesson: Lesson, *, clips: Clips, processes: int | None
) -> tuple[Path, list[StageCommand]]:
    """The Latte's run folder, and the commands that extract its latents and train it.

    Raises:
        ConfigError: for held-out clips that are not here, or clips of a size that the VAE does not
            have.
    """
    latents, latte = (Path(f"{lesson.folder}_{name}") for name in ("latents", "latte"))
    rows = (row / latents.name for row in latents.parent.parent.glob("*"))
    kept = comparable_sets("extract_latents", latents, among=rows)
    encode = StageCommand(
        config=config_named(lesson.files.latents),
        sets={"run": str(latents), **lesson.opened.sets, "train": lesson.real, **kept},
        processes=processes,
    )
    encoding = encode.load()
    if encoding.held_out is not None:
        clips.check_shards(encoding.held_out, key=f"{lesson.files.latents}: held_out")
    sets: dict[str, Any] = {"run": str(latte), "latents": str(latents)}
    if lesson.facts is not None:
        sets[CHANNELS] = lesson.facts.channels
        _check_shape(encoding, lesson.facts, where=lesson.files.latents)
    learn = StageCommand(config=config_named(lesson.files.latte), sets=sets, processes=processes)
    return latte, [encode, learn]


def _check_shape(config: Any, facts: LatentFacts, *, where: str) -> None:
    """Refuse clips that do not divide into the VAE's latents, before anything is encoded."""
    time, space = facts.stride
    if (config.frames - 1) % time or config.height % space or config.width % space:
        raise ConfigError(
            f"{where}: {config.frames} frames of {config.width} x {config.height} pixels (width x "
            f"height) do not divide into latents of t{time}s{space}: frames must be 1 + n * "
            f"{time}, height and width multiples of {space}"
        )


def latent_facts(vae: Vae, made_by: tuple[str, ...]) -> LatentFacts | None:
    """What is known of a VAE's latents without building it.

    Args:
        vae: a run folder, a published folder, or a peer as plain data.
        made_by: YAML files of the stages that make it, if it need not be here.

    Raises:
        ConfigError: for a peer or a config that cannot be read.
    """
    if not isinstance(vae, str):
        try:
            return codec.decode(PeerConfig, vae, "vae").latents()
        except ValueError as error:
            raise ConfigError(f"vae: {error}") from None
    if is_run(Path(vae)):
        plain: Mapping[str, Any] = read_config(Path(vae))
        if "backbone" not in plain:
            return None  # a stage that is given this VAE says what is wrong with it
        backbone = codec.decode(BackboneConfig, plain["backbone"], "backbone")
    elif made_by:
        backbone = StageCommand(config=config_named(made_by[-1])).load().backbone
    else:
        return None
    return _of_backbone(backbone)


def check_learned(latte: Path, facts: LatentFacts | None) -> None:
    """Check that a trained Latte has the same number of latent channels as the VAE.

    Args:
        latte: run folder of stage latte.
        facts: the latents of the VAE that will decode its samples; None if not known yet.

    Raises:
        ConfigError: with both numbers.
    """
    channels = read_config(latte).get("denoiser", {}).get("latent_channels")
    if facts is not None and channels is not None and channels != facts.channels:
        raise ConfigError(
            f"latte: {latte} has learned latents of {channels} channels, and this VAE's have "
            f"{facts.channels}; leave latte out to train one on them"
        )


def _of_backbone(config: BackboneConfig) -> LatentFacts:
    import torch  # as late as this: a table's help is printed without it

    with torch.device("meta"):
        built = config.build()
    return LatentFacts(channels=built.latent_channels, stride=built.stride)


def making(
    vae: Vae | None, made_by: tuple[str, ...], *, clips: Clips, processes: int | None
) -> list[StageCommand]:
    """Commands that train a row's own VAE.

    Raises:
        ConfigError: if the last of them makes another run than ``vae``, or one that is not finished
            has nothing to learn from: a later stage would only say so days from now.
    """
    commands = [StageCommand(config=config_named(path), processes=processes) for path in made_by]
    if commands and (run := commands[-1].load().run) != vae:
        raise ConfigError(f"made_by: {made_by[-1]} makes {run}, the row's vae is {vae}")
    for path, command in zip(made_by, commands, strict=True):
        if not command.done:
            data = command.load().data
            for key, where in (("train", data.train), ("held_out", data.held_out)):
                if where is not None:
                    clips.check_shards(where, key=f"{path}: data.{key}")
    return commands


# --- Planning the table


@dataclass(frozen=True, kw_only=True)
class DataSet:
    """Real clips that samples are compared with."""

    real: str
    """Real clips that the generator was trained on: a folder of clips or of shards, or a list
    file."""
    frame_stride: Count = 1
    """Keep every n-th frame, as Latte's training did."""
    random_start: bool = False
    """Whether each real clip starts at a seeded random frame of its video, as in Latte's training;
    false takes the first frames."""
    learn: LearnEntry | None = None
    """Configs for training Latte on this data set, for rows that give neither ``samples`` nor
    ``latte``; null leaves those rows unmeasured."""


@dataclass(frozen=True, kw_only=True)
class GenerationTable(TableConfig):
    """The config of Table 1, with the defaults of section 4.1."""

    data: dict[str, DataSet]
    """Data sets by column name, in column order."""
    subjects: tuple[GeneratingSubject, ...]
    """The VAEs to compare, one per table row, in order."""
    size: Pixels = 256
    """Side length of the square frames in pixels."""
    sampler: dict[str, Any] = field(default_factory=dict)
    """Sampler of samples that are made here: keys of stage generate's ``sampler``."""
    figure: SampleFigure | None = None
    """Which samples are shown side by side."""

    def __post_init__(self) -> None:
        if not self.subjects or not self.data:
            raise ConfigError("a table needs at least one subject and one entry of data")
        check_names(self.subjects)
        shown = () if self.figure is None else self.figure.samples
        if shown and max(shown) >= self.num:
            raise ConfigError(f"figure.samples: {max(shown)} is not among {self.num} samples")
        for subject in self.subjects:
            for key, given in (("samples", subject.samples), ("latte", subject.latte)):
                unknown = sorted(given.keys() - self.data.keys())
                if unknown:
                    raise ConfigError(
                        f"{subject.name}: {key} names {unknown[0]!r}; data has "
                        f"{', '.join(self.data)}"
                    )


def plan(config: GenerationTable, *, processes: int | None, whole: bool = False) -> TablePlan:
    """Plan each row's runs, from its VAE to the evaluation of its samples, and then the timings.

    Args:
        config: the table's config.
        processes: the number of processes of each run, except those that measure speed.
        whole: whether to plan as if all data and weights were here, to see what there is to do.

    Raises:
        ConfigError: for a subject of ours, samples, clips to learn or weights that are not here.
    """
    folder = Path(config.folder)
    clips = Clips(folder, whole=whole)
    commands: list[Command] = []
    timed: list[Command] = []
    rows = []
    _check_c3d(config.evaluation)
    for subject in config.subjects:
        opened = open_subject(subject, made=bool(subject.made_by), whole=whole)
        own = folder / subject.folder_among(config.subjects)
        runs, made = {}, {}
        with prefixed(subject.name):
            commands += making(subject.vae, subject.made_by, clips=clips, processes=processes)
        for name, data in config.data.items():
            samples, steps = _samples(config, subject, opened, name, clips, processes=processes)
            if samples is None:
                continue
            runs[name], made[name] = own / name, samples
            real = clips.find(data.real, side=config.size)
            sets = _sets(config, name, samples, real)
            commands += steps
            commands.append(
                shared_stage("evaluate_generation", own / name, sets, processes=processes)
            )
        if config.speed is not None and opened.speed:
            runs[SPEED] = own / SPEED
            sets = {**opened.sets, **config.speed}
            timed.append(shared_stage("measure_training", own / SPEED, sets, processes=1))
        rows.append(PlannedRow(name=subject.name, runs=runs, samples=made, missing=opened.missing))
    return clips.plan("generation", config, [*commands, *timed], rows)


def _samples(
    config: GenerationTable,
    subject: GeneratingSubject,
    opened: Opened,
    data: str,
    clips: Clips,
    *,
    processes: int | None,
) -> tuple[Path | None, list[Command]]:
    """Where a subject's samples of a data set are or will be, and the commands that make them."""
    if data in subject.samples:
        return _run(subject, subject.samples[data], "samples", "pvvae train of stage generate"), []
    learn, commands = config.data[data].learn, list[Command]()
    own = Path(config.folder) / subject.folder_among(config.subjects) / data
    if data in subject.latte:
        latte = _run(subject, subject.latte[data], "latte", "pvvae train of stage latte")
        if not opened.quality:
            raise ConfigError(
                f"{subject.name}: samples need a VAE to decode them: {opened.missing}"
            )
        with prefixed(subject.name):
            check_learned(latte, latent_facts(opened.vae, subject.made_by))
    elif learn is None or not opened.quality:
        return None, []
    else:
        with prefixed(subject.name):
            clips.check_shards(config.data[data].real, key=f"data.{data}.real")
            lesson = Lesson(
                files=learn,
                opened=opened,
                facts=latent_facts(opened.vae, subject.made_by),
                real=config.data[data].real,
                folder=own,
            )
            latte, steps = learning(lesson, clips=clips, processes=processes)
        commands += steps
    out = Path(f"{own}_samples")
    facts = {"latte": str(latte), "num": config.num, "seed": config.seed}
    sampler = {"sampler": config.sampler} if config.sampler else {}
    sets = {**opened.sets, **facts, **sampler}
    return out, [*commands, shared_stage("generate", out, sets, processes=processes)]


def _check_c3d(evaluation: dict[str, Any]) -> None:
    """Refuse missing weights of C3D, before hours are spent on the samples that they score."""
    for key, source in (("c3d", C3D_UCF101), ("c3d_mean", C3D_MEAN)):
        given = evaluation.get(key)
        if given is None and (key == "c3d" or evaluation.get("c3d") is None):
            continue
        try:
            source.named_or_found(None if given is None else Path(str(given)))
        except ConfigError as error:
            raise ConfigError(f"evaluation.{key}: {error}; c3d: null goes without") from None


def _run(subject: GeneratingSubject, path: str, key: str, maker: str) -> Path:
    if not is_run(Path(path)):
        raise ConfigError(
            f"{subject.name}: {key}: {path}: no such run folder; make it first ({maker})"
        )
    return Path(path)


def _sets(config: GenerationTable, name: str, samples: Path, real: str) -> dict[str, Any]:
    data = config.data[name]
    facts = {
        "samples": str(samples),
        "real": real,
        "num": config.num,
        "seed": config.seed,
        "frame_stride": data.frame_stride,
        "random_start": data.random_start,
        "height": config.size,
        "width": config.size,
        "manifest": str(Path(config.folder) / "clips" / name / MANIFEST),
    }
    return {**facts, **config.evaluation}
