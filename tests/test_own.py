"""The configs for people's own videos fit the GPUs that they are for, one or eight of them."""

import re
from dataclasses import replace

import pytest

from pvvae.plan import FRACTION
from pvvae.plan.counting import memory_of
from pvvae.plan.plan import Machines, make_plan
from pvvae.plan.stage import stage_of
from pvvae.plan.states import FP32, states
from pvvae.training.monitoring.gpus import DEVICES, device_named, usable_memory
from stages import decoder_finetune, program
from tests.support.tiny import CONFIGS

GPUS = {
    "8gb": "3070",
    "8gb_fp32": "3070",
    "16gb": "4080",
    "24gb": "4090",
    "24gb_decoder": "4090",
    "48gb": "a40",
    "80gb": "h100",
    "vit": "h100",
    "wan2.2": "4090",
    "wan2.2_predictive": "4090",
}
"""The GPU with least memory that each config promises to fit."""
MANUAL = (CONFIGS.parent / "docs/training.md").read_text()
TIMED = re.findall(
    r"^\| `([\w.]+)\.yaml` \|.*\| (\S+) hours \((?:RTX )?(\w+)\) \| (\S+) hours \|$", MANUAL, re.M
)
"""The manual's table: config, hours on one GPU, which GPU, and hours on eight."""
PARTS = {"data", "small"}
"""Files that others extend."""


def test_every_config_promises_a_gpu() -> None:
    there = {path.stem for path in (CONFIGS / "own").glob("*.yaml")}
    assert there == set(GPUS) | PARTS


@pytest.mark.parametrize("name", GPUS)
def test_a_config_fits_its_gpu(name: str) -> None:
    """By the bytes of ``pvvae plan``, counted for nothing but what the config chooses."""
    _, config = program.load(CONFIGS / f"own/{name}.yaml", [])
    stage = stage_of(
        config, freeze_encoder=isinstance(config, decoder_finetune.Config), processes=8
    )
    work, (bucket,) = stage.rehearsal, stage.buckets
    needed = memory_of(lambda: work.phases(bucket), work.networks).peak
    assert stage.helper is not None
    needed += FP32 * stage.helper.total
    lasting = {
        processes: sum(
            states(sizes, engine, stage=engine.zero_stage, processes=processes).total
            for sizes, engine in stage.engines.values()
        )
        for processes in (1, 8)  # more of them share the states
    }
    assert needed + max(lasting.values()) <= usable_memory(DEVICES[GPUS[name]])
    said = f"{(needed + lasting[1]) / 2**30:.0f} GiB"
    assert f"`pvvae plan` finds {said}" in (CONFIGS / f"own/{name}.yaml").read_text()
    rows = [line for line in MANUAL.splitlines() if line.startswith(f"| `{name}.yaml` |")]
    assert all(f"| {said} |" in row for row in rows)


@pytest.mark.parametrize("name", re.findall(r"^\| `([\w.]+)\.yaml` \|", MANUAL, re.M))
def test_the_manual_times_a_config_on_a_gpu_that_it_fits(name: str) -> None:
    (gpu,) = [gpu for config, _, gpu, _ in TIMED if config == name]
    assert usable_memory(device_named(gpu.lower())) >= usable_memory(DEVICES[GPUS[name]])


@pytest.mark.matrix
@pytest.mark.parametrize(("name", "one", "gpu", "eight"), TIMED, ids=[row[0] for row in TIMED])
def test_the_manual_has_the_hours_of_the_plan(name: str, one: str, gpu: str, eight: str) -> None:
    """By ``pvvae plan`` for one GPU and for eight of a node; below ten in halves."""
    _, config = program.load(CONFIGS / f"own/{name}.yaml", [])
    said = []
    for gpus in (1, 8):
        freeze = isinstance(config, decoder_finetune.Config)
        stage = stage_of(config, freeze_encoder=freeze, processes=gpus)
        machines = Machines(nodes=1, gpus=gpus, device=device_named(gpu.lower()), fraction=FRACTION)
        # Time does not depend on memory, which takes longest to measure.
        hours = make_plan(replace(stage, rehearsals={}), machines).hours
        said.append(f"{hours:.0f}" if hours >= 10 else f"{round(2 * hours) / 2:g}")
    assert said == [one, eight]
