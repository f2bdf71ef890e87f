"""The manual's metrics, through validations, evaluations, the report, comparisons and a study."""

import re
import shutil
from contextlib import chdir
from html import escape
from pathlib import Path

import numpy as np
import pytest

from arch import registry
from launchers import cli
from launchers.studies.request import read
from pvvae.config.reading import read_object
from pvvae.data.held_out import held_out_clips
from pvvae.errors import ConfigError
from pvvae.metrics.plugins import MetricConfig
from pvvae.report.runs.comparison import comparison
from pvvae.report.runs.page import report_page
from pvvae.run import items
from pvvae.run.fingerprints import recorded
from pvvae.run.folder import read_metrics
from pvvae.run.processes import Stopped
from pvvae.study.outcomes import read_outcomes
from pvvae.study.pages.page import write_study_page
from pvvae.study.runs.gathering import settle
from stages import program
from tests.launchers.conftest import PLUGIN
from tests.stages.flat_project import train
from tests.support.processes import ROOT, run_group

EXAMPLES = re.findall(r"```python\n(.*?)```", (ROOT / "docs/evaluation.md").read_text(), re.DOTALL)
LABEL = r"=<b>$\light_$ & 5%"
LIGHT = f"""
@register(MetricConfig, "light")
class Light(MetricConfig):
    label, unit, better = {LABEL!r}, "<lux>", "higher"

    def measure(self, clip):
        return clip.video.mean()
"""
FREE = "light: {name: light}, far: {name: random_distance}"
ALL = f"{{{FREE}, edges: {{name: edge_error, gap: 2}}, bend: {{name: latent_curvature}}}}"
KEYS = ("light", "far", "edges", "bend")
SIZE = "frames: 17, height: 32, width: 32"
TRAINING = "steps: 1, engine: {zero_stage: 0, precision: fp32}, optimizer: {lr: 1e-2, warmup: 0}"
STAGES = {
    "vae": (
        f"stage: predictive, {TRAINING}, backbone: {{name: toy, latent_channels: 4}}, init: null, "
        "objective: {weight_lpips: 0}, discriminator: null, data: {train: seen, held_out: data, "
        f"slots: 2, workers: 0, buckets: [{{{SIZE}, batch: 1}}]}}, "
        f"held_out: {{clips: 3, {SIZE}, metrics: {ALL}}}, score_on: all"
    ),
    "latents": f"stage: extract_latents, vae: runs/vae, train: data, {SIZE}",
    "latte": (
        f"stage: latte, {TRAINING}, latents: runs/latents, batch: 2, slots: 2, history: 0.5, "
        "denoiser: {like: 'box:vit_latte', latent_channels: 4, num_classes: 0, depth: 2, "
        "width: 32, heads: 2}, early: {num: 3, batch: 2, known: 2, real: data, fvd: false, "
        f"sampler: {{steps: 1}}, metrics: {ALL}}}, score_on: all"
    ),
    "samples": "stage: generate, latte: runs/latte, num: 3, sampler: {steps: 1}, formats: []",
    "rebuilt": (
        f"stage: evaluate_reconstruction, vae: runs/vae, clips: data, num: 3, {SIZE}, "
        f"artefact_clips: 0, controls: true, metrics: {ALL}, score_on: all"
    ),
    "generated": (
        "stage: evaluate_generation, samples: runs/samples, real: data, num: 3, height: 32, "
        f"width: 32, controls: true, metrics: {{{FREE}}}"
    ),
    "continued": (
        "stage: evaluate_continuation, latte: runs/latte, clips: data, num: 3, batch: 3, "
        f"judges: [], sampler: {{steps: 1}}, metrics: {ALL}, score_on: all"
    ),
}
STUDY = """
title: Light
folder: study
seeds: [0]
stages:
  vae: {config: vae.yaml}
  generated: {config: generated.yaml, set: {controls: false}}
factors: {only: {one: {}}}
measures:
  light: {stage: generated, value: metric_light}
  edges: {stage: vae, of: held_out, value: metric_edges}
  given: {stage: vae, of: held_out, value: metric_light, label: Dark, better: lower}
"""


