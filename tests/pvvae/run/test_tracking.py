import json
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import numpy as np
import pytest
import wandb
from wandb.proto.wandb_internal_pb2 import Record

from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError
from pvvae.run import tracking
from pvvae.run.resume import Request, recording
from pvvae.run.run import Run, RunConfig
from pvvae.run.tracking import Tracker, TrackingConfig
from tests.pvvae.run.wandb_server import WandbServer
from tests.support.processes import run_python


@pytest.fixture(autouse=True)
def no_account(monkeypatch, tmp_path):
    monkeypatch.delenv("WANDB_API_KEY", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))


@pytest.mark.parametrize("keys", [{}, {"videos": True}])
def test_offline_keeps_numbers_and_only_the_videos_that_are_asked_for(tmp_path, keys):
    write_video(tmp_path / "clip.mp4", np.zeros((3, 16, 16, 3), np.uint8), fps=8)
    config = TrackingConfig(wandb="offline", **keys)
    tracker = Tracker(config, folder=tmp_path, settings={"steps": 2})
    tracker.log(1, {"train/mse": 0.5})
    tracker.video(1, "samples", tmp_path / "clip.mp4")
    tracker.close()
    wandb.teardown()  # as at the end of a program: what wandb's own process held back is written
    (record,) = (tmp_path / "wandb").glob("offline-run-*/run-*.wandb")
    assert b"train/mse" in record.read_bytes()
    assert len(list(record.parent.rglob("*.mp4"))) == len(keys)


def test_lines_made_again_after_going_back_are_kept_and_drawn_over_our_step(tmp_path):
    tracker = Tracker(TrackingConfig(wandb="offline"), folder=tmp_path, settings={})
    for step, mse in ((1, 0.5), (2, 0.4), (3, 0.9), (2, 0.3), (3, 0.2)):  # back to step 1
        tracker.log(step, {"train/mse": mse})
    tracker.close()
    wandb.teardown()
    (path,) = (tmp_path / "wandb").glob("offline-run-*/run-*.wandb")
    lines = [record.history for record in records(path) if record.HasField("history")]
    found = [(values(line)["step"], values(line)["train/mse"]) for line in lines]
    assert found == [(1, 0.5), (2, 0.4), (3, 0.9), (2, 0.3), (3, 0.2)]
    axes = [r.metric for r in records(path) if r.HasField("metric")]
    assert [(m.glob_name, m.step_metric) for m in axes if m.glob_name] == [("*", "step")]


BLOCK, FULL, LAST = 32768, 1, 4
"""LevelDB's log format."""


def records(path: Path) -> Iterator[Record]:
    """What a file of wandb's holds: a log as LevelDB writes it, after 7 bytes of wandb's own."""
    data, at, whole = path.read_bytes(), 7, b""
    while at + 7 <= len(data):
        room = BLOCK - at % BLOCK
        if room < 7:  # no header fits: the rest of the block is padding
            at += room
            continue
        length, kind = int.from_bytes(data[at + 4 : at + 6], "little"), data[at + 6]
        whole += data[at + 7 : at + 7 + length]
        at += 7 + length
        if kind in (FULL, LAST):
            record = Record()
            record.ParseFromString(whole)
            yield record
            whole = b""


def values(line: Any) -> dict[str, Any]:
    """Values by name in one record of history."""
    named = {item.key or "/".join(item.nested_key): item.value_json for item in line.item}
    return {name: json.loads(value) for name, value in named.items()}


def test_disabled_touches_nothing(tmp_path):
    tracker = Tracker(TrackingConfig(), folder=tmp_path, settings={})
    tracker.log(1, {"train/mse": 0.5})
    tracker.close()
    assert list(tmp_path.iterdir()) == []


def test_online_without_an_account_is_one_line_and_never_a_prompt(tmp_path):
    with pytest.raises(ConfigError, match="needs an account; run `wandb login`"):
        Tracker(TrackingConfig(wandb="online"), folder=tmp_path, settings={})


@pytest.fixture
def server(monkeypatch) -> Iterator[WandbServer]:
    """A server with an account."""
    monkeypatch.setenv("WANDB_API_KEY", "a" * 40)
    monkeypatch.setattr(tracking, "SENDING", 1.0)
    with WandbServer() as server:
        monkeypatch.setenv("WANDB_BASE_URL", server.address)
        wandb.teardown()  # it reads its environment once
        yield server
        wandb.teardown()


