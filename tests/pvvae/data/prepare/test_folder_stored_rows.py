"""An index that is written from a file says the same as one of rows in memory."""

from pathlib import Path
from tempfile import TemporaryFile

import pytest

from pvvae.data.prepare.folder import ROWS_IN_MEMORY, store_rows
from pvvae.data.shards import samples as samples_module
from pvvae.data.shards.samples import Contents, Sample, Shard, columns_of, save_contents


def sample(number: int) -> Sample:
    """A clip; names grow longer, and only later ones have a digest."""
    return Sample(
        key=f"{number:x}",
        shard=0,
        extension="npy",
        offset=512 * number,
        size=100,
        label=-1,
        source=f"vidéo {number}.mp4",
        start=17 * number,
        frames=17 * (number > ROWS_IN_MEMORY),
        height=256,
        width=340,
        fps=30000 / 1001,
        digest="ab" * (number > ROWS_IN_MEMORY),
    )


@pytest.mark.parametrize("most_inline", [0, 2**16])
@pytest.mark.parametrize("number", [0, 1, 2 * ROWS_IN_MEMORY + 1])
def test_rows_from_a_file_make_the_index_of_rows_in_memory(
    number: int, most_inline: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(samples_module, "INLINE", most_inline)
    rows = [sample(i) for i in range(number)]
    shards = (Shard(name="0.tar", size=1, sha256=""),)
    for name in ("memory", "file"):
        (tmp_path / name).mkdir()
    whole = Contents(shards=shards, classes=("a",), columns=columns_of(rows))
    save_contents(tmp_path / "memory/index.json", whole, settings={"x": 1})
    with TemporaryFile() as file:
        columns = store_rows(file, iter(rows))
        rest = Contents(shards=shards, classes=("a",), columns={})
        save_contents(tmp_path / "file/index.json", rest, settings={"x": 1}, columns=columns)
    one, other = (
        {path.name: path.read_bytes() for path in (tmp_path / name).iterdir()}
        for name in ("memory", "file")
    )
    assert one == other
