"""A user's own files, and the runs that an earlier release began with them."""

from pathlib import Path

import yaml

from launchers.studies.request import read
from pvvae.config import merge, read_yaml
from pvvae.config.overrides import nested
from pvvae.config.reading import read_config_file
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.files import write_json, write_text
from stages import program

PREDICTION = "configs/studies/prediction.yaml"


def file(name, **keys):
    write_text(Path(name), yaml.safe_dump(keys))
    return name


def latte(name, **keys):
    """A config of Latte that extends none of ours, and so has the stage's own defaults."""
    denoiser = read_yaml(SHIPPED_CONFIGS / "tiny/vit/latte.yaml")["denoiser"]
    return file(name, **{"stage": "latte", "run": "r", "latents": "l", "denoiser": denoiser} | keys)


def edit(name, *above, **keys):
    """Change keys of a file in place, within the blocks ``above``."""
    data = merge(read_config_file(Path(name)), nested(above, keys))
    write_text(Path(name), yaml.safe_dump(data, sort_keys=False))


def study(name, *words):
    path = SHIPPED_CONFIGS.parent / name if name.startswith("configs/") else Path(name)
    return read(path, words, seeds=None, only=None)


def begin(config, release, **provenance):
    write_text(Path(config.run, "config.yaml"), yaml.safe_dump(program.resolved(config)))
    write_json(Path(config.run, "provenance.json"), {"pvvae_version": release, **provenance})
    write_text(Path(config.run, "metrics.jsonl"), '{"step": 1, "kind": "train"}\n')
