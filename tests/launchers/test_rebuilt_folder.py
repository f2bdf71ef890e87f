"""A folder's reconstruction continues where it stopped, and holds the results of one command."""

import csv
import shutil
from contextlib import closing
from pathlib import Path

import pytest

from launchers import cli
from launchers.commands.using import reconstruct
from launchers.rebuilt_folder import RECORD, RebuiltFolder
from pvvae import __version__
from pvvae.data.video.video import write_video
from tests.launchers.conftest import toy_vae_run
from tests.launchers.squares import moving_squares

NAMES = ["0.mp4", "1.mp4", "2.mp4", "sub/3.mp4"]


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for number, name in enumerate(NAMES):
        write_video(f"in/{name}", moving_squares(2 + number, 16, 32), fps=10)
    toy_vae_run(Path("one"))
    toy_vae_run(Path("other"))


@pytest.fixture
def rebuild(monkeypatch):
    """Give the command, with Ctrl-C after ``stop`` videos, and return those that it made."""
    one_video = reconstruct._one_video

    def give(*options, out="out", run="one", stop=None):
        made = []

        def counted(arguments, *rest):
            scores = one_video(arguments, *rest)
            if len(made) == stop:
                raise KeyboardInterrupt
            made.append(arguments.video.relative_to("in").as_posix())
            return scores

        with monkeypatch.context() as patch:
            patch.setattr(reconstruct, "_one_video", counted)
            status = cli.main(["reconstruct", "in", out, "--run", run, *options])
        assert status == (0 if stop is None else 130)
        return made

    return give


def files(folder="out"):
    found = (path for path in Path(folder).rglob("*") if path.is_file() and path.name != RECORD)
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in found}


def scored():
    rows = csv.DictReader(Path("out/scores.csv").read_text().splitlines())
    return sorted(row["video"] for row in rows)


def test_an_interrupted_folder_ends_as_one_that_was_made_at_once(rebuild, capsys):
    assert rebuild(stop=2) == NAMES[:2] == scored()
    assert capsys.readouterr().err.endswith(
        "interrupted; the finished videos are kept in out; repeat the command to continue\n"
    )
    assert rebuild(stop=1) == NAMES[2:3] and scored() == NAMES[:3]
    assert rebuild() == NAMES[3:] and rebuild() == []
    rebuild(out="whole")
    assert files() == files("whole")


def test_after_a_kill_only_the_video_with_the_cut_line_is_made_again(rebuild):
    rebuild()
    whole, record = files(), Path("out", RECORD)
    record.write_bytes(record.read_bytes()[:-30])
    for name in ("scores.csv", NAMES[-1]):
        Path("out", name).unlink()
    assert rebuild() == NAMES[-1:] and rebuild() == [] and files() == whole


def test_new_changed_lost_and_replaced_videos_are_made_and_a_copy_continues(rebuild):
    rebuild()
    write_video("in/new.mp4", moving_squares(3, 16, 16), fps=10)
    write_video("in/0.mp4", moving_squares(7, 16, 16), fps=10)
    Path("out/1.mp4").unlink()
    assert cli.main(["reconstruct", "in/2.mp4", "out/2.mp4", "--run", "other", "--overwrite"]) == 0
    shutil.copytree("out", "copy", copy_function=shutil.copyfile)
    shutil.copytree("one", "moved")
    assert rebuild(out="copy", run="moved") == [*NAMES[:3], "new.mp4"]
    rebuild(out="whole")
    assert files("copy") == files("whole")


def test_another_vae_other_options_and_foreign_files_are_refused(rebuild, told):
    rebuild(stop=2)
    before, words = files(), ("reconstruct", "in", "out", "--run")
    assert told(*words, "other").startswith("out: has the videos of another VAE")
    assert "a command that differed in --frames;" in told(*words, "one", "--frames", "5")
    Path("out/2.mp4").write_text("mine")
    assert told(*words, "one").startswith("out/2.mp4: is there already")
    Path("out", RECORD).unlink()  # as in a folder of release 0.8.0
    assert told(*words, "one").startswith("out/0.mp4: is there already")
    assert files() == before | {"2.mp4": b"mine"}


def test_overwriting_removes_the_old_results_with_the_first_new_one(rebuild, told, capsys):
    rebuild()
    Path("in/2.mp4").unlink()
    Path("out/mine.mp4").write_text("mine")
    before = files()
    assert "--frames" in told(
        "reconstruct", "in", "out", "--run=other", "--overwrite", "--frames=2"
    )
    rebuild("--overwrite", run="other", stop=0)
    assert files() == before and "out is as it was before" in capsys.readouterr().err
    rebuild("--overwrite", run="other", stop=1)
    said = capsys.readouterr().err
    assert "keeps 1 video that" in said and "repeat the command without --overwrite" in said
    assert sorted(files()) == ["0.mp4", "mine.mp4", "scores.csv"] and scored() == ["0.mp4"]
    assert rebuild(run="other") == ["1.mp4", "sub/3.mp4"]
    rebuild(out="whole", run="other")
    assert files() == files("whole") | {"mine.mp4": b"mine"}


def test_earlier_results_that_are_now_read_are_not_removed(rebuild):
    rebuild()
    assert cli.main(["reconstruct", "out/sub", "out", "--run", "other", "--overwrite"]) == 0
    assert sorted(files()) == ["3.mp4", "scores.csv", "sub/3.mp4"]


def test_a_folder_continues_under_another_release_but_not_from_a_newer_format(rebuild, told):
    rebuild(stop=3)
    record = Path("out", RECORD)
    record.write_text(record.read_text().replace(f'"{__version__}"', '"0.0.1"'))
    assert rebuild() == NAMES[3:]
    record.write_text(record.read_text().replace('"format_version": 1', '"format_version": 2'))
    assert "newer release (pvvae 0.0.1)" in told("reconstruct", "in", "out", "--run", "one")


def test_two_commands_do_not_write_one_folder(told):
    with closing(RebuiltFolder(Path("out"), {}, overwrite=False)):
        assert "another command is writing" in told("reconstruct", "in", "out", "--run", "one")
