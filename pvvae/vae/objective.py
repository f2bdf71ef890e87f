"""The VAE's loss (Eq. 1 and plugins), shared by training, validation, plans and benchmarks.

A micro-batch passes through ``draw_micro_batch``, ``reconstruct``, ``Objective.slot_gradients`` and
``Objective.backward_loss``, in that order. "Slot" in a name means a micro-batch.
"""

import functools
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from typing import Any, Literal

import torch
from torch import Tensor, nn

from arch.interface import Backbone, Posterior, Stride, frozen_in
from arch.layers.devices import to_device
from arch.ranges import Decay, Length, Positive, Share, Step, Weight
from pvvae import seeding
from pvvae.config import check_ranges
from pvvae.data.schedule import MeanOver, MicroBatchDraw
from pvvae.errors import ConfigError, quoted, said_of
from pvvae.metrics.lpips import check_side
from pvvae.model import LatentMask, cells_to_pixels
from pvvae.training.monitoring.phases import phase
from pvvae.vae import TERM_PREFIX
from pvvae.vae.losses import (
    AdaptiveWeight,
    GanLoss,
    Perceptual,
    errors_and_gradient,
    generator_loss,
    kl_divergence,
    squared_error,
    temporal_difference,
)
from pvvae.vae.plugins import (
    Draws,
    Grid,
    LatentLossConfig,
    MaskingConfig,
    PixelLossConfig,
    Regularizer,
    RegularizerConfig,
)
from pvvae.vae.plugins.interface import mean_over_clips
from pvvae.vae.plugins.masking import FutureConfig, with_padded_cells
from pvvae.vae.regularized import RegularizedVAE

# A config checks its values when it is made, which need not be repeated at every step.
_papers_mask = functools.lru_cache(typed=True)(FutureConfig)


