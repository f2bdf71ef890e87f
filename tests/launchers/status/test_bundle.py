"""The bundle has what we need, no planted secret, and a bounded size."""

import os
import random
from pathlib import Path

import pytest

from launchers import cli
from launchers.slurm import standing
from launchers.status import bundle, runs
from launchers.status.bundle import redacted
from pvvae.files import write_json, write_text

SECRET = "Zq7planted9Xw"
PLANTED = [
    f"api_key: {SECRET}",
    f"  password: two words {SECRET}",
    f"token: |\n  {SECRET}\nsteps: 3",
    f"credentials:\n  user: me\n  value: {SECRET}",
    f'{{"accessToken": "{SECRET}", "step": 3}}',
    f"export AWS_SECRET_ACCESS_KEY='a {SECRET}'",
    f"--export=ALL,HF_TOKEN={SECRET},A=1",
    f"pvvae push --token {SECRET} runs/a",
    f"Authorization: Bearer {SECRET}",
    f"train: https://me:p@{SECRET}@example.org/shards",
    f"GET https://example.org/a.tar?X-Amz-Credential=1&sig={SECRET} failed",
    f"https://hooks.slack.com/services/T0/B0/{SECRET}",
    f"-----BEGIN OPENSSH PRIVATE KEY-----\n{SECRET}\n-----END OPENSSH PRIVATE KEY-----",
    f"{SECRET * 5}\n-----END RSA PRIVATE KEY-----",
    *(f"401 for {start}{SECRET * 3}" for start in ("hf_", "ghp_", "sk-", "eyJ", "wandb_v1_")),
]
HARMLESS = """\
tokens: 256
key_frames: true
max_tokens: 77
token: null
train: s3://bucket/shards
KeyError: 'width'
PWD=/home/me/project
  File "/home/me/.venv/lib/python3.11/site-packages/torch/nn/modules/module.py", line 3
pvvae: objective.max_drop: ObjectiveConfig has no such key; did you mean 'max_drop_ratio'?"""


@pytest.mark.parametrize("text", PLANTED)
def test_a_planted_secret_is_removed(text):
    (clean,) = redacted([text], {})
    assert SECRET not in clean and "[redacted]" in clean


def test_what_only_looks_like_a_secret_stays():
    assert redacted([HARMLESS], {"PWD": "/home/me/project"}) == [HARMLESS]


