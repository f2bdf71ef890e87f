"""Putting a model of the Hugging Face hub into its cache, for nodes that cannot reach the hub."""

import json
import shutil
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from fnmatch import fnmatch
from pathlib import Path

from humanize import naturalsize

from arch.offline import hub_follows_offline, is_offline
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.run.progress import say

FILES = ("*.json", "*.model", "*.txt", "model*.safetensors")
"""What a model of ``transformers`` and its tokenizer need of a repository."""
INDEX = "model.safetensors.index.json"
"""The file that says which shard holds each weight of a large model."""
DECODER = ("decoder.", "lm_head.")


def cache_folder() -> Path:
    """The folder of the Hugging Face hub's cache."""
    from huggingface_hub import constants

    return Path(constants.HF_HUB_CACHE)


def cached_copy(
    name: str, files: Sequence[str] = FILES, *, decoder: bool = True, revision: str | None = None
) -> Path | None:
    """The folder ``name``, or the cache's copy if it has all weights. No request is sent."""
    from huggingface_hub import snapshot_download, try_to_load_from_cache

    if Path(name).is_dir():
        return Path(name)
    with suppress(OSError, ValueError, KeyError), hub_follows_offline(always=True):
        known = None if decoder else try_to_load_from_cache(name, INDEX)
        unused = _decoder_shards(Path(known)) if isinstance(known, str) else []
        copy = Path(
            snapshot_download(
                name,
                allow_patterns=list(files),
                ignore_patterns=unused,
                revision=revision,
                local_files_only=True,
            )
        )
        indexes = map(read_object, copy.glob("*.safetensors.index.json"))
        shards = {shard for index in indexes for shard in index["weight_map"].values()}
        shards -= set(unused)
        if any(copy.glob("*.safetensors")) and all((copy / shard).exists() for shard in shards):
            return copy
    return None


def fetch(
    name: str, files: Sequence[str] = FILES, *, decoder: bool = True, revision: str | None = None
) -> Path:
    """Return a hub model's cached folder. If it is missing, print its size and download it.

    Without ``decoder``, shards that hold only the decoder of a model like T5 are left out.

    Raises:
        OSError: if the download fails.
        ConfigError: if the cache has no room for it.
    """
    from huggingface_hub import HfApi, hf_hub_download, snapshot_download, try_to_load_from_cache

    if (copy := cached_copy(name, files, decoder=decoder, revision=revision)) is not None:
        return copy
    if is_offline():
        raise OSError("it is not in the cache")
    try:
        sizes = {
            entry.path: getattr(entry, "size", 0)
            for entry in HfApi().list_repo_tree(name, recursive=True, revision=revision)
            if any(fnmatch(entry.path, pattern) for pattern in files)
        }
        if not any(path.endswith(".safetensors") for path in sizes):
            raise OSError("there are no weights in safetensors")
        is_partial = not decoder and INDEX in sizes
        unused = _decoder_shards(Path(hf_hub_download(name, INDEX))) if is_partial else []
        missing = (
            path
            for path in sizes
            if not isinstance(try_to_load_from_cache(name, path, revision=revision), str)
        )
        _announce(name, sum(sizes[path] for path in missing if path not in unused))
        return Path(
            snapshot_download(
                name, allow_patterns=list(files), ignore_patterns=unused, revision=revision
            )
        )
    except ConfigError:
        raise
    except Exception as error:  # a lost connection is of no standard type
        raise OSError(str(error) or type(error).__name__) from None


@contextmanager
def without_decoder(folder: Path) -> Iterator[Path]:
    """A view of a model's folder whose index omits the decoder's shards, which may be missing.

    ``transformers`` opens every shard of an index. The cache's own index must stay as it is, since
    other programs may need the decoder.
    """
    unused = _decoder_shards(folder / INDEX) if (folder / INDEX).is_file() else []
    if not unused:
        yield folder
        return
    index = read_object(folder / INDEX)
    kept = {key: shard for key, shard in index["weight_map"].items() if shard not in unused}
    with tempfile.TemporaryDirectory() as view:
        for path in folder.iterdir():
            if path.name != INDEX:
                Path(view, path.name).symlink_to(path.absolute())
        Path(view, INDEX).write_text(json.dumps(index | {"weight_map": kept}))
        yield Path(view)


def _decoder_shards(index: Path) -> list[str]:
    """The shards of an encoder-decoder model that hold nothing of its encoder."""
    shards = read_object(index).get("weight_map", {})
    if not any(key.startswith("encoder.") for key in shards):
        return []
    needed = {shard for key, shard in shards.items() if not key.startswith(DECODER)}
    return sorted(set(shards.values()) - needed)


def _announce(name: str, size: int) -> None:
    folder = cache_folder()
    folder.mkdir(parents=True, exist_ok=True)
    usage = shutil.disk_usage(folder)
    if usage.total and size > usage.free:
        raise ConfigError(
            f"{name}: needs {naturalsize(size)} in {folder}, where {naturalsize(usage.free)} "
            "are free; set HF_HUB_CACHE to a larger disk that all nodes see"
        )
    say(f"{name}: downloading {naturalsize(size)} to {folder}; HF_HUB_CACHE sets another folder")
