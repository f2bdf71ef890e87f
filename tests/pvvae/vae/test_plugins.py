"""What every registered plugin promises, and each formula against a plain implementation."""

import itertools
from collections import defaultdict

import numpy as np
import pytest
import torch
import torch.nn.functional as F
from torch.testing import assert_close

from arch.interface import DEFAULT_MODEL, LatentFacts, Stride
from pvvae.config import decode, encode
from pvvae.errors import ConfigError
from pvvae.model import PredictiveVAE
from pvvae.vae.objective import Objective, ObjectiveConfig, draw_mask, draw_micro_batch, reconstruct
from pvvae.vae.plugins import (
    DecoderInput,
    Draws,
    Encoded,
    Grid,
    LatentMask,
    MaskingConfig,
    PixelLossConfig,
    RegularizerConfig,
)
from pvvae.vae.regularized import regularized
from tests.pvvae.plan.stages import config_of
from tests.support.objective_plugins import NAMES, all_terms, member, write_small_dino
from tests.support.tiny import backbone_configs, discriminator_config, tiny_vae

CPU = torch.device("cpu")
STRIDE = Stride(4, 16)
DRAWS = Draws.of(0, 2)
BACKBONES = {f"{config.name}{i}": config for i, config in enumerate(backbone_configs())}
VIT = next(config for config in BACKBONES.values() if config.name == "vit")


@pytest.fixture(scope="module")
def small_dino(tmp_path_factory):
    return write_small_dino(tmp_path_factory.mktemp("dino"))


@pytest.fixture(scope="module", params=["small", "real"])
def dino(request, small_dino):
    if request.param == "small":
        return small_dino
    from huggingface_hub import snapshot_download

    try:
        snapshot_download(DEFAULT_MODEL, allow_patterns=["*.json", "*.safetensors"])
    except Exception as error:  # the client's errors differ between its HTTP libraries
        pytest.skip(f"{DEFAULT_MODEL} cannot be downloaded: {error}")
    return DEFAULT_MODEL


class Setup:
    def __init__(self, backbone=VIT, pad="learnable", **keys):
        self.config = decode(ObjectiveConfig, {"weight_lpips": 0} | keys)
        assert decode(ObjectiveConfig, encode(self.config)) == self.config
        vae = PredictiveVAE(tiny_vae(backbone).backbone, pad=pad)
        self.vae = regularized(vae, self.config.active_regularizers, seed=0)
        self.objective = Objective(self.config, head=vae.backbone.head, device=CPU)
        self.x = torch.rand(2, 3, 9, 32, 48) * 2 - 1

    def micro_batch(self, x, draws):
        inputs = draw_micro_batch(x, self.vae.backbone, self.config, draws)
        return reconstruct(self.vae, inputs, self.config, dtype=x.dtype)

    def withholding(self):
        """Draws that withhold something, and the pixels that they withhold."""
        for seed in range(100):
            inputs = draw_micro_batch(self.x, self.vae.backbone, self.config, Draws.of(seed, 2))
            dropped = torch.as_tensor(inputs.dropped).expand(2)
            hidden = torch.zeros_like(self.x, dtype=torch.bool)
            for b, t, h, w in np.ndindex(2, 3, 2, 3):
                if t >= 3 - dropped[b] or not (
                    inputs.visible is None or inputs.visible[b, t, h, w]
                ):
                    frames = slice(max(0, 4 * t - 3), 4 * t + 1)
                    hidden[b, :, frames, 16 * h : 16 * h + 16, 16 * w : 16 * w + 16] = True
            if hidden.any():
                return inputs.draws, hidden
        pytest.fail("the mask never withholds anything")

    @torch.no_grad()
    def check_no_leak(self):
        draws, hidden = self.withholding()
        recon = self.micro_batch(self.x, draws).recon
        assert torch.equal(
            self.micro_batch(torch.where(hidden, -self.x, self.x), draws).recon, recon
        )
        assert not torch.equal(
            self.micro_batch(torch.where(hidden, self.x, -self.x), draws).recon, recon
        )


@pytest.mark.parametrize("backbone", BACKBONES)
@pytest.mark.parametrize("name", NAMES["masking"])
def test_withheld_pixels_cannot_change_the_output(name, backbone):
    Setup(BACKBONES[backbone], masking=member("masking", name)).check_no_leak()


@pytest.mark.parametrize("pad", ["gaussian", "repeat"])
@pytest.mark.parametrize("name", NAMES["masking"])
def test_no_pad_or_regularizer_leaks_withheld_pixels(name, pad, small_dino):
    Setup(pad=pad, masking=member("masking", name), **all_terms(small_dino)).check_no_leak()