@pytest.fixture
def made(tmp_path, monkeypatch):
    """A pipeline with a failed job, on a machine whose Slurm has forgotten it."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(runs, "queued_jobs", dict)
    monkeypatch.setattr(standing, "job_states", lambda _: {})
    monkeypatch.setattr(bundle, "describe_site", lambda: ["gpu: four hours"])
    call = {"sbatch": ["sbatch", "--time=4:00:00"], "words": ["slurm.sbatch", "a.yaml"]}
    record = {"name": "runs/a", "stage": "predictive", "job": "7", "ended": "failed"} | call
    write_json(Path("runs/slurm/jobs.json"), [record])
    write_text(Path("runs/a/config.yaml"), "stage: predictive\nsteps: 9\n")
    write_text(Path("runs/slurm/01_a-7.log"), "step 1\nRuntimeError: it broke\n")

    def make():
        assert cli.main(["doctor", "--bundle", "runs"]) == 0
        return Path("pvvae-bundle.txt").read_text()

    return make


def test_it_has_versions_rules_configs_scripts_and_failed_logs(made):
    wrong = {"name": "cuda", "found": "no GPUs", "right": False, "advice": "update"}
    write_text(Path("runs/a/.slurm/job"), "7\n")
    write_json(Path("runs/a/.slurm/found/n1.json"), [wrong])
    text = made()
    for part in ("torch==", "gpu: four hours", "steps: 9", "--time=4:00:00", "failed, job 7"):
        assert part in text
    assert "01_a-7.log --------\nstep 1\nRuntimeError: it broke" in text
    assert "node n1: cuda: no GPUs; update" in text and "could not be collected" not in text


def test_no_secret_of_the_environment_a_config_or_a_log_gets_out(made, monkeypatch):
    secrets = ["Env1planted", "Other2planted", "Proxy3planted", "Config4planted", "ab12" * 10]
    monkeypatch.setenv("WANDB_API_KEY", secrets[0])
    monkeypatch.setenv("LAB_PASSWORD", secrets[1])
    monkeypatch.setenv("https_proxy", f"http://me:{secrets[2]}@proxy.example.org:3128")
    monkeypatch.setenv("DIARY", "not listed")
    config = f"stage: predictive\nsteps: 9\ntracking:\n  api_key: {secrets[3]}\n"
    Path("runs/a/config.yaml").write_text(config)
    Path("runs/slurm/01_a-7.log").write_text("\n".join([*PLANTED, f"denied: {' '.join(secrets)}"]))
    Path("runs/a/clip.mp4").write_text("frames of a video")
    text = made()
    assert not [one for one in (*secrets, SECRET, "not listed", "frames of a") if one in text]
    assert "WANDB_API_KEY=[redacted]" in text and "@proxy.example.org:3128" in text


def test_damaged_and_huge_files_give_a_small_readable_file(made):
    noise = random.Random(0).randbytes(50_000)
    Path("runs/slurm/01_a-7.log").write_bytes(b"x" * 10**6 + b"\ncaf\xe9 \x1b[31m" + b"end\n" * 9)
    Path("runs/slurm/02_b-8.log").write_bytes(noise)
    Path("runs/a/config.yaml").write_bytes(noise)
    os.mkfifo("runs/slurm/03_c-9.log")
    write_text(Path("runs/other/slurm/jobs.json"), "[{")
    for number in range(30):
        write_text(Path(f"runs/{number}/config.yaml"), "stage: latte\n" + "a: 1\n" * 10_000)
    text = made()
    assert len(text.encode()) < 2 * bundle.SECTION_BYTES and "more entries were left out" in text
    assert "caf\ufffd \\x1b[31mend" in text and text.count("[not text") == 2
    assert text.replace("\n", "").isprintable()


def test_it_replaces_an_earlier_bundle_and_no_other_file(made, capsys):
    assert made() and made()
    Path("notes.txt").write_text("mine")
    assert cli.main(["doctor", "--bundle", "runs", "--out", "notes.txt"]) == 2
    assert Path("notes.txt").read_text() == "mine"
    assert cli.main(["doctor", "--bundle", "gone"]) == 2
    assert "gone: no such folder" in capsys.readouterr().err


BROKEN = """\
from dataclasses import dataclass
from pvvae.run.run import Run, RunConfig

@dataclass(frozen=True, kw_only=True)
class Config(RunConfig):
    pass

def run(config):
    with Run(config):
        raise RuntimeError("it gave up with --hub_token Zq7planted9Xw")
"""


@pytest.mark.parametrize(
    ("command", "cause"),
    [
        ("train broken.yaml", "RuntimeError: it gave up"),
        ("train broken.yaml stpes=3", "has no such key"),
        ("report nowhere", "nowhere: "),
    ],
)
def test_a_local_pipelines_failure_is_there_until_it_is_repaired(made, command, cause):
    def run(command):
        write_json(Path("own.yaml"), {"folder": "runs/own", "result": "x", "commands": [command]})
        return cli.main(["pipeline", "own.yaml", "--no-check"])

    Path("bundled_stage.py").write_text(BROKEN)
    stage = {"stage": "bundled_stage", "plugins": ["bundled_stage.py"], "run": "runs/own/broken"}
    write_json(Path("broken.yaml"), stage)
    assert run(f"pvvae {command}")
    text = made()
    failures, logs = text.partition("= Failures =")[2].split("= Ends of logs =")
    assert cause in failures and cause in logs and logs.count("runs/own/logs/01_") == 1
    assert SECRET not in text and "interrupted" not in text
    assert run("pvvae configs --sbatch") == 0
    assert cause not in made().partition("= Ends of logs =")[0]
