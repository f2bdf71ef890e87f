"""Making a table: reading its config, running its stages, and writing its files and figure."""

import base64
import json
import os
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from PIL import Image

from launchers.jobs.command import ConsoleCommand, Give, give_status
from launchers.pipelines.pipeline import InOrder, Pipeline
from launchers.tables import generation, own_generator, reconstruction
from launchers.tables.generation import GenerationTable
from launchers.tables.plan import PlannedRow, TablePlan
from launchers.tables.reconstruction import ReconstructionTable
from pvvae import config as codec
from pvvae.addresses import is_remote
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError, prefixed, quoted
from pvvae.files import write_atomic
from pvvae.metrics.results import FILE
from pvvae.pages.html_shell import Section
from pvvae.pretrained.box import vae_path
from pvvae.pretrained.inherited import weight_facts
from pvvae.pretrained.runs import vae_config
from pvvae.pretrained.scored_runs import holds_runs, scored_vae, stored_evaluation
from pvvae.pretrained.vae_source import peer_of
from pvvae.report.comparison_figure import (
    TEXT,
    Band,
    FigureConfig,
    FigureCrop,
    SampleFigure,
    draw_figure,
)
from pvvae.report.paper_tables import TableSubject, write_tables
from pvvae.report.tables.paper import Kind
from pvvae.run.data_seen import value_at
from pvvae.run.folder import checkpoint_folders, is_run, read_config, run_of, step_of_folder

# --- Figure 3: reconstructions or samples side by side

Crops = tuple[tuple[int, int, int], ...]


def draw_reconstructions(plan: TablePlan, figure: FigureConfig) -> Image.Image | None:
    """Draw the original clips beside each VAE's reconstructions; None if there are none."""
    rows = [row for row in plan.rows if row.figure is not None]
    if not rows:
        return None
    bands = []
    for clip in figure.clips:
        stem = "text0" if clip == TEXT else f"{clip:06d}"
        originals = rows[0].figure
        assert originals is not None
        truth = np.load(originals / "clips" / f"{stem}_original.npy")
        made = [
            np.load(row.figure / "clips" / f"{stem}_reconstruction.npy")
            for row in rows
            if row.figure
        ]
        what = "a rendered page of text" if clip == TEXT else f"clip {clip}"
        bands += _bands(what, [truth, *made], _by_frame(figure.crops, clip))
    return draw_figure(["original", *(row.name for row in rows)], bands)


def draw_samples(plan: TablePlan, figure: SampleFigure, data: Sequence[str]) -> Image.Image | None:
    """Draw the models' chosen samples side by side for each data set; None without samples."""
    rows = [row for row in plan.rows if row.samples]
    if not rows:
        return None
    bands = []
    for name in data:
        for number in figure.samples:
            made = [
                np.load(row.samples[name] / "clips" / f"{number:06d}.npy")
                if name in row.samples
                else None
                for row in rows
            ]
            crops = dict.fromkeys(figure.frames, ()) | _by_frame(figure.crops, number)
            bands += _bands(f"{name}, sample {number}", made, crops)
    return draw_figure([row.name for row in rows], bands)


