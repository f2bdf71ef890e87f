"""Tars of other programs as sources; a damaged one costs what is damaged."""

import io
import json
import tarfile
from pathlib import Path

import pytest

from pvvae.data.prepare.layouts.find import find_any
from pvvae.data.prepare.layouts.tar_files import tar_sources
from pvvae.errors import ConfigError


def write_tar(path: Path, members: dict[str, bytes]) -> Path:
    """A tar of these files."""
    with tarfile.open(path, "w") as tar:
        for name, data in members.items():
            info = tarfile.TarInfo(name)
            info.size = len(data)
            tar.addfile(info, io.BytesIO(data))
    return path


def facts(**values: str) -> bytes:
    return json.dumps(values).encode()


def test_a_broken_tar_and_a_cut_one_beside_a_good_one_are_named_and_cost_what_is_damaged(tmp_path):
    members = {"a.mp4": b"1", "a.json": facts(label="x"), "b.mp4": b"2", "b.json": facts(label="y")}
    write_tar(tmp_path / "0.tar", members)
    (tmp_path / "1.tar").write_bytes(b"no tar at all")
    cut = write_tar(tmp_path / "2.tar", {"c.mp4": b"3", "c.json": facts(label="x"), "d.mp4": b"4"})
    with tarfile.open(cut) as tar:
        end = tar.getmember("d.mp4").offset_data
    cut.write_bytes(cut.read_bytes()[:end])
    found = tar_sources(tmp_path)
    assert {source.name: source.label for source in found.sources} == {
        "0.tar/a.mp4": "x",
        "0.tar/b.mp4": "y",
        "2.tar/c.mp4": "x",
    }
    broken, truncated = found.notes
    assert broken.startswith(f"{tmp_path / '1.tar'}: not an uncompressed, whole tar (")
    assert truncated == f"{cut}: truncated inside d.mp4; what is whole of it is used"


@pytest.mark.parametrize("damaged", [b'{"label": "x', b"[" * 100_000], ids=["cut", "deep"])
def test_a_sample_with_a_damaged_json_takes_no_classes_from_the_others(damaged, tmp_path):
    members = {"a.mp4": b"1", "a.json": damaged, "b.mp4": b"2", "b.json": facts(label="y")}
    write_tar(tmp_path / "0.tar", members)
    found = tar_sources(tmp_path)
    assert [(source.name, source.label) for source in found.sources] == [("0.tar/b.mp4", "y")]
    assert found.notes == (
        "no readable JSON in 1 samples, such as 0.tar/a.mp4: left out, since it says class or "
        "video of others",
    )


def test_a_damaged_json_costs_nothing_where_none_says_a_class_or_a_video(tmp_path):
    members = {"a.mp4": b"1", "a.json": b"{", "b.mp4": b"2", "b.json": facts(caption="a dog")}
    write_tar(tmp_path / "0.tar", members)
    found = tar_sources(tmp_path)
    assert [source.name for source in found.sources] == ["0.tar/a.mp4", "0.tar/b.mp4"]
    assert found.notes == ("no readable JSON in 1 samples, such as 0.tar/a.mp4: used without it",)


def test_a_broken_tar_does_not_hide_the_videos_beside_it(tmp_path):
    (tmp_path / "download.tar").write_bytes(b"half")
    with pytest.raises(ConfigError, match=r"nothing to pack in it .*; .*download\.tar: not an unc"):
        find_any(tmp_path)
    (tmp_path / "a.mp4").write_bytes(b"1")
    found = find_any(tmp_path)
    assert [source.name for source in found.sources] == ["a.mp4"]
    assert found.notes[0].startswith(f"{tmp_path / 'download.tar'}: not an uncompressed")


def test_a_key_for_captions_that_no_sample_has_is_refused(tmp_path):
    write_tar(tmp_path / "0.tar", {"a.mp4": b"1", "a.json": facts(story="a dog")})
    with pytest.raises(ConfigError, match="caption=stroy: no sample's JSON has that key"):
        find_any(tmp_path, columns={"caption": "stroy"}).check_annotations()
