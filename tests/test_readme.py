"""What README and docs tell people to type runs as it stands, on small data.

A command in a block of the README or of a guide is given to ``pvvae`` word for word, in a folder
that has what it names (``tests/support/documented.py``). Those that would need a GPU, a cluster,
foreign weights or hours run in the dry form below, each with its reason. tests/test_examples.py
parses all other commands.
"""

import os
import re
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest
import torch

from arch.interop.packages import import_torchvision
from launchers import cli
from launchers.cli import parse
from launchers.jobs import local
from launchers.pipelines.pipeline import read_pipeline
from pvvae.pretrained.runs import vae_config
from pvvae.vae.config import VAETrainingConfig
from stages import program
from tests.pvvae.report.conftest import write_run
from tests.support.documented import PAGES, ROOT, Typed, commands, make_world
from tests.support.processes import run_python

COMMANDS = commands()
GUIDES = (
    "tutorial",
    "data",
    "annotations",
    "shards",
    "small-models",
    "training",
    "memory",
    "runs",
    "fine-tuning",
    "deepspeed",
    "cluster",
    "gpus",
    "using",
    "evaluation",
    "studies",
    "analysis",
)
FOLLOWED = ("README.md", *(f"docs/{name}.md" for name in GUIDES))
"""Pages that a newcomer types from, top to bottom."""
SHOWN_SMALLER = ("metrics", "evaluate", "analyze", "probe")
"""Commands that take long and have whole tests of their own, in tests/launchers/commands: as
they are typed they run in the matrix."""
TYPED = {t.words: t for page in FOLLOWED for t in COMMANDS if t.whole and t.page == page}
README = list(TYPED.values())

SMALLER = {
    ("train", "configs/lapped/cpu/cnn.yaml"): [  # minutes; from videos to the page
        "steps=1",
        "data.buckets=[{frames: 17, height: 64, width: 64, batch: 1}]",
        "held_out={clips: 1, frames: 17, height: 64, width: 64}",
        "loop={log_every: 1, evaluate_every: 1, checkpoint_every: 1}",
        *("--processes", "1"),
    ],
    ("data", "scenes"): ["--clips", "16"],  # 4,096 are a minute
    ("sample",): ["--steps", "2"],  # 100 are the paper's
    ("metrics", "UCF-101"): ["--num", "2"],  # 2,048 are the paper's
    ("metrics", "originals"): ["--num", "2"],
    # Clips here are small, and few do.
    ("analyze", "latents"): ["--size", "32x32", "--num", "4", "--shown", "1"],
    ("analyze", "prediction"): ["--size", "32x32", "--num", "4", "--shown", "1"],
    ("analyze", "paths"): ["--num", "2", "--steps", "2"],  # 64 of 100 are a minute
    ("probe", "flow"): [  # a head is minutes
        *("--steps", "2", "--batch", "2", "--width", "8"),
        *("--train-num", "20", "--num", "10", "--seeds", "1", "--shown", "1"),
    ],
    ("bench", "tiles"): ["--frames", "5"],
    ("predict",): ["--observed", "5", "--frames", "9"],
}
"""What is added to a command, so that its last word counts: less of the same."""
PIPELINE = ("pipeline", "configs/lapped/cpu/pipeline.yaml")
IN_PIPELINE = {
    "configs/lapped/cpu/vae.yaml": SMALLER["train", "configs/lapped/cpu/cnn.yaml"],
    "configs/tube/cpu.yaml": ["steps=2", "batch=2", "validation_clips=1", "denoiser.memory=8"],
    "configs/lapped/cpu/samples.yaml": ["num=2", "sampler.steps=2"],
}
"""The same for the commands of ``PIPELINE``, which is run; the tutorial then uses its models."""
DRY = {
    ("study",): ["--dry-run"],  # hours
    ("evaluate",): ["--dry-run", "--no-check"],  # minutes, and one for a cluster: its scripts
    ("pipeline",): ["--slurm", "--dry-run"],  # a cluster: its scripts
}
"""Commands that print every run that they would start."""
LOADED = {
    ("plan",): "counts FLOPs of paper size for 15 s; test_plan.py runs it",
    ("dry-run",): "is a process of paper size for 20 s; test_dry_run.py runs it",
    ("doctor",): "judges this machine, right or not; test_doctor.py runs it",
    ("bench", "vae"): "wants a GPU; tests/launchers/bench runs it",
    ("export", "vae", "vae_onnx"): "traces networks that stream; tests/pvvae/autoencoder runs it",
    ("export", "runs/own/wan2.2"): "wants Wan's weights; test_export.py runs it",
    ("export", "runs/own/wan2.2_predictive"): "as above",
    ("train",): "wants a GPU: every check before the first step is made, foreign weights apart",
}
"""Commands of which only this is done: parse, and load and check the config that they name."""
FROM_NOTHING = {
    ("pipeline",): "trains from the first stage on",
    ("evaluate", "generation", "configs/tables/table1.yaml"): "trains ours at paper size first",
}
"""Commands that are typed where there is no run yet."""
FOREIGN = "FOLDER"
"""Where weights of others would be."""