def test_a_server_that_goes_away_does_not_hold_a_run(tmp_path, server, capsys):
    tracker = Tracker(TrackingConfig(wandb="online"), folder=tmp_path, settings={})
    tracker.log(7, {"train/mse": 0.5})
    tracker.close()
    assert [(line["step"], line["train/mse"]) for line in server.lines] == [(7, 0.5)]
    assert capsys.readouterr().err == ""
    tracker = Tracker(TrackingConfig(wandb="online"), folder=tmp_path, settings={})
    server.away = True
    tracker.log(8, {"train/mse": 0.4})
    tracker.close()
    assert "did not take the whole log in 1 seconds; `wandb sync" in capsys.readouterr().err


def test_a_run_begins_without_the_server_and_is_kept(tmp_path, server, capsys, monkeypatch):
    server.away = True
    monkeypatch.setenv("WANDB_INIT_TIMEOUT", "0.1")
    tracker = Tracker(TrackingConfig(wandb="online"), folder=tmp_path, settings={})
    tracker.log(7, {"train/mse": 0.5})
    tracker.close()
    kept = tmp_path / "wandb"
    assert f"its log is kept in {kept}, and `wandb sync {kept}` sends it" in capsys.readouterr().err
    assert len(list(kept.glob("offline-run-*"))) == 1


LOGGED = """
import sys
from pathlib import Path
from pvvae.run.tracking import Tracker, TrackingConfig
tracker = Tracker(TrackingConfig(wandb=sys.argv[1]), folder=Path(sys.argv[2]), settings={})
tracker.log(1, {"train/mse": 0.5})
tracker.close()
"""


@pytest.mark.parametrize("mode", ["offline", "online"])
def test_only_an_online_run_reaches_the_server_and_none_sends_telemetry(
    tmp_path, server, monkeypatch, mode
):
    monkeypatch.delenv("WANDB_ERROR_REPORTING", raising=False)
    monkeypatch.delenv("WANDB_MODE", raising=False)
    done = run_python(["-c", LOGGED, mode, tmp_path])
    assert done.returncode == 0, done.stderr
    assert bool(server.paths) == bool(server.lines) == (mode == "online")
    assert not [path for path in server.paths if "/otel/" in path]


def test_a_copy_that_fails_is_done_without(tmp_path, capsys):
    tracker = Tracker(TrackingConfig(wandb="offline", videos=True), folder=tmp_path, settings={})
    tracker.video(1, "samples", tmp_path / "none.mp4")
    tracker.log(1, {"train/mse": 0.5})
    tracker.close()
    (line,) = capsys.readouterr().err.splitlines()
    assert line.startswith("tracking.wandb: this run is copied there no longer (")


def test_a_project_that_cannot_be_is_one_line(tmp_path):
    with pytest.raises(ConfigError, match=r"^tracking\.wandb: Invalid project name"):
        Tracker(TrackingConfig(wandb="offline", project="a/b"), folder=tmp_path, settings={})


def identity(folder: Path) -> str:
    """The id under which wandb gets what is tracked in ``folder``."""
    folder.mkdir(exist_ok=True)
    tracker = Tracker(TrackingConfig(wandb="offline"), folder=folder, settings={})
    tracker.close()
    wandb.teardown()
    newest = max((folder / "wandb").glob("offline-run-*"), key=lambda path: path.stat().st_mtime_ns)
    # offline-run-TIME-ID, and a number behind it for a second one in the same second
    return newest.name.split("-")[3]


def test_a_run_keeps_its_id_wherever_it_is_and_another_at_its_path_gets_its_own(tmp_path):
    first = identity(tmp_path / "run")
    assert identity(tmp_path / "run") == first
    assert (tmp_path / "run/wandb_id").read_text() == f"{first}\n"
    (tmp_path / "run").rename(tmp_path / "moved")
    assert identity(tmp_path / "run") != first
    assert identity(tmp_path / "moved") == first


def test_a_run_whose_id_was_not_kept_goes_on_with_the_one_that_wandb_knows(tmp_path):
    first = identity(tmp_path / "run")
    (tmp_path / "run/wandb_id").unlink()
    assert identity(tmp_path / "run") == first


