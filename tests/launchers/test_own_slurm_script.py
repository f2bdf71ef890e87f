"""On a real Slurm: a user's own batch script runs ``deepspeed``, and is stopped in every way."""

import re
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest
import torch
import yaml
from safetensors.torch import load_file

from launchers.jobs.local import _free_port, run_stage
from pvvae.run.checkpoints import newest
from pvvae.run.folder import read_metrics
from tests.launchers.slurm_cluster import RULES, Cluster, install, until
from tests.support.processes import ROOT

pytestmark = [pytest.mark.slurm, pytest.mark.timeout(1800)]

PLAIN = "#!/bin/bash\ndeepspeed --num_gpus 8 --module stages CONFIG.yaml\n"
RARELY = {"log_every": 1, "evaluate_every": 10**6, "checkpoint_every": 10**6}


def documented():
    (script,) = re.findall(
        r"(?s)```\w*\n(#!/bin/bash\n.*?)```", (ROOT / "docs/deepspeed.md").read_text()
    )
    return script


@pytest.fixture
def site(tmp_path_factory, monkeypatch):
    """A cluster that waits between SIGTERM and SIGKILL as long as Slurm does by default."""
    install()
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=":")
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("OMP_NUM_THREADS", "1")
    cluster = Cluster(tmp_path_factory.mktemp("slurm"), cpus=2, rules=RULES)
    cluster.settings.write_text(cluster.settings.read_text().replace("KillWait=5", "KillWait=30"))
    with ExitStack() as stack:
        stack.callback(cluster.stop)
        cluster.start()
        yield cluster


def test_it_saves_at_its_time_limit_and_when_cancelled_and_resumes_exactly(site, config, tmp_path):
    run, slow = tmp_path / "run", tmp_path / "slow"
    data = yaml.safe_load(config.read_text()) | {"steps": 10**6, "loop": RARELY}
    data["plugins"] = [str(Path(__file__).with_name("paced.py"))]
    data["backbone"] = {"name": "paced", "latent_channels": 4, "slow": str(slow)}
    data["data"]["workers"] = 1
    data["optimizer"] = {"lr": 1e-3, "schedule": "constant", "warmup": 0}
    data["engine"] = {"precision": "fp32", "zero_stage": 2}
    config.write_text(yaml.safe_dump(data))
    slow.touch()

    def reached():
        return len(read_metrics(run, "train")) if (run / "metrics.jsonl").exists() else 0

    def stopped(script, command, state):
        """Submit a script, let it train, stop it with a command, and return the saved step."""
        before, log = reached(), tmp_path / f"log_{reached()}"
        script = script.replace("--num_gpus 8", f"--num_gpus 2 --master_port {_free_port()}")
        (tmp_path / "own.sbatch").write_text(script.replace("CONFIG.yaml", str(config)))
        options = ("--cpus-per-task=2", "--time=20", f"--output={log}", f"--chdir={tmp_path}")
        job = site.tell("sbatch", "--parsable", *options, str(tmp_path / "own.sbatch"))
        until(lambda: reached() > before + 2, "some steps", more=log.read_text, times=3)
        site.tell(*command.format(job=job).split())
        site.wait(job, state)
        until(lambda: not site._processes(), "the job's processes to end", more=log.read_text)
        said = log.read_text()
        assert newest(run / "checkpoints", warn=pytest.fail).step == reached(), said
        assert f"stopped and saved at step {reached()};" in said and "Traceback" not in said, said
        assert not before or f"going on from step {before}" in said, said
        return reached()

    for script in (PLAIN, documented()):
        stopped(script, "scontrol update jobid={job} TimeLimit=1", "TIMEOUT")
        stopped(script, "scancel {job}", "CANCELLED")
    # With cgroups, Slurm by default signals only the script. Its status is then that of the run.
    steps = stopped(documented(), "scancel --batch --signal=TERM {job}", "FAILED")

    slow.unlink()
    whole = tmp_path / "whole"
    assert run_stage(config, [f"run={whole}", f"steps={steps}"], processes=2) == 0
    cut, uncut = ([one | {"times": 0} for one in read_metrics(f, "train")] for f in (run, whole))
    assert cut == uncut
    parts = sorted(path.relative_to(run) for path in run.glob(f"checkpoints/*{steps:08d}/*/part_*"))
    assert len(parts) == 2
    for part in parts:
        torch.testing.assert_close(load_file(run / part), load_file(whole / part), atol=0, rtol=0)
