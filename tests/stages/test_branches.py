"""A branch equals one uninterrupted run with its config."""

import shutil

import pytest

from pvvae.errors import ConfigError
from pvvae.run.folder import checkpoint_folders, step_of_folder
from tests.stages.curves import SHARDED, in_words
from tests.stages.equal_runs import assert_same, log, state
from tests.stages.short import run_stage
from tests.support.processes import run_group

LOOP = {"log_every": 2, "evaluate_every": 4, "checkpoint_every": 100, "keep_last": 1}
COOLDOWN = {"lr": 1e-3, "warmup": 2, "schedule": "cooldown", "cooldown": 0.5}
LATTE = in_words({"optimizer": COOLDOWN, "loop": LOOP, "engine.ema_decay": 0.9})
VAE = in_words(
    {
        "init": None,
        "optimizer": COOLDOWN,
        "discriminator_optimizer": COOLDOWN,
        "loop": LOOP,
        "engine.ema_decay": 0.9,
        "objective.weight_lecam": 0.1,
        "objective.weight_lpips": 0,
    }
)
TRUNK = ["steps=10", "loop.keep_steps=[3]"]
"""Step 3 lies between two log lines, and the discriminator has learned since step 1."""


@pytest.fixture(scope="module")
def latte(whole, shards, tmp_path_factory):
    """Runs a Latte by name, and returns its folder."""
    folder = tmp_path_factory.mktemp("branches")

    def run(name, *words):
        words = [word.replace("RUNS", str(folder)) for word in words]
        run_stage("latte", shards, whole, f"run={folder / name}", *LATTE, *words)
        return folder / name

    run("trunk", *TRUNK)
    return run


def test_a_run_keeps_the_checkpoints_that_branches_need(latte):
    kept = checkpoint_folders(latte("trunk", *TRUNK) / "checkpoints")
    assert {3, 5, 10} <= set(map(step_of_folder, kept))


@pytest.mark.parametrize(("steps", "start"), [(6, 3), (12, 5)], ids=["shorter", "longer"])
def test_a_branch_equals_an_uninterrupted_run(latte, capsys, steps, start):
    branch = latte(f"branch{steps}", f"steps={steps}", "branch=RUNS/trunk")
    assert f"going on from step {start}" in "".join(capsys.readouterr())
    assert_same(branch, latte(f"whole{steps}", f"steps={steps}"))


def test_a_started_branch_does_not_need_its_trunk(latte):
    trunk = latte("trunk", *TRUNK)
    shutil.copytree(trunk, trunk.with_name("copy"))
    branch = latte("orphan", "steps=6", "branch=RUNS/copy")
    before = log(branch)
    shutil.rmtree(trunk.with_name("copy"))
    shutil.rmtree(branch / "checkpoints/step_00000006")
    assert log(latte("orphan", "steps=6", "branch=RUNS/copy")) == before


@pytest.mark.parametrize(
    ("word", "line"),
    [
        ("optimizer.lr=0.002", "was made with another config: optimizer.lr"),
        ("seed=1", "was made with another config: seed"),
        ("steps=4", "up to step 2, after which the two runs differ, but it has those of steps 3,"),
        ("loop.patience=2", "cannot stop early"),
        ("branch=RUNS/absent", "no such run folder"),
        ("branch=RUNS/refused", "is this run's own folder"),
    ],
)
def test_a_branch_that_would_differ_from_an_uninterrupted_run_is_refused(latte, word, line):
    with pytest.raises(ConfigError, match=f"^branch: .*{line}"):
        latte("refused", "steps=6", "branch=RUNS/trunk", word)


@pytest.mark.matrix
@pytest.mark.timeout(900)
@pytest.mark.parametrize("zero", [0, 1, 2, 3])
def test_a_branch_of_a_vae_and_its_discriminator_is_exact_on_two_processes(shards, tmp_path, zero):
    engines = [f"{one}.zero_stage={zero}" for one in ("engine", "discriminator_engine")]
    jobs = {
        "trunk": ["steps=4", "loop.keep_steps=[3]"]
        + [f"{one}.schedule=constant" for one in ("optimizer", "discriminator_optimizer")],
        "branch": ["steps=6", f"branch={tmp_path}/trunk"],
        "whole": ["steps=6"],
    }
    common = ["predictive", *VAE, *engines, *SHARDED]
    words = [" ".join([name, *common, *own]) for name, own in jobs.items()]
    run_group(["-m", "tests.stages.worker", str(shards), str(tmp_path), *words], processes=2)
    assert (tmp_path / "branch/checkpoints/step_00000003/manifest.json").samefile(
        tmp_path / "trunk/checkpoints/step_00000003/manifest.json"
    )
    assert any(name.startswith("discriminator") for name in state(tmp_path / "branch"))
    assert_same(tmp_path / "branch", tmp_path / "whole")
