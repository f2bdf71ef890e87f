"""From a VAE to its Latte: the runs that a row of Table 1 still needs before it has samples.

All rows learn a data set by the same files, so between two of them differs ``vae`` alone, and with
it the number of channels that the denoiser takes.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from arch.interface import BackboneConfig, LatentFacts, PeerConfig
from launchers.machines.command import StageCommand
from launchers.machines.shipped_configs import config_named
from launchers.tables.subjects import Opened, Vae
from launchers.tables.substitutes import Clips
from pvvae import config as codec
from pvvae.data.latents.clip_timing import comparable_sets
from pvvae.errors import ConfigError
from pvvae.run.folder import is_run, read_config

CHANNELS = "denoiser.latent_channels"


@dataclass(frozen=True, kw_only=True)
class LearnEntry:
    """How Latte learns a data set, whatever the VAE."""

    latents: str
    """A YAML of stage extract_latents; ``vae`` and ``train`` are set in it."""
    latte: str
    """A YAML of stage latte; ``latents`` and the denoiser's channels are set in it."""


@dataclass(frozen=True, kw_only=True)
class Lesson:
    """One VAE and one data set."""

    files: LearnEntry
    opened: Opened
    facts: LatentFacts | None
    """Channels and stride of the VAE's latents, where they are known before it is built."""
    real: str
    """Clips to learn."""
    folder: Path
    """What ``_latents`` and ``_latte`` are added to."""


def learning(
    lesson: Lesson, *, clips: Clips, processes: int | None
) -> tuple[Path, list[StageCommand]]:
    """The run folder of the Latte, and the commands that come to it.

    Raises:
        ConfigError: for held-out clips that are not here, or clips of a size that the VAE does not
            have.
    """
    latents, latte = (Path(f"{lesson.folder}_{name}") for name in ("latents", "latte"))
    rows = (row / latents.name for row in latents.parent.parent.glob("*"))
    kept = comparable_sets("extract_latents", latents, among=rows)
    encode = StageCommand(
        config=config_named(lesson.files.latents),
        sets={"run": str(latents), **lesson.opened.sets, "train": lesson.real, **kept},
        processes=processes,
    )
    encoding = encode.load()
    if encoding.held_out is not None:
        clips.check_shards(encoding.held_out, key=f"{lesson.files.latents}: held_out")
    sets: dict[str, Any] = {"run": str(latte), "latents": str(latents)}
    if lesson.facts is not None:
        sets[CHANNELS] = lesson.facts.channels
        _check_shape(encoding, lesson.facts, where=lesson.files.latents)
    learn = StageCommand(config=config_named(lesson.files.latte), sets=sets, processes=processes)
    return latte, [encode, learn]


def _check_shape(config: Any, facts: LatentFacts, *, where: str) -> None:
    """Refuse clips that do not divide into the VAE's latents, before anything is encoded."""
    time, space = facts.stride
    if (config.frames - 1) % time or config.height % space or config.width % space:
        raise ConfigError(
            f"{where}: {config.frames} frames of {config.width} x {config.height} pixels (width x "
            f"height) do not divide into latents of t{time}s{space}: frames must be 1 + n * "
            f"{time}, height and width multiples of {space}"
        )


def latent_facts(vae: Vae, made_by: tuple[str, ...]) -> LatentFacts | None:
    """What is known of a VAE's latents without building it.

    Args:
        vae: a run folder, a published folder, or a peer as plain data.
        made_by: YAML files of the stages that make it, if it need not be here.

    Raises:
        ConfigError: for a peer or a config that cannot be read.
    """
    if not isinstance(vae, str):
        try:
            return codec.decode(PeerConfig, vae, "vae").latents()
        except ValueError as error:
            raise ConfigError(f"vae: {error}") from None
    if is_run(Path(vae)):
        plain: Mapping[str, Any] = read_config(Path(vae))
        if "backbone" not in plain:
            return None  # a stage that is given this VAE says what is wrong with it
        backbone = codec.decode(BackboneConfig, plain["backbone"], "backbone")
    elif made_by:
        backbone = StageCommand(config=config_named(made_by[-1])).load().backbone
    else:
        return None
    return _of_backbone(backbone)


def check_learned(latte: Path, facts: LatentFacts | None) -> None:
    """Refuse a finished Latte that has learned latents with other channels than a VAE's.

    Args:
        latte: run folder of stage latte.
        facts: of the VAE that shall decode its samples; None where they are not known yet.

    Raises:
        ConfigError: with both numbers.
    """
    channels = read_config(latte).get("denoiser", {}).get("latent_channels")
    if facts is not None and channels is not None and channels != facts.channels:
        raise ConfigError(
            f"latte: {latte} has learned latents of {channels} channels, and this VAE's have "
            f"{facts.channels}; leave latte out to train one on them"
        )


def _of_backbone(config: BackboneConfig) -> LatentFacts:
    import torch  # as late as this: a table's help is printed without it

    with torch.device("meta"):
        built = config.build()
    return LatentFacts(channels=built.latent_channels, stride=built.stride)


def making(
    vae: Vae | None, made_by: tuple[str, ...], *, clips: Clips, processes: int | None
) -> list[StageCommand]:
    """Commands that train a row's own VAE.

    Raises:
        ConfigError: if the last of them makes another run than ``vae``, or one that is not finished
            has nothing to learn from: a later stage would only say so days from now.
    """
    commands = [StageCommand(config=config_named(path), processes=processes) for path in made_by]
    if commands and (run := commands[-1].load().run) != vae:
        raise ConfigError(f"made_by: {made_by[-1]} makes {run}, the row's vae is {vae}")
    for path, command in zip(made_by, commands, strict=True):
        if not command.done:
            data = command.load().data
            for key, where in (("train", data.train), ("held_out", data.held_out)):
                if where is not None:
                    clips.check_shards(where, key=f"{path}: data.{key}")
    return commands