@dataclass(frozen=True, kw_only=True)
class ObjectiveConfig:
    """The loss terms and their weights (Eq. 1).

    The paper gives no values, so each field names its default's source.
    """

    max_drop_ratio: Share = 1.0
    """Largest fraction of the frame groups (one per latent frame) after the first that is withheld
    from the encoder; 0 trains a plain VAE. With ratio r, at most floor((G - 1) * r) groups are
    dropped. 1.0 is the paper's (section 4.1)."""
    drop: Literal["batch", "slot", "sample"] = "batch"
    """Whether the number k of withheld frame groups is drawn once per step (batch), per micro-batch
    (slot) or per clip (sample). With a shared k, the dropped groups need not be encoded. Our
    default is batch: with r = 1 it saves the encoder 2 of 5 groups on average, whereas with slot
    all processes would wait for the one that drops least."""
    max_padded_ratio: Share = field(default=0.0, metadata={"omit_default": True})
    """Largest share of the remaining latent cells that the pad also replaces, at random and in half
    of the clips; the paper has 0. The encoder sees their pixels, so the other cells learn to
    describe them. It adds to any masking."""
    weight_rec: Weight = 10.0
    """Weight of the reconstruction loss (lambda_rec). Our default: other VAEs pair an L1 loss with
    LPIPS at weight 1, and the MSE is about 15 times smaller (0.0024 against 0.035 at 32 dB), so 10
    roughly restores that balance."""
    weight_diff: Weight = 1.0
    """Weight of the temporal-difference loss relative to the MSE; 1 in Eq. 1."""
    weight_predicted: Weight | None = None
    """Weight of the predicted (withheld) pixels in all pixel losses, relative to the observed ones;
    null is 1, as in Eq. 1. Their errors are many times larger, and in a short run they dominate
    those of the observed frames. Less than 1 also weakens how much prediction shapes the latents.
    Logged losses are not weighted."""
    weight_lpips: Weight = 1.0
    """Weight of the LPIPS loss (lambda_lpips), as in SSVAE, VidTok and WF-VAE."""
    lpips_net: Literal["vgg", "alex"] = "vgg"
    """Feature network of the LPIPS loss. VGG16 is what video VAEs train with (SSVAE, VidTok,
    CogVideoX)."""
    lpips_frames: Length | None = None
    """Number of randomly chosen frames per clip on which LPIPS is computed; null uses all."""
    lpips_precision: Literal["fp32", "bf16"] | None = None
    """Precision of the LPIPS trunk in training steps; null is fp32. Validation and evaluation
    always use fp32."""
    weight_gan: Weight = 0.1
    """Weight of the GAN loss (lambda_gan), before adaptive scaling. Ours. Open-Sora has 0.05 and
    VidTok 0.2, but their scaling has a far lower ceiling; see ``max_gan_scale``."""
    max_gan_scale: Positive = field(default=AdaptiveWeight.LARGEST, metadata={"omit_default": True})
    """Ceiling of the adaptive factor on the GAN loss, which is logged as gan_scale. VidTok,
    Open-Sora and SSVAE also use 10,000, but they sum the pixel losses, where we average them. In
    our units at 256 pixels, their weight times this factor cannot exceed 0.0025 to 0.01, and
    WF-VAE's cannot exceed 2.5."""
    gan_weighting: Literal["adaptive", "fixed"] = "adaptive"
    """Whether the GAN loss is rescaled so that its gradient norm at the last layer matches that of
    the pixel losses (adaptive), or keeps a constant weight (fixed). SSVAE and WF-VAE do this too,
    but public code takes the norms per process, so the weight depends on how the batch is split. We
    first sum the gradients over all micro-batches and processes. That needs every micro-batch's
    reconstruction before the first backward pass, which is free with one micro-batch per process,
    and costs an extra forward pass per micro-batch otherwise."""
    gan_loss: GanLoss = "hinge"
    """Form of the adversarial loss. SSVAE, WF-VAE and Open-Sora use hinge."""
    weight_lecam: Weight = 0.0
    """Weight of LeCAM regularization of the discriminator; 0 is off, as the paper mentions none.
    MAGVIT-v2 uses 0.001."""
    lecam_decay: Decay = 0.999
    """Decay of LeCAM's moving averages of the logits, as in Open-Sora's MAGVIT-v2."""
    gan_start: Step = 5_000
    """Step of this stage from which the GAN loss applies (section 3.2)."""
    discriminator_warmup: Step = 0
    """Steps before gan_start in which the discriminator is already trained."""
    weight_kl: Weight = 1e-5
    """Weight of the mean KL per latent element (lambda_kl); matches SSVAE's 5e-4 on the sum over a
    clip."""
    mean_over: MeanOver | None = None
    """Whether clips or pixels have equal weight in a step with several shapes; null is clips, so
    that every video counts the same. With pixels, clips of 512 x 512 count four times as much as
    those of 256 x 256."""
    masking: MaskingConfig | None = None
    """Masking strategy that chooses which parts of a clip are withheld from the encoder. Null
    withholds future groups, as in the paper; max_drop_ratio and drop apply only then."""
    regularizers: dict[str, RegularizerConfig | None] | None = None
    """Latent losses and transforms, under labels of your choice, applied in the labels' sorted
    order. A null entry removes an inherited one."""
    pixel_losses: dict[str, PixelLossConfig | None] | None = None
    """Further losses on the reconstruction, under labels of your choice."""

    def __post_init__(self) -> None:
        check_ranges(self)
        labels = [*self.active_regularizers, *self.active_pixel_losses]
        for label in labels:
            if not label.isidentifier() or labels.count(label) > 1:
                raise ConfigError(
                    f"objective: the label {quoted(label)} cannot name a term; use letters, digits "
                    "and underscores, and each label once"
                )
        if not (self.weight_gan or any(self.weights.values())):
            raise ConfigError(
                "weight_rec, weight_lpips, weight_gan and weight_kl are all 0, so nothing would be "
                "learned; set one of them"
            )

    @property
    def active_masking(self) -> MaskingConfig:
        """``masking``, or the paper's mask."""
        return self.masking or _papers_mask(max_drop_ratio=self.max_drop_ratio, drop=self.drop)

    @property
    def active_regularizers(self) -> dict[str, RegularizerConfig]:
        """The regularizers that are not null, sorted so that the order of keys does not matter."""
        return {label: one for label, one in sorted((self.regularizers or {}).items()) if one}

    @property
    def active_pixel_losses(self) -> dict[str, PixelLossConfig]:
        """The pixel losses that are not null, sorted by label."""
        return {label: one for label, one in sorted((self.pixel_losses or {}).items()) if one}

    @property
    def weights(self) -> dict[str, float]:
        """The weight of every term but the GAN's, by its name in the log."""
        weights = {
            "mse": self.weight_rec,
            "diff": self.weight_rec * self.weight_diff,
            "lpips": self.weight_lpips,
            "kl": self.weight_kl,
        }
        for label, one in (self.active_pixel_losses | self.active_regularizers).items():
            if isinstance(one, PixelLossConfig | LatentLossConfig):
                weights[TERM_PREFIX + label] = one.weight
        return weights

    def check_size(self, height: int, width: int, *, where: str) -> None:
        """Check that frames are large enough for LPIPS, if it is used.

        Raises:
            ConfigError: with ``where`` at the start of its message.
        """
        if self.weight_lpips:
            check_side(self.lpips_net, height=height, width=width, where=where)

    @property
    def by_slot(self) -> bool:
        """Whether a random draw is shared within a micro-batch but differs between them."""
        some_frames = self.lpips_frames is not None and self.weight_lpips > 0
        return self.active_masking.by_slot or some_frames

    @property
    def discriminator_start(self) -> int:
        """First step of the stage at which the discriminator learns."""
        return max(0, self.gan_start - self.discriminator_warmup)


