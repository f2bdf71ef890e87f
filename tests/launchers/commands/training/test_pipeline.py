"""``pvvae pipeline``: its help, and the resolved config of one of its stages."""

import re
from dataclasses import fields
from pathlib import Path

import pytest
import yaml

from launchers import cli
from launchers.commands.training.configs import runnable_configs
from launchers.pipelines import annotations
from launchers.pipelines.pipeline import FOLDER, PipelineFile, read_pipeline
from launchers.recipe import clip_keys
from launchers.recipe.clip_keys import CAMERA_MOTION
from launchers.recipe.sizes import SHIPPED
from launchers.recipe.variables import PREPARE, VARIABLES
from pvvae.config import read_yaml
from pvvae.config.overrides import dotted
from stages import program
from tests.support.tiny import CONFIGS

PAPERS = CONFIGS / "vit/pipeline.yaml"
ONLY_IN_THE_FILE = {"result", "commands", "sized", "variables", "without_box"}


@pytest.fixture(autouse=True)
def _in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def listed(capsys):
    """The ``name=value`` words that begin a line of the help."""
    with pytest.raises(SystemExit):
        cli.parse(["pipeline", "--help"])
    return set(re.findall(r"^  (\S+=\S+)", capsys.readouterr().out, re.MULTILINE))


def test_the_help_lists_every_variable(listed):
    shipped = (read_yaml(path) for path in runnable_configs())
    declared = {
        name for plain in shipped if "commands" in plain for name in plain.get("variables", ())
    }
    declared = {name for name in declared if not name.startswith(PREPARE)}  # listed as prepare.X
    assert "videos" in declared
    of_file = {field.name for field in fields(PipelineFile)} - ONLY_IN_THE_FILE
    of_clips = {*clip_keys.RATES, "frames", CAMERA_MOTION}
    wanted = {*VARIABLES, FOLDER, PREPARE.rstrip("."), annotations.SKIP_VARIABLE}
    names = {word.partition("=")[0] for word in listed}
    names |= {name.partition(".")[0] for name in names}
    assert (wanted | declared | of_file | of_clips) - names == set()


def test_the_help_lists_every_size_and_no_other(listed):
    sizes = {word.removeprefix("size=") for word in listed if word.startswith("size=")}
    files = {path.stem for path in (CONFIGS / "sizes").glob("*.yaml")}
    # optimizer=adamw chooses overfit_adamw.yaml.
    assert sizes - {"NAME"} == set(SHIPPED) == files - {"overfit_adamw"}


def test_a_shown_config_is_the_one_that_the_pipeline_runs(capsys):
    words = ["size=base", "optimizer=muon", "predictive.steps=7"]
    assert cli.main(["pipeline", str(PAPERS), *words, "--show-config", "predictive"]) == 0
    assert list(Path().iterdir()) == []
    text = capsys.readouterr().out
    plain = yaml.safe_load(text)
    assert (plain["run"], plain["steps"]) == ("runs/vit_base_muon/predictive", 7)
    assert plain["backbone"]["width"] == 768  # from the size
    assert plain["optimizer"]["lr"] == 6.67e-4  # `auto`, from the variable
    assert plain["loop"]["max_skips"] == 10  # a default that no file states
    Path("saved.yaml").write_text(text)
    assert (
        program.load(Path("saved.yaml"), [])[1] == read_pipeline(PAPERS, words).commands[1].load()
    )


def test_the_tutorial_quotes_a_part_of_what_its_command_prints(capsys):
    page = (CONFIGS.parent / "docs/tutorial.md").read_text()
    (line,) = re.findall(r"^pvvae (.*--show-config.*)$", page, re.MULTILINE)
    (excerpt,) = re.findall(r"```yaml\n(.*?)```", page, re.DOTALL)
    assert cli.main(line.replace("configs/", f"{CONFIGS}/").split()) == 0
    printed = dotted(yaml.safe_load(capsys.readouterr().out))
    assert dotted(yaml.safe_load(excerpt)).items() <= printed.items()


def test_missing_videos_are_reported_beside_the_config(capsys):
    words = ["videos=absent", "size=small", "--slurm", "--show-config", "latte"]
    assert cli.main(["pipeline", str(PAPERS), *words]) == 0
    out, err = capsys.readouterr()
    assert yaml.safe_load(out)["latents"] == "runs/vit_small/latents"
    assert "absent" in err
    assert list(Path().iterdir()) == []


@pytest.fixture
def twice():
    """A pipeline that runs one stage in two folders."""
    commands = [f"pvvae train {CONFIGS}/shared/generate.yaml latte=x run=runs/{n}" for n in "ab"]
    plain = {"folder": "runs", "result": "runs", "commands": commands}
    Path("twice.yaml").write_text(yaml.safe_dump(plain))
    return ["pipeline", "twice.yaml", "--show-config"]


@pytest.mark.parametrize("name", ["b", "runs/b", "runs/b/"])
def test_a_run_folder_names_its_stage(twice, name, capsys):
    assert cli.main([*twice, name]) == 0
    assert yaml.safe_load(capsys.readouterr().out)["run"] == "runs/b"


@pytest.mark.parametrize(
    ("name", "remedy"),
    [("generate", "folders: runs/a, runs/b"), ("latte", "has generate"), ("", "has generate")],
)
def test_an_unknown_or_ambiguous_stage_is_refused_with_the_choices(twice, name, remedy, capsys):
    assert cli.main([*twice, name]) == 2
    out, err = capsys.readouterr()
    assert out == ""
    assert err.strip().endswith(remedy)
