"""``PVPipeline`` takes batches, images, generators and callbacks as diffusers' pipelines do."""

import copy
import io
import os

import numpy as np
import pytest
import torch
from diffusers.pipelines import pipeline_utils
from PIL import Image, ImageCms

from pvvae.data.video.images import ORIENTATION, read_image
from pvvae.diffusers import PVPipeline
from pvvae.diffusers.call_arguments import given_images
from pvvae.errors import ConfigError

COLOURS = [(200, 40, 40), (40, 170, 60), (50, 60, 200)]
IMAGES = [Image.new("RGB", (32, 32), colour) for colour in COLOURS]
FAST = {"num_inference_steps": 2, "height": 32, "width": 32, "output_type": "uint8"}


@pytest.fixture(scope="module")
def tube():
    return PVPipeline.from_pretrained("box:generator")


@pytest.fixture(scope="module")
def latte():
    return PVPipeline.from_pretrained("box:vit_latte")


def noise(pipeline, **options):
    return pipeline(**FAST | {"output_type": "latent"} | options).frames


def seeded(*seeds):
    return [torch.Generator().manual_seed(seed) for seed in seeds]


@pytest.mark.parametrize("kind", ["alpha", "palette", "turned", "grey16", "cmyk", "profile"])
def test_an_opened_image_has_the_pixels_of_its_file(kind):
    levels = np.random.default_rng(0).integers(256, size=(6, 10, 4), dtype=np.uint8)
    image, turn, file = Image.fromarray(levels), Image.Exif(), io.BytesIO()
    turn[ORIENTATION] = 6
    profile = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
    image, form, options = {
        "alpha": (image, "PNG", {}),
        "palette": (image.convert("RGB").convert("P"), "GIF", {"transparency": 0}),
        "turned": (image.convert("RGB"), "JPEG", {"exif": turn}),
        "grey16": (Image.fromarray(levels[..., 0] * np.uint16(257)), "PNG", {"exif": turn}),
        "cmyk": (image.convert("CMYK"), "JPEG", {"exif": turn}),
        "profile": (image, "WEBP", {"icc_profile": profile}),
    }[kind]
    image.save(file, form, **options)
    (frames,) = given_images(Image.open(file))
    assert np.array_equal(frames[0], read_image(file.getvalue()))


def test_a_list_of_images_is_a_batch(tube, tmp_path):
    paths = [tmp_path / f"{i}.png" for i in range(3)]
    for image, path in zip(IMAGES, paths, strict=True):
        image.save(path)
    tensor = torch.from_numpy(np.stack(IMAGES)).movedim(3, 1) / 255
    for given in ({"first": IMAGES}, {"first": paths}, {"image": tensor}):
        made = tube(**given, **FAST).frames
        assert [tuple(video[0, 0, 0]) for video in made] == COLOURS
    twice = tube(image=IMAGES[:2], num_videos_per_prompt=2, **FAST).frames
    assert [tuple(video[0, 0, 0]) for video in twice] == [COLOURS[i] for i in (0, 0, 1, 1)]


def test_five_images_are_a_video(tube):
    frames = [*IMAGES, *IMAGES[:2]]
    made = tube(first=frames, seed=0, **FAST).frames
    assert np.array_equal(made[:, :5], np.stack(frames)[None])
    assert np.array_equal(tube(video=frames, seed=0, **FAST).frames, made)
    assert len(tube(video=[frames, frames], **FAST).frames) == 2


def test_a_list_of_classes_gives_a_video_of_each_in_order(latte):
    names = ["city", "bigbuckbunny", "carphone"]
    options = FAST | {"seed": 0, "output_type": "latent"}
    made = latte(names, **options)
    assert made.classes == names
    assert torch.equal(made.frames[2], latte("carphone", num_videos=3, **options).frames[2])
    twice = latte(names[:2], num_videos_per_prompt=2, **options)
    assert twice.classes == [names[i] for i in (0, 0, 1, 1)]


def test_generators_and_torch_s_seed_choose_the_noise(latte):
    one, same, other = (noise(latte, generator=generator) for generator in seeded(1, 1, 2))
    assert torch.equal(one, same) and not torch.equal(one, other)
    both = noise(latte, generator=seeded(2, 1))
    torch.testing.assert_close(both, torch.cat([other, one]), rtol=1e-3, atol=1e-3)
    torch.manual_seed(1)
    assert torch.equal(noise(latte), one) and not torch.equal(noise(latte), one)
    start = torch.randn_like(one)
    assert torch.equal(*(noise(latte, classes="city", latents=start) for _ in range(2)))


