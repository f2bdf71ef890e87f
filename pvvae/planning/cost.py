"""The totals of a stage's plan, kept in the user's cache, since a plan takes seconds to make."""

import functools
import hashlib
import json
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path

import arch
import pvvae
from arch.interface import Backbone
from pvvae.config import encode
from pvvae.config.reading import read_object
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.metrics.weight_catalog import default_cache
from pvvae.planning.denoiser_rehearsal import latent_bucket
from pvvae.planning.loader import StoredClips, stored_clips
from pvvae.planning.plan import (
    Machines,
    checkpoint_bytes,
    configured_memory,
    kept_checkpoints,
    make_plan,
)
from pvvae.planning.stage import stage_of
from pvvae.vae.config import VAETrainingConfig

NO_WORK = ("run", "init", "tracking", "seed")
"""Keys of a config that change no cost, or only the draws that it is a mean of."""


@dataclass(frozen=True, kw_only=True)
class Cost:
    """What a job takes; None is not known."""

    zero_stage: int | None = None
    memory: int | None = None
    """Bytes that each process needs on its device."""
    host_memory: int = 0
    """Bytes that each process offloads to the CPU."""
    hours: float | None = None
    disk: int | None = None
    """Most bytes that it keeps at a time."""
    least_disk: int = 0
    """Bytes that it will leave for sure."""


def training_cost(
    config: VAETrainingConfig | DenoiserTrainingConfig,
    machines: Machines,
    *,
    freeze_encoder: bool,
    timed: bool = True,
    encoder: Backbone | None = None,
    grid: tuple[int, int, int] | None = None,
    stored: StoredClips | None = None,
) -> Cost:
    """The cost of a whole training stage, as ``pvvae plan`` finds it.

    Args:
        config: of the stage.
        machines: that run it.
        freeze_encoder: whether a VAE's decoder is trained alone.
        timed: false leaves out the hours, which take longest to count, and mean nothing on a CPU.
        encoder: as in ``stage_of``.
        grid: as in ``stage_of``.
        stored: as in ``stage_of``.

    Raises:
        ConfigError: for a stage that cannot be planned, or too many processes.
    """
    plain = {key: value for key, value in encode(config).items() if key not in NO_WORK}
    shapes: object
    if isinstance(config, DenoiserTrainingConfig):
        shapes = latent_bucket(config, encoder=encoder, grid=grid)
        if isinstance(config.latents, str):
            del plain["latents"]
    else:
        shapes = stored = stored or stored_clips(config.data)
        plain["data"] |= {"train": None, "held_out": None}
    plugins = [_written(Path(name)) for name in plain.get("plugins") or ()]
    asked = [plain, machines, freeze_encoder, timed, encoder, shapes, plugins, _source_state()]
    digest = hashlib.sha256(json.dumps(asked, sort_keys=True, default=repr).encode())
    path = default_cache() / "plans" / f"{digest.hexdigest()[:32]}.json"
    with suppress(ConfigError, OSError, TypeError):  # absent or damaged
        return Cost(**read_object(path))
    processes = machines.processes
    stage = stage_of(
        config,
        freeze_encoder=freeze_encoder,
        processes=processes,
        encoder=encoder,
        grid=grid,
        stored=stored,
    )
    memory, host = configured_memory(stage, processes=processes)
    one, loop = checkpoint_bytes(stage), stage.loop
    due = stage.steps // loop.checkpoint_every
    cost = Cost(
        zero_stage=config.engine.zero_stage,
        memory=memory,
        host_memory=host,
        disk=one * kept_checkpoints(stage),
        least_disk=one * max(min(loop.keep_last + loop.keep_older, due), 1),
    )
    if timed:
        cost = replace(cost, hours=make_plan(replace(stage, rehearsals={}), machines).hours)
    with suppress(ConfigError, OSError):  # a cache that cannot be written only costs time
        write_json(path, asdict(cost), shared=True)
    return cost


@functools.cache
def _source_state() -> list[float]:
    """Changes with any file of the networks and the planner."""
    roots = [Path(str(package.__file__)).parent for package in (arch, pvvae)]
    return sorted({_written(path) for root in roots for path in root.rglob("*.py")})


def _written(path: Path) -> float:
    return path.stat().st_mtime if path.is_file() else 0.0
