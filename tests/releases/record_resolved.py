"""Digests of what every shipped pipeline and study resolves to, at every size.

With a release on PYTHONPATH, run this file in an empty folder, and name the file to write.
"""

import json
import sys
from contextlib import suppress
from pathlib import Path
from unittest import mock

from launchers.jobs.command import StageCommand
from launchers.pipelines.pipeline import read_pipeline
from launchers.shipped_configs import config_named
from launchers.studies.request import read
from launchers.studies.resolver import CellSets, as_in_study
from pvvae import config as codec
from pvvae.config.sources import SHIPPED_CONFIGS, shipped_name
from pvvae.errors import ConfigError
from pvvae.run.fingerprints import digest_of
from pvvae.stored.steps import former_defaults

SIZES = [f"videos=/no/clips size={size}" for size in ("mini", "tiny", "small", "base", "full")]
BALLS = ["videos=toy:balls size=mini", "videos=toy:balls size=tiny"]
OTHERS = [
    *("size=overfit", "size=overfit optimizer=adamw", "size=overfit latent=t4s8c16", "recipe=fast"),
    "videos=/no/clips size=small optimizer=muon resolution=96x128 frames=9 fps=10",
    "videos=/no/clips images=/no/stills size=base latent=t4s8c16 backbone=cnn recipe=fast",
]
RESTATED = ("clip_length", "data_size", "drop", "figure5a", "figure5b", "table5", "table6")
"""Studies that have gained measures, or whose rows now name more runs. Only hashes count."""


def commands():
    for path in sorted(SHIPPED_CONFIGS.rglob("*.yaml")):
        data, name = codec.read_yaml(path), shipped_name(path)
        if "commands" in data:
            more = [*SIZES, *BALLS, *OTHERS] if data.get("sized") else ["videos=/no/clips"]
            yield from (f"pipeline {name} {words}".strip() for words in ["", *more])
        elif "stages" in data:
            more = SIZES if data.get("variables") or data.get("with_variables") else []
            more = more + BALLS * ("with_balls" in data)
            kind = "hashes" if path.parent.name == "studies" and path.stem in RESTATED else "study"
            yield from (f"{kind} {name} {words}".strip() for words in ["", *more])


def resolved(command, *for_studies):
    kind, name, *words = command.split()
    if kind in ("study", "hashes"):
        # Counting FLOPs would take an hour, and depends only on the configs that are compared.
        with mock.patch.object(CellSets, "_flops", return_value=1e9):
            asked = read(config_named(name), [*words, *for_studies], seeds=[1], only=None)
        study = asked.study
        found = [[str(task.folder), address] for address, task in asked.whole.tasks.items()]
        found += [study.seeds, list(study.measures), repr(study.claims), study.slurm]
        found = [list(asked.whole.tasks), study.folder] if kind == "hashes" else found
    else:
        pipeline = read_pipeline(config_named(name), words)
        found = [*map(_settings, pipeline.commands), str(pipeline.folder), pipeline.slurm]
    return digest_of(found)[:16]


def _settings(command):
    if not isinstance(command, StageCommand):
        return command.words
    plain = codec.apply_values(codec.read_yaml(command.config), command.sets)
    found, former = as_in_study(plain, command.config), former_defaults(plain["stage"])
    return plain["run"], {key: value for key, value in found.items() if key not in former}


if __name__ == "__main__":
    digests = {}
    for one in commands():
        with suppress(ConfigError):  # not every file takes these variables
            digests[one] = resolved(one)
    Path(sys.argv[1]).write_text(json.dumps(digests, indent=0) + "\n")
