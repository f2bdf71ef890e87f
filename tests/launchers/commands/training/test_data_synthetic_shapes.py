"""``pvvae data shapes``: goes on where it stood, and never mixes two sets."""

import pytest

from launchers.cli import main
from pvvae.data.shards.index import ShardIndex
from pvvae.toy.shapes import CLASSES


def test_shapes_are_shards_with_their_ways_as_classes(tmp_path, capsys):
    words = ["data", "shapes", "--out", str(tmp_path / "shapes"), "--clips", "6", "--shards", "2"]
    assert main(words) == 0
    assert "6 clips of one shape, 17 frames of 64 x 64 pixels" in capsys.readouterr().out
    index = ShardIndex.open(tmp_path / "shapes")
    assert index.classes == tuple(sorted(CLASSES))
    assert len(index) == 6
    before = (tmp_path / "shapes/00001.tar").read_bytes()
    (tmp_path / "shapes/00001.tar").unlink()  # as if killed before it
    assert main(words) == 0
    assert (tmp_path / "shapes/00001.tar").read_bytes() == before


@pytest.mark.parametrize("changed", [["--seed", "1"], ["--clips", "7"]])
def test_other_shapes_are_refused_where_some_are(changed, tmp_path, capsys):
    words = ["data", "shapes", "--out", str(tmp_path / "shapes"), "--clips", "6"]
    assert main(words) == 0
    assert main([*words, *changed]) == 2
    assert "holds other clips" in capsys.readouterr().err
