import shutil

import numpy as np
import pytest

from pvvae.data.held_out import held_out_clips
from pvvae.data.read_ahead import read_ahead


@pytest.mark.parametrize("workers", [0, 2])
def test_clips_come_in_the_order_asked_for_with_their_facts(shards, workers):
    clips = held_out_clips(shards / "train", frames=9, height=32, width=32)
    order = [*range(len(clips)), 0, 3, 3, 1, 5]
    found = list(read_ahead(clips, order, workers=workers))
    assert [clip.key for clip in found] == [clips[i].key for i in order]
    assert all(np.array_equal(a.frames, clips[i].frames) for a, i in zip(found, order, strict=True))


@pytest.mark.parametrize("workers", [0, 2])
def test_in_the_place_of_a_clip_that_cannot_be_read_is_why(shards, tmp_path, workers):
    folder = shutil.copytree(shards / "train", tmp_path / "train")
    clips = held_out_clips(folder, frames=9, height=32, width=32)
    gone = {i for i in range(len(clips)) if clips.sample(i).shard == 0}
    (folder / clips.index.shards[0].name).unlink()
    assert 0 < len(gone) < len(clips)
    order = [*range(len(clips)), 0]
    for i, found in zip(order, read_ahead(clips, order, workers=workers), strict=True):
        if i in gone:
            assert "cannot be read: No such file" in str(found)
        else:
            assert found.key == clips[i].key
