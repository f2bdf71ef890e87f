"""Finding a diffusers VAE in a folder or on the Hugging Face hub, and loading its safetensors.

A source is the VAE's own folder, a pipeline's folder with ``vae/``, or
``hub:OWNER/NAME[/SUBFOLDER][@REVISION]``. A plain ``OWNER/NAME`` that is no folder is a repository
too. Only JSON and safetensors files are downloaded or opened.
"""

import importlib
import json
import re
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from arch.interop.weights import CONFIG, SAFE, check_finite
from arch.offline import cache_first, is_offline

HUB = "hub:"
PIPELINE_PART = "vae"
VARIANTS = (None, "fp32", "bf16", "fp16")
"""The variants of the weights that are looked for, in order of preference."""
DOWNLOADS = "weights"
"""The folder that the configs in configs/peers name. It is never taken for an owner on the hub."""


class Source(NamedTuple):
    """The place of a VAE's files."""

    root: str
    """A local folder, or a repository of the hub."""
    subfolder: str = ""
    on_hub: bool = False
    revision: str | None = None

    def file(self, name: str) -> Path | None:
        """The local path of a file, which is downloaded if necessary; None if it does not exist."""
        if not self.on_hub:
            path = Path(self.root, self.subfolder, name)
            return path if path.is_file() else None
        try:
            import huggingface_hub as hub
        except ImportError:
            raise ValueError("the hub needs huggingface_hub; install the extra 'peers'") from None
        try:
            found = hub.hf_hub_download(
                self.root,
                f"{self.subfolder}/{name}".lstrip("/"),
                revision=self.revision,
                local_files_only=is_offline(),
            )
        except Exception as error:  # a lost connection has no standard type
            is_unreachable = isinstance(error, hub.errors.LocalEntryNotFoundError)
            if is_offline() if is_unreachable else isinstance(error, hub.errors.EntryNotFoundError):
                return None
            cause = error.__cause__ or error
            raise ValueError(
                f"the hub does not give {self.root} ({one_line(cause)}); check the name and your "
                "access, or name a local copy (docs/peers.md#download)"
            ) from None
        return Path(found)


def is_local(source: str) -> bool:
    """Whether ``source`` is a path, and not the name of a repository."""
    is_name = re.fullmatch(r"\w[\w.-]*/[\w.-]+", source) and not source.startswith(f"{DOWNLOADS}/")
    return Path(source).exists() or not (is_name or source.startswith(HUB))


def has_local_config(source: str) -> bool:
    """Whether ``source`` is a folder that has a VAE's config, itself or in ``vae/``."""
    return any(Path(source, part, CONFIG).is_file() for part in ("", PIPELINE_PART))


def find_vae(source: str) -> tuple[Source, dict[str, Any]]:
    """Where the VAE's files are, and the content of its ``config.json``. No weights are fetched.

    Raises:
        ValueError: with one line, if there is no such file or it is damaged.
    """
    return _find(source) if is_local(source) else cache_first(lambda: _find(source))


def fetch_vae(source: str) -> tuple[Path, str | None]:
    """The local folder with the config and all weights, and the variant that it has.

    Raises:
        ValueError: with one line, if there are no safetensors.
    """
    return _fetch(source) if is_local(source) else cache_first(lambda: _fetch(source))


def load_pretrained(cls: Any, source: str) -> Any:
    """Load a network of the diffusers class ``cls`` in float32.

    Raises:
        ValueError: with one line, if weights are missing, pickled, damaged or do not fit.
    """
    try:
        folder, variant = fetch_vae(source)
        with _quiet():
            network, report = cls.from_pretrained(
                folder, variant=variant, use_safetensors=True, output_loading_info=True
            )
    except Exception as error:  # diffusers passes on whatever a damaged file causes
        raise ValueError(f"{source} cannot be loaded: {one_line(error)}") from None
    if report["missing_keys"]:  # diffusers would leave them random
        raise ValueError(
            f"{source} is not in the layout of diffusers' {cls.__name__}: it lacks "
            f"{min(report['missing_keys'])}; authors may publish another (docs/peers.md#download)"
        )
    if unused := report["unexpected_keys"]:
        warnings.warn(
            f"{source}: {cls.__name__} ignores {len(unused)} tensors, such as {min(unused)}",
            stacklevel=2,
        )
    check_finite(network.state_dict(), where=source)
    return network


def one_line(error: BaseException) -> str:
    """The beginning of an error's message, without line breaks."""
    return " ".join(str(error).split())[:300] or type(error).__name__


def _find(source: str) -> tuple[Source, dict[str, Any]]:
    place = Source(source)
    if not is_local(source):
        name, _, revision = source.removeprefix(HUB).partition("@")
        parts = name.split("/")
        place = Source("/".join(parts[:2]), "/".join(parts[2:]), True, revision or None)
    for one in (place, place._replace(subfolder=f"{place.subfolder}/{PIPELINE_PART}".lstrip("/"))):
        if path := one.file(CONFIG):
            config = _read_object(path)
            # Some pipelines have a config.json of their own, which describes no autoencoder.
            if one is not place or not (_is_pipeline(config) and _has_part(place)):
                return one, config
    if place.on_hub and is_offline():
        what = "not" if source.startswith(HUB) else "no folder and not"
        raise ValueError(
            f"{source} is {what} in the hub's cache; unset PVVAE_OFFLINE to download it"
        )
    if place.on_hub or Path(source).exists():
        raise ValueError(f"{source} has no {CONFIG}; name the folder of the VAE itself")
    raise ValueError(f"{source}: no such folder; download the weights (docs/peers.md#download)")


def _is_pipeline(config: dict[str, Any]) -> bool:
    return not re.search("Autoencoder|VAE|VQModel", str(config.get("_class_name")))


def _has_part(place: Source) -> bool:
    return place.file(f"{PIPELINE_PART}/{CONFIG}") is not None


def _fetch(source: str) -> tuple[Path, str | None]:
    place, _ = _find(source)
    for variant in VARIANTS:
        suffix = "" if variant is None else f".{variant}"
        single = place.file(f"diffusion_pytorch_model{suffix}{SAFE}")
        # diffusers prefers an index beside that file, and would unpickle the shards that it names.
        folder = place if single is None else Source(str(single.parent))
        if index := folder.file(f"diffusion_pytorch_model{SAFE}.index{suffix}.json"):
            for shard in sorted(set(_read_object(index)["weight_map"].values())):
                if Path(shard).name != shard or not shard.endswith(SAFE):
                    raise ValueError(f"its index names {shard}, which is no {SAFE} file beside it")
                if place.file(shard) is None:
                    raise ValueError(f"{shard} is missing; download it again")
        if found := index or single:
            return found.parent, variant
    if place.on_hub and is_offline():
        raise ValueError("its weights are not in the cache; unset PVVAE_OFFLINE to download them")
    raise ValueError(
        f"it has no diffusion_pytorch_model{SAFE}, and pickles are never opened; download that "
        "file, or convert weights that you trust with save_pretrained of diffusers"
    )


def _read_object(path: Path) -> dict[str, Any]:
    try:
        found = json.loads(path.read_bytes())
    except OSError, ValueError, RecursionError:
        found = None
    if not isinstance(found, dict):
        raise ValueError(f"{path} is no JSON object; download or save it again")
    return found


@contextmanager
def _quiet() -> Iterator[None]:
    """Silence the long warnings of diffusers, which the caller replaces by single lines."""
    logging = importlib.import_module("diffusers.utils.logging")
    before = logging.get_verbosity()
    logging.set_verbosity_error()
    try:
        yield
    finally:
        logging.set_verbosity(before)
