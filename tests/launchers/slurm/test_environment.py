"""The batch script applies a site's settings, and every kind of job goes through it.

Programs that note their arguments stand in for Pyxis and Apptainer here. tests/gpu_cluster has a
real image.
"""

import json
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from launchers.slurm import batches
from launchers.slurm.environment import SCRIPT, environment_variables
from pvvae.errors import ConfigError
from tests.launchers.pipelines.pipelines import pipeline_of, prepare
from tests.launchers.slurm.fake_slurm import fake  # noqa: F401

PROGRAMS = {
    "apptainer": 'while [ "$1" != a.sif ]; do shift; done; shift; exec "$@"',
    "srun": 'echo "$*" >> steps; while [[ $1 == -* ]]; do shift; done; SLURM_STEP_ID=0 exec "$@"',
    "sbatch": 'printf "<%s>" "$@" "$PVVAE_NEW" "$SLURM_OLD" "$PVVAE_RELAY"; echo no >&2; exit 3',
    "python3": 'echo "$LOADED $*"',
}
PROBE = """
import os, signal, subprocess, sys
from launchers.slurm.environment import container_words

assert "SLURM_STEP_ID" not in os.environ
os.environ["PVVAE_NEW"] = os.environ.pop("SLURM_OLD")
done = subprocess.run(["sbatch", "a 'b'\\n$c", ""], capture_output=True, text=True)
assert (done.returncode, done.stdout, done.stderr) == (3, "<a 'b'\\n$c><><x><><>", "no\\n"), done
subprocess.run(["srun", *container_words(), "true"], check=True)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR2])
os.kill(os.getppid(), signal.SIGUSR2)
sys.exit(7 if signal.sigtimedwait([signal.SIGUSR2], 60) else 1)
"""


@pytest.fixture
def job(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, body in PROGRAMS.items():
        Path(name).write_text(f"#!/bin/bash\n{body}\n")
        Path(name).chmod(0o755)
    Path("a.sif").touch()

    def run(*words, **settings):
        variables = {f"PVVAE_{key.upper()}": value for key, value in settings.items()}
        variables |= {
            "PATH": f"{tmp_path}:/usr/bin:/bin",
            "SLURMD_NODENAME": "n1",
            "SLURM_OLD": "x",
        }
        done = subprocess.run(
            ["bash", SCRIPT, *words], env=variables, capture_output=True, text=True, input=""
        )
        return done.returncode, done.stdout + done.stderr

    return run


@pytest.mark.parametrize(("encoding", "end"), [("utf-8", "\n"), ("utf-8-sig", "\r\n")])
def test_a_sites_file_runs_first_and_the_users_settings_win(job, encoding, end):
    lines = ["set -eu", "export LOADED=site", "PVVAE_IMAGE=gone.sif", "[ -d x ] && cd x"]
    Path("site.sh").write_text(end.join(lines), encoding)
    said = job("a.yaml", site="site.sh", image="", setup="LOADED+=,own")
    assert said == (0, "site,own -m pvvae.launch launchers.job a.yaml\n")
    assert job("--pvvae", "study", "slurm.site=site.sh", "slurm.image=a.sif")[0] == 0


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        ({"python": "/gone/python"}, "there is no program /gone/python on"),
        ({"python": "gone", "image": "a.sif"}, "there is no program gone in a.sif"),
        ({"image": "b.sif"}, "there is no b.sif"),
        ({"image": "a.sif", "mounts": "/gone:/data"}, "there is no /gone"),
        ({"setup": "true\nfalse cuda\ntrue"}, "at `false cuda`"),
        ({"site": "gone.sh"}, "gone.sh: no such file"),
    ],
)
def test_a_job_without_its_environment_ends_in_one_line(job, settings, said):
    status, line = job("a.yaml", **settings)
    assert status == 2 and said in line and line.count("\n") == 1


@pytest.mark.parametrize("image", ["a.sif", "pyxis:example#torch:1"])
def test_commands_variables_and_signals_pass_between_the_host_and_the_image(job, image):
    Path("probe.py").write_text(PROBE)
    assert job("--module", "probe", image=image, python=sys.executable, mounts="/usr") == (7, "")
    here, step = Path.cwd(), Path("steps").read_text().splitlines()[-1]
    mounts = f"{here}:{here},/usr:/usr"
    if image == "a.sif":
        assert step.startswith(f"{here}/apptainer exec --bind {mounts} --pwd {here} ")
    else:
        assert f"--container-image=example#torch:1 --container-mounts={mounts} " in step


def test_every_job_gets_the_settings_and_is_replaced_when_they_change(fake, config, videos):  # noqa: F811
    pipeline = pipeline_of(prepare(videos), f"pvvae train {config}", "pvvae report runs")
    for lines in (["module load a", "module load b"], ["module load c"]):
        before, own = fake.count, replace(pipeline, slurm=pipeline.slurm | {"setup": lines})
        batches.submit(batches.plan(own), own)
        records = json.loads(Path("runs/slurm/jobs.json").read_text())
        records.append(json.loads(Path("runs/slurm/guard.json").read_text()))
        (copy,) = Path("runs/slurm").glob("*.sbatch")
        assert len(records) == 4 and copy.read_text() == SCRIPT.read_text()
        for record in records:
            assert int(record["job"]) > before and str(copy) in " ".join(fake.words(record["job"]))
            assert record["variables"]["PVVAE_SETUP"] == "\n".join(lines)
            assert fake.option(record["job"], "setup") is None


@pytest.mark.parametrize(
    "settings",
    [{"image": "gone.sif"}, {"site": "gone"}, {"python": "gone"}, {"setup": 3}, {"mounts": "/a"}],
)
def test_wrong_settings_are_refused_before_the_queue(settings):
    with pytest.raises(ConfigError, match=rf"^slurm\.{next(iter(settings))}"):
        environment_variables(settings)