@pytest.mark.parametrize("name", NAMES["masking"])
def test_splitting_a_batch_changes_no_term(name, small_dino):
    setup = Setup(masking=member("masking", name), **all_terms(small_dino))
    draws, _ = setup.withholding()
    whole = setup.objective.terms(setup.micro_batch(setup.x, draws))
    one, two = (
        setup.objective.terms(
            setup.micro_batch(setup.x[[i]], draws._replace(positions=(i,), slot_position=i))
        )
        for i in range(2)
    )
    assert_close(whole, {term: (one[term] + two[term]) / 2 for term in one})


@pytest.mark.parametrize("name", NAMES["masking"])
def test_weight_predicted_weights_exactly_the_withheld_pixels(name):
    lpips = {"weight_lpips": 1, "lpips_net": "alex"}
    setup = Setup(masking=member("masking", name), weight_predicted=0.25, **lpips)
    draws, hidden = setup.withholding()
    micro_batch, judge = setup.micro_batch(setup.x, draws), discriminator_config().build()
    found = setup.objective.slot_gradients(micro_batch, judge)
    plain = setup.objective.pixel_gradients(micro_batch.recon, micro_batch.x, discriminator=judge)
    assert_close(found.losses, plain.losses)
    error, weights = micro_batch.recon - micro_batch.x, torch.where(hidden, 0.25, 1.0)
    changes = torch.where(hidden[:, :, 1:] | hidden[:, :, :-1], 0.25, 1.0)
    rec = 10 * ((weights * error**2).mean() + (changes * error.diff(dim=2) ** 2).mean())
    expected = {term: weights * gradient for term, gradient in plain.gradients.items()}
    expected["rec"] = torch.autograd.grad(rec, micro_batch.recon)[0]
    assert_close(found.gradients, expected, rtol=1e-4, atol=1e-9)


@pytest.mark.parametrize("backbone", BACKBONES)
def test_every_parameter_gets_the_gradient_of_the_weighted_sum(backbone, small_dino):
    setup = Setup(BACKBONES[backbone], masking={"name": "tubes"}, **all_terms(small_dino))
    objective, parameters = setup.objective, list(setup.vae.parameters())
    micro_batch = setup.micro_batch(setup.x, setup.withholding()[0])
    loss, terms = objective.backward_loss(micro_batch, objective.slot_gradients(micro_batch))
    found = torch.autograd.grad(loss, parameters, retain_graph=True)
    expected = torch.autograd.grad(objective.total(objective.terms(micro_batch)), parameters)
    found, expected = (torch.cat([g.flatten() for g in each]) for each in (found, expected))
    assert (found - expected).norm() < 1e-5 * expected.norm()
    mean, logvar = micro_batch.posterior.mean, micro_batch.posterior.logvar
    kl = (mean**2 + logvar.exp() - 1 - logvar) / 2
    assert_close(
        terms["kl"], sum(kl[b][:, micro_batch.kept[b, 0] > 0].mean() for b in range(2)) / 2
    )


def test_kept_alone_pads_latents_and_hides_no_pixels():
    setup = Setup(pad="repeat")
    kept = torch.ones(2, 3, 2, 3, dtype=torch.bool)
    kept[:, 1] = False
    z = setup.vae.encode_masked(setup.x, LatentMask(kept=kept), None)[1]
    expected = setup.vae.backbone.encode(setup.x).mean.clone()
    expected[:, :, 1] = expected[:, :, 0] + setup.vae.pad[:, None, None]
    assert_close(z, expected)


def test_masks_have_their_documented_shapes_and_frequencies():
    grid, many = Grid(5, 4, 4, STRIDE), Draws.of(0, 200)
    gaps = decode(MaskingConfig, {"name": "infill"}).draw(grid, many).visible[:, :, 0, 0]
    found = {"".join(str(t) for t in range(5) if not clip[t]) for clip in gaps}
    assert found == {"", "1", "2", "3", "12", "23", "123"}
    tubes = decode(MaskingConfig, {"name": "tubes", "size": 32}).draw(grid, many).visible
    assert (tubes == tubes[:, :1]).all()
    assert set(tubes[:, 0].sum((1, 2)).tolist()) == {4, 8, 12, 16}
    weights = dict.fromkeys(member("masking", "mixture")["masks"], 0) | {"future": 3, "tubes": 1}
    mixture = decode(MaskingConfig, member("masking", "mixture") | {"weights": weights})
    masks = [mixture.draw(grid, Draws.of(0, 1, first=step)) for step in range(400)]
    assert np.mean([mask.by_cell for mask in masks]) == pytest.approx(0.25, abs=0.06)


def built(**keys):
    return decode(RegularizerConfig, keys).build(LatentFacts(6, STRIDE))


