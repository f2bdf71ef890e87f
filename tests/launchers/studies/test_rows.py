"""The rows of the shipped studies mean what they say, and a user can choose and remove them."""

import json
import re
import shlex
from pathlib import Path

import pytest

from launchers import cli
from launchers.recipe.sizes import LADDER
from launchers.studies import variables
from launchers.studies.request import read
from launchers.studies.resolver import CellSets
from pvvae.config import read_yaml
from pvvae.config.overrides import dotted
from pvvae.data.shards.index import ShardIndex
from pvvae.errors import ConfigError
from pvvae.run.data_seen import value_at
from pvvae.study.answerable import unseen_data
from pvvae.study.outcomes import Outcome, write_outcome
from pvvae.study.spec.study import read_study
from tests.launchers.studies.shipped import cells
from tests.support.tiny import CONFIGS

BALLS = ("videos=toy:balls", "size=mini")


def is_current(path):
    plain = read_yaml(path)
    takes_videos = "videos" in plain.get("variables", ()) or plain.get("with_variables")
    return takes_videos and "title" in plain


SHIPPED = [path.stem for path in sorted(CONFIGS.glob("studies/*.yaml")) if is_current(path)]


@pytest.fixture(autouse=True)
def _uncounted_in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(CellSets, "_flops", lambda *_: 1e12)


def ask(name, *words):
    path = Path(name) if name.endswith(".yaml") else CONFIGS / f"studies/{name}.yaml"
    return read(path, words, seeds=[0], only=None)


# --- What the rows say


def stated_by(label, key):
    """The value that a row's name states for a key, if it states one."""
    if found := re.fullmatch(r"(\d+)%", label):
        return int(found[1]) / 100
    if re.fullmatch(r"[\d.]+", label):
        return float(label)
    return label.lower().replace("-", "_") if isinstance(key, str) else None


def check_rows(name, *words):
    asked = ask(name, *words)
    study, rows = asked.study, [cell for cell in asked.whole.cells if cell.seed == 0]
    for factor, values in study.factors.items():
        changes = [dotted(row.get("vae", {})) for row in values.values()]
        keys = {key for one in changes for key in one}
        if len(keys) != 1 or study.laws:
            continue
        # Where the rows vary one key, each name is that key's value.
        (key,) = keys
        for cell in rows:
            plain, label = cell.runs["vae"].plain, cell.arm[factor]
            if key == "clip_frames":
                assert {one["frames"] for one in plain["data"]["buckets"]} == {int(label)}
            elif key != "data.train":
                value = value_at(plain, key)
                assert value == stated_by(label, value), (label, key)
    if "videos=toy:balls" in words:
        assert not {"fvd", "kvd"} & {measure.value for measure in study.measures.values()}
    latents = {cell.runs["vae"].plain["backbone"]["name"] for cell in rows if "vae" in cell.runs}
    if words == BALLS and {"cnn", "vit"} <= latents:
        assert any("compress the videos differently" in note for note in asked.notes)


@pytest.mark.parametrize("name", SHIPPED)
def test_on_balls_a_row_sets_what_its_name_states(name):
    check_rows(name, *BALLS)


@pytest.mark.matrix
@pytest.mark.parametrize("name", SHIPPED)
@pytest.mark.parametrize(
    "words",
    [
        *(f"videos=/no/clips size={size}" for size in (*LADDER, "mini")),
        "videos=toy:balls size=tiny",
    ],
)
def test_at_every_size_a_row_sets_what_its_name_states(name, words):
    check_rows(name, *words.split())


def test_on_balls_each_row_is_decoded_as_its_samples_would_be():
    rows = cells(ask("table4", *BALLS))
    assert [cell.runs["latte"].plain["early"]["vae"] for cell in rows.values()] == [
        *["$vae"] * 3,
        "$decoder",
    ]
    assert all("generated" not in cell.runs for cell in rows.values())


def test_on_balls_the_user_s_own_gfvd_stays():
    Path("mine.yaml").write_text(
        "extends: configs/studies/table5.yaml\nmeasures: {gfvd: {stage: generated, value: fvd}}"
    )
    assert ask("mine.yaml", *BALLS).study.measures["gfvd"].value == "fvd"


