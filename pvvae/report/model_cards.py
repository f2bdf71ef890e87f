"""The model cards of a shared VAE and of a shared generator."""

import json
import re
from collections.abc import Sequence
from pathlib import Path

from pvvae import config as codec
from pvvae.denoiser.generator import Generator
from pvvae.metrics.results import counted_label
from pvvae.metrics.score_catalog import HELD_OUT, SCORES
from pvvae.pretrained.vae_folder import AutoencoderConfig
from pvvae.report.runs.provenance import commands_of
from pvvae.report.runs.run_records import RunRecord
from pvvae.report.tables.formats import code, code_block, markdown_escaped
from pvvae.run.folder import runs_below
from pvvae.run.outdated import why_outdated
from pvvae.run.scored import reported

# --- The card of a VAE

VAE_CARD = """\
---
library_name: pvvae
tags: [video, autoencoder, vae, pv-vae]
---

# {title}

This video VAE turns clips into latents and back.{taught}
It was made with PV-VAE, the training system for "Video Generation with Predictive Latents".

## Use

```python
from pvvae.autoencoder import Autoencoder

vae = Autoencoder.from_pretrained("{repo}")
latents = vae.encode(pixels).latent_dist.mode()  # pixels (B, 3, T, H, W) in [-1, 1]
pixels = vae.decode(latents).sample
```

```sh
pvvae reconstruct in.mp4 out.mp4 --run hub:{repo}
pvvae train CONFIG.yaml init=hub:{repo}          # continue its training
```

| | |
|---|---|
{facts}

## Training

| Stage | Steps | Hours of training | Data |
|---|---|---|---|
{stages}

{commands}

## Results

{figures}
"""
NOTHING = "This model has not been evaluated on held-out clips."


def model_card(run: Path, config: AutoencoderConfig, *, repo: str, step: int) -> str:
    """The card's Markdown.

    Args:
        run: folder of the run whose VAE it is.
        config: what goes into ``config.json`` beside it.
        repo: OWNER/NAME of the hub.
        step: the checkpoint's training step.
    """
    records = _trained(run)
    objectives = [record.config.get("objective") or {} for record in records]
    dropped = any(one.get("masking") or one.get("max_drop_ratio") for one in objectives)
    parts = {
        "title": repo.partition("/")[2],
        "repo": repo,
        "taught": " It was trained to predict frames that were withheld from its encoder."
        if dropped
        else "",
        "facts": "\n".join(f"| {name} | {value} |" for name, value in _vae_facts(config).items()),
        "stages": "\n".join(_row(r, step if r is records[-1] else r.steps) for r in records),
        "commands": code_block("\n".join(_commands(records)), "sh"),
        "figures": _figures(records[-1], step) or NOTHING,
    }
    return re.sub(r"\{(\w+)\}", lambda found: parts[found[1]], VAE_CARD)


def typed_commands(run: Path) -> list[str]:
    """The commands that trained a run and those that it began from, in order."""
    return _commands(_trained(run))


def _trained(run: Path) -> list[RunRecord]:
    """The chain of runs that leads to this one through ``init``, oldest first and itself last."""
    record = RunRecord(folder=run, name=run.name)
    before = record.config.get("init")
    if not isinstance(before, str) or not (Path(before) / "config.yaml").is_file():
        return [record]
    return [*_trained(Path(before)), record]


def _vae_facts(config: AutoencoderConfig) -> dict[str, str]:
    time, space = config.scale_factor_temporal, config.scale_factor_spatial
    return {
        "Frames": f"1 + n x {time}",
        "Height, width": f"multiples of {space}",
        "Training crops": ", ".join(f"{h} x {w}" for h, w in config.trained_sizes)
        or "not recorded",
        "Latents": f"{config.z_dim} channels for every {time} frames of {space} x {space} pixels",
        "Statistics of latents": markdown_escaped(
            config.latents_measured_on or "not measured, so mean 0 and deviation 1 are assumed"
        ),
    }


def _row(record: RunRecord, steps: int) -> str:
    data = record.config.get("data") or {}
    clips = code(str(data.get("train")))
    return f"| {record.stage} | {steps:,} | {record.seconds / 3600:.1f} | {clips} |"


def _commands(records: Sequence[RunRecord]) -> list[str]:
    """The commands that started these runs, in order and without duplicates."""
    typed = (commands_of(record.provenance) for record in records)
    return list(dict.fromkeys(commands[0] for commands in typed if commands))


def _figures(record: RunRecord, step: int) -> str:
    """Tables of the evaluations beside the run, and of its last held-out values."""
    tables = [_evaluated(other) for other in _evaluations(record.folder)]
    lines = [reported(r) for r in record.metrics if r["kind"] == "held_out" and r["step"] <= step]
    values = {HELD_OUT[name]: lines[-1][name] for name in HELD_OUT if lines and name in lines[-1]}
    if values:
        rows = [f"| {s.label} | {v:.4g} {s.unit} |" for s, v in values.items() if v is not None]
        head = f"Validation on held-out clips after {lines[-1]['step']:,} training steps:"
        tables.append("\n".join([head, "", "| | |", "|---|---|", *rows]))
    return "\n\n".join(tables)