def example(groups=4, height=3, width=4):
    torch.manual_seed(0)
    kept = (torch.rand(2, 1, groups, height, width) > 0.2).float()
    mean, z = torch.randn(2, 2, 6, groups, height, width) * kept
    x = torch.rand(2, 3, 4 * groups - 3, 16 * height, 16 * width) * 2 - 1
    return Encoded(x, mean, torch.zeros_like(z), z, kept), DecoderInput(z, x, kept, kept)


@pytest.mark.parametrize("mode", ["interpolate", "add"])
def test_latent_noise(mode):
    _, inputs = example()
    found = built(name="latent_noise", mode=mode).transform(inputs, DRAWS).z
    for b, z in enumerate(inputs.z):
        u, noise = DRAWS.named("level").uniform()[b], DRAWS.normal(*z.shape)[b]
        noisy = z + 0.8 * u * noise if mode == "add" else (1 - u) * z + u * 3 * noise
        assert_close(found[b], torch.where(inputs.kept[b] > 0, noisy, z))


@pytest.mark.parametrize("groups", [1, 4, 5])
def test_local_correlation(groups):
    encoded, _ = example(groups)
    found = built(name="local_correlation", weight=1).loss(encoded, DRAWS)
    for b in range(2):
        kept = encoded.kept[b, 0].numpy() > 0
        cells = encoded.mean[b].numpy()[:, kept].T
        cells = (cells - cells.mean(0)) / cells.std(0)
        windows, parts = defaultdict(list), defaultdict(list)
        for (t, h, w), cell in zip(np.argwhere(kept), cells, strict=True):
            windows[(t + 1) // 2, h // 2, w // 2].append(cell)
        for (t, _, _), window in windows.items():
            parts[t > 0] += [np.corrcoef(*pair)[0, 1] for pair in itertools.combinations(window, 2)]
        correlation = np.mean([np.mean(part) for part in parts.values()])
        assert float(found[b]) == pytest.approx(max(0, 0.75 - correlation), abs=1e-5)


def test_scale_equivariance():
    import cv2

    _, inputs = example(2, 4, 8)
    outcomes = set()
    for draws in (Draws.of(seed, 2) for seed in range(20)):
        found = built(name="scale_equivariance").transform(inputs, draws)
        chance, size, angle = torch.rand(3, generator=draws.per_step()).tolist()
        scale, turns = (0.25 + 0.75 * size, 1 + int(3 * angle)) if chance < 0.5 else (1, 0)
        outcomes.add(turns)
        for before, after, unit in zip(inputs, found, (1, 16, 1, 1), strict=True):
            shape = int(8 * scale) * unit, int(4 * scale) * unit
            planes = [np.rot90(cv2.resize(p, shape), turns) for p in before.flatten(0, 2).numpy()]
            np.testing.assert_allclose(after.flatten(0, 2), planes, atol=1e-4)
    assert outcomes == {0, 1, 2, 3}


def plain_features(model):
    from transformers import Dinov2Model

    network = Dinov2Model.from_pretrained(model)
    mean, std = torch.tensor([[0.485, 0.456, 0.406], [0.229, 0.224, 0.225]])[..., None, None]

    def features(frame):
        image = F.interpolate(frame[None] / 2 + 0.5, (28, 42), mode="bilinear", antialias=True)
        return network((image - mean) / std, output_hidden_states=True)

    return features


@torch.no_grad()
def test_alignment(dino):
    encoded, _ = example(2, 2, 3)
    module, features = built(name="alignment", weight=1, model=dino), plain_features(dino)
    assert list(module.state_dict()) == ["projection.weight"]
    found, cos = module.loss(encoded, DRAWS), torch.nn.CosineSimilarity(dim=0)
    for b in range(2):
        single, paired = [], []
        for t in range(2):
            f = features(encoded.x[b, :, 4 * t]).last_hidden_state[0, 1:]
            z = module.projection(encoded.z[b, :, t].flatten(1).T)
            cells = np.flatnonzero(encoded.kept[b, 0, t])
            single += [max(0, 0.5 - cos(z[i], f[i])) for i in cells]
            for i, j in itertools.product(cells, cells):
                paired.append(max(0, abs(cos(z[i], z[j]) - cos(f[i], f[j])) - 0.25))
        assert float(found[b]) == pytest.approx(np.mean(single) + np.mean(paired), rel=1e-4)


def test_log_error_is_the_mean_psnr_of_frames_up_to_scale():
    x = example(2, 2, 3)[0].x
    recon = x.roll(1, 4) * torch.linspace(0, 1, x.shape[2])[:, None, None]
    config = decode(PixelLossConfig, {"name": "log_error", "floor": 1e-6})
    errors = (recon - x).transpose(1, 2).flatten(2).square().mean(2).numpy()
    found = config.build()(recon, x, DRAWS).numpy()
    assert found == pytest.approx(np.log(errors / 1e-6).mean(1), rel=1e-4)
    assert config.build()(x, x, DRAWS).tolist() == [0, 0]


@torch.no_grad()
def test_dino_loss(dino):
    x = example(2, 2, 3)[0].x[:, :, :2]
    recon, features = x.roll(1, 4), plain_features(dino)
    found = decode(PixelLossConfig, {"name": "dino", "model": dino}).build()(recon, x, DRAWS)
    for b in range(2):
        errors = []
        for t in range(2):
            one, two = (torch.cat(features(v[b, :, t]).hidden_states[1:]) for v in (recon, x))
            errors.append(F.mse_loss(*(v / v.norm(dim=2, keepdim=True) for v in (one, two))))
        assert float(found[b]) == pytest.approx(np.mean(errors), rel=1e-4)


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("masking={name: tubes, max_ratio: 1}", "objective.masking: .*whole clip; use less"),
        ("masking={name: tubes, size: 24}", r"masking on data.buckets\[0\].*multiple of 16"),
        ("masking={name: tubes, size: 32}", "hides none"),
        ("masking={name: infill}", "at least 9 frames"),
        ("masking={name: mixture, masks: {a: {name: infill}}}", "at least 9 frames"),
        ("masking={name: mixture, masks: {}}", "weight above 0"),
        ("masking={name: mixture, masks: {a: {name: future}}, weights: {b: 1}}", "weights.b"),
        ("masking={name: dino}", "it is a pixel loss.*docs/objective.md"),
        ("regularizers.a={name: scale_equivariance}", "shrunk by objective.regularizers.a"),
        ("regularizers.a={name: local_correlation, weight: 1}", "larger than 32"),
        ("regularizers.a/b={name: latent_noise}", "label 'a/b'"),
        ("pixel_losses.a={name: dino, model: /no/such/folder}", "pixel_losses.a: model /no/such"),
    ],
)
def test_bad_settings_are_refused_before_training(setting, message):
    bucket = "data.buckets=[{frames: 5, height: 32, width: 32, batch: 1}]"
    with pytest.raises(ConfigError, match=message):
        config_of("tiny/vit/predictive.yaml", bucket, f"objective.{setting}").check_shapes()


