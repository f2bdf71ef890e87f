"""How long training stands still at a checkpoint, which is written while it goes on."""

from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Literal

import torch
import torch.nn.functional as F
from torch import Tensor

from launchers.lab.gpu_checks.figure import Figure
from launchers.lab.gpu_checks.in_turn import median_seconds
from launchers.lab.gpu_checks.shipped_networks import fresh, shipped_backbone
from pvvae import distributed
from pvvae.engine import Engine, EngineConfig, start, stop
from pvvae.engine.settings import OptimizerConfig
from pvvae.model import PredictiveVAE
from pvvae.run import checkpoints
from pvvae.training.loop import write_snapshot
from pvvae.workflows.evaluate.timing.speed import now

CHECKPOINT_SIZES = {"cuda": ("cnn", (1, 3, 17, 128, 128)), "cpu": ("tiny/vit", (1, 3, 5, 64, 64))}
"""Backbone and clip of a step."""
MOST_PAUSE = 0.5
"""Share of a checkpoint's time that a step may wait. Ours: copies in memory are faster than files
and their checksums, and they alone keep a step waiting."""


def background_checkpoints() -> Iterator[Figure]:
    """Time that a training step waits for a checkpoint, with the engine that stages use."""
    start()
    name, shape = CHECKPOINT_SIZES[distributed.device().type]
    vae = PredictiveVAE(fresh(shipped_backbone(name))).to(distributed.device())
    precision: Literal["fp32", "bf16"] = "bf16" if distributed.device().type == "cuda" else "fp32"
    config = EngineConfig(precision=precision, ema_decay=0.999)
    engine = Engine(vae, config=config, optimizer=OptimizerConfig(), accumulation=1)
    clip = torch.zeros(shape, device=distributed.device())
    with TemporaryDirectory() as folder:
        yield from pause(engine, partial(_step, engine, clip), Path(folder))
    stop()


def pause(engine: Engine, step: Callable[[], None], folder: Path) -> Iterator[Figure]:
    """One checkpoint by itself, then one with a step beside it, which must not be in it."""
    yield Figure(name="a step:", value=median_seconds({"step": step})["step"], unit="s")
    with checkpoints.Writer(folder, keep_last=1) as writer:
        began = now()
        writer.save(1, write=_state(engine), facts={})
        waited = now() - began
        writer.wait()
        share = waited / (now() - began)
        saved = engine.weights(averaged=True)
        writer.save(2, write=_state(engine), facts={})
        began = now()
        step()
        beside = now() - began
    engine.load(checkpoints.at_step(folder, 2).folder / "vae")
    loaded = engine.weights(averaged=True)
    changed = sum(not torch.equal(weights, loaded[name]) for name, weights in saved.items())
    yield Figure(name="a step while a checkpoint is written:", value=beside, unit="s")
    yield Figure(name="a step waits for one:", value=waited, unit="s")
    yield Figure(name="of the time until it is on disk:", value=share, most=MOST_PAUSE)
    yield Figure(name="weights that are not as they were saved:", value=changed, most=0)


def _state(engine: Engine) -> checkpoints.Write:
    """Copies of what a training stage keeps of a network."""
    return partial(write_snapshot, {"vae": engine.snapshot()}, {})


def _step(engine: Engine, clip: Tensor) -> None:
    """One with a group withheld, so that every parameter learns."""
    recon, mean, logvar = engine(clip.to(engine.dtype), 1)
    engine.backward(F.mse_loss(recon.float(), clip) + mean.float().square().mean() + logvar.mean())
    engine.step(lr=1e-5)
