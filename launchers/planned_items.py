"""Plans of the stages that encode clips and sample videos, from their configs."""

from collections.abc import Mapping
from dataclasses import asdict, fields, replace
from math import ceil, prod
from pathlib import Path
from typing import Any

from arch.interface import Backbone, PeerConfig
from launchers.recipe.passes import data_use, encoded_clips
from pvvae import config as codec
from pvvae.data.clip_shape import latent_grid
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.denoiser.latte_latents import latte_scale, latte_vae
from pvvae.denoiser.rollout import check_window, frames_of
from pvvae.errors import ConfigError
from pvvae.plan.cost import cached
from pvvae.plan.denoiser_rehearsal import PAPER_GRID, latent_bucket
from pvvae.plan.encoding_and_sampling import (
    ItemPlan,
    Part,
    decoding,
    denoising,
    encoding,
    prompting,
)
from pvvae.plan.plan import Machines
from pvvae.plan.vae_rehearsal import META
from pvvae.pretrained.box import located
from pvvae.pretrained.denoisers import denoiser_config, generator_facts, holds_denoiser
from pvvae.pretrained.vae_folder import is_published
from pvvae.pretrained.vae_source import fresh_vae
from pvvae.run.folder import is_run, run_of
from stages import extract_latents, generate, program

MOMENTS, HALF = 2, 2
"""A mean and a log-variance are kept of each latent element, both as float16."""
Earlier = Mapping[Path, Any]
"""What a pipeline makes before a stage, by absolute folder: the config of a run, or the
``StoredClips`` that are expected of a preparation."""
Grid = tuple[int, int, int]


def planned_items(
    config: object, path: Path, machines: Machines, earlier: Earlier | None = None
) -> ItemPlan | None:
    """The plan of a stage that encodes clips or samples videos; None for any other stage.

    Args:
        config: the stage's config.
        path: the config's file. The configs beside it describe runs that do not exist yet.
        machines: the machines that run the stage.
        earlier: what is known of runs that are not there yet, in place of those configs.

    Raises:
        ConfigError: if neither a run nor a config beside this one says what the networks are.
    """
    if isinstance(config, extract_latents.Config):
        plan = _encoded(config, path, machines, earlier or {})
    elif isinstance(config, generate.Config):
        plan = _sampled(config, path, machines, earlier or {})
    else:
        return None
    in_tf32 = {
        name: replace(part, precision="tf32")
        for name, part in plan.parts.items()
        if part.precision == "fp32" and config.tf32 is not False
    }
    return replace(plan, parts=plan.parts | in_tf32)


def clip_encoder(config: object, path: Path, earlier: Earlier | None = None) -> Backbone | None:
    """The VAE's backbone on the meta device, for a denoiser that encodes clips during training.

    None for other configs, or if neither a run nor a config beside ``path`` says what the VAE is.

    Raises:
        ConfigError: if a peer's code does not load.
    """
    if not isinstance(config, DenoiserTrainingConfig) or isinstance(config.latents, str):
        return None
    try:
        return _backbone(config.latents.vae, path, earlier or {})
    except ConfigError:
        if isinstance(config.latents.vae, PeerConfig):
            raise
        return None


def coming_latents(
    config: DenoiserTrainingConfig, path: Path, earlier: Earlier
) -> tuple[DenoiserTrainingConfig, Grid | None]:
    """A denoiser's config fitted to the latents that earlier runs will make, and their (t, h, w).

    The config as it is, and None, if no earlier run makes them.

    Raises:
        ConfigError: if their VAE is not known.
    """
    if isinstance(config.latents, str):
        making = earlier.get(Path(config.latents).absolute())
        if not isinstance(making, extract_latents.Config):
            return config, None
        network = _backbone(making.vae, path, earlier)
        grid = making.grid(network)
    elif (encoder := clip_encoder(config, path, earlier)) is not None:
        network, grid = encoder, config.latents.latent_shape(encoder)[1:]
    else:
        return config, None
    shape: dict[str, Any] = {"latent_channels": network.latent_channels, "groups": grid[0]}
    keys = {field.name for field in fields(config.denoiser)} & shape.keys()
    denoiser = replace(config.denoiser, **{key: shape[key] for key in keys})
    return replace(config, denoiser=denoiser), grid


def _encoder_part(config: extract_latents.Config, network: Backbone, earlier: Earlier) -> Part:
    """The cost of encoding a batch. That of a VAE which has yet to train is traced only once."""
    clip = config.frames, config.height, config.width
    coming = earlier.get(Path(config.vae).absolute()) if isinstance(config.vae, str) else None
    if coming is None or coming.plugins or is_run(Path(str(config.vae))):
        return encoding(network, clip, batch=config.batch)
    name = ["encoding", codec.encode(coming.backbone), clip, config.batch]
    return Part(**cached(name, lambda: asdict(encoding(network, clip, batch=config.batch))))


