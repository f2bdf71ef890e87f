"""`networks=` with `subsets=` or `parameters=`, in both studies that take them."""

from pathlib import Path

import pytest

from arch import registry
from launchers.studies.request import read
from launchers.studies.resolver import CellSets
from launchers.studies.show import plan_lines
from pvvae.errors import ConfigError
from pvvae.study.answerable import shortcomings
from pvvae.study.outcomes import read_outcomes
from pvvae.study.runs.network_facts import facts_of, row_facts
from tests.launchers.studies.own_network import SHORT, edit, study, write_example, written
from tests.launchers.studies.shipped import cells
from tests.launchers.studies.waves import write_waves
from tests.support.tiny import CONFIGS

FILES = ("data_size", "backbones")
BOTH, SUBSETS, SIZES = (
    "networks=[vit, mine.yaml]",
    "subsets=[8, 32, 128]",
    "parameters=[0.3M,1M,2M]",
)


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    """A step costs as many FLOPs as its network has parameters, which is quick to count."""

    def flops(self, arm, stage, sets):
        plain = self._resolver.whole(stage, sets)
        return plain["steps"] * facts_of(plain["backbone"]).parameters

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(registry, "_members", {k: dict(v) for k, v in registry._members.items()})
    monkeypatch.setattr(CellSets, "_flops", flops)
    write_example(tmp_path)
    edit("mine.yaml", "latent_channels: 64", "latent_channels: 8")


def ask(*words, file="data_size", seeds=(0,)):
    words = ["videos=toy:balls", "size=mini", *words]
    return read(CONFIGS / f"studies/{file}.yaml", words, seeds=seeds, only=None)


def trainings(asked):
    return {address for address, task in asked.whole.tasks.items() if "optimizer" in task.plain}


@pytest.mark.parametrize("axis", [SUBSETS, SIZES])
def test_both_files_make_the_same_training_runs_and_reuse_each_others(axis):
    one, other = (ask(BOTH, axis, file=file) for file in FILES)
    assert trainings(one) == trainings(other) and one.study.answer == other.study.answer
    assert one.folder in other.study.shared and other.folder in one.study.shared
    assert one.study.seeds == (0, 1, 2) and one.study.count_optimizer
    assert not (one.notes or shortcomings(one.study, one.study.seeds))


def test_the_networks_share_subsets_and_flops_and_each_has_one_sweep_on_all_videos():
    asked = ask(BOTH, SUBSETS)
    rows = {name: cell.runs for name, cell in cells(asked).items()}
    for size in ("8 videos", "32 videos", "128 videos"):
        assert rows[f"vit, {size}"]["subset"] == rows[f"mine, {size}"]["subset"]
    for stage in ("images", "vae"):
        assert {runs[stage].plain["data"]["train"] for runs in rows.values()} == {"$subset"}
        flops = [asked.flops(arm, stage) for arm in asked.study.arms]
        assert max(flops) < 1.001 * min(flops)
        assert len({runs[stage].sweep for runs in rows.values()}) == 2
    plain = ask(BOTH, file="backbones")
    swept = {address for address, task in asked.whole.tasks.items() if "sweep" in task.stage}
    assert swept < trainings(plain) and plain.folder in asked.study.shared


@pytest.mark.parametrize(
    ("before", "after"),
    [(SUBSETS, "subsets=[2, 8, 32, 128, all]"), (SIZES, "parameters=[0.3M,1M,2M,4M]")],
)
def test_an_added_size_network_and_seed_change_no_other_run(before, after):
    first = ask(BOTH, before)
    later = ask("networks=[vit, vit_plus, mine.yaml]", after, seeds=(0, 1))
    assert first.folder == later.folder and first.whole.tasks.keys() < later.whole.tasks.keys()


def test_without_sweeps_the_first_network_has_the_runs_of_its_own_study():
    alone, both = ask(SUBSETS), ask(BOTH, SUBSETS, "sweep=false", "steps=500")
    assert alone.folder == ask(SUBSETS, "sweep=false").folder
    assert alone.folder in both.study.shared
    assert trainings(ask(SUBSETS, "steps=500")) < trainings(both)


