"""The index of a packed folder takes no memory for each clip."""

import tracemalloc
from pathlib import Path

from pvvae.data.prepare.folder import write_index
from pvvae.data.prepare.records import ClipPlace, SourceRecord, Unit, unit_lines
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import Source
from pvvae.data.shards.index import PACKED_INDEX, RECORDS
from pvvae.data.shards.samples import Shard, load_contents

CLIPS = 256


def peak(folder: Path, *, units: int) -> int:
    """Bytes that indexing takes at most, for ``units`` tars of CLIPS clips of one video."""
    folder.mkdir()
    clips = tuple(ClipPlace(0, 512 * i, 100, 17 * i, 17, "ab" * 8, 1) for i in range(CLIPS))
    sources = {}
    with (folder / RECORDS).open("w") as file:
        for number in range(units):
            name = f"{number}.mp4"
            record = SourceRecord(name=name, content=name, label=None, extension="npy", clips=clips)
            sources[record.identity] = Source(path=Path(name), name=name)
            shard = Shard(name=f"{number:05d}.tar", size=1, sha256="")
            file.write(unit_lines(Unit((shard,), (record,))))
    tracemalloc.start()
    write_index(folder, sources, (), PackSettings())
    most = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    contents = load_contents(folder / PACKED_INDEX)
    assert contents is not None
    assert len(contents.columns["key"]) == units * CLIPS
    return most


def test_memory_does_not_grow_with_the_clips(tmp_path: Path) -> None:
    few, many = 8, 14
    peak(tmp_path / "first", units=1)  # what is imported and kept for good
    grown = peak(tmp_path / "many", units=many) - peak(tmp_path / "few", units=few)
    assert grown < 100 * (many - few) * CLIPS
