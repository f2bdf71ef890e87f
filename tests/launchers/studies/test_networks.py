"""Comparing networks with `networks=`, `equal=` and `sweep=`, and editing one of them."""

import csv
import json
import re
import shlex
from pathlib import Path

import pytest

from arch import registry
from launchers import cli
from launchers.studies.request import read
from launchers.studies.resolver import CellSets
from launchers.studies.show import plan_lines
from pvvae.errors import ConfigError
from pvvae.run.folder import read_metrics
from pvvae.study.outcomes import read_outcomes
from pvvae.study.runs.network_facts import row_facts
from tests.launchers.studies.own_network import (
    SHORT,
    STUDY,
    block,
    edit,
    study,
    write_example,
    written,
)
from tests.launchers.studies.shipped import cells
from tests.launchers.studies.waves import write_waves
from tests.support.tiny import CONFIGS

BALLS = ("videos=toy:balls", "size=mini", "sweep=false")
SUBCLASS = """
from dataclasses import dataclass
from arch.interface import BackboneConfig
from arch.registry import register
from arch.vit import ViTConfig

@register(BackboneConfig, "deeper")
@dataclass(frozen=True, kw_only=True)
class Deeper(ViTConfig):
    extra: int = 1
"""


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(registry, "_members", {k: dict(v) for k, v in registry._members.items()})
    write_example(tmp_path)


@pytest.fixture
def uncounted(monkeypatch):
    monkeypatch.setattr(CellSets, "_flops", lambda *_: 1e12)


def ask(*words, file=STUDY):
    return read(file, [*BALLS, *words], seeds=[0], only=None)


def addresses(asked):
    return {n: {s: t.address for s, t in cell.runs.items()} for n, cell in cells(asked).items()}


def networks(asked):
    return {name: cell.runs["vae"].plain["backbone"] for name, cell in cells(asked).items()}


def test_the_rows_are_exactly_those_named_and_the_first_is_the_baseline(uncounted):
    asked = ask("networks=[vit_plus, mine.yaml, cnn]")
    assert [one["name"] for one in networks(asked).values()] == ["vit_plus", "unet", "cnn"]
    assert asked.study.arm({}) == {"backbone": "vit_plus"}
    assert {claim.arm["backbone"] for claim in asked.study.comparisons} == {"mine", "cnn"}
    assert "latte" not in cells(asked)["mine"].runs
    with_latte = ask("networks=[vit_plus, mine.yaml, cnn]", "include=latte")
    assert addresses(with_latte)["mine"].items() > addresses(asked)["mine"].items()
    assert "latent_channels" not in cells(with_latte)["mine"].runs["latte"].plain["denoiser"]


@pytest.mark.parametrize(
    "text",
    [
        "backbone: {name: vit, attention: block_causal}",
        "extends: configs/vit/backbone.yaml\nbackbone: {attention: block_causal}",
    ],
)
def test_a_file_may_change_only_some_keys_of_ours(text, uncounted):
    Path("causal.yaml").write_text(text)
    found = networks(ask("networks=[vit, causal.yaml]"))
    assert found["causal"] == found["vit"] | {"attention": "block_causal"}


def test_a_class_that_extends_ours_is_scaled_as_ours_is(uncounted):
    Path("deeper.py").write_text(SUBCLASS)
    Path("two.yaml").write_text(
        "plugins: [deeper.py]\nbackbone: {name: deeper, extra: 2}\nsteps: 3"
    )
    asked = ask("networks=[vit, two.yaml, deeper]")
    found = networks(asked)
    assert found["deeper"] == found["vit"] | {"name": "deeper", "extra": 1}
    assert found["two"] == found["deeper"] | {"extra": 2}
    assert asked.flaws[0].startswith("Only the network of two.yaml is used, and not its steps.")


def test_a_network_that_is_added_changes_neither_the_folder_nor_the_other_runs(uncounted):
    Path("narrow.yaml").write_text("backbone: {name: cnn, head_dim: 16}")
    before, after = (ask(f"networks=[cnn, narrow.yaml{more}]") for more in ("", ", vit, mine.yaml"))
    assert before.folder == after.folder == Path("runs/studies/backbones/mini_balls_equal_flops")
    assert addresses(before).items() < addresses(after).items()


@pytest.mark.parametrize("plugins", ["[]", "[unet.py]"])
def test_an_edit_of_a_plugin_changes_only_the_runs_that_use_it(plugins, uncounted):
    words = "networks=[vit, mine.yaml]", "include=latte", f"plugins={plugins}"
    before = addresses(ask(*words))
    edit("unet.py", "nn.SiLU()", "nn.GELU()")
    asked = ask(*words)
    after = addresses(asked)
    assert after["vit"] == before["vit"]
    assert [stage for stage in after["mine"] if after["mine"][stage] == before["mine"][stage]] == [
        "prepared"
    ]
    assert cells(asked)["vit"].runs["rebuilt"].plain["plugins"] == []