def named(table: dict[tuple[str, ...], object], words: Sequence[str]) -> tuple[str, ...] | None:
    return next((key for key in table if tuple(words[: len(key)]) == key), None)


def in_matrix(typed: Typed) -> bool:
    """The long commands, and those that make their data."""
    return typed.words[1] in SHOWN_SMALLER or (typed.page, typed.words[1]) == (
        "docs/analysis.md",
        "data",
    )


def of(program_name: str, typed: Sequence[Typed] = README) -> list[Typed]:
    return [each for each in typed if each.words[0] == program_name]


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder in which README's commands follow one another."""
    folder, before = tmp_path_factory.mktemp("world"), Path.cwd()
    os.chdir(folder)
    try:
        make_world(folder)
    finally:
        os.chdir(before)
    return folder


@pytest.fixture(autouse=True, scope="module")
def _soon_begun() -> Iterator[None]:
    """Stages are begun as forks, not as new interpreters: tests/launchers/test_launch.py does."""

    launch = local.run_command

    def run(command: Sequence[str], *, hostfile: Path | None = None) -> int:
        if command[0] != sys.executable or hostfile is not None:
            return launch(command, hostfile=hostfile)
        done = run_python(command[1:], folder=Path.cwd())
        sys.stderr.write(done.stderr)
        return done.returncode

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(local, "run_command", run)
        yield