def sample_dropped(
    groups: int,
    config: ObjectiveConfig,
    *,
    seed: int,
    positions: Sequence[int],
    draw: MicroBatchDraw,
) -> int | Tensor:
    """Draw k ~ U{0, ..., floor((G - 1) * r)}; the first group is never dropped (section 3.1).

    A shortcut to ``FutureConfig.draw``, which training calls through :func:`draw_mask`.

    Args:
        groups: G of the clip.
        config: gives the ratio r, and which clips share a k.
        seed: the run's seed.
        positions: global sample index of each clip, which seeds a per-clip k.
        draw: the micro-batch's and step's positions, which seed a shared k.

    Returns:
        One k, or (B,) one for each clip.
    """
    future = FutureConfig(max_drop_ratio=config.max_drop_ratio, drop=config.drop)
    draws = Draws(seed, tuple(positions), draw.micro_batch_position, draw.step_position)
    return future.draw(Grid(groups, 1, 1, Stride(1, 1)), draws).dropped


@dataclass(frozen=True)
class MicroBatchInputs:
    """A micro-batch's clips and their random draws."""

    x: Tensor
    """(B, 3, T, H, W)."""
    groups: int
    """Number of groups of each clip."""
    dropped: int | Tensor
    """Number k of dropped groups: one for all clips, or (B,)."""
    noise: Tensor | None
    """Posterior noise (B, c, t, h, w); None decodes the posterior mean."""
    lpips_frames: Tensor | None
    """Indices of the frames for LPIPS; None means all."""
    visible: Tensor | None = None
    kept: Tensor | None = None
    """With ``dropped`` and ``visible``, the fields of a :class:`LatentMask`."""
    draws: Draws | None = None
    """Source of random numbers for regularizers and pixel losses."""


@dataclass(frozen=True)
class MicroBatchOutput:
    """A micro-batch after its pass through the VAE."""

    x: Tensor
    """(B, 3, T, H, W)."""
    recon: Tensor
    """Reconstruction of :attr:`target`, in its shape."""
    posterior: Posterior
    dropped: int | Tensor
    """Number k of dropped groups: one for all clips, or (B,)."""
    observed: Tensor | None
    """Observed groups of each clip (B,); None if all clips share one k."""
    lpips_frames: Tensor | None
    """Indices of the frames for LPIPS; None means all."""
    kept: Tensor | None = None
    """(B, 1, t, h, w), 1 where the latent was not padded; None if only trailing groups are
    dropped."""
    known: Tensor | None = None
    """(B, 1, t, h, w), 0 at the cells of ``recon`` that are predicted; for ``weight_predicted``."""
    transformed: Tensor | None = None
    """``x`` after the regularizers' transforms."""
    latent_losses: dict[str, Tensor] = field(default_factory=dict)
    """The regularizers' scalar losses, by label."""
    draws: Draws | None = None
    has_kl: bool = True
    """Whether the bottleneck is Gaussian."""
    codes: Tensor | None = None
    """How often each code of a discrete bottleneck occurs in the observed latents."""

    @property
    def target(self) -> Tensor:
        """The reconstruction target: ``x``, after any transforms by the regularizers."""
        return self.x if self.transformed is None else self.transformed


def draw_mask(config: ObjectiveConfig, grid: Grid, draws: Draws) -> LatentMask:
    """Draw the mask for a batch.

    Raises:
        ConfigError: if it does not fit the grid, or hides a whole clip.
    """
    draws = draws.named("masking")
    with said_of("objective.masking"):
        mask = config.active_masking.draw(grid, draws)
        if config.masking is not None:
            mask.check((len(draws.positions), *grid[:3]))
    if config.max_padded_ratio:
        return with_padded_cells(mask, grid, draws, max_ratio=config.max_padded_ratio)
    return mask