def test_a_new_study_is_refused_unless_its_rows_compress_alike(uncounted, capsys):
    assert cli.main(["study", str(STUDY), *BALLS, "--dry-run"]) == 2
    remedy = "Add latent=t4s16c8 to give all rows the same latents, or run it anyway with --pilot\n"
    assert capsys.readouterr().err.endswith(remedy)
    assert ask("latent=t4s16c8").notes == ()


def test_rows_that_continue_other_frames_are_a_flaw(uncounted):
    rows = "fine: {vae: {latent: t4s8c16}}, coarse: {vae: {latent: t8s8c16}, continued: {known: K}}"
    text = f"""
        extends: {CONFIGS}/studies/backbones.yaml
        stages:
          continued:
            config: configs/shared/evaluate_continuation.yaml
            set: {{latte: $latte, vae: $vae, known: 3, clips: "{{held_out}}"}}
        measures: {{future: {{stage: continued, value: future_mse}}}}
        factors: {{time: {{{rows}}}}}
    """
    words = "networks=[vit]", "include=latte", "stages.images=null"
    Path("strides.yaml").write_text(text.replace("known: K", "known: 3"))
    assert "from 9 and 17 frames" in ask(*words, file=Path("strides.yaml")).flaws[0]
    Path("strides.yaml").write_text(text.replace("known: K", "known: 2"))
    assert not ask(*words, file=Path("strides.yaml")).flaws


def test_a_scaling_study_whose_runs_are_too_short_for_a_law_is_refused(capsys):
    file = CONFIGS / "studies/data_size.yaml"
    assert cli.main(["study", str(file), *BALLS[:2], "steps=3", "--dry-run"]) == 2
    assert "too few different sizes" in capsys.readouterr().err


def test_the_comparison_of_the_readme_has_no_warning(uncounted):
    write_waves("DIR", count=12, side=128)
    *_, file, videos, size, rows, equal = shlex.split(
        block("../README.md", "Compare your network with ours", "bash")
    )
    assert (
        read(CONFIGS.parent / file, [videos, size, rows, equal], seeds=[0], only=None).notes == ()
    )


def test_equal_steps_also_equal_the_batches():
    runs = [cell.runs["vae"].plain for cell in cells(ask("equal=steps")).values()]
    assert [run["backbone"]["name"] for run in runs] == ["cnn", "vit"]
    assert [(run["steps"], run["data"]["buckets"][0]["batch"]) for run in runs] == [(1500, 16)] * 2


def test_equal_parameters_scale_each_network_that_has_a_width(uncounted):
    Path("fixed.py").write_text(
        Path("unet.py").read_text().replace("width", "size").replace('"unet"', '"fixed"')
    )
    Path("fixed.yaml").write_text(
        "plugins: [fixed.py]\nbackbone: {name: fixed, latent_channels: 8, size: 32}"
    )
    asked = ask("networks=[vit, cnn, mine.yaml, fixed.yaml]", "equal=parameters", "latent=t4s16c8")
    counts = {n: row_facts(asked.study, cell).parameters for n, cell in cells(asked).items()}
    assert counts["cnn"] == pytest.approx(counts["vit"], rel=0.1)
    assert counts["mine"] == pytest.approx(counts["vit"], rel=0.02)
    (note,) = asked.notes
    assert note.startswith("'fixed' has 0.098 times the parameters") and note in asked.study.note
    assert "(-90.2%)" in "\n".join(plan_lines(asked, commands=False))
    for cell in cells(asked).values():
        assert cell.runs["images"].plain["backbone"] == cell.runs["vae"].plain["backbone"]


def test_rows_that_compress_differently_get_a_warning_with_its_remedy(uncounted):
    asked = ask("networks=[cnn, vit]")
    (note,) = asked.notes
    assert "96-fold (t4s8c8) in 'cnn'; 384-fold (t4s16c8) in 'vit'" in note
    assert note in asked.study.note
    assert ask("networks=[cnn, vit]", re.search(r"latent=\w+", note)[0]).notes == ()


@pytest.mark.parametrize("equal", ["steps", "parameters"])
def test_a_network_that_needs_its_weights_to_be_built_is_shown_with_a_warning(equal, uncounted):
    edit("unet.py", "super().__init__()", "super().__init__(); open('weights.bin')")
    asked = ask("networks=[vit, mine.yaml]", f"equal={equal}")
    (note,) = asked.notes
    assert note.startswith("The network of 'mine' cannot be built without its weights (")
    assert "weights.bin" in note and note in asked.study.note
    assert any(re.match(r"mine +- +- ", line) for line in plan_lines(asked, commands=False))


