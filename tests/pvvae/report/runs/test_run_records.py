import re
import shutil
from pathlib import Path

import pytest

from pvvae.files import write_array, write_json
from pvvae.report.runs.page import report_page
from pvvae.report.runs.run_records import RunRecord, find_groups, short_names
from tests.pvvae.report.conftest import OBSERVED, STAGES, clip, write_own, write_run


def test_runs_are_grouped_by_parent_folder_in_the_order_of_the_method(runs: Path) -> None:
    groups = find_groups(runs)
    assert [group.name for group in groups] == ["cnn", "vit"]
    assert [[r.stage for r in group.records] for group in groups] == [list(STAGES)] * 2


def test_a_finished_run_goes_before_an_unfinished_one_of_its_stage(
    runs: Path, tmp_path: Path
) -> None:
    for name in ("a", "b"):
        shutil.copytree(runs / "cnn" / "latte", tmp_path / "cnn" / name)
    (tmp_path / "cnn" / "a" / "finished.json").unlink()
    (group,) = find_groups(tmp_path)
    found = group.of("latte")
    assert found is not None
    assert found.name == "cnn/b"


def test_the_observed_frames_follow_from_the_latents_intervals(runs: Path) -> None:
    assert [group.observed for group in find_groups(runs)] == [9, 9]


def test_the_seconds_of_a_run_are_those_it_logged(runs: Path) -> None:
    record = RunRecord(folder=runs / "cnn" / "latte", name="latte")
    assert record.seconds == 40 * 0.5 + 3 * 0.5  # training steps, then evaluations


def test_the_stage_of_a_run_is_read_once_however_often_a_page_asks(tmp_path: Path) -> None:
    write_run(tmp_path / "run", "latte")
    (group,) = find_groups(tmp_path)
    (tmp_path / "run" / "config.yaml").unlink()
    assert group.of("latte") is group.records[0]


def test_folders_are_named_as_shortly_as_they_can_be_told_apart() -> None:
    assert short_names([Path("/r/a/x"), Path("/r/b/x")]) == ["a/x", "b/x"]
    assert short_names([Path("/r/a"), Path("/r/b")]) == ["a", "b"]


def test_training_shows_its_own_clips_until_there_is_an_evaluation(tmp_path: Path) -> None:
    trained, evaluated = tmp_path / "predictive", tmp_path / "evaluated"
    write_run(trained, "predictive")
    (group,) = find_groups(tmp_path)
    assert (group.clips, group.observed) == (None, None)
    write_array(trained / "clips/000000_original.npy", clip(0))
    write_json(trained / "clips/about.json", {"step": 40, "observed": 5})
    (group,) = find_groups(tmp_path)
    assert (group.clips, group.observed) == (trained / "clips", 5)
    write_run(evaluated, "evaluate_reconstruction")
    (group,) = find_groups(tmp_path)
    assert (group.clips, group.observed) == (evaluated / "clips", OBSERVED)


def made(folder: Path) -> dict[str, list[str]]:
    """The runs of each group, by the group's name."""
    return {group.name: [r.folder.name for r in group.records] for group in find_groups(folder)}


def test_trainings_beside_one_another_are_groups_with_their_own_clips(tmp_path: Path) -> None:
    for name in ("box", "24gb", "wan2.2"):
        write_own(tmp_path / "own", name)
    (tmp_path / "own/24gb/finished.json").unlink()
    groups = {group.name: group for group in find_groups(tmp_path)}
    assert [*groups] == ["24gb", "box", "wan2.2"]
    assert len({group.colour for group in groups.values()}) == 3
    for name, group in groups.items():
        assert group.clips == tmp_path / "own" / name / "clips"


def test_what_was_made_of_a_training_stands_with_it(tmp_path: Path) -> None:
    write_own(tmp_path / "own", "cpu")
    write_own(tmp_path / "own", "latents", vae="runs/own/cpu")
    write_own(tmp_path / "own", "latte")
    assert made(tmp_path) == {"own": ["cpu", "latents", "latte"]}
    write_own(tmp_path / "own", "24gb")
    write_run(tmp_path / "own" / "of_others", "evaluate_reconstruction")
    assert made(tmp_path) == {
        "24gb": ["24gb"],
        "cpu": ["cpu", "latents", "latte"],
        "of_others": ["of_others"],
    }


def test_the_stages_of_one_vae_are_one_group(tmp_path: Path) -> None:
    for name in ("24gb", "24gb_decoder"):
        write_own(tmp_path / "own", name)
    assert made(tmp_path) == {"own": ["24gb", "24gb_decoder"]}
    write_own(tmp_path / "own", "box")
    assert made(tmp_path) == {"24gb": ["24gb"], "box": ["box"], "24gb_decoder": ["24gb_decoder"]}


@pytest.mark.parametrize("others", [["24gb"], ["wan2.2"], ["24gb", "wan2.2"]])
def test_the_page_shows_every_training_of_a_folder(others: list[str], tmp_path: Path) -> None:
    for quality, name in enumerate(["box", *others], 1):
        write_own(tmp_path / "own", name, quality=quality)
    html = report_page(tmp_path)
    section = html[html.index('id="reconstructions"') : html.index('id="curves"')]
    curves = html[html.index('id="curves"') :]
    for name in ("box", *others):
        assert re.search(rf'data-run="{re.escape(name)}"', section)
        assert f">{name}</b>" in curves
    assert "Not all runs are finished" not in html
    assert "not started" not in html
