"""What an outcome of a scaling law records beyond those of other studies."""

from functools import cache
from pathlib import Path

from pvvae.config.reading import expected_form, read_object
from pvvae.run.data_seen import index_digest, value_at
from pvvae.study.spec.expansion import Trial
from pvvae.study.spec.law_study import ALL_VIDEOS, BRANCH
from pvvae.study.spec.study import Study


def law_data(study: Study, cell: Trial) -> dict[str, float]:
    """The tokens that a finished cell saw, and the videos that its subset was taken from."""
    if study.answer.doubling and study.data is not None:
        # A run counts its videos only if it trains on a subset.
        train = value_at(cell.runs[study.data].plain, "data.train")
        if train and (digest := index_digest(train)):
            return {"videos": _count(train, digest)}
    if not study.laws:
        return {}
    path = cell.runs[BRANCH].folder / "data.json"
    subset = next(cell.runs[law.subset] for law in study.laws.values() if law.subset in cell.runs)
    with expected_form(path):
        return {"tokens": float(read_object(path)["tokens"]), ALL_VIDEOS: _videos(subset.folder)}


def _videos(subset: Path) -> float:
    from pvvae.data.shards.index import SUBSET

    with expected_form(subset / SUBSET):
        facts = read_object(subset / SUBSET)
        return _count(facts["source"], facts["source_digest"])


@cache
def _count(shards: str, _digest: str) -> float:
    """Read once for all cells, unless the shards change."""
    from pvvae.data.shards.index import ShardIndex

    return float(len(set(ShardIndex.open(shards, cut=True).column("source").tolist())))