def test_a_callback_sees_changes_and_interrupts_the_steps(latte):
    seen = []

    def callback(pipeline, step, time, tensors):
        seen.append((step, float(time), len(tensors["latents"]), pipeline.num_timesteps))
        pipeline._interrupt = step == 1
        return {"latents": torch.zeros_like(tensors["latents"])}

    made = noise(latte, num_videos=17, num_inference_steps=4, callback_on_step_end=callback)
    assert [(step, batch, steps) for step, _, batch, steps in seen] == [(0, 17, 4), (1, 17, 4)]
    assert 1000 == seen[0][1] > seen[1][1] > 0
    assert made.abs().max() < 1e-5
    assert noise(latte).abs().max() > 0.1


def test_latents_decode_by_the_statistics_of_the_vae_to_the_same_video(tube):
    z, config = noise(tube, first=IMAGES[0], seed=0), tube.vae.config
    mean, std = (torch.tensor(config[f"latents_{k}"]).view(-1, 1, 1, 1) for k in ("mean", "std"))
    decoded = tube.vae.decode(z * std + mean).sample.clamp(-1, 1).movedim(1, 2) / 2 + 0.5
    frames = tube(first=IMAGES[0], seed=0, **FAST | {"output_type": "pt"}).frames
    torch.testing.assert_close(decoded[:, 1:], frames[:, 1:], rtol=0, atol=1 / 255)
    # The weighting of channels keeps their mean variance, and is no part of the VAE's statistics.
    weights = std.flatten() / torch.tensor(tube.denoiser.config.std)
    assert weights.square().mean() == pytest.approx(1, abs=0.01) and weights.max() > 4


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"generator": seeded(1, 2), "num_videos": 3}, "generator: has 2 items for 3 videos"),
        ({"generator": seeded(1)[0], "seed": 1}, "give only one"),
        ({"first": []}, "the list is empty"),
        ({"first": -torch.ones(3, 8, 8)}, r"uint8 or in \[0, 1\]"),
        ({"num_frames": 33, "output_type": "latent"}, "several windows"),
        ({"height": 16384, "width": 16384}, "at most 4096 x 4096"),
        ({"height": 4096, "width": 4096, "num_frames": 999_997}, r"need over \d+ GiB"),
    ],
)
def test_what_does_not_fit_is_refused(tube, options, said):
    with pytest.raises(ConfigError, match=said):
        tube(**FAST | options)


@pytest.mark.parametrize("dtype", [torch.bfloat16, torch.float16])
def test_loading_in_half_precision_gives_the_same_networks(tube, dtype):
    half = PVPipeline.from_pretrained("box:generator", torch_dtype=dtype)
    for name, buffer in half.vae.named_buffers():
        torch.testing.assert_close(buffer.to(dtype), tube.vae.get_buffer(name).to(dtype))
    made, exact = (one(first=IMAGES[0], seed=0, **FAST).frames for one in (half, tube))
    assert np.abs(made.astype(int) - exact).mean() < 1


@pytest.mark.parametrize("name", ["tube", "latte"])
def test_the_denoiser_recomputes_and_stores_weights_in_eight_bits(name, request):
    denoiser = copy.deepcopy(request.getfixturevalue(name).denoiser).requires_grad_()
    x, time = torch.randn(1, *denoiser.config.shape[:2], 2, 2), torch.tensor([0.5])
    label = torch.tensor([0]) if denoiser.num_classes else None
    block, calls = denoiser.network.segments[0], []
    next(block.children()).register_forward_hook(lambda *_: calls.append(1))
    denoiser.enable_gradient_checkpointing()
    exact = denoiser(x, time, label)
    exact.sum().backward()
    assert len(calls) == 2 and denoiser._repeated_blocks == [type(block).__name__]
    denoiser.enable_layerwise_casting(torch.float8_e4m3fn, torch.float32)
    with torch.no_grad():
        assert (denoiser(x, time, label) - exact).norm() < 0.2 * exact.norm()


def test_saved_files_follow_the_umask(tube, tmp_path):
    before = os.umask(0o002)
    try:
        tube.save_pretrained(tmp_path / "saved")
    finally:
        os.umask(before)
    files = [path for path in tmp_path.rglob("*") if path.is_file()]
    assert {path.stat().st_mode & 0o777 for path in files} == {0o664}


def test_loading_gives_no_warning_from_diffusers(monkeypatch):
    warned = []
    monkeypatch.setattr(pipeline_utils.logger, "warning", warned.append)
    PVPipeline.from_pretrained("box:generator")
    assert warned == []
