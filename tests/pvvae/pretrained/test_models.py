"""The box that comes with the project is whole, small, and said of on its card."""

from itertools import islice
from pathlib import Path

import numpy as np
import pytest
import torch

from pvvae.autoencoder import Autoencoder
from pvvae.autoencoder.long_video import through
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.denoiser.generator import open_as_scored
from pvvae.diffusers import PVPipeline
from pvvae.errors import ConfigError
from pvvae.evaluate.futures import moving_errors, predicted
from pvvae.lab.demo.clips import OBSERVED, continued_clips, real_clips
from pvvae.lab.demo.networks import cast_of, continued
from pvvae.lab.demo.page import demonstrate
from pvvae.metrics.motion import flow_errors, future_flow, motion_explained
from pvvae.metrics.per_frame import to_unit
from pvvae.pages.film import clip_psnr
from pvvae.pretrained.baseline import read_baseline, write_baseline
from pvvae.pretrained.box import FRUIT, LAPPED, PLUS, SHIPPED, TOY, located, open_box
from pvvae.toy.shapes import ball_clips
from pvvae.vae.predictor import prediction_facts
from tools import ball_figures, fruit_figures

MOST_BYTES = 24 * 2**20
"""What a clone may carry of weights, for each of the two boxes."""


@pytest.fixture(scope="module")
def lapped():
    return open_box(SHIPPED / LAPPED)


@pytest.fixture(scope="module")
def clips():
    return [clip.frames for clip in real_clips(11)]


@pytest.mark.parametrize("name", ["lapped_cnn", "lapped_vit", "lapped_cnn_twin"])
def test_a_lapped_vae_beats_the_pca_and_the_start_on_unseen_real_video(name, lapped, clips):
    def psnr(vae):
        return np.mean([clip_psnr(through(vae, clip), clip) for clip in clips])

    trained, pca, start = (psnr(lapped.vae(one)) for one in (name, "pca", "lapped_cnn_start"))
    assert lapped.vae(name).backbone.latent_config == lapped.vae("pca").backbone.latent_config
    assert trained > max(pca + 0.5, start)


@pytest.mark.parametrize("name", ["lapped_cnn", "lapped_vit"])
def test_a_lapped_vae_predicts_real_video_better_than_any_blur(name, lapped, clips):
    vae = lapped.vae(name)
    pairs = ((predicted(vae, clip, observed=OBSERVED), clip) for clip in clips)
    errors = sum(
        moving_errors(*(to_unit(to_pixels(one)) for one in pair), observed=OBSERVED)
        for pair in pairs
    )
    assert errors[0] < errors[1:].min()


def test_the_generator_follows_a_pan_over_unseen_video_at_twice_its_training_size(lapped):
    (sampler,) = cast_of(lapped).samplers
    real = [clip.frames for clip in continued_clips()[:2]]
    made, truth = (
        future_flow(torch.from_numpy(np.stack(clips))[:, 5:])
        for clips in (continued(sampler, real), real)
    )
    assert motion_explained(flow_errors(made, truth), seed=0).value > 0.4
    assert sum(path.stat().st_size for path in located("box:generator").iterdir()) <= 6 * 2**20


def test_names_are_found_in_both_boxes(lapped):
    assert sum(path.stat().st_size for path in lapped.folder.rglob("*.*")) <= MOST_BYTES
    assert located("box:vit") == SHIPPED / "vit"
    assert located("box:pca") == lapped.folder / "pca"
    assert Autoencoder.from_pretrained("box:lapped_vit").config.latent_channels == 64
    with pytest.raises(ConfigError, match=r"it has .*lapped_cnn.*vit_twin"):
        located("box:lapped")


def test_the_demo_leads_with_generated_video_then_the_baseline_and_the_start(lapped, tmp_path):
    page = tmp_path / "index.html"
    heads = list(islice(demonstrate(cast_of(lapped), page), 2))
    assert heads == ["Generated videos, CNN", "Real video, before and after training"]
    html = page.read_text()
    places = [html.index(f"<span>{label} ") for label in ("PCA", "before training", "CNN")]
    assert places == sorted(places)