def test_a_file_that_names_its_videos_is_the_study_of_that_command_line():
    Path("mine.yaml").write_text(
        "extends: configs/studies/checkpoints.yaml\nvariables: {videos: 'toy:balls', size: mini}"
    )
    assert ask("mine.yaml").whole.tasks.keys() == ask("checkpoints", *BALLS).whole.tasks.keys()


# --- Subsets


@pytest.mark.parametrize("name", ["data_size", "figure5b"])
def test_a_size_that_is_added_trains_alone(name):
    before = ask(name, *BALLS, "subsets=[8, 1/2, 32]")
    after = ask(name, *BALLS, "subsets=[all, 8, 32, 1/2, 1]")
    (labels,) = (list(rows) for rows in after.study.factors.values() if "all" in rows)
    assert labels == ["1 video", "8 videos", "32 videos", "1/2", "all"]
    assert before.folder == after.folder and before.whole.tasks.keys() < after.whole.tasks.keys()
    for cell in after.whole.cells:
        trained = {t.plain["data"]["train"] for t in cell.runs.values() if "backbone" in t.plain}
        assert trained == {"data/balls_17x32/train" if "all" in cell.arm.values() else "$subset"}


def test_a_count_takes_exactly_that_many_nested_videos(capsys):
    words = (*BALLS, "prepare.clips=100", "prepare.held_out=4")
    asked, taken = ask("data_size", *words, "subsets=[3, 7, 29]"), []
    for task in (one for one in asked.whole.tasks.values() if "command" in one.plain):
        assert cli.main(asked.command(task).words) == 0
        if task.stage == "subset":
            taken.append(set(ShardIndex.open(task.folder).column("source").tolist()))
    assert [len(one) for one in taken] == [3, 7, 29] and taken[0] < taken[1] < taken[2]
    with pytest.raises(ConfigError, match="asks for 101 videos, but 100 are for training"):
        ask("data_size", *words, "subsets=[3, 7, 101]")
    assert cli.main(["data", "subset", str(task.folder), "--count", "30", "--out", "more"]) == 2
    assert "has only 29 samples" in capsys.readouterr().err


def test_the_baseline_is_a_second_curve_and_latte_may_learn_from_all_videos():
    words = (*BALLS, "subsets=[8, 32, 128]", "forecast=1000", "include=[baseline, latte]")
    asked = ask("data_size", *words, "latte_videos=all")
    assert asked.study.answer.forecast == (1000,)
    rows = cells(asked)
    objectives = {c.arm["model"]: c.runs["vae"].plain["objective"] for c in rows.values()}
    assert [one["max_drop_ratio"] for one in objectives.values()] == [0.75, 0.0]
    assert {c.runs["latents"].plain["train"] for c in rows.values()} == {"data/balls_17x32/train"}
    assert (
        cells(ask("data_size", *words))["VAE, 8 videos"].runs["latents"].plain["train"] == "$subset"
    )


@pytest.mark.parametrize(
    ("word", "line"),
    [
        ("subsets=[0, 8]", "takes numbers of videos, fractions up to 1 or all"),
        ("subsets=[2.5]", "takes numbers of videos"),
        ("subsets=[]", "the list is empty"),
        ("subsets=[0.5, 1/2]", "1/2 is listed twice"),
        ("forecast=many", "takes numbers of videos"),
        ("latte_videos=all", "add include=latte"),
    ],
)
def test_a_wrong_size_gets_one_line(word, line):
    with pytest.raises(ConfigError, match=line):
        ask("data_size", *BALLS, word)


@pytest.mark.parametrize(
    ("steps", "line"), [(2000, None), (400, "count only the videos"), (3, "too few different")]
)
def test_runs_that_cannot_see_their_subsets_are_named(steps, line):
    asked = ask("data_size", *BALLS, f"steps={steps}")
    found = unseen_data(asked.study, asked.whole.cells, asked.videos, fatal=steps == 3)
    assert [line in one for one in found] == [True] * bool(line)


# --- Removing


