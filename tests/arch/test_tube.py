"""The tube denoiser: its shapes, its start, its Gaussian velocity and its warp."""

from dataclasses import replace

import pytest
import torch
import torch.nn.functional as F
from einops import rearrange

from arch.tube.network import TubeConfig, cosines, gaussian_velocity
from arch.tube.transport import Transport, fitted_maps, flow_cues

FULL = TubeConfig(
    latent_channels=6,
    num_classes=2,
    groups=4,
    depth=2,
    width=16,
    mlp_ratio=1.0,
    heads=2,
    memory=8,
    memory_terms=2,
    warp=True,
    gaussian=True,
    attention_backend="auto",
)
BARE = replace(FULL, heads=0, memory=0, warp=False, gaussian=False)
TIMES = torch.tensor([[0.7] * 4, [0.0, 0.4, 0.4, 0.4], [0.0, 0.0, 0.0, 0.9]])
LABELS = torch.tensor([0, 1, 2])


def perturbed(config):
    torch.manual_seed(0)
    network = config.build()
    for parameter in (*network.parameters(), *network.buffers()):
        parameter.data += 0.05 * torch.randn_like(parameter)
    return network


def smooth(*shape):
    coarse = torch.randn(*shape[:2], shape[2] // 8 + 1, shape[3] // 8 + 1)
    return F.interpolate(coarse, shape[2:], mode="bicubic")


@pytest.mark.parametrize("config", [FULL, BARE], ids=["full", "bare"])
@pytest.mark.parametrize("size", [(1, 1), (2, 5), (7, 3)])
def test_one_set_of_weights_takes_any_frame_size_and_treats_clips_apart(config, size):
    network, x = perturbed(config), torch.randn(3, 6, 4, *size)
    velocity = network(x, TIMES, LABELS)
    assert velocity.shape == x.shape
    alone = [network(x[i : i + 1], TIMES[i : i + 1], LABELS[i : i + 1]) for i in range(3)]
    torch.testing.assert_close(velocity, torch.cat(alone), atol=1e-4, rtol=1e-3)
    torch.testing.assert_close(network(x, TIMES[:, -1], LABELS)[0], velocity[0])


@pytest.mark.parametrize("config", [FULL, BARE], ids=["full", "bare"])
@pytest.mark.parametrize("time", [TIMES, TIMES[:, -1], torch.zeros(3, 4), torch.ones(3)])
def test_every_parameter_gets_a_finite_gradient_even_from_a_constant_clip(config, time):
    network = perturbed(config)
    network(torch.zeros(3, 6, 4, 2, 2), time, LABELS).square().sum().backward()
    assert all(parameter.grad.isfinite().all() for parameter in network.parameters())


def test_without_a_warp_the_untrained_network_repeats_the_last_given_group():
    x = torch.randn(1, 6, 4, 2, 2)
    time = torch.tensor([[0.0, 0.0, 1.0, 1.0]])
    for config in (BARE, replace(BARE, gaussian=True)):
        clean = x - config.build()(x, time, LABELS[:1])
        torch.testing.assert_close(clean[:, :, 2:], x[:, :, 1:2].expand(-1, -1, 2, -1, -1))


def test_another_number_of_groups_is_refused():
    with pytest.raises(ValueError, match=r"must be \(B, 6, 4, h, w\)"):
        BARE.build()(torch.zeros(3, 6, 5, 2, 2), torch.ones(3), LABELS)


@pytest.mark.parametrize("known", [0, 1, 3])
def test_the_gaussian_velocity_is_the_conditional_mean_by_linear_algebra(known):
    torch.manual_seed(known)
    x, mean, variance = torch.randn(4), torch.randn(4), torch.rand(4) + 0.1
    count, t = 4 - known, 0.6
    basis = cosines(count, 1, terms=count, device="cpu")[::count] / count**0.5
    covariance = basis.T @ variance[known:].diag() @ basis
    noisy = (1 - t) ** 2 * covariance + t**2 * torch.eye(count)
    solved = torch.linalg.solve(noisy, (x - (1 - t) * mean)[known:])
    expected = t * solved - (mean[known:] + (1 - t) * covariance @ solved)
    x, mean, variance = (part.view(1, 4, 1, 1, 1) for part in (x, mean, variance))
    time = torch.full((1, 1, 1, 1, 1), t)
    found = gaussian_velocity(x, time, mean, variance, known=torch.tensor([known]))
    torch.testing.assert_close(found.flatten()[known:], expected)


@pytest.mark.parametrize(("right", "down"), [(2, 0), (0, -3), (-1, 1)])
def test_the_flow_cues_measure_a_shift_in_cells(right, down):
    torch.manual_seed(0)
    picture = smooth(1, 1, 64, 64)
    old = picture[:, :, 8:56, 8:56]
    new = picture[:, :, 8 - down : 56 - down, 8 - right : 56 - right]
    flows, _ = flow_cues(old, new, cells=(6, 6))
    found = flows[0, -1].flatten(1).median(dim=1).values
    torch.testing.assert_close(found, torch.tensor([right, down]) / 8, atol=0.04, rtol=0)


def test_the_fitted_warp_moves_a_latent_as_its_picture_would_move():
    def encode(pixels):  # a linear VAE: the 4 x 4 means of a cell of 16 pixels
        return F.pixel_unshuffle(F.avg_pool2d(pixels[:, :1], 4), 4)

    torch.manual_seed(0)
    pictures = F.interpolate(smooth(96, 1, 32, 32), scale_factor=2).expand(-1, 3, -1, -1)
    z = encode(pictures)[:, :, None].expand(-1, -1, 2, -1, -1)
    transport = Transport(16, width=4, groups=2)
    maps = fitted_maps(z, pictures[:, :, None].expand(-1, -1, 5, -1, -1))
    transport.load_state_dict(maps, strict=False)
    last, tokens = z[:8, :, 0].movedim(1, 3), torch.zeros(8, 4, 4, 4)

    def moved():
        later = transport(tokens, last, transport.past(last, last), torch.tensor([[0.0, 1.0]] * 8))
        return rearrange(later[:, 1], "b h w c -> b c h w")

    def error(a, b):
        return float((a - b)[..., 1:].square().mean() / b.var())

    assert error(moved().detach(), z[:8, :, 0]) < 0.01  # no motion is built in
    transport.motion.bias.data[:4] = 8 * 6 / 16  # 6 pixels to the right
    truth = encode(pictures[:8].roll(6, dims=3))
    assert error(moved().detach(), truth) < 0.1 * error(z[:8, :, 0], truth)
