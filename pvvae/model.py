"""PV-VAE: the encoder sees only the past, and the decoder reconstructs past and future.

``PredictiveVAE`` adds this to any backbone of ``arch``, and ``pvvae.vae`` trains it. A group is the
frames that one latent frame encodes. ``arch.interface`` defines the letters in shapes.
"""

from collections.abc import Sequence
from typing import Literal, NamedTuple

import torch
from torch import Tensor, nn

from arch.interface import Backbone, Network, Posterior
from arch.layers.devices import to_device
from pvvae import seeding
from pvvae.training.monitoring.phases import phase

Pad = Literal["learnable", "gaussian", "repeat"]
MARK = 5.0
"""Initial last channel of the vector that the ``repeat`` pad adds, so that the decoder can tell
repeated latents from observed ones. We chose five standard deviations of the prior, which real
latents hardly reach."""


class LatentMask(NamedTuple):
    """The groups and latent cells to mask in a batch. Its tensors are on the CPU."""

    dropped: int | Tensor = 0
    """Trailing groups to withhold: one number, which saves encoding them, or (B,)."""
    visible: Tensor | None = None
    """Booleans (B, t, h, w). The pixels of the other cells are zeroed before the encoder."""
    kept: Tensor | None = None
    """Booleans (B, t, h, w). The pad replaces the other latents. None means ``visible``."""

    @classmethod
    def of(cls, dropped: int | Tensor | LatentMask) -> LatentMask:
        """Return a mask unchanged, or turn a number of dropped groups into a mask."""
        return dropped if isinstance(dropped, LatentMask) else cls(dropped)

    @property
    def skipped(self) -> int:
        """Trailing groups that are not encoded at all."""
        return self.dropped if isinstance(self.dropped, int) else 0

    @property
    def by_cell(self) -> bool:
        """Whether it withholds anything other than trailing groups."""
        return self.visible is not None or self.kept is not None

    def cells(self, shape: Sequence[int], device: torch.device) -> tuple[Tensor, Tensor]:
        """Float masks (B, 1, t, h, w) of the kept cells, and of those both kept and visible."""
        observed = shape[1] - torch.as_tensor(self.dropped).view(-1, 1, 1, 1)
        kept = (torch.arange(shape[1]).view(-1, 1, 1) < observed).expand(*shape)
        chosen = self.visible if self.kept is None else self.kept
        kept = kept if chosen is None else kept & chosen
        known = kept if self.visible is None else kept & self.visible
        both = to_device(torch.stack([kept, known])[:, :, None].float(), device)
        return both[0], both[1]

    def check(self, shape: tuple[int, ...]) -> None:
        """Raise ValueError unless the mask fits (B, t, h, w) and leaves part of every clip."""
        for part in (self.visible, self.kept):
            if part is not None and (part.shape != shape or part.dtype != torch.bool):
                raise ValueError(
                    f"the mask is {part.dtype} {tuple(part.shape)}; return booleans {shape}, one "
                    "for each latent cell of this backbone"
                )
        dropped = torch.as_tensor(self.dropped)
        wanted = () if isinstance(self.dropped, int) else shape[:1]
        if dropped.shape != wanted or dropped.is_floating_point() or dropped.min() < 0:
            raise ValueError(f"dropped is {self.dropped!r}; return an int >= 0, or one per clip")
        if dropped.max() >= shape[1] or (
            self.by_cell and not self.cells(shape, dropped.device)[1].flatten(1).any(1).all()
        ):
            raise ValueError("the mask hides a whole clip; leave at least one latent cell visible")


