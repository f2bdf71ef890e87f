"""The division of held-out videos into validation videos and test videos."""

from collections.abc import Iterable, Sequence

import numpy as np
from numpy.typing import NDArray

from pvvae import seeding
from pvvae.data.shards.index import ShardIndex
from pvvae.data.tables.row import side

VALIDATION, TEST = 1, 2
"""Values of ``Sample.side``. It is 0 where the side follows from the video's name."""
FEWEST_VIDEOS = 4
"""The fewest videos that are divided. Ours: an interval or an FVD needs two on each side."""


def names_test(split: str) -> bool:
    """Whether the name of a held-out split means the test videos, and not those for validation."""
    return "test" in split.lower()


def sides_of(index: ShardIndex) -> NDArray[np.int64]:
    """The side of each sample of a held-out folder. With too few videos, all validate."""
    sides = np.array(index.column("side"), np.int64)
    if (unmarked := sides == 0).any():
        videos, video = np.unique(index.videos()[unmarked], return_inverse=True)
        names = [name.decode() for name in videos.tolist()]
        sides[unmarked] = np.array(by_folders(names) or by_digest(names))[video]
    return sides


def by_folders(names: Iterable[str]) -> list[int]:
    """The side of each video if they lie in folders such as val and test; otherwise empty."""
    sides = []
    for name in names:
        if (folder := next(filter(side, name.split("/")[:-1]), None)) is None:
            return []
        sides.append(TEST if names_test(folder) else VALIDATION)
    return sides if len(set(sides)) > 1 else []


def by_digest(videos: Sequence[str]) -> list[int]:
    """The side of each item, by a digest of its video.

    A video keeps its side when others are added, unless a side would have less than a third.
    """
    digests = {video: seeding.key(0, "side", video) % 2**32 for video in videos}
    if len(digests) < FEWEST_VIDEOS:
        return [VALIDATION] * len(videos)
    third, low = -(-len(digests) // 3), sum(digest < 2**31 for digest in digests.values())
    ranked = sorted(digests, key=lambda video: (digests[video], video))
    validating = set(ranked[: min(max(low, third), len(ranked) - third)])
    return [VALIDATION if video in validating else TEST for video in videos]