@pytest.mark.parametrize(
    ("words", "line"),
    [
        ("networks=[vit,unknown]", "'unknown' is neither a file nor a registered network"),
        ("networks=[vit,vit]", "two rows would be called vit"),
        ("networks=[]", "the list is empty"),
        ("networks=[unet.py]", r"is a plugin; name a YAML file with `plugins: \[unet.py\]`"),
        ("networks=[nameless.yaml]", "nameless.yaml names no network"),
        ("networks=[misspelt.yaml]", "misspelt.yaml: backbone.name: no network is called 'vti'"),
        ("networks=[vit] include=rae", "add rae to that list"),
        ("equal=memory", "must be one of flops, parameters, time, steps"),
        ("sweep=3", "must be true or false"),
    ],
)
def test_a_mistake_gets_one_line(words, line):
    Path("misspelt.yaml").write_text("backbone: {name: vti}")
    Path("nameless.yaml").write_text("backbone: {attention: block_causal}")
    with pytest.raises(ConfigError, match=line):
        ask(*words.split())


@pytest.mark.parametrize("equal", ["flops", "steps", "parameters", "time"])
@pytest.mark.parametrize(
    ("keys", "line"),
    [
        ("atention: full", "backbone.atention: .* did you mean 'attention'"),
        ("heads: 7", r"backbone.heads: must divide width \(160\)"),
        ("width: wide", "backbone.width: "),
    ],
)
def test_a_wrong_key_is_blamed_on_the_networks_file(keys, line, equal, uncounted):
    Path("wrong.yaml").write_text(f"backbone: {{name: vit, {keys}}}")
    with pytest.raises(ConfigError, match=f"^wrong.yaml: {line}"):
        ask("networks=[wrong.yaml, vit]", f"equal={equal}")


def test_a_wrong_key_of_the_command_is_not_blamed_on_the_networks_file(uncounted):
    Path("right.yaml").write_text("backbone: {name: vit, attention: block_causal}")
    with pytest.raises(ConfigError, match="heads: must divide") as refused:
        ask("networks=[right.yaml, vit]", "backbone.heads=7")
    assert "right.yaml" not in str(refused.value)


# --- Real runs


@pytest.mark.matrix
def test_the_recipe_of_the_manual_retrains_only_the_edited_network(capsys):
    write_waves("DIR", count=12, side=32)
    edit("mine.yaml", "latent_channels: 64", "latent_channels: 16")  # as at size=tiny
    _, *words = shlex.split(block("comparing.md", "Compare architectures", "bash"))
    words += ["sweep=false", *SHORT]
    folder = Path("runs/studies/backbones/tiny_equal_flops")
    study(*words)
    before, outcomes = written(folder), {o.arm["backbone"]: o for o in read_outcomes(folder)}
    flops = [outcome.costs["flops"] for outcome in outcomes.values()]
    assert list(outcomes) == ["cnn", "mine", "vit"] and max(flops) < 1.3 * min(flops)
    with (folder / "runs.csv").open(encoding="utf-8-sig") as file:
        row = next(row for row in csv.DictReader(file) if row["backbone"] == "mine")
    assert row["latent"] == "t4s16c16" and float(row["parameters"]) == 198_243 + 16  # with the pad
    assert float(row["flops"]) > 0 and float(row["steps"]) == outcomes["mine"].data["steps"]

    edit("unet.py", "config.width, config", "2 * config.width, config")
    assert "the code of unet.py has changed" in study(*words, status=2)
    study(*words, "--rerun")
    after = written(folder)
    assert before.items() < after.items()
    assert [path.parent.name[:5] for path in after.keys() - before.keys()] == ["mine-"] * 3
    now = {outcome.arm["backbone"]: outcome for outcome in read_outcomes(folder)}
    assert (now["cnn"], now["vit"]) == (outcomes["cnn"], outcomes["vit"])
    assert now["mine"].data["steps"] == pytest.approx(outcomes["mine"].data["steps"] / 2, rel=0.2)
    assert cli.main(["status", str(folder)]) == 0
    assert f"{folder}: 10 of 10 runs have finished" in capsys.readouterr().out


@pytest.mark.matrix
def test_equal_time_measures_each_step_once_and_keeps_the_budget():
    write_waves("DIR", count=12, side=32)
    words = ["study", STUDY, "videos=DIR", "networks=[vit, mine.yaml]", "equal=time", "sweep=false"]
    study(*words, *SHORT)
    folder = Path("runs/studies/backbones/tiny_equal_time")
    pace = {}
    for run in folder.glob("runs/vae_timing/[!.]*"):
        lines = read_metrics(run, "train")[1:]
        seconds = sum(line["times"]["seconds_per_step"] for line in lines)
        pace[run.name.partition("-")[0]] = seconds / len(lines)
    steps = {o.arm["backbone"]: o.data["steps"] for o in read_outcomes(folder)}
    assert steps == {"vit": 4, "mine": max(1, round(4 * pace["vit"] / pace["mine"]))}
    counts = json.loads((folder / "budgets.json").read_text())
    assert sum(name.startswith("seconds:") for name in counts) == 4
    for run in folder.glob("runs/*_timing/[!.]*"):
        (run / "finished.json").unlink()
    assert "nothing left to run" in study(*words, *SHORT)