@pytest.fixture(scope="module")
def empty(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A copy of the project without runs, for commands that begin at the beginning."""
    folder = tmp_path_factory.mktemp("empty")
    for name in ("configs", "launchers"):
        (folder / name).symlink_to(ROOT / name)
    return folder


def test_every_block_is_covered_below():
    assert {typed.words[0] for typed in README} == {
        "make",
        "source",
        "pvvae",
        "deepspeed",
        "sbatch",
    }
    keys = [*SMALLER, *DRY, *LOADED]
    used = {named(dict.fromkeys(keys), typed.words[1:]) for typed in of("pvvae")}
    assert set(keys) <= used


@pytest.mark.parametrize(
    "typed",
    [
        pytest.param(each, marks=[pytest.mark.matrix] if in_matrix(each) else [])
        for each in of("pvvae")
    ],
    ids=str,
)
def test_a_command_of_the_readme_runs_as_it_stands(typed, world, empty, monkeypatch, capsys):
    words = list(typed.words[1:])
    if tuple(words[:2]) == PIPELINE:
        monkeypatch.chdir(world)
        for command in read_pipeline(Path(words[1]), words[2:]).commands:
            line = [*command.words, *IN_PIPELINE.get(command.words[1], [])]
            assert cli.main(line) == 0, capsys.readouterr().err
        Path("runs/vit_base").symlink_to("lapped/cpu")  # it stands in for the tutorial's pipeline
        return
    monkeypatch.chdir(empty if named(FROM_NOTHING, words) else world)
    smaller, dry = named(SMALLER, words), named(DRY, words)
    if not smaller and named(LOADED, words):
        check(words)
        return
    if smaller:
        words += SMALLER[smaller]
    if dry and "--dry-run" not in words:
        words += DRY[dry]
    assert cli.main(words) == 0, capsys.readouterr().err


def test_own_videos_end_in_a_page_with_generated_videos(world, monkeypatch, capsys):
    """The commands have run above, in this order, on phone videos; without a GPU."""
    (block,) = [
        block
        for block in re.findall(r"```sh\n(.*?)```", (ROOT / "README.md").read_text(), re.DOTALL)
        if "pvvae pipeline" in block
    ]
    first = block.splitlines()[0].split()
    (world / ".venv").symlink_to(sys.prefix)
    found = subprocess.run(
        ["bash", "-c", f"{' '.join(first)} && command -v pvvae"],
        cwd=world,
        check=True,
        capture_output=True,
        text=True,
    )
    assert found.stdout.strip().endswith("/bin/pvvae")
    assert list(world.glob("runs/lapped/cpu/vae/clips/*_reconstruction.npy"))
    page = (world / "report/lapped_cpu/index.html").read_text()
    assert page.index("nearest training clip") < page.index('id="reconstructions"')


def check(words: list[str]) -> None:
    """Everything that a start would look at before it begins."""
    arguments = parse(words)
    if not hasattr(arguments, "overrides") or arguments.config is None:
        return
    _, config = program.load(arguments.config, arguments.overrides)
    if words[0] == "train" and not any(FOREIGN in word for word in words):
        if isinstance(config, VAETrainingConfig) and config.init_run is not None:
            # The runs here are of toys, and a stage goes on with the network of the one before.
            config = replace(config, backbone=vae_config(config.init_run)[0])
        config.check(arguments.processes or 1)


@pytest.mark.parametrize("typed", of("deepspeed"), ids=str)
def test_a_deepspeed_command_loads_its_config(typed, monkeypatch):
    monkeypatch.chdir(ROOT)
    config, *overrides = typed.words[typed.words.index("stages") + 1 :]
    program.load(Path(config), overrides)


@pytest.mark.parametrize("typed", of("sbatch"), ids=str)
def test_an_sbatch_command_has_the_script_and_loads_its_config(typed, monkeypatch):
    monkeypatch.chdir(ROOT)
    script, config, *overrides = typed.words[typed.words.index("launchers/slurm.sbatch") :]
    assert Path(script).is_file()
    program.load(Path(config), overrides)


def blocks_of(page: Path | str) -> list[str]:
    return re.findall(r"```python\n(.*?)```", (ROOT / page).read_text(), re.DOTALL)


PYTHON = [block for page in FOLLOWED for block in blocks_of(page)]


def test_the_python_block_that_uses_an_exported_folder_runs_as_it_stands(world, monkeypatch):
    monkeypatch.chdir(world)
    if not Path("vae").exists():
        (export,) = [t for t in of("pvvae") if "pretrained" in t.words]
        assert cli.main(list(export.words[1:])) == 0
    (block,) = [block for block in blocks_of("docs/using.md") if ".encode(x)" in block]
    x = torch.zeros(1, 3, 17, 32, 32)
    names = {"x": x}
    exec(block, names)
    assert names["x"].shape == x.shape
    assert names["x"] is not x


def test_the_python_block_of_runs_as_tables_runs_as_it_stands(world, monkeypatch):
    monkeypatch.chdir(world)
    write_run(Path("runs/logged"), "predictive")
    (block,) = blocks_of("docs/runs.md")
    names = {}
    exec(block, names)
    logged = names["frame"].filter(names["frame"]["run"] == "logged")
    assert logged["held_out.psnr"].to_list() == [24.0]
    assert "logged" in names["lines"]["run"]
    assert Path("runs.parquet").stat().st_size


def test_webdataset_reads_prepared_shards_as_documented(world, monkeypatch):
    monkeypatch.chdir(world)
    assert cli.main(["data", "prepare", "VIDEOS", "data/mine"]) == 0
    (block,) = [block for block in PYTHON if "WebDataset" in block]
    names = {}
    exec(block, names)
    assert names["frames"].shape[::3] == (17, 3)


def test_what_the_python_blocks_import_is_there():
    import_torchvision()  # diffusers does, and a build for another torch would stop it
    blocks = [block for page in PAGES for block in blocks_of(page)]
    lines = [line for block in blocks for line in block.splitlines() if line.startswith("from ")]
    assert lines
    exec("\n".join(line for line in lines if not line.startswith("from blocks ")))  # the user's own


def test_make_has_the_targets():
    targets = re.findall(r"^([a-z-]+):", (ROOT / "Makefile").read_text(), re.MULTILINE)
    asked = {word for typed in of("make", COMMANDS) for word in typed.words[1:]}
    assert asked - {"WORKERS=N", "VIDEOS=DIR", "SIZE=NAME", "PYTHON=PATH"} <= set(targets)


def test_the_stages_and_networks_of_the_tables_exist():
    text = (ROOT / "docs/training.md").read_text()
    rows = re.findall(r"^\| `(\w+)` \|", text, re.MULTILINE)
    from arch import registry

    known = {name for family in registry.families() for name in registry.names(family)}
    assert set(rows) <= known | set(program.names())
    assert set(program.names()) <= set(rows)
