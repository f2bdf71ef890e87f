"""The page of runs shows each figure beside its controls, and says who loses."""

import json
import re
import shutil

import pytest
import yaml

from pvvae.evaluate.nearest_clips import Nearest, copies_sentence
from pvvae.files import write_json
from pvvae.report.runs import summary as summary_module
from pvvae.report.runs.measurements import control_tables
from pvvae.report.runs.page import report_page
from pvvae.report.runs.run_records import find_groups
from pvvae.report.runs.summary import summary
from pvvae.run.folder import ORIGINS


def add(run, **values):
    results = json.loads((run / "results.json").read_text())
    results["metrics"] |= {name: {"value": value} for name, value in values.items()}
    (run / "results.json").write_text(json.dumps(results))


def text(html):
    return re.sub(r"<[^>]+>", "", html)


@pytest.fixture
def cnn(runs, tmp_path):
    """It has a PSNR of 22.5, an LPIPS of 0.3 and a gFVD of 1,234.5."""
    folder = shutil.copytree(runs / "cnn", tmp_path / "cnn")
    controls = {"untrained_psnr": 9.0, "pca_psnr": 24.0, "pca_lpips": 0.4}
    add(folder / "evaluate_reconstruction", **controls, predicted_motion_explained=0.02)
    add(folder / "evaluate_generation", untrained_fvd=1000.0, reconstruction_fvd=500.0)
    return folder


def test_each_figure_stands_above_those_of_its_controls(cnn):
    page = re.sub("<thead>.*?</thead>", "", control_tables(find_groups(cnn)))
    rows = re.findall(r"<tr><th>(.*?)</th><td.*?<span>(.*?)</span>", page)
    assert [(text(name), value) for name, value in rows] == [
        ("cnn", "22.50"),
        ("At step 0", "9.00"),
        ("PCA of patches", "24.00"),
        ("Last frame repeated", "–"),
        ("cnn", "1,234.50"),
        ("At step 0", "1,000.00"),
        ("Reconstructions", "500.00"),
    ]


def test_the_motion_distance_has_its_controls_too(cnn):
    assert "Motion distance" not in control_tables(find_groups(cnn))
    add(cnn / "evaluate_generation", motion_distance=700.0, untrained_motion_distance=4321.0)
    page = control_tables(find_groups(cnn))
    assert "Motion distance" in page and "4,321.00" in page


def test_the_summary_says_where_the_network_loses(cnn, monkeypatch):
    monkeypatch.setattr(summary_module, "HANDFUL", 16)
    words = text(summary(find_groups(cnn)))
    pca = "cnn loses to the PCA of patches in PSNR (22.50 against 24.00 dB). "
    wins = (
        "It beats that baseline in LPIPS (0.3000 against 0.4000). "
        "cnn beats its own step 0 in PSNR (22.50 against 9.00 dB). "
    )
    untrained = "cnn loses to an untrained denoiser in FVD (1,234.50 against 1,000.00)."
    assert pca + untrained in words
    assert pca + wins + untrained in text(control_tables(find_groups(cnn)))
    assert "is predicted is 0.02 for cnn" in words and "therefore hardly predicts motion" in words


@pytest.mark.parametrize(
    ("backbone", "called"),
    [("cnn", "cnn (0.41"), ("lapped_cnn", "lapped_cnn (0.41"), ("wan", "cnn (wan, 0.41")],
)
def test_a_network_is_called_by_its_registered_name(cnn, backbone, called):
    for stage in ("image_pretrain", "predictive", "decoder_finetune"):
        path = cnn / stage / "config.yaml"
        config = yaml.safe_load(path.read_text()) | {"backbone": {"name": backbone}}
        path.write_text(yaml.safe_dump(config))
    assert text(summary(find_groups(cnn))).startswith(called)


def change(run, **entries):
    write_json(run / "results.json", json.loads((run / "results.json").read_text()) | entries)


@pytest.mark.parametrize(("clips", "loses"), [(3, False), (2048, True)])
def test_a_hundredth_is_a_loss_only_on_many_clips_and_zero_has_no_sign(clips, loses, cnn):
    run = cnn / "evaluate_reconstruction"
    add(run, predicted_motion_explained=-0.001, untrained_predicted_motion_explained=0.01)
    add(run, untrained_psnr=22.51, untrained_ssim=0.71, untrained_lpips=0.29, untrained_rfvd=750)
    change(run, counts={"clips": clips})
    words = text(summary(find_groups(cnn)) + control_tables(find_groups(cnn)))
    assert ("loses to its own step 0" in words) is loses and "loses to the PCA" in words
    assert "(0.00 against 0.01)" in words and "−0.00" not in words


@pytest.mark.parametrize(("error", "fails"), [(1.29, False), (12.0, True)])
def test_a_prediction_of_balls_is_judged_by_its_position(error, fails, cnn):
    run = cnn / "evaluate_reconstruction"
    add(run, predicted_motion_explained=-0.22, untrained_predicted_motion_explained=0.0)
    add(run, position_error=error, frozen_position_error=8.24, untrained_position_error=9.54)
    change(run, protocol={"balls": {"version": 1}})
    words = text(summary(find_groups(cnn)) + control_tables(find_groups(cnn)))
    assert ("loses to its own step 0" in words) == ("hardly predicts" in words) == fails
    assert "motion explained" not in words.lower()


@pytest.mark.parametrize(("copies", "said"), [(1, "by chance"), (6, "copies"), (9, "memorised")])
def test_only_many_balls_near_training_clips_are_copies(copies, said):
    found = [Nearest(source="", psnr=20, copy=i < copies, searched=4096) for i in range(16)]
    assert said in copies_sentence(found, balls=True)


def test_an_overfitting_test_is_not_judged_on_held_out_clips(cnn, make_run):
    make_run(cnn / "pick_clips", "pick_clips")
    write_json(cnn / "pick_clips" / ORIGINS, {})
    words = summary(find_groups(cnn))
    assert "40 steps on images" in words and "PSNR" not in words


def test_samples_that_hardly_move_are_named_above_the_summary(cnn):
    add(cnn / "evaluate_generation", movement=0.05, real_movement=0.7, reconstruction_movement=0.6)
    top = report_page(cnn).partition('id="summary"')[0]
    assert "they have 7% of the real clips' movement" in top and "the denoiser loses" in top
    assert "Movement" in control_tables(find_groups(cnn))