def cells_to_pixels(cells: Tensor, size: Sequence[int]) -> Tensor:
    """Repeat values (B, 1, t, h, w) over the pixels (T, H, W) that their cells cover."""
    batch, _, groups, height, width = cells.shape
    time, space = max(1, (size[0] - 1) // max(1, groups - 1)), size[1] // height
    blocks = cells[:, 0, :, None, :, None, :, None].expand(-1, -1, time, -1, space, -1, space)
    return blocks.reshape(batch, 1, groups * time, height * space, width * space)[:, :, time - 1 :]


def head_of(backbone: Backbone) -> nn.Module | None:
    """The backbone's ``head``. Without one, the GAN's weight is adapted at the reconstruction."""
    return getattr(backbone, "head", None)


class PredictiveVAE(Network):
    """Encode the first groups of a clip, pad the latent to full length, decode all of it.

    With ``dropped=0`` this is an ordinary VAE, which is also how it runs at inference.
    Source: "Video Generation with Predictive Latents", section 3.1; the two pads, Table 6.
    """

    def __init__(self, backbone: Backbone, *, pad: Pad = "learnable") -> None:
        """Wrap a backbone. ``pad`` selects the padding for the latents of dropped groups.

        That is one learnable vector, Gaussian noise, or the last observed group plus a learnable
        vector.
        """
        super().__init__()
        self.backbone = backbone
        self.encoder_frozen = False
        self.kind_of_pad: Pad = pad
        self.pad: nn.Parameter | None = None
        if pad != "gaussian":
            # Zero is the prior's mean: an uninformative start (section 3.1).
            start = torch.zeros(backbone.latent_channels)
            start[-1] = MARK if pad == "repeat" else 0.0
            self.pad = nn.Parameter(start)

    @property
    def segments(self) -> tuple[nn.Module, ...]:
        """The backbone's segments, for activation checkpointing and compilation."""
        return self.backbone.segments

    def freeze_encoder(self) -> None:
        """Freeze the encoder and the pad (section 3.2, decoder fine-tuning)."""
        self.encoder_frozen = True
        self.backbone.encoder.requires_grad_(False)
        if self.pad is not None:
            self.pad.requires_grad_(False)

    def forward(
        self,
        x: Tensor,
        dropped: int | Tensor | LatentMask = 0,
        noise: Tensor | None = None,
        *,
        pad_noise: Tensor | None = None,
    ) -> tuple[Tensor, Tensor, Tensor]:
        """Reconstruct ``x`` from its first ``t - dropped`` groups.

        Args:
            x: pixels (B, C, T, H, W) in [-1, 1], T = 1 + n * stride.time.
            dropped: number k of trailing groups to withhold, 0 <= k < t. An int applies to the
                whole batch, and those groups are not encoded. With a tensor (B,), all groups are
                encoded and the latents are masked. Any :class:`LatentMask` is accepted too.
            noise: standard normal (B, c, t, h, w), for the posterior and for a Gaussian pad; None
                decodes the posterior mean.
            pad_noise: noise for a Gaussian pad only, to use with the posterior mean: see
                :meth:`draw_pad`.

        Returns:
            Reconstruction (B, C, T, H, W), posterior mean and log-variance (B, c, t - k, h, w).
            With a k per clip these have all t groups, and those beyond ``t - k`` are undefined.

        Raises:
            ValueError: if ``dropped`` would leave nothing to encode, or a Gaussian pad lacks noise.
        """
        mask = LatentMask.of(dropped)
        posterior, z, observed = self.encode_masked(x, mask, noise, pad_noise=pad_noise)
        with phase("decoder"):
            return self.backbone.decode_padded(z, observed), posterior.mean, posterior.logvar

    def encode_masked(
        self, x: Tensor, mask: LatentMask, noise: Tensor | None, *, pad_noise: Tensor | None = None
    ) -> tuple[Posterior, Tensor, int | Tensor]:
        """Encode a masked clip; return the posterior, padded latents and observed group count."""
        groups = self.backbone.latent_frames(x.shape[2])
        observed = self._observed(groups, mask.dropped)
        if mask.visible is not None:
            # Replacing latents is not enough: the encoder spreads a cell's pixels to other cells.
            visible = to_device(mask.visible, x.device)[:, None]
            x = torch.where(cells_to_pixels(visible, x.shape[2:]), x, 0.0)
        learns = torch.is_grad_enabled() and not self.encoder_frozen
        with phase("encoder"), torch.set_grad_enabled(learns):
            if isinstance(observed, int):
                seen = 1 + (observed - 1) * self.backbone.stride.time
                posterior = self.backbone.encode(x[:, :, :seen])
            else:
                observed = to_device(observed, x.device)
                posterior = self.backbone.encode(x, observed)
        pad_noise = noise if pad_noise is None else pad_noise
        z = self._complete(posterior, observed, groups, noise, pad_noise)
        if mask.by_cell:
            size = (len(z), groups, z.shape[3], z.shape[4])
            kept = mask.cells(size, z.device)[0] > 0
            pad = self._pad_latents(z, size, pad_noise)
            if self.kind_of_pad == "repeat":
                pad = pad + _last_kept(posterior.mean, kept)
            z = torch.where(kept, z, pad)
        return posterior, z, observed

    def latter_half(self, frames: int) -> tuple[int, int]:
        """Dropped groups and observed frames when the second half is withheld (Figure 6).

        Raises:
            ValueError: if ``frames`` is not a valid clip length.
        """
        groups = self.backbone.latent_frames(frames)
        dropped = groups // 2
        return dropped, 1 + (groups - dropped - 1) * self.backbone.stride.time

    def draw_pad(self, x: Tensor, *, seed: int, clips: Sequence[int]) -> Tensor | None:
        """Draw noise (B, c, t, h, w) for the Gaussian pad, for evaluation.

        A decoder trained with noise in place of the future has never seen zeros there (section 4.4,
        Table 6), so its predictions are evaluated with noise too.

        Args:
            x: (B, C, T, H, W).
            seed: the evaluation's seed.
            clips: index of each clip. Its noise depends only on this and the seed.

        Returns:
            The noise, or None if the pad is not Gaussian.
        """
        if self.pad is not None:
            return None
        space = self.backbone.stride.space
        size = (self.backbone.latent_frames(x.shape[2]), x.shape[3] // space, x.shape[4] // space)
        return self._pad_noise(size, seed=seed, clips=clips).to(x.device)

    def with_future(self, z: Tensor, groups: int, *, seed: int = 0) -> Tensor:
        """Observed latents (B, c, k, h, w), followed by the pad up to ``groups`` groups.

        A Gaussian pad has the noise of :meth:`draw_pad` for the clips 0 to B - 1.
        """
        size, noise = (groups, *z.shape[3:]), None
        if self.pad is None:
            noise = self._pad_noise(size, seed=seed, clips=range(len(z)))
        return self._complete(Posterior(z, torch.zeros_like(z)), z.shape[2], groups, None, noise)

    def _pad_noise(self, size: Sequence[int], *, seed: int, clips: Sequence[int]) -> Tensor:
        shape = (self.backbone.latent_channels, *size)
        draws = (seeding.torch_generator(seed, "pad", clip) for clip in clips)
        return torch.stack([torch.randn(shape, generator=g) for g in draws])

    @staticmethod
    def _observed(groups: int, dropped: int | Tensor) -> int | Tensor:
        low, high = (
            (dropped, dropped)
            if isinstance(dropped, int)
            else (int(dropped.min()), int(dropped.max()))
        )
        if low < 0 or high >= groups:
            raise ValueError(
                f"dropped must be in [0, {groups - 1}] for {groups} groups, got {low}..{high}"
            )
        return groups - dropped

    def _complete(
        self,
        posterior: Posterior,
        observed: int | Tensor,
        groups: int,
        noise: Tensor | None,
        pad_noise: Tensor | None,
    ) -> Tensor:
        """Latents (B, c, t, h, w): sampled where observed, the pad elsewhere."""
        known = posterior.mean.shape[2]
        z = (
            posterior.mean
            if noise is None
            else posterior.sample(noise[:, :, :known].to(posterior.mean))
        )
        if isinstance(observed, int) and observed == groups and self.pad is None:
            return z
        batch, _, _, height, width = z.shape
        pad = self._pad_latents(z, (batch, groups, height, width), pad_noise)
        if self.kind_of_pad == "repeat":
            pad = pad + _last(posterior.mean, observed)
        if isinstance(observed, int):
            z = torch.cat([z, pad[:, :, observed:]], dim=2)
        else:
            mask = torch.arange(groups, device=z.device) < observed[:, None]  # (B, t)
            z = torch.where(mask[:, None, :, None, None], z, pad)
        if self.pad is None:
            return z
        # The pad stays in the graph when nothing is dropped: ZeRO waits for every trainable
        # parameter's gradient on every rank at every step, and k differs between ranks.
        return z + 0.0 * self.pad.sum().to(z.dtype)

    def _pad_latents(
        self, z: Tensor, size: tuple[int, int, int, int], noise: Tensor | None
    ) -> Tensor:
        batch, groups, height, width = size
        shape = (batch, z.shape[1], groups, height, width)
        if self.pad is not None:
            return self.pad.to(z.dtype)[:, None, None, None].expand(shape)
        if noise is None:
            raise ValueError("a Gaussian pad needs noise where groups are dropped: see draw_pad")
        return noise.to(z)


def _last(latents: Tensor, observed: int | Tensor) -> Tensor:
    """The last observed group (B, c, 1, h, w) of latents (B, c, t, h, w), detached.

    With a gradient here, the encoder would learn latents that change little over time, and lose the
    motion.
    """
    if isinstance(observed, int):
        return latents[:, :, observed - 1 : observed].detach()
    clips = torch.arange(len(latents), device=latents.device)
    return latents[clips, :, observed - 1].unsqueeze(2).detach()


def _last_kept(latents: Tensor, kept: Tensor) -> Tensor:
    """For each cell, the latest kept latent at its position, or zero; detached."""
    group = torch.arange(kept.shape[2], device=kept.device)[:, None, None]
    last = torch.where(kept, group, -1).cummax(2).values.expand(-1, latents.shape[1], -1, -1, -1)
    return torch.where(last >= 0, latents.detach().gather(2, last.clamp(min=0)), 0.0)
