"""The terms of Eq. 1: KL, the errors of pixels and of their changes, LPIPS and the GAN losses."""

from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn
from torch.func import functional_call

from arch.interface import Posterior
from arch.layers.devices import to_device
from pvvae.errors import ConfigError
from pvvae.metrics.lpips import TRUNKS, check_frames, lpips_network

# --- KL, L_MSE and L_Diff


def kl_divergence(
    posterior: Posterior, observed: Tensor | None = None, *, kept: Tensor | None = None
) -> Tensor:
    """KL to the standard normal, as the mean over one clip's observed latent elements: -> (B,).

    A mean, because the sum over a clip weighs long clips more than images, and peers' weights
    cannot be compared until their different sums are undone. Groups that were dropped carry no
    posterior and do not count.

    Args:
        posterior: moments (B, c, t, h, w).
        observed: (B,) number of leading groups that were observed; None means all.
        kept: (B, 1, t, h, w), 1 at the cells that count; it replaces ``observed``.
    """
    mean, logvar = posterior.mean.float(), posterior.logvar.float()
    element = 0.5 * (mean.square() + logvar.exp() - 1.0 - logvar)
    if kept is not None:
        return (element * kept).flatten(1).mean(1) / kept.flatten(1).mean(1)
    group = element.mean(dim=(1, 3, 4))  # (B, t)
    if observed is None:
        return group.mean(1)
    mask = torch.arange(group.shape[1], device=group.device) < observed[:, None]
    return (group * mask).sum(1) / observed


def squared_error(recon: Tensor, x: Tensor, weights: Tensor | None = None) -> Tensor:
    """Mean squared error of each clip: (B, C, T, H, W) twice -> (B,). L_MSE, section 3.2."""
    return _mean_square(recon - x, weights)


def temporal_difference(recon: Tensor, x: Tensor, weights: Tensor | None = None) -> Tensor:
    """Mean squared error between frame-to-frame changes of each clip: -> (B,). L_Diff, section 3.2.

    Still regions cancel out of it, so that copying them earns nothing: the motion-aware objective.
    The paper gives no norm; the square is ours, as in L_MSE.
    An image has no changes: for T = 1 the loss is zero, not NaN.
    A change takes the smaller of its two pixels' ``weights`` (B, 1, T, H, W), so that a badly
    predicted frame does not pull the observed frame next to it at full weight.
    """
    if x.shape[2] == 1:
        return recon.new_zeros(recon.shape[0])
    weights = None if weights is None else _change_weights(weights)
    return _mean_square((recon - x).diff(dim=2), weights)  # over (B, C, T - 1, H, W)


def errors_and_gradient(
    recon: Tensor, x: Tensor, weights: Tensor | None, *, weight_mse: float, weight_diff: float
) -> tuple[dict[str, Tensor], Tensor]:
    """L_MSE and L_Diff as means () over the clips, and the gradient of their sum at ``recon``.

    All weights apply to the gradient only. Autograd on the two functions above gives the same
    numbers with four times as many passes over the pixels.
    """
    error = recon.detach() - x.detach()
    change = error.diff(dim=2)
    losses = {
        name: torch.linalg.vector_norm(e, dim=-1).square().sum() / max(e.numel(), 1)
        for name, e in (("mse", error), ("diff", change))
    }
    gradient = error.mul_(2 * weight_mse / error.numel())
    if weights is not None:
        gradient *= weights
        change *= _change_weights(weights)
    factor = 2 * weight_diff / max(change.numel(), 1)
    gradient[:, :, 1:].add_(change, alpha=factor)
    gradient[:, :, :-1].sub_(change, alpha=factor)
    return losses, gradient


def _change_weights(weights: Tensor) -> Tensor:
    return torch.minimum(weights[:, :, 1:], weights[:, :, :-1])


def _mean_square(errors: Tensor, weights: Tensor | None) -> Tensor:
    squares = errors.square()
    return (squares if weights is None else squares * weights).flatten(1).mean(1)


# --- L_LPIPS

_EPSILON = 1e-10
"""Added to the squared length of a feature before its root. Without it a feature of length zero has
a NaN gradient in the ``lpips`` package. Ours: real features are longer than 1, so that values agree
with the package to float32."""


class _Convolution(nn.Conv2d):
    """A convolution that, on a CPU, accumulates bf16 in float32 and then rounds, as a GPU does.

    torch's own bf16 takes twelve times as long on processors without instructions for it.
    """

    def _conv_forward(self, input: Tensor, weight: Tensor, bias: Tensor | None) -> Tensor:
        layout: Any = self.stride, self.padding, self.dilation, self.groups
        if not (input.is_cpu and input.dtype == torch.bfloat16):
            return F.conv2d(input, weight, bias, *layout)
        bias = None if bias is None else bias.float()
        return F.conv2d(input.float(), weight.float(), bias, *layout).bfloat16()


