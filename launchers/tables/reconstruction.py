"""Table 2: the quality and speed of reconstruction at several sizes, and the clips of Figure 3."""

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from arch.ranges import Length, Pixels
from launchers.jobs.command import Command, shared_stage
from launchers.tables.plan import (
    SPEED,
    Clips,
    Opened,
    PlannedRow,
    RebuildingSubject,
    TableConfig,
    TablePlan,
    check_names,
    open_subject,
)
from pvvae.errors import ConfigError
from pvvae.evaluate.clip_set import MANIFEST
from pvvae.report.comparison_figure import FigureConfig, check_inside


@dataclass(frozen=True, kw_only=True)
class ReconstructionTable(TableConfig):
    """The config of Table 2, with the defaults of section 4.1."""

    clips: str
    """Clips to reconstruct: a folder of clips or of shards, or a list file."""
    subjects: tuple[RebuildingSubject, ...]
    """The VAEs to compare, one per table row, in order."""
    frames: Length = 17
    """Length of the clips."""
    sizes: tuple[Pixels, ...] = (256, 512)
    """Side lengths, in pixels, of the square frames at which to evaluate."""
    width: Pixels | None = None
    """Width of oblong frames, whose heights are then ``sizes``; null takes square ones."""
    figure: FigureConfig | None = None
    """Figure that shows reconstructions side by side, at the first of ``sizes``."""

    def __post_init__(self) -> None:
        if not self.subjects or not self.sizes:
            raise ConfigError("a table needs one of subjects and of sizes at least")
        check_names(self.subjects)
        if self.figure is not None:
            check_inside(
                self.figure.crops,
                frames=self.frames,
                size=min(self.sizes[0], self.width or self.sizes[0]),
            )

    def shape(self, size: int) -> str:
        """The clips' shape at one of the sizes, as in 17x256x256."""
        return f"{self.frames}x{size}x{self.width or size}"


def plan(config: ReconstructionTable, *, processes: int | None, whole: bool = False) -> TablePlan:
    """Plan the runs of all subjects at all sizes, then the timings, which need an idle machine.

    Args:
        config: the table's config.
        processes: the number of processes of each run, except those that measure speed.
        whole: whether to plan as if every VAE were here, to see what there is to do.

    Raises:
        ConfigError: for a subject of ours that is not here.
    """
    folder = Path(config.folder)
    clips = Clips(folder)
    commands: list[Command] = []
    timed: list[Command] = []
    rows = []
    for subject in config.subjects:
        own = folder / subject.folder_among(config.subjects)
        opened = open_subject(subject, whole=whole)
        runs = {}
        if opened.quality:
            for size in config.sizes:
                name = config.shape(size)
                runs[name] = own / name
                sets = _sets(config, subject, opened, clips.find(config.clips, side=size), size)
                commands.append(
                    shared_stage("evaluate_reconstruction", own / name, sets, processes=processes)
                )
        figure = None
        if config.figure is not None and opened.quality:
            figure = own / "_".join(["shown", *map(str, config.figure.clips)])
            sets = _shown(config, config.figure, opened, clips)
            commands.append(shared_stage("show_clips", figure, sets, processes=processes))
        if config.speed is not None and opened.speed:
            runs[SPEED] = own / SPEED
            sets = {**opened.sets, **config.speed}
            timed.append(shared_stage("measure_reconstruction", own / SPEED, sets, processes=1))
        rows.append(PlannedRow(name=subject.name, runs=runs, figure=figure, missing=opened.missing))
    return clips.plan("reconstruction", config, [*commands, *timed], rows)


def _sets(
    config: ReconstructionTable, subject: RebuildingSubject, opened: Opened, where: str, size: int
) -> dict[str, Any]:
    predictor = {} if subject.predictor is None else {"predictor": subject.predictor}
    return opened.sets | predictor | _drawn(config, where, size) | config.evaluation


def _shown(
    config: ReconstructionTable, figure: FigureConfig, opened: Opened, clips: Clips
) -> dict[str, Any]:
    size = config.sizes[0]
    drawn = _drawn(config, clips.find(config.clips, side=size), size)
    return opened.sets | drawn | {"chosen": list(figure.numbers), "pages": figure.pages}


def _drawn(config: ReconstructionTable, where: str, size: int) -> dict[str, Any]:
    """The keys that give all subjects the same clips of a size."""
    return {
        "clips": where,
        "num": config.num,
        "seed": config.seed,
        "frames": config.frames,
        "height": size,
        "width": config.width or size,
        "manifest": str(Path(config.folder) / "clips" / config.shape(size) / MANIFEST),
    }
