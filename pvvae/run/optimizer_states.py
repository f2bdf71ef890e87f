"""Removing the optimizer's state from a checkpoint, which keeps its weights and its fingerprint."""

import json
from functools import partial
from pathlib import Path

from pvvae import formats
from pvvae.config.reading import expected_form
from pvvae.errors import ConfigError
from pvvae.files import write_atomic, write_json
from pvvae.run.checkpoints import damage, description, read_manifest
from pvvae.run.completeness import MANIFEST
from pvvae.run.fingerprints import (
    digest_of,
)
from pvvae.run.resume import WEIGHTS_ONLY

PARTS = "*/part_*.safetensors"
"""The files of a checkpoint that ``fragments.py`` writes."""
KEPT_KEYS = ("weight/", "average/", "untrained/", "__metadata__")
"""The prefixes of the keys in such a file that do not belong to the optimizer."""


def optimizer_bytes(part: Path) -> int:
    """The size of the optimizer's tensors in one file. Only its header is read."""
    with expected_form(part), part.open("rb") as file:
        length = min(int.from_bytes(file.read(8), "little"), part.stat().st_size)
        header = json.loads(file.read(length))
        spans = [
            one["data_offsets"] for key, one in header.items() if not key.startswith(KEPT_KEYS)
        ]
        return sum(end - start for start, end in spans)


def remove_optimizer(checkpoint: Path) -> None:
    """Remove the optimizer's state from a checkpoint, which keeps its weights and fingerprint.

    The files are rewritten one by one, so the weights can be read after a kill at any moment.

    Raises:
        ConfigError: if the checkpoint is damaged, or the disk refuses.
    """
    from safetensors import safe_open
    from safetensors.torch import save_file

    if problem := damage(checkpoint):  # new checksums would hide it
        raise ConfigError(f"{checkpoint}: damaged ({problem}); restore it, or move the run away")
    manifest = (read_manifest(checkpoint) or {}) | formats.stamp()
    files = manifest["files"]
    manifest.setdefault("digest", digest_of(files))
    (checkpoint / WEIGHTS_ONLY).touch()
    for part in sorted(checkpoint.glob(PARTS)):
        with safe_open(part, framework="pt") as stored:
            keys, metadata = stored.keys(), stored.metadata()
            tensors = {key: stored.get_tensor(key) for key in keys if key.startswith(KEPT_KEYS)}
        # While a file is replaced, the manifest does not list it, so both versions are valid.
        files.pop(name := str(part.relative_to(checkpoint)), None)
        write_json(checkpoint / MANIFEST, manifest)
        try:
            write_atomic(part, partial(save_file, tensors, metadata=metadata))
        finally:
            files[name] = description(part)
            write_json(checkpoint / MANIFEST, manifest)