class Perceptual(nn.Module):
    """LPIPS of each clip, through a frozen float32 trunk.

    The paper names LPIPS (section 3.2) but no trunk; VGG16 is what its peers train with (CogVideoX,
    Open-Sora, VidTok). It stays frozen and in evaluation mode whatever its parent does.
    """

    def __init__(self, net: str = "vgg", *, file: Path | None = None, empty: bool = False) -> None:
        """Load the released weights of "vgg" or "alex", from ``file`` if one is named.

        ``empty`` loads none: a network on the meta device, for counting.

        Raises:
            ConfigError: for an unknown net, or if the weights are not the released ones.
        """
        super().__init__()
        self.network = lpips_network(net, file=file, empty=empty)
        for layer in self.network.net.modules():
            if isinstance(layer, nn.Conv2d):
                layer.__class__ = _Convolution
        self.min_side = TRUNKS[net].min_side
        self.compiled: Callable[[Tensor, Tensor, bool], Tensor] | None = None
        """A compiled :meth:`distance`, which is used wherever a gradient is wanted."""

    def train(self, mode: bool = True) -> Perceptual:
        """Stay in evaluation mode: the heads have dropout."""
        return super().train(False)

    def forward(
        self, recon: Tensor, x: Tensor, *, frames: Tensor | None = None, bf16: bool = False
    ) -> Tensor:
        """Mean LPIPS over the frames of each clip: -> (B,), float32 under any autocast.

        Only ``recon`` receives a gradient.

        Args:
            recon, x: pixels (B, 3, T, H, W) in [-1, 1].
            frames: indices into T of the frames to compare, (F,) for all clips or (B, F) clip by
                clip; None means all. The trunk's memory, the largest of all losses, goes with F.
            bf16: run the trunk in bfloat16. Its features are still compared in float32.

        Raises:
            ConfigError: if the frames are too small for the trunk, or ``frames`` does not fit.
        """
        check_frames(recon, x, min_side=self.min_side)
        if frames is not None:
            frames = to_device(frames, x.device)
            recon, x = (_chosen(clip, frames=frames) for clip in (recon, x))
        kind = "cpu" if recon.is_meta else recon.device.type  # torch has no autocast for meta
        distance = self.compiled if self.compiled and recon.requires_grad else self.distance
        with torch.autocast(kind, enabled=False):
            return distance(recon, x, bf16)

    def distance(self, recon: Tensor, x: Tensor, bf16: bool) -> Tensor:
        """Mean LPIPS (B,) over all frames of clips that have been checked."""
        with torch.no_grad():
            target = self.directions(x, bf16=bf16)
        depths = zip(self.network.lins, self.directions(recon, bf16=bf16), target, strict=True)
        distance = torch.stack(
            [
                head.model[-1]((ours - theirs).square()).mean(dim=(1, 2, 3))  # (B F,)
                for head, ours, theirs in depths
            ]
        ).sum(dim=0)
        per_frame: Tensor = rearrange(distance, "(b f) -> b f", b=len(x))
        return per_frame.mean(dim=1)

    def directions(self, x: Tensor, *, bf16: bool = False) -> list[Tensor]:
        """Unit-normalised features of every frame at five layers, each (B F, channels, h, w)."""
        pixels = rearrange(x, "b c f h w -> (b f) c h w").float()
        pixels = self.network.scaling_layer(pixels)
        if bf16:
            # Explicit casts instead of autocast, so that a plan on the meta device sees them.
            weights = {name: p.bfloat16() for name, p in self.network.net.named_parameters()}
            pixels = pixels.to(torch.bfloat16, memory_format=torch.channels_last)
            features = [f.float() for f in functional_call(self.network.net, weights, pixels)]
        else:
            features = self.network.net(pixels)
        return [f * (f.square().sum(dim=1, keepdim=True) + _EPSILON).rsqrt() for f in features]


def _chosen(clip: Tensor, *, frames: Tensor) -> Tensor:
    """Select frames (B, C, F, H, W) of ``clip`` by indices (F,), or (B, F) for each clip."""
    if frames.dim() == 1:
        return clip.index_select(2, frames)
    if frames.dim() != 2 or len(frames) != len(clip):
        raise ConfigError(f"frames must be (F,) or ({len(clip)}, F), got {tuple(frames.shape)}")
    picked = clip.transpose(1, 2)[torch.arange(len(clip), device=clip.device)[:, None], frames]
    return picked.transpose(1, 2)


