"""The manual's loss term and solver, through training, sampling and an export."""

import re
import shutil
import sys
from pathlib import Path

import numpy as np
import pytest
import torch

from arch import registry
from launchers import cli
from pvvae.pretrained.denoisers import load_denoiser
from pvvae.run.folder import read_config, read_metrics
from pvvae.run.outdated import why_outdated
from tests.stages.flat_project import clips, sample, train
from tests.support.objective_plugins import OF_DENOISER


@pytest.fixture
def forget_plugins(project, monkeypatch):
    """Write the manual's files. The result unloads them, as if a new process had begun."""
    examples = re.findall(r"`(\w+\.py)`:\n\n```python\n(.*?)```", OF_DENOISER, re.DOTALL)
    for name, text in examples:
        Path(name).write_text(text)
    keys = re.search(r"```yaml\n(.*?)```", OF_DENOISER, re.DOTALL)[1]
    Path("own.yaml").write_text(
        f"extends: latte.yaml\nrun: runs/own\nloop: {{log_every: 1}}\n{keys}"
    )
    before = registry._members

    def forget():
        monkeypatch.setattr(registry, "_members", {k: dict(v) for k, v in before.items()})
        for name in [
            name for name in sys.modules if re.match(r"plugin_.*\.(change|renoise)$", name)
        ]:
            del sys.modules[name]

    forget()
    return forget


def test_the_loss_term_is_trained_logged_and_planned(forget_plugins, capsys):
    train("latte", "run=runs/plain")
    train("own")
    train("own", "run=runs/off", "loss.terms.change.weight=0")
    plain, own, off = (load_denoiser(Path("runs", n)).state_dict() for n in ("plain", "own", "off"))
    assert all(torch.equal(plain[name], off[name]) for name in plain)
    assert not all(torch.equal(plain[name], own[name]) for name in plain)
    first, unweighted = (read_metrics(Path("runs", n), "train")[0] for n in ("own", "off"))
    assert first["loss_change"] == unweighted["loss_change"] > 0
    assert first["flow"] == unweighted["flow"]
    assert cli.main(["plan", "own.yaml"]) == 0


def test_the_solver_samples_from_a_run_and_an_export_never_runs_it_unasked(forget_plugins, capsys):
    from pvvae.diffusers import PVPipeline

    train("own")
    forget_plugins()
    own = sample("--num", 2, run="runs/own", out="own")
    euler = sample("--num", 2, "--method", "euler", run="runs/own", out="euler")
    assert read_config(Path("own/.run"))["sampler"]["method"] == {"name": "renoise", "share": 0.3}
    assert not np.array_equal(own, euler)
    assert cli.main(["export", "runs/own", "export", "--format", "diffusers"]) == 0
    assert not list(Path("export").rglob("*.py"))
    shutil.copy("renoise.py", "export")

    def called(**options):
        pipeline = PVPipeline.from_pretrained("export", **options)
        return pipeline(num_videos=2, seed=0, num_inference_steps=2, output_type="uint8").frames

    forget_plugins()
    capsys.readouterr()
    assert cli.main(["sample", "--run", "export", "--out", "none"]) == 2
    assert capsys.readouterr().err.count("solver 'renoise', whose plugin is not loaded") == 1
    assert np.array_equal(sample("--num", 2, "--method", "euler", run="export", out="e"), euler)
    with pytest.raises(ValueError, match="whose plugin is not loaded"):
        called()
    assert np.array_equal(called(plugins=["renoise.py"]), own)
    forget_plugins()
    assert np.array_equal(sample("--num", 2, "--plugins", "renoise.py", run="export"), own)


def test_the_solver_works_with_any_denoiser_and_is_euler_without_new_noise(forget_plugins, capsys):
    assert cli.main(["sample", "--run", "runs/latte", "--method", "renoise"]) == 2
    assert "must be one of euler, heun, midpoint, got 'renoise'" in capsys.readouterr().err
    made = sample("--num", 1, "--plugins", "renoise.py", "--method", "renoise")
    assert not np.array_equal(made, sample("--num", 1, out="euler"))
    train("generate")
    words = ["run=runs/none", "plugins=[renoise.py]", "sampler.method={name: renoise, share: 0}"]
    train("generate", *words)
    assert np.abs(clips(Path("runs/none")).astype(int) - clips(Path("runs/made"))).max() <= 1


def test_editing_the_loss_outdates_the_training_and_editing_the_solver_does_not(forget_plugins):
    train("own")
    for name, why in (("renoise.py", ""), ("change.py", "the code of change.py has changed")):
        Path(name).write_text(f"{Path(name).read_text()}EDITED = True\n")
        assert (why_outdated(Path("runs/own")) or "") == why
