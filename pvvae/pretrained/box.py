"""Finding a model by its name, and the box: the small models that come with the package.

box.json             format, which networks there are, size and SHA-256 of each file
README.md            model card
NAME/                a VAE, as ``Autoencoder.save_pretrained`` writes it
NAME/                a denoiser: ``latte.json`` (network, latents, sampler) and its weights

A VAE and its denoiser may share a name, and so a folder. The project's boxes are ``models``
and its subfolders ``lapped``, ``toy``, ``plus`` and ``fruit``.
Where a run's folder is asked for, ``box:NAME`` is network NAME of any of them, and
``hub:OWNER/NAME`` a model of the Hugging Face hub, ``hub:OWNER/NAME@REVISION`` one of its versions.
"""

import os
from dataclasses import dataclass, field
from functools import cache
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

import torch

from arch.interface import Denoiser
from arch.offline import cache_first
from arch.ranges import Count
from pvvae import config as codec
from pvvae import formats
from pvvae.config.reading import file_digest, read_object
from pvvae.data.latents.metadata import LatentScale
from pvvae.errors import ConfigError, shown
from pvvae.model import PredictiveVAE
from pvvae.pretrained.stored_facts import MANIFEST, Sizes
from pvvae.pretrained.vae_folder import find_folder, is_published, read_folder
from pvvae.pretrained.weight_files import fill, model_folder, read_tensors
from pvvae.run.folder import is_run, run_of

if TYPE_CHECKING:  # a VAE's training locates its weights here, and needs no generator's code
    from pvvae.pretrained.generator_files import GeneratorFacts

FORMAT = "pvvae-box-1"
"""This changes when older boxes can no longer be read."""
LATTE, WEIGHTS = "latte.json", "denoiser.safetensors"
SHIPPED = Path(__file__).parent / "models"
"""The folder of the box, that is, of the small models bundled with the package."""
LAPPED = "lapped"
"""The subfolder of ``SHIPPED`` that holds the lapped networks."""
TOY = "toy"
"""The subfolder of ``SHIPPED`` that holds the networks trained on synthetic videos."""
PLUS = "plus"
"""The subfolder of ``SHIPPED`` that holds the Transformers with our head without seams."""
FRUIT = "fruit"
"""The subfolder of ``SHIPPED`` that holds the networks trained on films of turning fruit."""
PREFIX, HUB = "box:", "hub:"


@dataclass(frozen=True, kw_only=True)
class BoxedVAE:
    """The entry of a bundled VAE in ``box.json``."""

    label: str
    """Its name in reports."""
    twin_of: str | None = None
    """The VAE that was trained in the same way, but with prediction."""
    role: Literal["baseline", "start"] | None = None
    """Marks a control for the box's first VAE: its PCA, or its weights at step 0."""
    trained_sizes: Sizes = field(default=(), metadata={"omit_default": True})
    """Sizes of its training crops, if its own ``config.json`` is too old to have them."""


@dataclass(frozen=True, kw_only=True)
class BoxedLatte:
    """The entry of a bundled denoiser in ``box.json``."""

    vae: str
    """Name of the VAE whose latents it learned."""
    time_shift: Count | None = None
    """The time shift of its training, which the sampler must use too."""
    continues: bool = False
    """Whether it learned only to continue a video from its first frames (``history: 1``)."""
    history_groups: tuple[Count, ...] | None = None
    """With ``data_std``, facts that its own file lacks. They stand here because changing that file
    would make its users' samples out of date."""
    data_std: tuple[float, ...] = ()


@dataclass(frozen=True, kw_only=True)
class BoxedFile:
    """The expected size and checksum of a file."""

    bytes: int
    sha256: str


@dataclass(frozen=True, kw_only=True)
class Manifest:
    """Everything in ``box.json``."""

    format: str
    vaes: dict[str, BoxedVAE]
    lattes: dict[str, BoxedLatte]
    files: dict[str, BoxedFile]
    """The size and checksum of every file except ``box.json``, by relative path."""