@pytest.mark.parametrize("file", FILES)
def test_latte_learns_from_the_subset_of_its_vae(file):
    for more, is_divided in (((), True), (("latte_videos=all",), False)):
        asked = ask(BOTH, SUBSETS, "include=latte", "sweep=false", *more, file=file)
        latents = cells(asked)["mine, 8 videos"].runs["latents"]
        assert (latents.plain["train"] == "$subset") == is_divided


def test_equal_time_measures_each_network_once_for_all_subsets():
    runs = ask(BOTH, SUBSETS, "equal=time").expansion.tasks
    assert sum(task.stage == "vae_timing" for task in runs.values()) == 2
    assert ask(BOTH, "subsets=[8, 32, 512]", "equal=time").expansion.tasks.keys() == runs.keys()


def test_each_network_takes_the_nearest_size_and_the_plan_shows_it():
    text = Path("unet.py").read_text().replace("width", "size").replace('"unet"', '"fixed"')
    Path("fixed.py").write_text(text)
    Path("fixed.yaml").write_text(
        "plugins: [fixed.py]\nbackbone: {name: fixed, latent_channels: 8, size: 32}"
    )
    asked = ask("networks=[vit, mine.yaml, fixed.yaml]", SIZES, "forecast=8M")
    rows = cells(asked)
    counts = {name: row_facts(asked.study, cell).parameters for name, cell in rows.items()}
    assert [counts[f"mine, {n}M"] for n in (0.3, 1, 2)] == pytest.approx([3e5, 1e6, 2e6], rel=0.02)
    assert counts["vit, 1M"] == 756_608 and "756,608" in "".join(plan_lines(asked, commands=False))
    assert [name for name in rows if "fixed" in name] == ["fixed, 0.3M"]
    assert "nearest that fixed comes to 2M parameters is its row of 0.3M" in asked.study.note
    assert not (asked.flaws or shortcomings(asked.study, (0, 1)))
    assert {claim.arm["backbone"] for claim in asked.study.comparisons} == {"mine"}
    assert {cell.runs["vae"].plain["steps"] for cell in rows.values()} == {2000}
    assert len({cell.runs["vae"].sweep for cell in rows.values()}) == len(rows)
    assert asked.study.answer.forecast == (8e6,)
    for cell in rows.values():
        assert cell.runs["images"].plain["backbone"] == cell.runs["vae"].plain["backbone"]
    assert ask("networks=[fixed.yaml]", SIZES).flaws[0].startswith("No network reaches 3 sizes")


@pytest.mark.parametrize(
    ("file", "words", "line"),
    [
        ("data_size", "parameters=[1M,2M,4M] subsets=[1,2,4]", "a curve has one axis"),
        ("data_size", "networks=[vit] backbone=cnn", "add cnn to that list"),
        ("data_size", "networks=[vit,cnn] include=baseline", "leave out include=baseline"),
        ("backbones", "parameters=[1M,2M] equal=parameters", "use equal=steps"),
        ("backbones", "parameters=[20,40]", "from 1K to 1000B, .* got 20"),
        ("backbones", "parameters=[]", "takes numbers of parameters"),
        ("backbones", "parameters=[1M,1000K]", "1M is listed twice"),
        ("backbones", "parameters=[1M,2M] forecast=lots", "forecast: takes numbers of parameters"),
        ("backbones", "forecast=2000", "forecast: needs several sizes"),
        ("scaling_law", "networks=[mine.yaml]", "one network; give backbone=mine.yaml"),
    ],
)
def test_a_mistake_gets_one_line(file, words, line):
    with pytest.raises(ConfigError, match=line):
        ask(*words.split(), file=file)


def test_the_joint_law_takes_a_plugin():
    asked = ask("backbone=mine.yaml", "laws.Latte=null", "backbone.width=64", file="scaling_law")
    trunks = [cell.runs["trunk"].plain["backbone"] for cell in asked.whole.cells]
    assert {(one["name"], one["width"]) for one in trunks} == {
        ("unet", n) for n in (16, 24, 40, 64)
    }