def _encoded(
    config: extract_latents.Config, path: Path, machines: Machines, earlier: Earlier
) -> ItemPlan:
    network = _backbone(config.vae, path, earlier)
    clip = config.frames, config.height, config.width
    stored = [folder for folder in (config.train, config.held_out) if folder is not None]
    numbers = [encoded_clips(config, folder, earlier) for folder in stored]
    overlapping = data_use(config, earlier) if config.clip_step else None
    training = overlapping.drawn if overlapping else numbers[0] * config.copies
    cells = prod(config.grid(network))
    return ItemPlan(
        machines=machines,
        kind="clips",
        count=training + sum(numbers[1:]),
        batch=config.batch,
        parts={"encoder": _encoder_part(config, network, earlier)},
        disk_bytes=MOMENTS * HALF * network.latent_channels * cells,
        pixels=clip[0] * clip[1] * clip[2],
        readers=config.workers or 0,
    )


def _sampled(config: generate.Config, path: Path, machines: Machines, earlier: Earlier) -> ItemPlan:
    latte = Path(config.latte)
    trained, training = holds_denoiser(latte), earlier.get(latte.absolute())
    if not trained and isinstance(training, DenoiserTrainingConfig):
        training, coming = coming_latents(training, path, earlier)
        bucket = latent_bucket(training, grid=coming)
        learned = bucket.frames, bucket.height, bucket.width
        vae = config.vae or _vae_of(training, earlier)
    else:
        training, vae = None, config.vae or latte_vae(latte)
        learned = latte_scale(latte).shape[1:] if trained else PAPER_GRID
    network = _backbone(vae, path, earlier)
    space, frames = network.stride.space, config.frames or frames_of(learned[0], network)
    height, width = config.height or learned[1] * space, config.width or learned[2] * space
    grid = latent_grid(network, clip=(frames, height, width))
    if config.known:
        grid = (learned[0], *grid[1:])
    if trained:
        layout = denoiser_config(latte)
        text = generator_facts(latte).text if layout.text_channels else None
    else:
        training = training or program.decode(_beside(config.latte, path, key="latte"), path)[1]
        layout, text = training.denoiser, training.text
    denoiser = denoising(
        layout,
        grid,
        config.sampler,
        batch=config.batch,
        precision=config.precision,
        tokens=0 if text is None else text.tokens,
    )
    parts = {"denoiser": denoiser, "decoder": decoding(network, grid, batch=config.batch)}
    if config.known:
        parts = _rolled_out(parts, config, network, grid, frames)
    return ItemPlan(
        machines=machines,
        kind="samples",
        count=config.num,
        batch=config.batch,
        parts=parts if text is None else {"text encoder": prompting(text), **parts},
        disk_bytes=frames * height * width * 3,
    )


def _rolled_out(
    parts: dict[str, Part],
    config: generate.Config,
    network: Backbone,
    grid: tuple[int, int, int],
    frames: int,
) -> dict[str, Part]:
    """Scale the work on one window of ``grid`` to a whole video, as ``roll_out`` generates it.

    Raises:
        ConfigError: for windows that take over too much.
    """
    check_window(config.known, groups=grid[0])
    window, seen = frames_of(grid[0], network), frames_of(config.known, network)
    begun = window if config.first is None else seen
    continued = max(ceil((frames - begun) / (window - seen)), int(config.first is not None))
    windows = continued + (config.first is None)
    size = [side * network.stride.space for side in grid[1:]]
    given = encoding(network, (seen, size[0], size[1]), batch=config.batch)
    denoiser, decoder = parts["denoiser"], parts["decoder"]
    vae = replace(
        decoder,
        flops=windows * decoder.flops + continued * given.flops,
        peak=max(decoder.peak, given.peak),
    )
    return {"denoiser": replace(denoiser, flops=windows * denoiser.flops), "VAE": vae}


def _vae_of(training: DenoiserTrainingConfig, earlier: Earlier) -> str | PeerConfig:
    """The VAE that makes a denoiser's latents."""
    if not isinstance(training.latents, str):
        return training.latents.vae
    folder = Path(training.latents)
    making = earlier.get(folder.absolute()) or program.stored_config(folder)
    vae: str | PeerConfig = making.vae
    return vae


def _backbone(vae: str | PeerConfig, path: Path, earlier: Earlier) -> Backbone:
    """The VAE's network on the meta device."""
    if isinstance(vae, PeerConfig) or is_run(run_of(located(vae))) or is_published(located(vae)):
        with META:
            return fresh_vae(vae).backbone
    config = earlier.get(Path(vae).absolute())
    if config is None:
        _, config = program.decode(_beside(vae, path, key="vae"), path)
    with META:
        network: Backbone = config.backbone.build().eval().requires_grad_(False)
    return network


def _beside(run: str, path: Path, *, key: str) -> dict[str, Any]:
    """The config beside ``path`` that will make the run folder ``run``.

    Raises:
        ConfigError: if there is none.
    """
    other = path.with_name(f"{Path(run).name}.yaml")
    plain = codec.read_yaml(other) if other.is_file() else {}
    if plain.get("run") != run:
        raise ConfigError(
            f"{key}: {run}: no such run folder, and no config beside {path} makes it; train it "
            "first, or name another"
        )
    return dict(plain)