@dataclass(frozen=True, kw_only=True)
class Box:
    """A folder of bundled models whose checksums have been verified."""

    folder: Path
    vaes: dict[str, BoxedVAE]
    lattes: dict[str, BoxedLatte]

    def vae(self, name: str) -> PredictiveVAE:
        """A VAE, in fp32 and evaluation mode, on the CPU."""
        vae = read_folder(self.folder / name)[0]
        return vae.float().requires_grad_(False)

    def latte(self, name: str) -> tuple[Denoiser, LatentScale]:
        """A Latte, in fp32 and evaluation mode, on the CPU, and the scale of its latents."""
        facts = latte_facts(self.folder / name)
        with torch.random.fork_rng(devices=[]):
            denoiser = facts.denoiser.portable().build()
        path = self.folder / name / WEIGHTS
        fill(denoiser, read_tensors(path), where=str(path))
        return denoiser.eval().requires_grad_(False), facts.scale


def open_box(folder: Path | None = None) -> Box:
    """Open the box in ``folder``, by default the project's own, and verify all its checksums.

    Raises:
        ConfigError: if there is none, another version made it, or a file is missing or damaged.
    """
    folder = folder or SHIPPED
    path, manifest = folder / MANIFEST, read_manifest(folder)
    for name, facts in manifest.files.items():
        _check_file(folder / name, facts)
    for name, latte in manifest.lattes.items():
        if latte.vae not in manifest.vaes:
            raise ConfigError(
                f"{path}: {name} needs the VAE {latte.vae!r}, which is not in the box"
            )
    return Box(folder=folder, vaes=manifest.vaes, lattes=manifest.lattes)


def read_manifest(folder: Path) -> Manifest:
    """The ``box.json`` of a box; errors are those of :func:`open_box`."""
    path = folder / MANIFEST
    if not path.is_file():
        what = "no such file, so there is no box"
        raise ConfigError(
            f"{path}: {what}; copy the project again, its box with it"
            if folder == SHIPPED
            else f"{path}: {what}; name the folder of one, or leave --box away for the project's"
        )
    plain = formats.check(read_object(path), path)
    found = plain.get("format")
    if found != FORMAT:
        raise ConfigError(
            f"{path}: a box of format {found!r}, but this version opens format {FORMAT!r}; use the "
            "box that came with this version"
        )
    return codec.decode(Manifest, plain, MANIFEST)


def shipped_folders() -> list[Path]:
    """The project's own boxes, the lapped one first."""
    folders = (SHIPPED / LAPPED, SHIPPED, SHIPPED / TOY, SHIPPED / PLUS, SHIPPED / FRUIT)
    return [folder for folder in folders if folder == SHIPPED or folder.is_dir()]


def _from_hub(source: str | Path) -> Path:
    name, _, revision = str(source).removeprefix(HUB).partition("@")
    folder = find_folder(name, subfolder=None, revision=revision or None)
    if is_published(folder) or name.count("/") != 1:
        return folder
    from pvvae.pretrained.generator_files import fetch_pipeline

    return fetch_pipeline(name, revision=revision or None)


def located(source: str | Path) -> Path:
    """The local path behind a model's name. An ordinary path is returned unchanged.

    ``box:NAME`` is a bundled model. ``hub:OWNER/NAME`` is downloaded once from the Hugging Face
    hub, and may end with ``@`` and a branch, a tag or a commit.

    Raises:
        ConfigError: if that box cannot be opened, or has no network of this name; if the hub does
            not give it.
    """
    if str(source).startswith(HUB):
        # A job takes the copy that was fetched before it was submitted.
        in_job = "SLURM_JOB_ID" in os.environ and find_spec("huggingface_hub")
        return cache_first(lambda: _from_hub(source)) if in_job else _from_hub(source)
    if not str(source).startswith(PREFIX):
        return Path(source)
    name = str(source).removeprefix(PREFIX)
    known: list[str] = []
    for box in map(open_box, shipped_folders()):
        known += {**box.vaes, **box.lattes}
        if name in known:
            return box.folder / name
    raise ConfigError(f"{source}: the box has no {shown(name)}; it has {', '.join(known)}")


