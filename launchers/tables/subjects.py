"""The VAEs that a table compares, ours or others, as its config names them."""

import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from arch.registry import lookup, names
from launchers.machines.shipped_configs import config_named
from pvvae import config as codec
from pvvae.errors import ConfigError
from pvvae.run.fingerprints import NAMED
from pvvae.run.folder import is_run

Vae = str | dict[str, Any]
"""A run folder of a VAE stage (or one that ``pvvae export --format pretrained`` wrote), or a peer:
its name, a folder of diffusers, or its config as plain data."""
LISTED = "all its runs are listed nevertheless"
"""What a dry run says of a VAE that is not here."""


@dataclass(frozen=True, kw_only=True)
class SubjectEntry:
    """One row."""

    name: str
    """Name in the table; the run folders are named after it too."""
    vae: Vae | None = None
    """The VAE of this row; null takes it from ``config``."""
    config: str | None = None
    """A YAML with ``vae``, such as those of configs/peers."""

    @property
    def folder(self) -> str:
        """The name as a folder can have it."""
        return re.sub(r"[^a-z0-9.+*-]+", "_", self.name.lower()).replace("*", "-star").strip("_")


@dataclass(frozen=True, kw_only=True)
class RebuildingSubject(SubjectEntry):
    """A row of Table 2."""

    predictor: str | None = None
    """Run folder whose VAE predicts withheld frames; none asks ``vae`` itself."""


@dataclass(frozen=True, kw_only=True)
class GeneratingSubject(SubjectEntry):
    """A row of Table 1."""

    samples: dict[str, str] = field(default_factory=dict)
    """By data set: run folder of stage generate."""
    latte: dict[str, str] = field(default_factory=dict)
    """By data set: run folder of a denoiser, from which samples are made first."""
    made_by: tuple[str, ...] = ()
    """YAML files of the stages that train ``vae``, which are run first; the last one makes it."""


@dataclass(frozen=True, kw_only=True)
class Opened:
    """A subject whose VAE has been looked for."""

    vae: Vae
    plugins: tuple[str, ...]
    quality: bool
    """Whether it has weights to measure with."""
    speed: bool
    """Whether there is code to time."""
    missing: str
    """What is not here, if anything."""

    @property
    def sets(self) -> dict[str, Any]:
        """What names it in a stage's config."""
        plugins = {"plugins": list(self.plugins)} if self.plugins else {}
        return {"vae": self.vae, **plugins}


def open_subject(subject: SubjectEntry, *, made: bool = False, whole: bool = False) -> Opened:
    """Look for the VAE, without loading anything.

    Args:
        subject: the row.
        made: whether its VAE is trained first, so need not be here.
        whole: whether its VAE counts as here even if it is not, which is said.

    Raises:
        ConfigError: if it is ours and not there, or not said, or said twice.
    """
    from pvvae.pretrained.box import vae_path  # these import torch
    from pvvae.pretrained.vae_folder import is_published
    from pvvae.pretrained.vae_source import peer_of, plugins_of
    from pvvae.run.folder import run_of

    vae, plugins = _vae(subject)
    if isinstance(vae, str) and not made and (peer := peer_of(vae)) is not None:
        vae, plugins = codec.encode(peer), (*plugins, *plugins_of(vae))
    if isinstance(vae, str):
        here = made or vae.startswith(NAMED)
        here = here or is_run(run_of(path := vae_path(vae))) or is_published(path)
        if not here and not whole:
            raise ConfigError(
                f"{subject.name}: {vae}: no such run folder; train it first (pvvae train), or "
                "leave this subject out"
            )
        missing = "" if here else f"its run, {vae}, is not here: train it first; {LISTED}"
        return Opened(vae=vae, plugins=plugins, quality=True, speed=True, missing=missing)
    weights, checkout = vae.get("weights"), vae.get("checkout")
    speed = checkout is None or Path(str(checkout)).is_dir()
    quality = speed and weights is not None and _is_available(vae)
    if not speed:
        missing = f"its code, {checkout}, is not here: nothing is measured"
    elif weights is None:
        missing = "no weights are named: speed, memory and size alone"
    else:
        missing = f"its weights, {weights}, are not here: speed, memory and size alone"
    if whole and weights is not None and not quality:
        speed = quality = True
        missing += f"; {LISTED}"
    elif quality:
        missing = ""
    return Opened(vae=vae, plugins=plugins, quality=quality, speed=speed, missing=missing)


def _is_available(peer: dict[str, Any]) -> bool:
    """Whether a peer's weights are here, or will be downloaded from the hub."""
    from arch.interface import PeerConfig

    name, weights = str(peer.get("name")), str(peer["weights"])
    if Path(weights).exists() or weights.startswith(NAMED):
        return True
    return name in names(PeerConfig) and lookup(PeerConfig, name).published == weights


def _vae(subject: SubjectEntry) -> tuple[Vae, tuple[str, ...]]:
    if (subject.vae is None) == (subject.config is None):
        raise ConfigError(f"{subject.name}: must have either the key vae or the key config")
    if subject.vae is not None:
        return subject.vae, ()
    assert subject.config is not None
    plain = codec.read_yaml(config_named(subject.config))
    if not isinstance(plain.get("vae"), str | dict):
        raise ConfigError(f"{subject.name}: {subject.config} has no vae")
    return plain["vae"], tuple(plain["plugins"])