@pytest.fixture(scope="module", autouse=True)
def runs(shards, tmp_path_factory, group, measured_fast):
    registry.load_plugin(PLUGIN)
    with chdir(tmp_path_factory.mktemp("metrics")), pytest.MonkeyPatch.context() as patch:
        patch.setattr(registry, "_members", {k: dict(v) for k, v in registry._members.items()})
        shutil.copytree(shards / "train", "data")
        shutil.copytree(shards / "held_out", "seen")
        Path("edges.py").write_text(EXAMPLES[0])
        Path("more.py").write_text(EXAMPLES[1] + LIGHT)
        for name, keys in STAGES.items():
            plugins = f"plugins: [edges.py, more.py, {PLUGIN}]"
            Path(f"{name}.yaml").write_text(f"{{run: runs/{name}, {plugins}, {keys}}}")
            train(name)
        yield


def scores(run):
    """The plugins' values in an evaluation's one line, or in a training's first validation."""
    return {name: value for name, value in read_metrics(Path(run))[0].items() if "metric_" in name}


def test_the_manuals_metrics_have_at_most_forty_lines():
    assert [len(text.splitlines()) <= 40 for text in EXAMPLES] == [True, True]


@pytest.mark.parametrize(
    ("run", "keys", "prefixes"),
    [
        ("vae", KEYS, ("low_", "high_", "pca_")),
        ("latte", KEYS, ("low_", "high_", "reconstruction_")),
        ("rebuilt", KEYS, ("pca_", "untrained_")),
        ("generated", KEYS[:2], ("untrained_", "reconstruction_")),
        ("continued", KEYS, ("untrained_", "reconstruction_", "frozen_", "decoded_frozen_")),
    ],
)
def test_every_stage_scores_its_network_and_its_controls(run, keys, prefixes):
    found = scores(f"runs/{run}")
    names = {f"{prefix}metric_{key}" for prefix in ("", *prefixes) for key in keys}
    assert found.keys() == names - {"frozen_metric_bend"} | {"real_metric_light"}
    assert np.isfinite(list(found.values())).all()


def test_the_scores_are_those_of_the_clips():
    def edges(error):
        return pytest.approx(np.abs(error[..., 2:, :] - error[..., :-2, :]).mean(), rel=1e-5)

    def saved(run, kind):
        return np.array([np.load(p) for p in sorted(Path(run).glob(f"clips/*{kind}.npy"))], float)

    for run, kind in (("runs/rebuilt", "reconstruction"), ("runs/vae", "start")):
        assert scores(run)["metric_edges"] == edges(saved(run, kind) - saved(run, "original"))
    error = saved("runs/continued", "generated") - saved("runs/continued", "real")
    assert scores("runs/continued")["metric_edges"] == edges(error[0, :, 5:])
    light = saved("runs/samples", "").mean() / 127.5 - 1
    assert scores("runs/generated")["metric_light"] == pytest.approx(light, abs=1e-6)
    error = saved("runs/vae", "reconstruction") - saved("runs/vae", "original")
    assert scores("runs/latte")["reconstruction_metric_edges"] == edges(error[:, 5:])


def test_an_interrupted_evaluation_gives_the_same_scores(monkeypatch):
    monkeypatch.setattr(items, "stop_asked", lambda: True)
    with pytest.raises(Stopped):
        train("generated", "run=cut")
    monkeypatch.undo()
    train("generated", "run=cut")
    assert scores("cut") == scores("runs/generated")


def test_validation_clips_and_test_clips_are_scored_apart():
    assert cli.main(["data", "subset", "data", "--out", "half", "--fraction", "1/2"]) == 0
    train("vae", "run=split", "validation=half", "held_out.clips=99", "held_out.metrics.far=null")
    half = held_out_clips("half", frames=17, height=32, width=32)
    light, found = np.mean([clip.frames for clip in half]) / 127.5 - 1, scores("split")
    assert found["real_metric_light"] == pytest.approx(light, abs=1e-6)
    assert found["test_real_metric_light"] != found["real_metric_light"]


