"""The paper's own pipelines, run on a CPU: every key is that of the shipped configs but sizes.

What is seen here is that each stage takes what the one before it left, at the precision, sharding
and losses that the paper's size has. Its numbers say nothing.
"""

import math
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import pytest
import torch

from launchers.jobs.command import StageCommand
from launchers.pipelines.pipeline import read_pipeline, run_pipeline
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.data.latents.metadata import encoder_digest
from pvvae.denoiser.latte_latents import latte_scale
from pvvae.pretrained.runs import load_vae
from pvvae.run.folder import read_config, read_metrics
from stages import program
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.stages.short import run_here

pytestmark = [pytest.mark.matrix, pytest.mark.usefixtures("group")]
PIPELINES = [SHIPPED_CONFIGS / name / "pipeline.yaml" for name in ("cnn", "realestate10k", "vit")]
"""In an order in which none waits for another: RealEstate10K's takes the VAE of ``cnn``."""
DATA = ("images", "kinetics400", "ucf101", "realestate10k")
WIDTHS, BLOCKS = [8, 8, 8, 8, 16], [0, 0, 1, 1, 1]
NETWORKS: Mapping[str, Mapping[str, Any]] = {
    "cnn": {
        **{"latent_channels": 8, "head_dim": 16},
        **{"encoder_channels": WIDTHS, "encoder_blocks": BLOCKS},
        **{"decoder_channels": WIDTHS, "decoder_blocks": BLOCKS},
    },
    "vit": {
        "latent_channels": 8,
        "width": 64,
        "heads": 1,
        "encoder_blocks": 1,
        "decoder_blocks": 1,
    },
    "latte": {"latent_channels": 8, "width": 64, "heads": 2, "depth": 2},
    "patchgan3d": {"channels": 8, "layers": 2},
}
"""Sizes by the network's name."""
PIXELS = {256: 32, 384: 48, 512: 48}
"""Heights and widths of clips, of which those of the tests have 48."""
AT_MOST = {
    **{"steps": 2, "warmup": 1, "gan_start": 1},
    **{"log_every": 1, "evaluate_every": 2, "checkpoint_every": 1},
    **{"slots": 1, "batch": 2, "frames": 9, "workers": 1, "num_classes": 2},
    **{"clips": 1, "validation_clips": 2, "num": 4, "rounds": 2},
}
"""Whatever else says how much there is of something, by key."""


def smaller(plain: Any) -> Any:
    """A config as plain data, with other sizes."""
    if isinstance(plain, list):
        return [smaller(item) for item in plain]
    if not isinstance(plain, Mapping):
        return plain
    found = {}
    for key, value in {**plain, **NETWORKS.get(plain.get("name", ""), {})}.items():
        if key in ("height", "width"):
            value = PIXELS.get(value, value)
        elif key in AT_MOST and isinstance(value, int):
            value = min(value, AT_MOST[key])
        found[key] = smaller(value)
    return found


@pytest.fixture(scope="module", autouse=True)
def finished(shards: Path, tmp_path_factory: pytest.TempPathFactory, group: None) -> Iterator[None]:
    """All pipelines have been run, in the folder in which the tests are."""
    folder, decode = tmp_path_factory.mktemp("paper"), program.decode
    for name in DATA:
        (folder / "data" / name).mkdir(parents=True)
        for part in ("train", "held_out"):
            (folder / "data" / name / part).symlink_to(shards / part)
        (folder / "data" / name / "validation").symlink_to(shards.parent / "videos")
    with pytest.MonkeyPatch.context() as patch, small_i3d():
        patch.chdir(folder)
        patch.setattr(
            program,
            "decode",
            lambda plain, path: decode(smaller(program.resolved(decode(plain, path)[1])), path),
        )
        for path in PIPELINES:
            assert run_pipeline(path, give=run_here) == 0
        yield


def configs_of(pipeline: Path) -> list[Any]:
    commands = read_pipeline(pipeline).commands
    assert all(command.done for command in commands if isinstance(command, StageCommand))
    return [command.load() for command in commands if isinstance(command, StageCommand)]


@pytest.mark.parametrize("pipeline", PIPELINES, ids=lambda path: path.parent.name)
def test_every_stage_is_finished_and_took_all_its_steps(pipeline: Path) -> None:
    for config in configs_of(pipeline):
        trained = read_metrics(Path(config.run), "train")
        assert [line["step"] for line in trained] == list(range(1, getattr(config, "steps", 0) + 1))
        assert all(line["skipped"] == 0 for line in trained)
        for line in (*trained, *read_metrics(Path(config.run), "held_out")):
            assert all(math.isfinite(v) for v in line.values() if isinstance(v, int | float)), line


@pytest.mark.parametrize("pipeline", PIPELINES, ids=lambda path: path.parent.name)
def test_samples_are_of_the_fine_tuned_decoder_whose_encoder_made_the_latents(
    pipeline: Path,
) -> None:
    (config,) = (one for one in configs_of(pipeline) if hasattr(one, "latte"))
    assert len(list(Path(config.run).glob("clips/*.npy"))) == config.num == 4
    stage = read_config(Path(config.vae))
    assert stage["stage"] == "decoder_finetune"
    tuned, before = (load_vae(Path(run)).backbone for run in (config.vae, stage["init"]))
    assert encoder_digest(tuned.encoder) == latte_scale(Path(config.latte)).encoder
    pairs = zip(tuned.decoder.parameters(), before.decoder.parameters(), strict=True)
    assert not all(torch.equal(one, other) for one, other in pairs)