def resolve_vae(source: str | Path) -> tuple[Literal["run", "export", "unknown"], Path]:
    """Find one of our VAEs by any of its names, and say how it is stored there.

    A "run" may be one of its checkpoints. An "export" is a folder with ``config.json``, like the
    models of the box and the hub, or a file of weights. A pipeline's folder stands for its VAE.
    """
    path = located(model_folder(source))
    if path.is_dir() and not (is_run(path) or is_published(path)):
        from pvvae.pretrained.scored_runs import scored_vae  # a training rarely needs it

        path = scored_vae(path, quiet=True)
    if is_run(run_of(path)):
        return "run", path
    return "export" if is_published(path) else "unknown", path


def vae_path(source: str | Path) -> Path:
    """The run, checkpoint or export behind any name of one of our VAEs."""
    return resolve_vae(source)[1]


def pretrained_path(
    name: str | Path, *, subfolder: str | None, revision: str | None, **options: Any
) -> Path:
    """The local path behind the arguments of ``from_pretrained``, where hub: may be left out."""
    if str(name).startswith(HUB):
        name, _, pinned = str(name).removeprefix(HUB).partition("@")
        revision = revision or pinned or None
    else:
        name = located(model_folder(name))
    found = find_folder(name, subfolder=subfolder, revision=revision, **options)
    if subfolder is None and not Path(name).exists() and not is_published(found):
        inner = find_folder(name, subfolder="vae", revision=revision, **options)  # of a generator
        return inner if is_published(inner) else found
    return found


def is_boxed_latte(folder: Path) -> bool:
    """Whether ``folder`` holds a bundled denoiser."""
    return (folder / LATTE).is_file()


def latte_facts(folder: Path) -> GeneratorFacts:
    """Network, latents and sampler of a box's denoiser.

    Raises:
        ConfigError: if they cannot be read.
    """
    from pvvae.pretrained.generator_files import GeneratorFacts

    plain = read_object(folder / LATTE)
    if "data_std" not in plain and (about := listed_latte(folder)) is not None:
        plain |= {"history_groups": about.history_groups, "data_std": about.data_std}
        if "history" not in plain:  # these releases did not weight channels
            plain |= {"history": float(about.continues), "data_std": plain.get("std")}
            plain |= {"sampler": {"time_shift": about.time_shift}}
    return codec.decode(GeneratorFacts, plain, f"{folder.name}/{LATTE}")


def listed_latte(folder: Path) -> BoxedLatte | None:
    """This denoiser's entry in the parent folder's ``box.json``; None if there is none."""
    folder = folder.resolve()
    if not (folder.parent / MANIFEST).is_file():
        return None
    return read_manifest(folder.parent).lattes.get(folder.name)


def facts_of(path: Path) -> BoxedFile:
    """Size and checksum of a file."""
    return BoxedFile(bytes=path.stat().st_size, sha256=file_digest(path))


@cache
def _packaged_file_matches(path: Path, facts: BoxedFile) -> bool:
    """Whether a file matches ``facts``. Cached by both, since every ``box:NAME`` opens the box."""
    return facts_of(path) == facts


def _check_file(path: Path, facts: BoxedFile) -> None:
    if not path.is_file():
        raise ConfigError(f"{path}: missing from the box; take the whole box again")
    size = path.stat().st_size
    if size != facts.bytes:
        raise ConfigError(
            f"{path}: damaged: {size:,} bytes instead of {facts.bytes:,}; take the whole box again"
        )
    is_packaged = path.is_relative_to(Path(__file__).parent)
    if not (_packaged_file_matches(path, facts) if is_packaged else facts_of(path) == facts):
        raise ConfigError(f"{path}: damaged: its checksum is another; take the whole box again")
