"""The frame rate of training clips, kept with their latents so that samples can play at it."""

from contextlib import suppress
from pathlib import Path

import numpy as np

from pvvae import distributed, formats
from pvvae.config.reading import expected_form, read_object
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.video import VIDEO_SUFFIXES, probe
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.folder import is_run, read_config
from pvvae.run.places import path_in_run

FILE = "rate.json"
"""In a run of extract_latents."""


def stored_rate(index: ShardIndex) -> float | None:
    """The median frame rate of the clips in ``index``; None for images and bare arrays."""
    rates = index.column("fps")
    if (known := rates[rates > 0]).size:
        return float(np.quantile(known, 0.5, method="lower"))  # one that a clip really has
    if f".{index.sample(0).extension}" in VIDEO_SUFFIXES:  # other programs' shards state none
        with suppress(ConfigError):
            return probe(index.read(0)).fps or None
    return None


def keep_rate(run: Path, index: ShardIndex) -> None:
    """Record the rate of the clips that a run of extract_latents has encoded."""
    if distributed.is_main():
        write_json(run / FILE, {"fps": stored_rate(index)} | formats.stamp())


def rate_of_latents(run: Path) -> float | None:
    """What :func:`keep_rate` recorded; for earlier runs, the rate of their clips if these exist."""
    path = run / FILE
    if path.is_file():
        with expected_form(path):
            fps = formats.check(read_object(path), path)["fps"]
            return None if fps is None else float(fps)
    return rate_of_shards(run, read_config(run).get("train")) if is_run(run) else None


def rate_of_shards(run: Path, shards: object) -> float | None:
    """The rate of shards that the config of ``run`` names; None if they cannot be opened."""
    if isinstance(shards, str):
        with suppress(ConfigError):
            local = path_in_run(run, shards)
            return stored_rate(ShardIndex.open(local if local.exists() else shards, cut=True))
    return None