def _bands(what: str, clips: Sequence[Frames | None], crops: dict[int, Crops]) -> list[Band]:
    """One figure row for each frame in ``crops``, or for the middle frame if there is none."""
    length = min((len(clip) for clip in clips if clip is not None), default=0)
    if length == 0:
        return []
    if crops and max(crops) >= length:
        raise ConfigError(
            f"figure: {what} has {length} frames, the first is 0: none is {max(crops)}"
        )
    return [
        Band(
            caption=f"{what}, frame {frame + 1} of {length}",
            pictures=tuple(None if clip is None else clip[frame] for clip in clips),
            crops=places,
        )
        for frame, places in sorted((crops or {length // 2: ()}).items())
    ]


def _by_frame(crops: Sequence[FigureCrop], clip: int | str) -> dict[int, Crops]:
    found: dict[int, Crops] = {}
    for number, frame, top, left, side in crops:
        if number == clip:
            found[frame] = (*found.get(frame, ()), (top, left, side))
    return found


# --- A table for the user's own VAE, without a config file

WORDS = ("clips", "videos", "step", "beside")
"""Arguments whose values are text as typed, not YAML: a folder may be called 2024."""
INHERITED = ("fps", "frame_stride", "fvd_side", "tile", "workers")
"""Keys that the table takes over from a pipeline's own evaluation."""
PAPERS_SIZE = (256, 256)


def own_table(model: Path, words: Sequence[str]) -> dict[str, Any]:
    """The keys of a table that scores ``model`` on clips of the shape that it was evaluated on.

    Raises:
        ConfigError: if the model, a step or the clips are missing.
    """
    pairs = [(word if "=" in word else f"clips={word}").partition("=") for word in words]
    own = {name: os.path.expanduser(value) for name, _, value in pairs if name in WORDS}
    keys = codec.read_overrides(["".join(pair) for pair in pairs if pair[0] not in WORDS])
    subjects = _of_steps(model, _items(own["step"])) if "step" in own else [_subject(model)]
    subjects += [_subject(Path(name)) for name in _items(own.get("beside", ""))]
    clips = own.get("clips") or own.get("videos")
    if not clips or not (is_remote(clips) or Path(clips).exists()):
        problem = f"{clips} does not exist" if clips else "is missing"
        raise ConfigError(f"clips: {problem}; name a folder of test videos, as clips=DIR")
    stored = _usual_clips(model)
    if keys.keys() & {"fps", "frame_stride"}:
        stored |= {"fps": None, "frame_stride": None}
    stored |= {key: keys.pop(key) for key in (*INHERITED, "height", "width") if key in keys}
    names = (Path(os.path.abspath(path)).name for path in (model, clips))
    table = {
        "title": f"Reconstruction of {clips}",
        "folder": "runs/scores/" + re.sub(r"[^\w.-]+", "_", "-".join(names)),
        "clips": clips,
        "subjects": subjects,
        "frames": stored["frames"],
        "sizes": [stored["height"]],
        "width": None if "sizes" in keys else stored["width"],
        # Every row draws the same clips. A stored list would hide videos that are added later.
        "evaluation": {"manifest": None}
        | {key: stored[key] for key in INHERITED if stored.get(key) is not None},
        "paper_rows": False,
        "plugins": [],
    }
    return codec.apply_values(table, keys)


def _items(text: str) -> list[str]:
    """The items of ``a,b`` or ``[a, b]``."""
    parts = [text] if os.path.exists(text) else text.strip("[]").split(",")
    return list(dict.fromkeys(part.strip() for part in parts if part.strip()))


def _subject(model: Path) -> dict[str, str]:
    if peer_of(model) is not None:
        return {"name": str(model), "vae": str(model)}
    vae_config(model)  # says what is wrong with a name that is no VAE's
    found = {"name": str(model), "vae": str(scored_vae(model))}
    if holds_runs(model):
        found["predictor"] = str(scored_vae(model, key="predictor", quiet=True))
    return found


def _of_steps(model: Path, steps: Sequence[str]) -> list[dict[str, str]]:
    """A table row for each checkpoint at these steps, from both video stages of a pipeline."""
    runs = dict.fromkeys(scored_vae(model, key=key, quiet=True) for key in ("predictor", "vae"))
    kept = {
        (run.resolve().name, str(step_of_folder(path))): path
        for run in runs
        for path in checkpoint_folders(run / "checkpoints")
    }
    known = {step for _, step in kept} | ({"all"} if kept else set())
    if unknown := set(steps or [""]) - known:
        listed = ", ".join(f"{step} of {name}" for name, step in kept) or "none, since it is no run"
        raise ConfigError(
            f"step: {model} has no checkpoint of step {quoted(min(unknown))}; it has kept {listed}"
        )
    return [
        {"name": f"{name} at step {step}", "vae": str(path)}
        for (name, step), path in kept.items()
        if step in steps or "all" in steps
    ]


def _usual_clips(model: Path) -> dict[str, Any]:
    """The keys of the pipeline's evaluation, or else the shape and rate of the training clips."""
    if peer_of(model) is not None:
        return {"frames": 17, "height": PAPERS_SIZE[0], "width": PAPERS_SIZE[1]}
    if stored := stored_evaluation(model):
        return stored
    run = run_of(vae_path(model))
    facts, plain = weight_facts(run), read_config(run) if is_run(run) else {}
    height, width = min(facts.trained_sizes, default=PAPERS_SIZE)
    rates = {key: value_at(plain, f"data.{key}") for key in ("fps", "frame_stride")}
    return {"frames": 17, "height": height, "width": width, **rates}


# --- Running and writing a table

FIGURE = "figure.png"


@dataclass(frozen=True, kw_only=True)
class TableRequest:
    """A loaded table config, with its overrides and the plan of the runs that it needs."""

    path: Path
    overrides: tuple[str, ...]
    config: ReconstructionTable | GenerationTable | own_generator.GeneratorTable
    plan: TablePlan


def read_table(
    kind: Kind,
    path: Path,
    overrides: Sequence[str],
    *,
    processes: int | None,
    whole: bool = False,
) -> TableRequest:
    """Read a table's config and plan its runs, without running or writing anything.

    Args:
        kind: which table.
        path: its file, or a model or samples to score.
        overrides: ``key.path=value``.
        processes: the number of processes of each run, except those that measure speed.
        whole: whether to plan as if all VAEs and all training data were here.

    Raises:
        ConfigError: for anything wrong with the file or with what it names.
    """
    if kind == "generation" and _names_model(path):
        own, plan = own_generator.plan(path, overrides, processes=processes)
        return TableRequest(path=path, overrides=tuple(overrides), config=own, plan=plan)
    if _names_model(path):
        data = own_table(path, overrides)
    else:
        data = codec.apply_overrides(codec.read_yaml(path), overrides)
    if "subjects" not in data:
        raise ConfigError(f"{path}: not a table: it has no subjects; see configs/tables")
    codec.load_plugins(data)
    with prefixed(str(path)):
        if kind == "reconstruction":
            table = codec.decode(ReconstructionTable, data)
            plan = reconstruction.plan(table, processes=processes, whole=whole)
            return TableRequest(path=path, overrides=tuple(overrides), config=table, plan=plan)
        other = codec.decode(GenerationTable, data)
        plan = generation.plan(other, processes=processes, whole=whole)
        return TableRequest(path=path, overrides=tuple(overrides), config=other, plan=plan)


def _names_model(path: Path) -> bool:
    if path.is_file():
        return path.suffix in (".safetensors", ".pth") or path.name == "config.json"
    return path.suffix.lower() not in (".yaml", ".yml")


def make_table(
    asked: TableRequest, pipeline: Pipeline | None = None, *, give: Give = give_status
) -> int:
    """Run a table's unfinished jobs and write the table. Returns the first failing status, or 0."""
    pipeline = replace(pipeline or as_pipeline(asked), commands=list(asked.plan.commands))
    pipeline.get_ready()
    if done := sum(job.done for job in pipeline.jobs):
        print(f"{done} of {len(pipeline.jobs)} runs are finished already", flush=True)
    status = InOrder(pipeline, give).run()
    if status == 0:
        print(write_table(asked))
    return status


def as_pipeline(
    asked: TableRequest, *, flags: Sequence[str] = (), rerun: bool = False, accept: bool = False
) -> Pipeline:
    """The table as a pipeline, whose last command writes it; ``flags`` are the user's."""
    plan = asked.plan
    words = ("evaluate", plan.kind, str(asked.path), *asked.overrides)
    return Pipeline(
        path=asked.path,
        commands=[*plan.commands, ConsoleCommand(words=(*words, *["--accept"] * accept))],
        folder=plan.folder,
        result=str(plan.page),
        slurm=plan.slurm,
        again=(*words, *flags),
        rerun=rerun,
        accept=accept,
    )


def write_table(asked: TableRequest) -> Path:
    """Write table.md, table.tex, table.json, index.html and the figure. Returns the page's path."""
    plan = asked.plan
    subjects = [
        TableSubject(
            name=row.name,
            results={name: run / FILE for name, run in row.runs.items()},
            latent=_latent(row),
        )
        for row in plan.rows
    ]
    return write_tables(
        plan.folder,
        title=plan.title,
        kind=plan.kind,
        subjects=subjects,
        stand_ins=plan.stand_ins,
        by_guidance=isinstance(asked.config, own_generator.GeneratorTable),
        printed=_names_model(asked.path),
        paper_rows=asked.config.paper_rows,
        remarks=[f"{row.name}: {row.missing}." for row in plan.rows if row.missing],
        sections=_figure(asked),
    )


def _latent(row: PlannedRow) -> str:
    """The row's latent shape, such as ``t4s8c16``, from the first result that records it."""
    for run in row.runs.values():
        latent = json.loads((run / FILE).read_text()).get("latent")
        if latent:
            return str(latent)
    return ""


def _figure(asked: TableRequest) -> list[Section]:
    config, plan = asked.config, asked.plan
    if isinstance(config, own_generator.GeneratorTable) or config.figure is None:
        return []
    if isinstance(config, ReconstructionTable):
        image = draw_reconstructions(plan, config.figure)
        lead = "Whole frames, and squares of them enlarged pixel by pixel."
    else:
        image = draw_samples(plan, config.figure, list(config.data))
        lead = "Samples by their numbers: whole frames, and squares enlarged pixel by pixel."
    if image is None:
        return []
    path = plan.folder / FIGURE
    write_atomic(path, partial(image.save, format="PNG", optimize=True))
    uri = f"data:image/png;base64,{base64.b64encode(path.read_bytes()).decode()}"
    body = f'<div class="wide"><img src="{uri}" alt="side by side"></div>'
    return [Section(key="figure", head="Side by side", lead=lead, body=body)]
