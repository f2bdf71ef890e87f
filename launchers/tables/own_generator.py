"""A table for the user's own generator or samples, with a row for each guidance scale.

It needs no config file. Samples and real clips are drawn as the generator's pipeline drew them.
"""

import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated, Any

from arch.ranges import Range
from launchers.arguments import in_range
from launchers.jobs.command import Command, shared_stage
from launchers.tables.plan import PlannedRow, TableConfig, TablePlan
from pvvae import config as codec
from pvvae.addresses import is_remote
from pvvae.denoiser.generator import open_as_scored
from pvvae.denoiser.samples import find_samples
from pvvae.errors import ConfigError
from pvvae.evaluate.nearest_clips import clips_learned_by
from pvvae.pretrained.scored_runs import holds_runs, run_for_key, stored_evaluation
from pvvae.run.fingerprints import digest_of, path_in_run
from pvvae.run.folder import is_run, read_config

COLUMN = "samples"
SCORING = ("fps", "frame_stride", "random_start", "added_camera_motion", "fvd_side", "fvd_frames")
"""Keys that the table takes over from a pipeline's own evaluation."""
SAMPLING = ("batch", "precision", "tile", "classes", "class_shares", "prompts", "negative_prompt")
"""Keys that it takes over from a pipeline's own samples."""


@dataclass(frozen=True, kw_only=True)
class GeneratorTable(TableConfig):
    """The keys of ``pvvae evaluate generation MODEL``."""

    sampler: dict[str, Any] = field(default_factory=dict)
    """Keys of the sampler that differ from the generator's own."""


def plan(
    model: Path, words: Sequence[str], *, processes: int | None
) -> tuple[GeneratorTable, TablePlan]:
    """Plan the scoring of existing samples, or of a generator's at each scale in ``guidance=``.

    Raises:
        ConfigError: for a model, a scale or real clips that cannot be used.
    """
    pairs = [word.partition("=") for word in words]
    texts = {key: value for key, _, value in pairs if key in ("guidance", "clips")}
    keys = codec.read_overrides(["".join(pair) for pair in pairs if pair[0] not in texts])
    samples = None if holds_runs(model) else run_for_key("samples", model, of_denoiser=False)
    if samples is not None and is_run(samples) and (samples / "clips").is_dir():
        if "guidance" in texts or any(key.startswith("sampler") for key in keys):
            raise ConfigError(
                f"{model}: holds samples; name their generator to sample in other ways"
            )
        latte = path_in_run(samples, read_config(samples).get("latte", ""))
        size, sampling = find_samples(samples, num=1)[1][1:], None
        keys.setdefault("num", len(list(samples.glob("clips/[!.]*.npy"))))
    else:
        sampling, size, scales = _sampling(model, texts.get("guidance"))
        latte = Path(sampling["latte"])
    stored = stored_evaluation(latte.parent, "generation_scores") if is_run(latte) else {}
    real = _real_clips(texts.get("clips"), latte)
    config = _config(model, keys, stored, real=real)
    shared = {"num": config.num, "seed": config.seed, "plugins": list(config.plugins)}
    scoring = {"real": real, "height": size[0], "width": size[1], **shared, **config.evaluation}
    folder, commands, rows = Path(config.folder), list[Command](), []
    for scale in [None] if sampling is None else scales:
        name = str(model) if scale is None else f"Guidance {scale:g}"
        own = folder if scale is None else folder / f"guidance_{scale:g}"
        if sampling is not None:
            sampler = sampling["sampler"] | {"guidance": scale} | config.sampler
            sets, samples = sampling | shared | {"sampler": sampler}, own / "samples"
            if scale == 1 and sets.get("negative_prompt"):  # the row without guidance has none
                begun = read_config(samples) if is_run(samples) else {}
                sets["negative_prompt"] = begun.get("negative_prompt", "")
            commands.append(shared_stage("generate", samples, sets, processes=processes))
        sets = scoring | {"samples": str(samples)}
        commands.append(
            shared_stage("evaluate_generation", own / "scores", sets, processes=processes)
        )
        rows.append(PlannedRow(name=name, runs={COLUMN: own / "scores"}))
    return config, TablePlan(
        kind="generation",
        title=config.title,
        folder=folder,
        commands=tuple(commands),
        rows=tuple(rows),
        slurm=config.slurm,
    )


def _sampling(
    model: Path, given: str | None
) -> tuple[dict[str, Any], tuple[int, int], list[float]]:
    """The keys of the stage generate, the size of its frames, and the guidance scales."""
    generator = open_as_scored(model)
    facts, scales = generator.facts, [generator.sampler.guidance]
    if given is not None:
        kind = Annotated[float, Range(0.0, 1_000.0)]
        scales = [in_range("guidance", word, kind=kind) for word in given.strip("[]").split(",")]
    if set(scales) != {1} and not (facts.null_label and (facts.classes or facts.text)):
        raise ConfigError(
            f"guidance: {model} cannot be guided, since it learned without classes and text, or "
            "without label_dropout; leave guidance out"
        )
    stored = stored_evaluation(model, "samples")
    keys = {key: stored[key] for key in SAMPLING if key in stored} | {
        "latte": generator.name,
        "vae": generator.decoder and str(generator.decoder),
        "average": generator.average,
        "sampler": codec.encode(generator.sampler),
    }
    cell = generator.vae().backbone.stride.space
    return keys, (facts.shape[2] * cell, facts.shape[3] * cell), sorted(set(scales))


def _real_clips(given: str | None, latte: Path) -> str:
    real = os.path.expanduser(given) if given else clips_learned_by(latte).train
    if not real or not (is_remote(real) or Path(real).exists()):
        problem = f"{real} does not exist" if real else "the training clips are not known"
        raise ConfigError(f"clips: {problem}; name a folder of real videos, as clips=DIR")
    return real


def _config(
    model: Path, keys: Mapping[str, Any], stored: Mapping[str, Any], *, real: str
) -> GeneratorTable:
    """Decode the user's keys. Each set of them has its own folder, which all scales share."""
    name = re.sub(r"[^\w.-]+", "_", Path(os.path.abspath(model)).name)[:100]
    settings = {key: value for key, value in keys.items() if not key.startswith("slurm")}
    digest = digest_of([os.path.relpath(model), os.path.relpath(real), settings])[:6]
    table = {
        "title": f"Samples of {model}",
        "folder": f"runs/scores/{name}-{digest}",
        "evaluation": {key: stored[key] for key in SCORING if stored.get(key) is not None},
        "paper_rows": False,
    } | {key: stored[key] for key in ("num", "seed", "plugins") if key in stored}
    config = codec.decode(GeneratorTable, codec.apply_values(table, keys))
    if "guidance" in config.sampler:
        raise ConfigError("sampler.guidance: each row has its own; write guidance=1,2,4 instead")
    if config.speed is not None:
        raise ConfigError("speed: is measured only by the tables in configs/tables; leave it out")
    return config
