"""What a metric plugin gets, how it is summarised, and what is said of its mistakes."""

import math

import pytest
import torch

from pvvae.errors import ConfigError
from pvvae.metrics.fvd import frechet_distance
from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.plugin_scorer import PluginScorer
from pvvae.metrics.plugins import MetricConfig, ScoredClip
from pvvae.metrics.plugins.latent_curvature import LatentCurvatureConfig

CLIPS = torch.rand(6, 1, 3, 5, 4, 4, generator=torch.Generator().manual_seed(0))


def scorer(key="own", source="reconstruction_scores", **body):
    usual = {"label": "Own", "better": "lower", "measure": lambda self, clip: clip.video.max()}
    metric = type("Own", (MetricConfig,), usual | body)()
    return PluginScorer({key: metric, "off": None}, frames=5, seed=0, source=source)


def scores(**body):
    one = scorer(**body)
    return one.values([one.row(x / 2, target=x) | one.row(x, prefix="real_") for x in CLIPS])


def test_a_score_is_the_mean_over_clips_with_its_bootstrap_interval():
    found, each = scores(), CLIPS.flatten(1).amax(1).double()
    assert found["real_metric_own"].value == 2 * found["metric_own"].value == each.mean()
    assert found["metric_own"].interval == mean_interval(each / 2, seed=0)


def test_features_give_a_frechet_distance_or_the_metrics_own_summary():
    body = {"needs": ("real",), "measure": lambda self, clip: clip.video[:, :, 0, 0, 0].numpy()}
    real = CLIPS[:, 0, :, 0, 0, 0]
    (distance,) = scores(**body).values()
    assert distance.value == frechet_distance(real, real / 2)
    assert distance.interval[0] < distance.value < distance.interval[1]
    (ratio,) = scores(**body, summarize=lambda self, rows, real: rows.sum() / real.sum()).values()
    assert (ratio.value, ratio.interval) == (0.5, (0.5, 0.5))


def test_a_metric_changes_neither_the_clip_nor_the_random_numbers_of_others():
    one = scorer(measure=lambda self, clip: clip.video.normal_().mean())
    x, state = CLIPS[0].clone(), torch.get_rng_state()
    assert one.row(x) == one.row(x)
    assert torch.equal(x, CLIPS[0]) and torch.equal(state, torch.get_rng_state())


@pytest.mark.parametrize(
    ("body", "line"),
    [
        ({"key": "psnr"}, "a built-in score has this name"),
        ({"key": "a.b"}, "only letters"),
        ({"label": ""}, "set label"),
        ({"better": "up"}, "has no direction"),
        ({"needs": "target"}, "give a tuple"),
        ({"min_frames": 9}, "needs 9 frames, but would get 5"),
        ({"measure": MetricConfig.measure}, "measures nothing"),
        ({"build": lambda self, device: None}, "build gave no function"),
        ({"measure": lambda self, clip: clip.target}, "add 'target' to its needs"),
        ({"measure": lambda self, clip: clip.video}, r"\(1, 3, 5, 4, 4\) .* one number"),
        ({"measure": lambda self, clip: clip.video, "needs": ("real",)}, "one row of features"),
        ({"measure": lambda _, c: c.video[c.video < 0.3], "needs": ("real",)}, "as many for every"),
        ({"measure": lambda self, clip: None}, "gave None"),
        ({"measure": lambda self, clip: {"a": 1}}, "return a number or a tensor"),
        ({"measure": lambda self, clip: math.nan}, "NaN or infinite for a clip"),
        ({"measure": lambda self, clip: 1 / 0}, r"ZeroDivisionError.*test_plugin_scorer.py:\d+"),
        ({"summarize": lambda self, rows, real: rows}, r"summarize gave shape \(6, 1\)"),
        ({"summarize": lambda self, rows, real: math.inf}, "summarize gave inf"),
    ],
)
def test_a_mistake_gets_a_line_that_names_the_metric(body, line):
    with pytest.raises(ConfigError, match=rf"^metrics\.{body.get('key', 'own')}: .*{line}"):
        scores(**body)


def test_nan_ends_no_training_and_no_control_ends_an_evaluation(tmp_path, capsys):
    one = scorer(source="held_out", measure=lambda self, clip: int(clip.video.max()))
    rows = [one.row(CLIPS[0]), one.row(CLIPS[1] * math.nan)]
    assert math.isnan(one.logged(rows, run=tmp_path)["metric_own"])
    found = scores(measure=lambda self, clip: (0.6 - clip.video.max()).log())
    assert found["real_metric_own"].value is None and found["metric_own"].value < 0
    assert capsys.readouterr().err.count("metric_own has no value, since it is NaN") == 2


@pytest.mark.parametrize(("end", "angle"), [((2, 0), 0), ((1, 1), 90), ((0, 0), 180)])
def test_the_latent_curvature_is_the_angle_between_steps(end, angle):
    z = torch.tensor([(0.0, 0.0), (1, 0), end]).T.reshape(1, 2, 3, 1, 1)
    assert LatentCurvatureConfig().measure(ScoredClip(CLIPS[0], latents=z)) == angle