@pytest.mark.parametrize("words", [(), BALLS])
@pytest.mark.parametrize("name", ["table4", "table5", "clip_length", "backbones", "data_size"])
def test_null_removes_any_row_from_a_file(name, words):
    study = read_study(CONFIGS / f"studies/{name}.yaml", adapted=bool(words))
    factor, labels = list(study.factors.items())[-1]
    for label in (next(iter(labels)), list(labels)[-1]):
        Path("mine.yaml").write_text(
            f'extends: configs/studies/{name}.yaml\nfactors: {{{factor}: {{"{label}": null}}}}'
        )
        left = list(ask("mine.yaml", *words).study.factors[factor])
        assert label not in left
        assert {one for one in labels if one != label and "rates" not in one} <= set(left)


def test_null_removes_a_stage_with_what_needs_it():
    runs = cells(ask("backbones", "stages.images=null", "stages.latents=null"))["CNN"].runs
    assert list(runs) == ["vae", "rebuilt"] and runs["vae"].plain["init"] is None
    with pytest.raises(ConfigError, match=r"the measure 'gfvd' is gone.*remain: rfvd, psnr"):
        ask("table7", "stages.latte=null")


def test_null_removes_a_sweep_and_the_rows_that_only_borrow_its_rate():
    rows = cells(ask("backbones", *BALLS, "stages.images.sweep=null"))
    assert len(rows) == 4 and {bool(cell.runs["images"].sweep) for cell in rows.values()} == {False}
    assert all(cell.runs["vae"].sweep for cell in rows.values())
    neither = ask("backbones", *BALLS, "stages.images.sweep=null", "stages.vae.sweep=null")
    assert list(cells(neither)) == ["CNN", "Transformer"]


def test_a_null_for_a_row_that_never_was_is_refused():
    with pytest.raises(ConfigError, match=r"factors\.ratio: no entry is called '70%'"):
        ask("table5", "factors.ratio.70%=null")


# --- Following a study


def test_tracked_runs_form_one_group_and_are_named_after_their_rows():
    asked = ask("table5", *BALLS, "tracking.wandb=offline")
    sets = {s: asked.command(task).sets for s, task in list(cells(asked)["75%"].runs.items())[1:]}
    assert {one["tracking.group"] for one in sets.values()} == {"table5/cnn_mini_balls"}
    assert sets["vae"]["tracking.name"] == "75%, vae, seed 0"
    assert sets["images"]["tracking.name"] == "images, seed 0"
    named = ask("table5", *BALLS, "tracking.wandb=offline", "tracking.group=ours")
    assert named.whole.tasks.keys() == ask("table5", *BALLS).whole.tasks.keys()
    assert named.command(cells(named)["75%"].runs["vae"]).sets["tracking.group"] == "ours"


@pytest.mark.parametrize("options", [(), ("--slurm",)])
def test_a_dry_run_is_short_and_ends_with_its_cost(options, capsys):
    words = ["study", str(CONFIGS / "studies/figure5b.yaml"), *BALLS, "backbone=vit", *options]
    assert cli.main([*words, "--dry-run", "--no-check", "--only", "1/2"]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert len(lines) <= 50 and re.search(r"\d+ runs left", lines[-1])
    if options:  # it is still a script that submits the same jobs
        (command,) = (shlex.split(line) for line in lines if not line.startswith("#"))
        assert command == ["pvvae", *words[:-1], "--no-check", "--only=1/2", "--slurm"]


def test_on_balls_a_study_of_an_earlier_release_keeps_its_gfvd(monkeypatch):
    with monkeypatch.context() as former:
        former.setattr(variables, "with_exact_scores", lambda study, merged: study)
        begun = ask("table6", *BALLS)
    cell = begun.whole.cells[0]
    runs = {stage: str(task.folder) for stage, task in cell.runs.items()}
    path = write_outcome(begun.folder, Outcome(arm=cell.arm, seed=0, values={"gfvd": 9}, runs=runs))
    path.write_text(json.dumps(json.loads(path.read_text()) | {"pvvae_version": "0.8.0"}))
    asked = ask("table6", *BALLS)
    assert asked.whole.tasks.keys() == begun.whole.tasks.keys() and "gfvd" in asked.study.measures
    assert "path" in ask("table6", *BALLS, "folder=new").study.measures