@pytest.mark.matrix
@pytest.mark.timeout(900)
def test_a_size_that_is_added_trains_alone_and_tests_each_networks_forecast():
    write_waves("DIR", count=12, side=32)
    edit("mine.yaml", "latent_channels: 8", "latent_channels: 16")  # as at size=tiny
    words = ["study", CONFIGS / "studies/data_size.yaml", "videos=DIR", BOTH, "forecast=8"]
    words += [
        word for word in SHORT if not word.startswith(("height", "width", "num", "fvd", "art"))
    ]
    words += ["equal=steps", "sweep=false", "steps=12"]
    folder = Path("runs/studies/data_size/tiny_equal_steps_by_videos")
    assert "the gap between mine and vit" in study(*words, "subsets=[1, 2, 4]")
    before = written(folder)
    assert len(list(folder.glob("forecast-*.json"))) == 2
    assert study(*words, "subsets=[1, 2, 4, 8]").count(", which was ") == 2
    assert before.items() < written(folder).items() and len(written(folder)) == len(before) + 4
    assert sorted(one.data["videos"] for one in read_outcomes(folder)) == [1, 1, 2, 2, 4, 4, 8, 8]


def ask_with_rows(factors, *words, file):
    Path("own.yaml").write_text(f"extends: {CONFIGS}/studies/{file}.yaml\nfactors: {factors}")
    words = ["videos=toy:balls", "size=mini", "sweep=false", *words]
    return read(Path("own.yaml"), words, seeds=[0], only=None)


@pytest.mark.parametrize("file", FILES)
@pytest.mark.parametrize(
    ("axis", "factor", "label"),
    [
        (SUBSETS, "backbone", "vit"),
        (SUBSETS, "backbone", "mine"),
        (SUBSETS, "videos", "32 videos"),
        (SIZES, "backbone", "vit"),
        (SIZES, "parameters", "1M"),
    ],
)
def test_a_key_for_a_row_that_a_variable_makes_changes_only_itself(axis, factor, label, file):
    row = f"{{{factor}: {{{label}: {{vae: {{optimizer.lr: 0.0123}}}}}}}}"
    before = cells(ask(BOTH, axis, "sweep=false", file=file))
    after = cells(ask_with_rows(row, BOTH, axis, file=file))
    assert list(after) == list(before)
    for name, cell in after.items():
        plain = before[name].runs["vae"].plain
        if cell.arm[factor] == label:
            plain = plain | {"optimizer": plain["optimizer"] | {"lr": 0.0123}}
        assert cell.runs["vae"].plain == plain
        assert cell.runs["images"].address == before[name].runs["images"].address


@pytest.mark.parametrize("keys", ["{backbone.heads: 2}", "{backbone: {heads: 2}}"])
def test_a_rows_key_adds_to_those_of_its_networks_file(keys):
    Path("causal.yaml").write_text("backbone: {name: vit, attention: block_causal, heads: 4}")
    row = f"{{backbone: {{causal: {{images: {keys}, vae: {keys}}}}}}}"
    rows = cells(ask_with_rows(row, "networks=[vit, causal.yaml]", file="backbones"))
    vit, causal = (rows[name].runs["vae"].plain["backbone"] for name in ("vit", "causal"))
    assert causal == vit | {"attention": "block_causal", "heads": 2}


def test_keys_for_a_trained_model_are_refused_instead_of_training_a_row_of_its_name():
    row = "{backbone: {wan2.2: {rebuilt: {num: 8}}}}"
    with pytest.raises(ConfigError, match=r"wan2\.2 is a trained model, so factors\.backbone"):
        ask_with_rows(row, "networks=[vit, wan2.2]", file="backbones")


def test_the_first_networks_own_budget_holds_along_an_axis_and_for_the_others():
    asked = ask_with_rows("{backbone: {vit: {vae: {flops: 1e9}}}}", BOTH, SUBSETS, file="data_size")
    flops = [asked.flops(arm, "vae") for arm in asked.study.arms]
    assert flops == pytest.approx([1e9] * 6, rel=0.01)
