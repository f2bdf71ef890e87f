"""tFVD (V-RAE, arXiv 2608.13556): FVD of clips decoded from interpolated latents.

Each inner latent frame is replaced by the mean of its two neighbours. Latents that move along
straight lines still decode to plausible video. It needs no denoiser.
"""

from torch import Tensor

from arch.interface import Backbone
from pvvae.errors import ConfigError
from pvvae.metrics.i3d import MIN_FRAMES

PROTOCOL = "inner latent frames replaced by the mean of their neighbours; I3D sees their frames"


def interpolated(backbone: Backbone, z: Tensor) -> Tensor:
    """The frames (B, 3, T - 1 - stride, H, W) that the inner latents of ``z`` then decode to."""
    mixed = z.clone()
    mixed[:, :, 1:-1] = (z[:, :, :-2] + z[:, :, 2:]) / 2
    return inner_frames(backbone.decode(mixed), backbone)


def inner_frames(x: Tensor, backbone: Backbone) -> Tensor:
    """A clip (B, 3, T, H, W) without its first and its last group."""
    return x[:, :, 1 : -backbone.stride.time]


def check_inner_frames(frames: int, backbone: Backbone) -> None:
    """Raise ConfigError if I3D would get too few frames."""
    time = backbone.stride.time
    least = 1 + time + time * -(-MIN_FRAMES // time)
    if frames < least:
        raise ConfigError(f"tfvd: needs clips of {least} frames, got {frames}; set frames={least}")