@pytest.mark.skipif(sys.version_info >= (3, 15), reason="trackio needs orjson, which has no build")
def test_trackio_keeps_every_line_of_a_run_that_went_back_and_goes_on_with_it(tmp_path):
    kept = {"TRACKIO_DIR": str(tmp_path / "kept")}
    done = run_python(["-c", TRACKED, tmp_path / "run"], env=kept)
    assert done.returncode == 0, done.stderr
    (name, lines) = json.loads(done.stdout)
    assert name == f"run {(tmp_path / 'run/wandb_id').read_text()[:8]}"
    found = [(line["step"], line["train/mse"]) for line in lines if "train/mse" in line]
    assert found == [(1, 0.5), (2, 0.4), (1, 0.3)]
    (film,) = (line["samples"] for line in lines if "samples" in line)
    assert (tmp_path / "kept/media" / film["file_path"]).is_file()


TRACKED = """
import json
import sys
from pathlib import Path
import numpy as np
from pvvae.data.video.video import write_video
from pvvae.run.tracking import Tracker, TrackingConfig

folder = Path(sys.argv[1])
folder.mkdir()
write_video(folder / "clip.mp4", np.zeros((3, 16, 16, 3), np.uint8), fps=8)
for lines in ([(1, 0.5), (2, 0.4)], [(1, 0.3)]):
    tracker = Tracker(TrackingConfig(trackio=True, videos=True), folder=folder, settings={})
    for step, mse in lines:
        tracker.log(step, {"train/mse": mse, "train/dropped": [0, 1, 1]})
    tracker.video(2, "samples", folder / "clip.mp4") if len(lines) == 2 else None
    tracker.close()

from trackio.sqlite_storage import SQLiteStorage
(name,) = SQLiteStorage.get_runs("pvvae")
print(json.dumps([name, SQLiteStorage.get_logs("pvvae", name)]))
"""
"""It reads the place of its files from the environment when it is imported."""


def test_trackio_that_is_not_installed_is_one_line(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "trackio", None)
    with pytest.raises(ConfigError, match="pip install trackio"):
        Tracker(TrackingConfig(trackio=True), folder=tmp_path, settings={})


def test_a_run_has_the_group_and_the_name_that_it_is_given(tmp_path):
    config = TrackingConfig(wandb="offline", group="study", name="CNN, seed 0")
    Tracker(config, folder=tmp_path, settings={}).close()
    wandb.teardown()
    (path,) = (tmp_path / "wandb").glob("offline-run-*/run-*.wandb")
    run = next(record.run for record in records(path) if record.HasField("run"))
    assert (run.run_group, run.display_name) == ("study", "CNN, seed 0")


def test_a_copy_gets_its_own_id_and_keeps_it(tmp_path):
    first = identity(tmp_path / "run")
    shutil.copytree(tmp_path / "run", tmp_path / "copy", ignore=shutil.ignore_patterns("wandb"))
    second = identity(tmp_path / "copy")
    assert second != first
    assert (identity(tmp_path / "run"), identity(tmp_path / "copy")) == (first, second)


def logged_as(folder, **keys):
    folder.mkdir(exist_ok=True)
    wandb.teardown()  # it reads its environment once
    Tracker(TrackingConfig(wandb="offline", **keys), folder=folder, settings={}).close()
    wandb.teardown()
    path = max(folder.glob("wandb/offline-run-*/run-*.wandb"), key=lambda one: one.stat().st_mtime)
    run = next(record.run for record in records(path) if record.HasField("run"))
    return run.project, run.display_name


def test_wandbs_variables_count_unless_a_key_is_set_or_the_run_has_begun(tmp_path, monkeypatch):
    assert logged_as(tmp_path / "begun") == ("pvvae", "begun")
    monkeypatch.setenv("WANDB_PROJECT", "video-lab")
    monkeypatch.setenv("WANDB_NAME", "wide")
    assert logged_as(tmp_path / "new") == ("video-lab", "wide")
    assert logged_as(tmp_path / "keys", project="mine", name="narrow") == ("mine", "narrow")
    with recording(Request(shipped=(), stated=("tracking.project",))):
        assert logged_as(tmp_path / "typed", project="pvvae") == ("pvvae", "wide")
    assert logged_as(tmp_path / "begun") == ("pvvae", "begun")


def test_a_finished_run_that_is_launched_again_opens_no_tracker(tmp_path, monkeypatch):
    opened = mock.Mock()
    monkeypatch.setattr(tracking, "_Wandb", opened)
    config = RunConfig(run=str(tmp_path / "run"), tracking=TrackingConfig(wandb="offline"))
    for _ in range(2):
        with Run(config) as run:
            if not run.finished:
                run.finish({})
    assert (opened.call_count, opened.return_value.close.call_count) == (1, 1)
