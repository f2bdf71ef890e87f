"""Stored data names its format and release, and a newer format is refused."""

from fractions import Fraction

import pytest

from pvvae import __version__
from pvvae.data.prepare.pack import pack
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.subset import make_subset
from pvvae.formats import NewerFormatError


@pytest.mark.parametrize(
    ("file", "newer"), [("all/index.json", 3), ("all/sources.jsonl", 2), ("half/subset.json", 2)]
)
def test_a_newer_format_is_refused(file, newer, dataset, tmp_path):
    def use():
        pack(dataset, tmp_path / "all", short_side=32)
        make_subset(tmp_path / "all", tmp_path / "half", fraction=Fraction(1, 2), seed=0)
        ShardIndex.open(tmp_path / "half")

    use()
    text = (tmp_path / file).read_text()
    assert f'"pvvae_version": "{__version__}"' in text
    (tmp_path / file).write_text(text.replace('"format_version": 1', f'"format_version": {newer}'))
    with pytest.raises(NewerFormatError, match=f"{file}: written by a newer release"):
        use()