def test_a_metrics_file_is_an_input_of_only_the_runs_that_use_it():
    users = [name for name in STAGES if "plugins[edges.py]" in recorded(Path("runs", name))]
    assert users == ["vae", "latte", "rebuilt", "continued"]


def test_scores_from_before_and_after_an_edit_of_the_metric_are_not_compared(monkeypatch):
    monkeypatch.setattr(registry, "_members", {k: dict(v) for k, v in registry._members.items()})
    for name, factor in (("first", "1"), ("second", "2")):
        registry._members[MetricConfig].pop("edited", None)
        text = EXAMPLES[0].replace("edge_error", "edited").replace("127.5", factor)
        Path(f"{name}.py").write_text(text)
        words = f"plugins=[{name}.py, {PLUGIN}]", "controls=false", "metrics=null"
        train("rebuilt", f"run={name}", *words, "metrics={mine: {name: edited}}")
    with pytest.raises(ConfigError, match=r"different protocols: .*metric_mine.file_digest"):
        comparison([Path("first"), Path("second")], format="markdown")


def test_reports_and_comparisons_show_the_stored_labels_as_text(monkeypatch):
    monkeypatch.delattr(registry, "load_plugin")
    page = report_page(Path("runs"))
    assert LABEL not in page and "<lux>" not in page
    assert page.count(f"<figcaption>{escape(LABEL)} (&lt;lux&gt;), higher is better; ") == 2
    assert page.count(f"<span>{escape(LABEL)}</span>") == 3 and f"Samples: {escape(LABEL)}" in page
    for run in ("vae", "latte", "rebuilt", "generated", "continued", "generated/results.json"):
        table = comparison([Path("runs", run)], format="latex")
        (row,) = (line for line in table.splitlines() if "light" in line)
        assert r"light\_\$ \& 5\% ($<$lux$>$) $\uparrow$" in row and r"\scriptsize" in row


def test_a_study_takes_the_words_that_it_leaves_out_from_its_runs():
    Path("study.yaml").write_text(STUDY)
    with pytest.raises(ConfigError, match=r"measures.light: .* set metrics.lihgt in that stage"):
        read(Path("study.yaml"), ["measures.light.value=metric_lihgt"], seeds=None, only=None)
    asked = read(Path("study.yaml"), ["pipelines=[runs]"], seeds=None, only=None)
    settle(asked.study, asked.whole.cells[0], asked.journal)
    page = write_study_page(asked.study, read_outcomes(asked.folder), asked.folder).read_text()
    measures = read_object(Path("study/study.json"))["question"]["measures"]
    assert [(one["label"], one["unit"], one["higher_is_better"]) for one in measures] == [
        (LABEL, "<lux>", True),
        ("held-out Edge error", "levels", False),
        ("Dark", "<lux>", False),
    ]
    assert escape(LABEL) in page and LABEL not in page and "<lux>" not in page


@pytest.mark.parametrize(
    ("name", "word", "line"),
    [
        ("generated", "metrics.edges.name=edge_error", "metrics.edges: needs clip.target"),
        ("latte", "early.known=null", "early.metrics.edges: needs clip.target"),
        ("latte", "early.num=0", "early.metrics: has no samples"),
        ("vae", "held_out.frames=1", "held_out.metrics.far: needs 3 frames"),
    ],
)
def test_a_metric_that_cannot_apply_is_refused_when_the_config_is_read(name, word, line):
    with pytest.raises(ConfigError, match=line):
        program.load(Path(f"{name}.yaml"), [word])


@pytest.mark.matrix
def test_two_processes_give_the_scores_of_one():
    worker = f"""
import os
from pvvae import distributed, engine
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.stages.flat_project import train

os.chdir({str(Path.cwd())!r})
engine.start()
with small_i3d():
    for name in ("vae", "latte"):
        train(name, f"run=two/{{name}}", "engine.zero_stage=3")
    for name in ("rebuilt", "generated", "continued"):
        train(name, f"run=two/{{name}}")
engine.stop()
distributed.leave(0)
"""
    run_group(["-c", worker], processes=2)
    for name in ("vae", "latte", "rebuilt", "generated", "continued"):
        assert scores(f"two/{name}") == scores(f"runs/{name}")
