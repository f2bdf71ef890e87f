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
from launchers.slurm.environment import REQUESTS, SCRIPT, environment_variables
from pvvae.errors import ConfigError
from tests.launchers.pipelines.pipelines import pipeline_of, prepare
from tests.launchers.slurm.fake_slurm import fake  # noqa: F401

PROGRAMS = {
    "apptainer": 'while [ "$1" != a.sif ]; do shift; done; shift; exec "$@"',
    "srun": 'echo "$*" >> steps; env > asked; '
    'while [[ $1 == -* ]]; do shift; done; SLURM_STEP_ID=0 exec "$@"',
    "sbatch": 'printf "<%s>" "$@" "$PVVAE_NEW" "$SLURM_OLD" "$PVVAE_RELAY"; echo no >&2; exit 3',
    "scontrol": 'echo "$*" >> controls',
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

    def run(*words, script=SCRIPT, shell=None, **settings):
        variables = {f"PVVAE_{key.upper()}": value for key, value in settings.items()}
        variables |= {
            "PATH": f"{tmp_path}:/usr/bin:/bin",
            "SLURMD_NODENAME": "n1",
            "SLURM_OLD": "x",
            "PYTHONPATH": str(SCRIPT.parents[1]),
        }
        variables |= shell or {}
        done = subprocess.run(
            ["bash", script, *words], env=variables, capture_output=True, text=True, input=""
        )
        return done.returncode, done.stdout + done.stderr

    return run


@pytest.mark.parametrize("language", ["C", "C.UTF-8"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "latin-1"])
def test_a_sites_file_runs_first_and_the_users_settings_win(job, encoding, end, language):
    lines = [
        "# für alle",
        "set -eu",
        "export LOADED=site",
        "PVVAE_IMAGE=gone.sif",
        "[ -d x ] && cd x",
    ]
    Path("site.sh").write_text(end.join(lines), encoding)
    said = job(
        "a.yaml",
        site="site.sh",
        image="",
        setup=f"# own{end}LOADED+=,own{end}",
        shell={"LANG": language},
    )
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


@pytest.mark.parametrize("has_modules", [False, True])
def test_looking_for_modules_keeps_the_users_path(job, has_modules):
    modules = "module() { export LOADED=$2; }; PATH=/opt/lmod:$PATH" if has_modules else ""
    Path("profile").write_text(f"PATH=/bin:/usr/bin\n{modules}")
    Path("job.sh").write_text(SCRIPT.read_text().replace("/etc/profile", "./profile"))
    setup = "module load cuda" if has_modules else "echo no module here >/dev/null"
    status, said = job("a.yaml", script="job.sh", setup=f"{setup}; echo $PATH")
    path, program = said.splitlines()
    assert (status, path) == (0, f"{Path.cwd()}:/usr/bin:/bin" + ":/opt/lmod" * has_modules)
    assert program.startswith("cuda -m" if has_modules else " -m")


def first_step(job, shell):
    """The variables that srun gets for the step in which Pyxis runs a job."""
    assert job("a.yaml", image="pyxis:torch", shell=shell)[0] == 0
    return dict(line.partition("=")[::2] for line in Path("asked").read_text().splitlines())


def test_pyxis_gets_no_requests_that_the_job_has_inherited(job):
    inherited = dict.fromkeys([*(f"{name}X" for name in REQUESTS), "SLURM_CPUS_PER_TASK"], "4")
    assert first_step(job, inherited).keys() & {*inherited, "SLURM_OLD"} == {"SLURM_OLD"}
    assert "--cpus-per-task=4" in Path("steps").read_text()


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        (("", ""), ("all", "compute,utility")),
        (("void", "video"), ("all", "video,compute,utility")),
        (("2,3", "all"), ("2,3", "all")),
    ],
)
def test_pyxis_is_asked_for_the_driver_in_a_job_with_gpus(job, given, expected):
    names = ("NVIDIA_VISIBLE_DEVICES", "NVIDIA_DRIVER_CAPABILITIES")
    shell = {name: value for name, value in zip(names, given, strict=True) if value}
    asked = first_step(job, shell | {"SLURM_JOB_GPUS": "2,3"})
    assert tuple(map(asked.get, names)) == expected


@pytest.mark.skipif(Path("/dev/nvidiactl").exists(), reason="this machine has a driver")
def test_pyxis_is_not_asked_for_a_driver_that_the_node_lacks(job):
    inherited = {"NVIDIA_VISIBLE_DEVICES": "all", "ENVIRONMENT": "BATCH", "SLURM_STEP_GPUS": "0"}
    assert first_step(job, inherited)["NVIDIA_VISIBLE_DEVICES"] == "void"


@pytest.mark.parametrize("is_killed", [True, False])
def test_the_host_excludes_nodes_for_a_job_that_its_requeueing_has_killed(job, is_killed):
    Path("probe.py").write_text(
        "import os\nfrom launchers.slurm.environment import exclusion_left_to_host\n"
        f"with exclusion_left_to_host('7', 'n[1-2],n5'): {is_killed} and os._exit(9)"
    )
    Path("controls").touch()
    job("--module", "probe", image="pyxis:torch", python=sys.executable)
    assert Path("controls").read_text() == "update jobid=7 ExcNodeList=n[1-2],n5\n" * is_killed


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