def _evaluations(run: Path) -> list[RunRecord]:
    """Finished evaluations in the same folder that say they are of this run's VAE."""
    beside = (RunRecord(folder=other, name=other.name) for other in runs_below(run.parent))
    return [
        record
        for record in beside
        if record.results
        and not why_outdated(record.folder)  # of other weights or clips
        and isinstance(vae := record.config.get("vae"), str)
        and Path(vae).resolve() == run.resolve()
    ]


def _evaluated(record: RunRecord) -> str:
    rows = []
    for name, found in record.results["metrics"].items():
        if found["value"] is not None:
            interval = found.get("interval")
            sure = "" if interval is None else " [{:.4g}, {:.4g}]".format(*interval)
            entry = SCORES.get(name)
            label = entry.study_label if entry else markdown_escaped(name)
            label = counted_label(name, label, record.results)
            unit = f" {entry.unscaled_unit}" if entry and entry.unscaled_unit else ""
            rows.append(f"| {label} | {found['value']:.4g}{sure}{unit} |")
    clips = code(str(record.config.get("clips")))
    size = record.results["protocol"].get("size")
    head = f"`{record.stage}` on {clips}{f', {size}' if size else ''}, with 95% intervals:"
    return "\n".join([head, "", "| | |", "|---|---|", *rows])


# --- The card of a generator

MOST_CLASSES = 20
"""Classes that the card lists; ours."""
WARP = "a warp based on classical optical flow, which follows a moving camera without training"
GENERATOR_CARD = """\
---
library_name: pvvae
tags: [video, video-generation, diffusion, pv-vae]
---

# {title}

This is a latent diffusion model for video, with its VAE. It was made with PV-VAE, the training
system for "Video Generation with Predictive Latents".

## Use

```python
from pvvae.diffusers import PVPipeline

pipeline = PVPipeline.from_pretrained("{repo}")
frames = pipeline({argument}).frames[0]  # (T, H, W, 3) in [0, 1]
```

```sh
pvvae sample --run hub:{repo}{option}
```

| | |
|---|---|
{facts}
"""


def generator_card(
    generator: Generator, vae: AutoencoderConfig, *, repo: str, step: int | None
) -> str:
    """The card's Markdown; ``step`` is that of the checkpoint, if the generator is a run."""
    only_continues = generator.facts.history == 1
    argument, option = ('first="in.mp4"', " --first in.mp4") if only_continues else ("seed=0", "")
    if generator.facts.text is not None:
        argument, option = f'prompt="TEXT", {argument}', f" --prompt TEXT{option}"
    text = GENERATOR_CARD.format(
        title=repo.partition("/")[2],
        repo=repo,
        argument=argument,
        option=option,
        facts="\n".join(
            f"| {name} | {value} |" for name, value in _generator_facts(generator, vae).items()
        ),
    )
    if classes := generator.classes:
        listed = json.dumps(classes[:MOST_CLASSES], ensure_ascii=False, indent=1)
        is_cut = len(classes) > MOST_CLASSES
        more = f"\n`denoiser/config.json` lists all {len(classes)}.\n" * is_cut
        text += f"\n## Classes\n\n```json\n{listed}\n```\n{more}"
    if step is not None:
        commands = "\n".join(typed_commands(Path(generator.name)))
        text += f"\n## Training\n\nThe weights are from step {step:,}.\n\n```sh\n{commands}\n```\n"
    return text


def _generator_facts(generator: Generator, vae: AutoencoderConfig) -> dict[str, str]:
    facts, sampler = generator.facts, generator.sampler
    channels, groups, rows, columns = facts.shape
    frames, space = 1 + (groups - 1) * vae.scale_factor_temporal, vae.scale_factor_spatial
    shift = f", time shift {sampler.time_shift}" if sampler.time_shift else ""
    method = sampler.solver.name
    if sampler.solver.plugin:
        method += f" (with the plugin `{Path(sampler.solver.plugin).name}`; otherwise euler)"
    return {
        "Training clips": f"{frames} frames of {columns * space} x {rows * space} pixels",
        "Frames per second": f"{facts.playback_fps:g}" if facts.playback_fps else "not recorded",
        "Networks": f"`{facts.denoiser.name}` on {channels} channels of `{vae.backbone.name}`",
        **({"Built-in motion": WARP} if codec.encode(facts.denoiser).get("warp") else {}),
        **({"Text encoder": f"`{Path(facts.text.model).name}`"} if facts.text else {}),
        "Continues videos and images": "yes" if facts.history else "no",
        "Sampler": f"{sampler.steps} {method} steps, guidance {sampler.guidance:g}{shift}",
    }