def test_the_projects_box_is_whole_and_has_both_backbones_a_twin_and_their_lattes():
    box = open_box()
    assert sorted(box.vaes) == ["cnn", "vit", "vit_twin"]
    assert sorted(box.lattes) == ["cnn_latte", "vit_latte"]
    assert box.vaes["vit_twin"].twin_of == "vit"
    for name in box.vaes:
        assert sum(p.numel() for p in box.vae(name).parameters()) > 1e6


def test_it_fits_and_its_card_has_a_row_of_each_network_with_figures():
    others = {SHIPPED / LAPPED, SHIPPED / TOY, SHIPPED / PLUS, SHIPPED / FRUIT}
    files = [path for path in SHIPPED.rglob("*.*") if others.isdisjoint(path.parents)]
    assert sum(path.stat().st_size for path in files) <= MOST_BYTES
    card = (SHIPPED / "README.md").read_text()
    box = open_box()
    for about in box.vaes.values():
        assert f"\n| {about.label} |" in card
    for latte in box.lattes.values():
        assert f"\n| Latte on {box.vaes[latte.vae].label} |" in card
    assert "Not measured yet" not in card


@torch.no_grad()
def test_the_models_of_the_balls_are_small_and_predict_and_generate():
    assert sum(path.stat().st_size for path in (SHIPPED / TOY).rglob("*.*")) < 6_000_000
    generator = open_as_scored("box:balls")
    predicted = ball_figures.vae_scores(generator.vae().float(), ball_clips(16, seed=1))
    samples = ball_figures.clip_scores(ball_figures.generated(generator, 16, trained=True))
    assert predicted["position_error"].value <= 0.7
    assert samples["path_error"].value <= 1.0 and samples["roundness"].value >= 0.9


@torch.no_grad()
def test_the_new_head_decodes_the_same_latents_more_sharply_and_still_predicts():
    assert sum(path.stat().st_size for path in (SHIPPED / PLUS).rglob("*.*")) < 6_000_000
    generator, clips = (
        open_as_scored("box:balls", vae=Path("box:balls_plus")),
        ball_clips(16, seed=1),
    )
    old, new = (
        ball_figures.vae_scores(generator.vae(name).float(), clips) for name in ("box:balls", None)
    )
    assert new["psnr"].value > old["psnr"].value + 4 and new["position_error"].value <= 0.7


def test_the_transformer_without_seams_beats_a_pca_of_the_very_frames_that_it_rebuilds(tmp_path):
    """The frames are twice as wide as its training crops, and get no tiles."""
    vae = open_box(SHIPPED / PLUS).vae("vit_plus")
    clips = [clip.frames for clip in real_clips(6, side=96)]
    write_baseline(tmp_path, like=vae.backbone, clips=[to_pixels(clip) for clip in clips])

    @torch.no_grad()
    def psnr(backbone):
        made = (backbone.decode(backbone.encode(to_pixels(clip)).mean) for clip in clips)
        return np.mean([clip_psnr(to_uint8(x)[0], y) for x, y in zip(made, clips, strict=True)])

    assert psnr(vae.backbone) > psnr(read_baseline(tmp_path).backbone) + 1.5


def test_the_vae_of_the_fruit_is_small_and_says_that_it_cannot_predict():
    assert sum(path.stat().st_size for path in (SHIPPED / FRUIT).rglob("*.*")) < 6_000_000
    assert prediction_facts(Path("box:fruit")).predicts is False
    assert prediction_facts(Path("box:vit_plus")).predicts is True


def test_generated_fruit_have_the_colour_of_their_class_and_turn():
    pipeline = PVPipeline.from_pretrained("box:fruit")
    assert len(pipeline.denoiser.facts.classes) >= 20
    clips = fruit_figures.sampled(pipeline, ["strawberry", "quince"] * 4)
    assert clips.shape == (8, 17, 48, 48, 3)
    # Pixels are counted in the whole frame, because a strawberry may show its leaves in the middle.
    r, g, b = np.moveaxis(clips.astype(float), -1, 0)
    red, yellow = (g < 0.6 * r).mean((1, 2, 3)), ((g > 0.6 * r) & (b < 0.5 * g)).mean((1, 2, 3))
    assert min(red[::2]) > 0.15 and max(yellow[::2]) < 0.05
    assert min(yellow[1::2]) > 0.15 and max(red[1::2]) < 0.05
    assert np.mean([fruit_figures.turning(clip)["central_flow"] for clip in clips]) > 0.3