def draw_micro_batch(
    x: Tensor, backbone: Backbone, config: ObjectiveConfig, draws: Draws
) -> MicroBatchInputs:
    """Draw the mask, the posterior's noise and the frames for LPIPS."""
    grid = Grid.of(backbone, x.shape[2:])
    dropped, visible, kept = draw_mask(config, grid, draws)
    noise = draws.named("posterior").normal(backbone.latent_channels, *grid[:3], device=x.device)
    frames = None
    if config.lpips_frames is not None and config.lpips_frames < x.shape[2]:
        generator = seeding.torch_generator(draws.seed, "lpips", draws.slot_position)
        order = torch.randperm(x.shape[2], generator=generator)
        frames = order[: config.lpips_frames].sort().values
    return MicroBatchInputs(x, grid.groups, dropped, noise, frames, visible, kept, draws)


def reconstruct(
    network: Callable[..., Any],
    inputs: MicroBatchInputs,
    config: ObjectiveConfig,
    *,
    dtype: torch.dtype,
    transform: bool = True,
) -> MicroBatchOutput:
    """Run a micro-batch through the VAE or its engine, with latent transforms if ``transform``."""
    x, dropped = inputs.x, inputs.dropped
    mask = LatentMask(dropped, inputs.visible, inputs.kept)
    losses, decoded, kept, known, codes = {}, None, None, None, None
    vae = getattr(network, "network", network)
    if config.active_regularizers or isinstance(vae, RegularizedVAE):
        recon, mean, logvar, losses, decoded, codes = network(
            x.to(dtype), mask, inputs.noise, inputs.draws, x if transform else None
        )
    else:
        recon, mean, logvar = network(x.to(dtype), mask, inputs.noise)
    if mask.by_cell or config.weight_predicted is not None:
        kept, known = mask.cells((len(x), inputs.groups, *mean.shape[3:]), x.device)
        kept = kept[:, :, : mean.shape[2]] if mask.by_cell else None
    return MicroBatchOutput(
        x,
        recon,
        Posterior(mean, logvar),
        dropped,
        observed=None if isinstance(dropped, int) else to_device(inputs.groups - dropped, x.device),
        lpips_frames=inputs.lpips_frames,
        kept=kept,
        known=known if decoded is None else decoded.known,
        transformed=None if decoded is None else decoded.target,
        latent_losses=losses,
        draws=inputs.draws,
        has_kl=not isinstance(vae, RegularizedVAE) or vae.has_kl,
        codes=codes,
    )


def build_pixel_losses(config: ObjectiveConfig, device: torch.device) -> dict[str, nn.Module]:
    """Build the pixel loss plugins by label, frozen and identical on all processes."""
    modules = {}
    for label, one in config.active_pixel_losses.items():
        with torch.random.fork_rng(devices=[]), said_of(f"objective.pixel_losses.{label}"):
            torch.default_generator.manual_seed(seeding.key("pixel loss", label))
            with device if device.type == "meta" else nullcontext():
                modules[label] = one.build().to(device).eval().requires_grad_(False)
    return modules


@dataclass(frozen=True)
class PixelGradients:
    """The pixel losses and their gradients with respect to the detached reconstruction."""

    gradients: dict[str, Tensor]
    """Gradient (B, C, T, H, W) of each weighted loss: ``rec``, ``lpips``, plugins and ``gan``. The
    GAN's lacks the adaptive weight until :meth:`scaled` applies it."""
    losses: dict[str, Tensor]
    """Unweighted losses, one scalar each, as means over the clips."""
    at_head: Tensor | None = None
    """(2, P): gradients of the pixel losses and of the GAN loss at the last layer's weights, for
    the adaptive weight."""

    def scaled(self, scale: Tensor) -> PixelGradients:
        """A copy with the GAN's gradient multiplied by ``scale``, which is logged as a loss."""
        gradients = self.gradients | {"gan": scale * self.gradients["gan"]}
        return PixelGradients(gradients, self.losses | {"gan_scale": scale}, self.at_head)

    @property
    def total(self) -> Tensor:
        """Gradient (B, C, T, H, W) of all pixel losses together."""
        first, *rest = self.gradients.values()
        return sum(rest, start=first)

    def squares(self) -> dict[str, Tensor]:
        """Squared norm of each gradient. Unlike norms, these can be summed over micro-batches."""
        norms = {name: torch.linalg.vector_norm(g) for name, g in self.gradients.items()}
        return {name: norm.square() for name, norm in norms.items()}


