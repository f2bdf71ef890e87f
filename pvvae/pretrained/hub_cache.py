"""Putting a model of the Hugging Face hub into its cache, for nodes that cannot reach the hub."""

import shutil
from collections.abc import Sequence
from contextlib import suppress
from fnmatch import fnmatch
from pathlib import Path

from arch.offline import hub_follows_offline, is_offline
from pvvae.config.reading import read_object
from pvvae.data.packing.forecast import in_units
from pvvae.errors import ConfigError
from pvvae.run.progress_bar import say

FILES = ("*.json", "*.model", "*.txt", "model*.safetensors")
"""What a model of ``transformers`` and its tokenizer need of a repository."""


def cache_folder() -> Path:
    """Where downloads go."""
    from huggingface_hub import constants

    return Path(constants.HF_HUB_CACHE)


def cached_copy(name: str, files: Sequence[str] = FILES) -> Path | None:
    """The folder ``name``, or the cache's copy if it has all weights. No request is sent."""
    from huggingface_hub import snapshot_download

    if Path(name).is_dir():
        return Path(name)
    with suppress(OSError, ValueError, KeyError), hub_follows_offline(always=True):
        copy = Path(snapshot_download(name, allow_patterns=list(files), local_files_only=True))
        indexes = map(read_object, copy.glob("*.safetensors.index.json"))
        shards = {shard for index in indexes for shard in index["weight_map"].values()}
        if any(copy.glob("*.safetensors")) and all((copy / shard).exists() for shard in shards):
            return copy
    return None


def fetch(name: str, files: Sequence[str] = FILES) -> Path:
    """The cached copy; a missing one is downloaded, after a line on its size and place.

    Raises:
        OSError: if the hub does not give it.
        ConfigError: if the cache has no room for it.
    """
    from huggingface_hub import HfApi, snapshot_download, try_to_load_from_cache

    if (copy := cached_copy(name, files)) is not None:
        return copy
    if is_offline():
        raise OSError("it is not in the cache")
    try:
        sizes = {
            entry.path: getattr(entry, "size", 0)
            for entry in HfApi().list_repo_tree(name, recursive=True)
            if any(fnmatch(entry.path, pattern) for pattern in files)
        }
        if not any(path.endswith(".safetensors") for path in sizes):
            raise OSError("there are no weights in safetensors")
        missing = (
            path for path in sizes if not isinstance(try_to_load_from_cache(name, path), str)
        )
        _announce(name, sum(sizes[path] for path in missing))
        return Path(snapshot_download(name, allow_patterns=list(files)))
    except ConfigError:
        raise
    except Exception as error:  # a lost connection is of no standard type
        raise OSError(str(error) or type(error).__name__) from None


def _announce(name: str, size: int) -> None:
    folder = cache_folder()
    folder.mkdir(parents=True, exist_ok=True)
    usage = shutil.disk_usage(folder)
    if usage.total and size > usage.free:
        raise ConfigError(
            f"{name}: needs {in_units(size)} in {folder}, where {in_units(usage.free)} are free; "
            "set HF_HUB_CACHE to a larger disk that all nodes see"
        )
    say(f"{name}: downloading {in_units(size)} to {folder}; HF_HUB_CACHE sets another folder")
