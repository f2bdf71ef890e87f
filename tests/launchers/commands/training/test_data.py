from pathlib import Path

from webdataset import TarWriter

from launchers.cli import main


def test_shards_of_others_are_listed_with_what_their_videos_say(tmp_path, capsys):
    with TarWriter(str(tmp_path / "0.tar")) as tar:
        tar.write({"__key__": "a", "mp4": Path("tests/data/plain.mp4").read_bytes()})
    assert main(["data", "list", str(tmp_path), "--headers"]) == 0
    assert "clips (width x height): 5 frames of 64 x 48 pixels" in capsys.readouterr().out