@pytest.mark.parametrize(
    ("mask", "message"),
    [
        (LatentMask(3), "whole clip"),
        (LatentMask(kept=torch.zeros(2, 3, 2, 2, dtype=torch.bool)), "whole clip"),
        (LatentMask(visible=torch.ones(2, 9, 32, 32, dtype=torch.bool)), "each latent cell"),
        (LatentMask(-1), "int >= 0"),
    ],
)
def test_a_plugins_bad_mask_is_refused(mask, message):
    class Fixed(MaskingConfig):
        def draw(self, grid, draws):
            return mask

    with pytest.raises(ValueError, match=message):
        Fixed().check(Grid(3, 2, 2, STRIDE))


def test_a_frozen_encoder_refuses_a_latent_loss_until_it_is_removed():
    words = (
        "tiny/vit/decoder_finetune.yaml",
        "objective.regularizers.a={name: alignment, weight: 1}",
    )
    with pytest.raises(ConfigError, match=r"regularizers\.a: .*frozen.*null"):
        config_of(*words)
    assert not config_of(*words, "objective.regularizers.a=null").objective.active_regularizers


def cells_of(draws, grid, **keys):
    mask = draw_mask(decode(ObjectiveConfig, keys), grid, draws)
    return mask, *(one[:, 0] > 0 for one in mask.cells((len(draws.positions), *grid[:3]), CPU))


def test_padded_cells_spare_half_of_the_clips_and_take_a_uniform_share_of_the_others():
    keys = {"max_drop_ratio": 0.0, "max_padded_ratio": 0.8}
    mask, kept, _ = cells_of(Draws.of(0, 2000), Grid(5, 16, 16, STRIDE), **keys)
    shares = (~kept).float().mean((1, 2, 3))
    assert mask.visible is None and (shares == 0).float().mean() == pytest.approx(0.5, abs=0.03)
    quartiles = shares[shares > 0].quantile(torch.tensor([0.25, 0.5, 0.75]))
    assert quartiles.tolist() == pytest.approx([0.2, 0.4, 0.6], abs=0.03)


@pytest.mark.parametrize("name", NAMES["masking"])
def test_padded_cells_add_to_any_mask_and_never_take_a_whole_clip(name):
    grid, keys = Grid(3, 1, 2, STRIDE), {"masking": member("masking", name)}
    for seed in range(10):
        draws = Draws.of(seed, 64)
        before, kept_before, _ = cells_of(draws, grid, **keys)
        after, kept, known = cells_of(draws, grid, **keys, max_padded_ratio=1.0)
        assert (kept <= kept_before).all() and kept.sum() < kept_before.sum()
        assert after.skipped == before.skipped and known.flatten(1).any(1).all()
