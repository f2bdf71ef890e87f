"""Writing a box from trained networks."""

import copy
import shutil
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory

from safetensors.torch import save_file

from arch.interface import Denoiser, DenoiserConfig
from pvvae import config as codec
from pvvae import formats
from pvvae.data.latents.metadata import LatentScale
from pvvae.errors import ConfigError
from pvvae.files import write_atomic, write_json, write_text
from pvvae.model import PredictiveVAE
from pvvae.pretrained.box import (
    FORMAT,
    LATTE,
    WEIGHTS,
    BoxedLatte,
    BoxedVAE,
    Manifest,
    facts_of,
    open_box,
    read_manifest,
)
from pvvae.pretrained.generator_files import GeneratorFacts, latents_of
from pvvae.pretrained.stored_facts import MANIFEST
from pvvae.pretrained.vae_folder import AutoencoderConfig, write_folder
from pvvae.pretrained.weight_files import check_finite

MOST_BYTES = 24 * 2**20
"""Our limit on a box's size, since it stays in the Git history that everybody clones."""


@dataclass(frozen=True, kw_only=True)
class PackedVAE:
    """A VAE that goes into a box."""

    vae: PredictiveVAE
    config: AutoencoderConfig
    about: BoxedVAE


@dataclass(frozen=True, kw_only=True)
class PackedLatte:
    """A Latte that goes into a box."""

    denoiser: Denoiser
    config: DenoiserConfig
    scale: LatentScale
    about: BoxedLatte
    facts: GeneratorFacts | None = None
    """The denoiser's full metadata; None derives it from the other fields."""


def write_box(
    folder: Path, *, vaes: Mapping[str, PackedVAE], lattes: Mapping[str, PackedLatte], card: str
) -> int:
    """Write networks into a new box in float16, and return its size in bytes.

    Args:
        folder: the destination, which must be absent or empty.
        vaes: the VAEs, by name.
        lattes: the denoisers, by name.
        card: the model card in Markdown, with data, steps, figures and licence.

    Raises:
        ConfigError: if something is there already, a weight is beyond float16, or the whole is
            larger than a box may be.
    """
    if folder.exists() and any(folder.iterdir()):
        raise ConfigError(f"{folder}: is there already; remove it, or name another folder")
    for name, packed in vaes.items():
        write_folder(folder / name, copy.deepcopy(packed.vae).half(), packed.config)
    for name, latte in lattes.items():
        _write_latte(folder / name, latte)
    write_text(folder / "README.md", card)
    files = sorted(path for path in folder.rglob("*") if path.is_file())
    manifest = Manifest(
        format=FORMAT,
        vaes={name: packed.about for name, packed in vaes.items()},
        lattes={name: latte.about for name, latte in lattes.items()},
        files={path.relative_to(folder).as_posix(): facts_of(path) for path in files},
    )
    total = _checked_size(folder, manifest)
    write_json(folder / MANIFEST, codec.encode(manifest) | formats.stamp())
    return total


def add_to_box(
    folder: Path, *, lattes: Mapping[str, PackedLatte], card: str | None, overwrite: bool = False
) -> int:
    """Add denoisers to a box without rewriting its other networks, and return its size in bytes.

    Args:
        folder: the box's folder.
        lattes: the denoisers, by name. A denoiser may have the name of its own VAE.
        card: replaces the box's card; None keeps it.
        overwrite: whether a denoiser of the same name may be replaced.

    Raises:
        ConfigError: as :func:`write_box`, and if a name is taken; the box is then unchanged.
    """
    box, manifest = open_box(folder), read_manifest(folder)
    for name, latte in lattes.items():
        may_write = overwrite if name in box.lattes else name == latte.about.vae
        if (folder / name).exists() and not may_write:
            raise ConfigError(
                f"{folder / name}: is there already; choose another name, or replace a denoiser "
                "with --overwrite"
            )
        if latte.about.vae not in box.vaes:
            raise ConfigError(f"{folder}: {name} needs the VAE {latte.about.vae!r}, which it lacks")
    with TemporaryDirectory() as temporary:
        new = Path(temporary)
        for name, latte in lattes.items():
            _write_latte(new / name, latte)
        if card is not None:
            write_text(new / "README.md", card)
        files = {p.relative_to(new).as_posix(): facts_of(p) for p in new.rglob("*") if p.is_file()}
        abouts = {name: latte.about for name, latte in lattes.items()}
        manifest = replace(manifest, lattes=manifest.lattes | abouts, files=manifest.files | files)
        total = _checked_size(folder, manifest)
        for name in files:
            (folder / name).parent.mkdir(exist_ok=True)
            shutil.copyfile(new / name, folder / name)
    write_json(folder / MANIFEST, codec.encode(manifest) | formats.stamp())
    return total


def _checked_size(folder: Path, manifest: Manifest) -> int:
    total = sum(facts.bytes for facts in manifest.files.values())
    if total > MOST_BYTES:
        raise ConfigError(
            f"{folder}: {total / 2**20:.1f} MiB, and a box has {MOST_BYTES / 2**20:.0f} at most; "
            "leave a network out"
        )
    return total


def _write_latte(folder: Path, latte: PackedLatte) -> None:
    facts = latte.facts or GeneratorFacts(
        **vars(latents_of(latte.scale)),
        denoiser=latte.config,
        history=float(latte.about.continues),
        sampler={"time_shift": latte.about.time_shift},
    )
    facts = replace(facts, encoder="")  # rounding the box's VAE to float16 changes its digest
    weights = copy.deepcopy(latte.denoiser).half().state_dict()
    tensors = {name: value.contiguous() for name, value in weights.items()}
    check_finite(tensors, where=str(folder))
    write_atomic(folder / WEIGHTS, lambda partial: save_file(tensors, partial))
    write_json(folder / LATTE, codec.encode(facts))