# --- L_GAN


@dataclass(frozen=True)
class Anchors:
    """Moving averages of the discriminator's logits; Python floats, the same on all processes."""

    real: float
    fake: float

    def moved(self, *, real: float, fake: float, decay: float) -> Anchors:
        """The averages after an update with one step's mean logits."""
        keep, take = decay, 1.0 - decay
        return Anchors(keep * self.real + take * real, keep * self.fake + take * fake)


def lecam(real: Tensor, fake: Tensor, anchors: Anchors | None) -> Tensor:
    """LeCAM's R_LC for each clip: logits (B, patches) twice -> (B,); zero without anchors.

    It is the squared distance of real logits from the average fake logit, and vice versa (LeCAM's
    equation 4). As in the authors' code and all that followed it, the penalty is one-sided: a real
    logit below the fake average, or a fake logit above the real one, costs nothing.
    """
    if anchors is None:
        return torch.zeros_like(real).mean(1)
    excess = F.relu(real - anchors.fake).square() + F.relu(anchors.real - fake).square()
    return excess.mean(1)


GanLoss = Literal["hinge", "nonsaturating"]


def discriminator_loss(real: Tensor, fake: Tensor, kind: GanLoss) -> Tensor:
    """Loss of the discriminator for each clip: logits (B, patches) twice -> (B,)."""
    if kind == "hinge":
        return 0.5 * (F.relu(1.0 - real) + F.relu(1.0 + fake)).mean(1)
    return 0.5 * (F.softplus(-real) + F.softplus(fake)).mean(1)


def generator_loss(fake: Tensor, kind: GanLoss) -> Tensor:
    """Loss of the generator for each clip: logits (B, patches) -> (B,)."""
    return (-fake if kind == "hinge" else F.softplus(-fake)).mean(1)


class AdaptiveWeight:
    """Scales the GAN gradient to the size of the reconstruction gradient at the decoder's head.

    The ratio of the two gradients' norms with respect to the head's parameters (VQGAN's rule, used
    by SSVAE, WF-VAE and Open-Sora). The head is linear in its parameters, so these gradients do not
    depend on the parameters' values: a private copy of the head and its captured input suffice.
    That keeps the engine's own graph, and the parameters that ZeRO has sharded away, out of it.
    Without a head, the norms are those of the gradients at the reconstruction.
    """

    EPSILON = 1e-4  # SSVAE, VQGAN
    LARGEST = 1e4  # SSVAE, VQGAN

    def __init__(self, head: nn.Module | None, *, largest: float = LARGEST) -> None:
        """Copy ``head`` before an engine shards it, and listen to its input from then on."""
        self._largest = largest
        self._copy = None if head is None else deepcopy(head).requires_grad_(True)
        self._input: Tensor | None = None
        if head is not None:
            head.register_forward_pre_hook(self._capture)

    def _capture(self, module: nn.Module, args: tuple[Tensor, ...]) -> None:
        self._input = args[0].detach()

    def gradients(self, reconstruction: Tensor, adversarial: Tensor) -> Tensor:
        """Backpropagate two gradients (B, C, T, H, W) at the head's output to its weights (2, P).

        They add up over the parts of a batch, as the gradients at its outputs do. Without a head,
        they are (2, 1) squared norms, scaled so that their weighted mean is the whole batch's.
        """
        if self._copy is None:
            squares = [one.square().sum() * one.numel() for one in (reconstruction, adversarial)]
            return torch.stack(squares)[:, None]
        assert self._input is not None, "the head has not run yet"
        parameters = [p for p in self._copy.parameters() if p.dim() > 1]  # weights, not biases
        with torch.enable_grad():
            output = self._copy(self._input.to(parameters[0].dtype))
        found = []
        for pull, keep in ((reconstruction, True), (adversarial, False)):
            grads = torch.autograd.grad(
                output, parameters, pull.to(output.dtype), retain_graph=keep
            )
            found.append(torch.cat([g.float().flatten() for g in grads]))
        return torch.stack(found)

    def ratio(self, gradients: Tensor) -> Tensor:
        """The scalar adaptive GAN weight, from a batch's (summed) :meth:`gradients` (2, P)."""
        reconstruction, adversarial = torch.linalg.vector_norm(gradients, dim=1)
        if self._copy is None:
            reconstruction, adversarial = reconstruction.sqrt(), adversarial.sqrt()
        ratio: Tensor = reconstruction / (adversarial + self.EPSILON)
        return ratio.clamp(0.0, self._largest)
