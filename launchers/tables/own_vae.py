"""The table of reconstruction for a user's own VAE, which needs no config file."""

import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from pvvae import config as codec
from pvvae.addresses import is_remote
from pvvae.errors import ConfigError, quoted
from pvvae.pretrained.box import vae_path
from pvvae.pretrained.inherited import weight_facts
from pvvae.pretrained.runs import vae_config
from pvvae.pretrained.scored_runs import holds_runs, scored_vae, stored_evaluation
from pvvae.pretrained.vae_source import peer_of
from pvvae.run.data_seen import value_at
from pvvae.run.folder import checkpoint_folders, is_run, read_config, run_of, step_of_folder

WORDS = ("clips", "videos", "step", "beside")
"""Their values are text as typed, not YAML: a folder may be called 2024."""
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
    """A row for each checkpoint of these steps. In a pipeline, both video stages count steps."""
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