class Objective:
    """The loss. Its pixel terms are differentiated only as far as the reconstruction.

    Cutting the graph there keeps the discriminator and the LPIPS network out of the backward pass
    that ZeRO hooks into, frees their activations before the decoder's backward pass, and gives each
    loss's gradient at no extra cost.
    """

    def __init__(
        self, config: ObjectiveConfig, *, head: nn.Module | None, device: torch.device
    ) -> None:
        """Build the losses. ``head`` is the backbone's last layer, unsharded, or None.

        On the meta device, LPIPS loads no weights.
        """
        self.config = config
        self.perceptual: Perceptual | None = None
        if config.weight_lpips:
            empty = device.type == "meta"
            self.perceptual = Perceptual(config.lpips_net, empty=empty).to(device)
        self._adaptive = (
            None
            if config.gan_weighting == "fixed"
            else AdaptiveWeight(
                None if head is None else head.to(device), largest=config.max_gan_scale
            )
        )
        self.plugins = build_pixel_losses(config, device)
        """The modules of ``pixel_losses``, by label."""

    def frozen_networks(self, vae: nn.Module) -> nn.ModuleList:
        """The networks that the losses and the regularizers of ``vae`` use outside any engine."""
        own = nn.ModuleList(m for m in (self.perceptual, *self.plugins.values()) if m is not None)
        held = frozen_in(own, vae)
        own.extend(n for m in vae.modules() if isinstance(m, Regularizer) for n in m.outside)
        return own.extend(held)

    def slot_gradients(
        self, slot: MicroBatchOutput, discriminator: nn.Module | None = None
    ) -> PixelGradients:
        """:meth:`pixel_gradients` of a micro-batch."""
        pixel_weights = None
        if self.config.weight_predicted is not None and slot.known is not None:
            cells = slot.known + self.config.weight_predicted * (1 - slot.known)
            pixel_weights = cells_to_pixels(cells, slot.recon.shape[2:])
        return self.pixel_gradients(
            slot.recon,
            slot.target,
            frames=slot.lpips_frames,
            discriminator=discriminator,
            draws=slot.draws,
            pixel_weights=pixel_weights,
        )

    def backward_loss(
        self, slot: MicroBatchOutput, gradients: PixelGradients
    ) -> tuple[Tensor, dict[str, Tensor]]:
        """Return a surrogate loss for the backward pass, and all unweighted terms for the log.

        The surrogate has the gradient of the total loss, but not its value.
        """
        latent, weights = self._latent_terms(slot), self.config.weights
        loss = (slot.recon * gradients.total.to(slot.recon.dtype)).sum()
        for name, term in latent.items():
            loss = loss + weights.get(name, 1.0) * term  # a bottleneck weights its own loss
        return loss, gradients.losses | {name: term.detach() for name, term in latent.items()}

    def terms(self, slot: MicroBatchOutput) -> dict[str, Tensor]:
        """All unweighted scalar terms except the GAN's, for validation."""
        pixels = self.pixel_losses(
            slot.recon.float(), slot.target.float(), frames=slot.lpips_frames, draws=slot.draws
        )
        return pixels | self._latent_terms(slot)

    def total(self, terms: Mapping[str, Tensor]) -> Tensor:
        """The weighted sum of :meth:`terms`, a scalar."""
        weights = self.config.weights
        return torch.stack([weights.get(name, 1.0) * term for name, term in terms.items()]).sum()

    def _latent_terms(self, micro_batch: MicroBatchOutput) -> dict[str, Tensor]:
        terms = {}
        if micro_batch.has_kl:
            with phase("loss.kl"):
                terms["kl"] = kl_divergence(
                    micro_batch.posterior, micro_batch.observed, kept=micro_batch.kept
                ).mean()
        return terms | {TERM_PREFIX + k: loss for k, loss in micro_batch.latent_losses.items()}

    def pixel_gradients(
        self,
        recon: Tensor,
        x: Tensor,
        *,
        frames: Tensor | None = None,
        discriminator: nn.Module | None = None,
        draws: Draws | None = None,
        pixel_weights: Tensor | None = None,
    ) -> PixelGradients:
        """Compute the pixel losses and their gradients, without the adaptive GAN weight.

        Args:
            recon: (B, C, T, H, W), of any float type; it is detached here.
            x: the clip, same shape.
            frames: indices into T for LPIPS; None is all.
            discriminator: the network itself, not its engine; None while the GAN is off.
            draws: for plugins.
            pixel_weights: (B, 1, T, H, W). They weight the squared errors of L_MSE and L_Diff, and
                the gradients of the other losses, which are not sums over pixels.
        """
        leaf = recon.detach().float().requires_grad_(True)
        bf16 = self.config.lpips_precision == "bf16"
        weights, target = self.config, x.float()
        mse, diff = weights.weights["mse"], weights.weights["diff"]
        with phase("loss.rec"):
            losses, rec = errors_and_gradient(
                leaf, target, pixel_weights, weight_mse=mse, weight_diff=diff
            )
        gradients = {"rec": rec}

        def weighted(gradient: Tensor) -> Tensor:
            return gradient if pixel_weights is None else gradient * pixel_weights

        for name, loss in self._further_losses(leaf, target, frames, bf16, draws).items():
            with phase(f"loss.{name.removeprefix(TERM_PREFIX)}"):
                (gradient,) = torch.autograd.grad(weights.weights[name] * loss, leaf)
            losses[name], gradients[name] = loss, weighted(gradient)
        at_head = None
        if discriminator is not None:
            losses["gan"], gan = self._adversarial_gradient(leaf, discriminator)
            gan = weighted(gan)
            if self._adaptive is not None:
                at_head = self._adaptive.gradients(PixelGradients(gradients, {}).total, gan)
            gradients["gan"] = weights.weight_gan * gan
        detached = {name: loss.detach() for name, loss in losses.items()}
        return PixelGradients(gradients, detached, at_head)

    @property
    def adaptive(self) -> bool:
        """Whether the GAN's gradient must still be multiplied by :meth:`scale`."""
        return self._adaptive is not None

    def scale(self, at_head: Tensor) -> Tensor:
        """The adaptive GAN weight, from one micro-batch's ``at_head`` or the sum over several."""
        assert self._adaptive is not None, "the GAN's weight is fixed"
        return self._adaptive.ratio(at_head)

    def pixel_losses(
        self,
        recon: Tensor,
        x: Tensor,
        *,
        frames: Tensor | None = None,
        lpips_bf16: bool = False,
        draws: Draws | None = None,
    ) -> dict[str, Tensor]:
        """The unweighted terms of Eq. 1 that compare pixels, as means over the clips."""
        losses = {
            "mse": squared_error(recon, x).mean(),
            "diff": temporal_difference(recon, x).mean(),
        }
        return losses | self._further_losses(recon, x, frames, lpips_bf16, draws)

    def _further_losses(
        self, recon: Tensor, x: Tensor, frames: Tensor | None, lpips_bf16: bool, draws: Draws | None
    ) -> dict[str, Tensor]:
        """LPIPS and the plugins' losses."""
        losses = {}
        if self.perceptual is not None:
            with phase("loss.lpips"):
                losses["lpips"] = self.perceptual(recon, x, frames=frames, bf16=lpips_bf16).mean()
        for label, module in self.plugins.items():
            where = f"objective.pixel_losses.{label}"
            with phase(f"loss.{label}"):
                loss = module(recon, x, (draws or Draws.of(0, len(x))).named(where))
            losses[TERM_PREFIX + label] = mean_over_clips(loss, len(x), where=where)
        return losses

    def _adversarial_gradient(
        self, leaf: Tensor, discriminator: nn.Module
    ) -> tuple[Tensor, Tensor]:
        with phase("loss.gan"), frozen(discriminator):
            dtype = next(discriminator.parameters()).dtype
            logits = discriminator(leaf.to(dtype)).float()
            loss = generator_loss(logits, self.config.gan_loss).mean()
            (gradient,) = torch.autograd.grad(loss, leaf)
        return loss, gradient


@contextmanager
def frozen(network: nn.Module) -> Iterator[None]:
    """Use a network without training it.

    The generator's loss backpropagates through the discriminator. Unless that is frozen, ZeRO 1
    silently adds this gradient to the discriminator's own, and ZeRO 2 and 3 fail (seen on DeepSpeed
    0.19.8). While a network is frozen, call it directly, not through its engine.
    """
    trained = [p for p in network.parameters() if p.requires_grad]
    for parameter in trained:
        parameter.requires_grad_(False)
    try:
        yield
    finally:
        for parameter in trained:
            parameter.requires_grad_(True)
