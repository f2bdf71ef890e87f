"""A user's own files, and the runs that an earlier release began with them."""

from pathlib import Path

import yaml

from launchers.studies.request import read
from pvvae.config.codec import SHIPPED_CONFIGS
from pvvae.files import write_json, write_text
from stages import program

PREDICTION = "configs/studies/prediction.yaml"


def file(name, **keys):
    write_text(Path(name), yaml.safe_dump(keys))
    return name


def study(name, *words):
    path = SHIPPED_CONFIGS.parent / name if name.startswith("configs/") else Path(name)
    return read(path, words, seeds=None, only=None)


def begin(config, release, **provenance):
    write_text(Path(config.run, "config.yaml"), yaml.safe_dump(program.resolved(config)))
    write_json(Path(config.run, "provenance.json"), {"pvvae_version": release, **provenance})
    write_text(Path(config.run, "metrics.jsonl"), '{"step": 1, "kind": "train"}\n')
