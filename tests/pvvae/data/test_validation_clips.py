import shutil

import numpy as np
import pytest

from pvvae.data.held_out import HeldOutClips, held_out_clips
from pvvae.data.validation_clips import ValidationClips, frames_of
from pvvae.errors import ConfigError


@pytest.fixture
def clips(shards, tmp_path) -> HeldOutClips:
    folder = shutil.copytree(shards / "train", tmp_path / "train")
    return held_out_clips(folder, frames=9, height=32, width=32)


def spoil(clips: HeldOutClips, *numbers: int) -> None:
    for i in numbers:
        sample = clips.sample(i)
        with (clips.index.folder / clips.index.shards[sample.shard].name).open("r+b") as file:
            file.seek(sample.offset)
            file.write(bytes(64))


@pytest.mark.parametrize("workers", [0, 2])
def test_they_are_read_once_and_those_that_cannot_be_are_named_once(clips, capsys, workers):
    wanted = [clip.frames for clip in clips]
    spoil(clips, 1, 4)
    kept = ValidationClips(frames_of(clips, workers=workers), numbers=range(8), sp_size=1)
    for shard in clips.index.shards:
        (clips.index.folder / shard.name).unlink()
    assert len(kept) == 6
    for place, i in enumerate((0, 2, 3, 5, 6, 7)):
        assert np.array_equal(kept[place], wanted[i])
    said = capsys.readouterr().err.splitlines()
    assert [clips.sample(i).key in line for i, line in zip((1, 4), said, strict=True)] == [True] * 2


def test_those_beyond_the_count_are_not_looked_at(clips, capsys):
    spoil(clips, 3)
    assert len(ValidationClips(frames_of(clips, workers=0), numbers=range(3), sp_size=1)) == 3
    assert capsys.readouterr().err == ""


def test_with_most_of_them_lost_nothing_is_measured(clips):
    spoil(clips, 0, 1, 2, 3, 4)
    with pytest.raises(ConfigError, match=r"^5 of 8 clips cannot be read; the first: "):
        ValidationClips(frames_of(clips, workers=0), numbers=range(8), sp_size=1)
