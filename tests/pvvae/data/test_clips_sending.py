"""Batches that are sent one ahead: the same, in the same order, with the same end."""

from collections.abc import Iterator

import numpy as np
import pytest
import torch

from pvvae.data.clips import SentClips, one_ahead
from pvvae.data.video.pixels import to_pixels


def test_each_is_handed_over_when_the_next_has_been_taken() -> None:
    taken: list[int] = []

    def items() -> Iterator[int]:
        for item in range(4):
            taken.append(item)
            yield item

    given = [(item, len(taken)) for item in one_ahead(items())]
    assert given == [(0, 2), (1, 3), (2, 4), (3, 4)]
    assert list(one_ahead([])) == []


def test_an_error_comes_in_its_turn() -> None:
    def items() -> Iterator[int]:
        yield from range(2)
        raise ValueError("the third")

    ahead = one_ahead(items())
    assert [next(ahead), next(ahead)] == [0, 1]
    with pytest.raises(ValueError, match="the third"):
        next(ahead)


def test_clips_are_sent_at_once_so_that_their_memory_can_be_written_to() -> None:
    clips = np.random.default_rng(0).integers(0, 256, (2, 3, 4, 5, 3), np.uint8)
    wanted = to_pixels(clips.copy())
    sent = SentClips(clips, torch.device("cpu"))
    clips[:] = 0
    assert torch.equal(sent.pixels(), wanted)
