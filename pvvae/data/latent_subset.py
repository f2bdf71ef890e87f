"""Which cached latents are of the clips in a subset, so that all data sizes share one cache."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from pvvae.data.latent_shards import LatentDataset
from pvvae.data.shards.index import ShardIndex
from pvvae.data.validation_split import clip_id
from pvvae.errors import ConfigError
from pvvae.run.progress_bar import say


@dataclass(frozen=True, kw_only=True)
class LatentSubset:
    """Some latents of a folder."""

    indices: NDArray[np.int64]
    clips: int
    """Different clips among them."""
    videos: int
    """Different source videos."""


def latent_subset(latents: LatentDataset, shards: str) -> LatentSubset:
    """The latents of the clips in the folder ``shards``.

    Raises:
        ConfigError: if none of these clips has a latent.
    """
    index, encoded = ShardIndex.open(shards, cut=True), latents.clip_ids()
    sources = index.column("source")
    names = zip(index.column("key").tolist(), sources.tolist(), strict=True)
    wanted = np.array([clip_id(key.decode(), source.decode()) for key, source in names], np.int64)
    found = np.isin(wanted, encoded)
    if not found.any():
        raise ConfigError(
            f"subset: no clip of {shards} has a latent in {latents.folder}; take the subset from "
            "the shards that were encoded"
        )
    if not found.all():
        say(f"subset: {(~found).sum()} of the {len(found)} clips of {shards} have no latent")
    indices = np.flatnonzero(np.isin(encoded, wanted))
    return LatentSubset(
        indices=indices,
        # The windows of a sample share its id, as their crops and mirrored copies do.
        clips=max(int(found.sum()), round(len(indices) * latents.unique / len(latents))),
        videos=len(np.unique(sources[found])),
    )
