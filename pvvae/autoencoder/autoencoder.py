"""``Autoencoder``: a trained VAE for inference, with the methods that diffusers' VAEs have.

diffusers itself is not needed; its pipelines take :class:`pvvae.diffusers.AutoencoderPV`.

A standalone export carries everything that this module imports at its top. Code that finds models
or reads videos is therefore imported only by the methods that need it.
"""

import sys
import warnings
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn

from arch.interface import Bottleneck, bottleneck_of
from arch.ranges import Length
from pvvae.autoencoder.outputs import Decoded, Encoded, EncodedVideo, LatentDistribution
from pvvae.autoencoder.tiling import (
    TILE_CELLS,
    Tiling,
    decode_tiles,
    do_tiles_help,
    encode_tiles,
    familiar_tiling,
    trained_tiling,
    trained_window,
    usable_sizes,
)
from pvvae.errors import said_of
from pvvae.model import PredictiveVAE
from pvvae.pretrained.stored_facts import PredictionFacts, Sizes
from pvvae.pretrained.vae_folder import AutoencoderConfig, write_folder
from pvvae.stored.steps import upgraded
from pvvae.user_values import check_pixel_range, whole_number

if TYPE_CHECKING:
    from pvvae.autoencoder.long_video import VideoCoder

OVERLAP_CELLS = 8
"""The overlap of adjacent tiles in latent cells: a quarter tile, as in ``pvvae reconstruct``."""


class Autoencoder(nn.Module):
    """Videos (B, 3, T, H, W) in [-1, 1] to latents (B, c, t, h, w) and back.

    T = 1 + n * ``config.scale_factor_temporal``; H and W are multiples of
    ``config.scale_factor_spatial``. Inputs may have any floating-point type: the network computes
    in that of its weights, and the result has the input's. Causal attention looks back over
    ``config.trained_frames`` frames at most. On frames larger than ``config.trained_sizes`` a
    Transformer uses tiles where they help, unless :meth:`disable_tiling` is called.
    """

    pad: nn.Parameter | None

    def __init__(self, vae: PredictiveVAE, config: AutoencoderConfig) -> None:
        """Wrap ``vae``, which ``config`` describes; see also :meth:`from_pretrained`."""
        super().__init__()
        # Parameters must have the names that they have in the exported file. So the network's
        # parts are registered here, and a tuple keeps the network itself from being a submodule.
        self.backbone = vae.backbone
        # Pipelines pass far longer videos than a Transformer has learned to attend over.
        self.backbone.look_back(config.trained_frames)
        self.register_parameter("pad", vae.pad)
        self._network = (vae,)
        self._config = config
        self._prediction = config.prediction
        self._tiling: Tiling | None = None
        self._tiles_as_trained = False
        self._overlap: int | None = None
        self._keeps_whole = False
        self._helpful_sizes: dict[tuple[int, int], Sizes] = {}
        self._slicing = False
        self.train(vae.training)

    @property
    def vae(self) -> PredictiveVAE:
        """The network, whose parameters are those of this module."""
        (network,) = self._network
        # Conversions may put other objects in these places.
        network.backbone, network.pad = self.backbone, self.pad
        network.training = self.training
        return network

    @classmethod
    def from_pretrained(
        cls,
        folder: str | Path,
        *,
        subfolder: str | None = None,
        torch_dtype: torch.dtype | None = None,
        revision: str | None = None,
        variant: str | None = None,
        plugins: Sequence[str | Path] = (),
    ) -> Self:
        """A trained VAE, in evaluation mode, on the CPU.

        Args:
            folder: an export, a pipeline's folder, a run, a checkpoint, a hub id, or ``box:NAME``.
            subfolder: the subfolder that holds the VAE.
            torch_dtype: the data type of the weights; None is float32, however they are stored.
            revision: a branch, tag or commit on the hub.
            variant: the variant of the weights, such as "fp16", where the folder has several.
            plugins: Python files that register a custom backbone.

        Raises:
            ConfigError: one line about what is missing or does not fit.
        """
        from pvvae.autoencoder.opening import open_model
        from pvvae.pretrained.box import pretrained_path

        found = pretrained_path(folder, subfolder=subfolder, revision=revision, variant=variant)
        model = cls._of(*open_model(found, plugins=plugins, variant=variant))
        return model.to(torch_dtype or torch.float32)

    @classmethod
    def from_run(
        cls,
        run: str | Path,
        *,
        latents: str | Path | None = None,
        step: int | None = None,
        measure: bool = False,
    ) -> Self:
        """The trained VAE of a run.

        Args:
            run: the folder of a VAE stage, or any other name of one of our VAEs.
            latents: folder of a run of extract_latents, whose statistics become
                ``latents_mean`` and ``latents_std``; None keeps those that came with the encoder
                if it has not been trained since, and otherwise leaves zeros and ones.
            step: the step of the checkpoint; None means the newest.
            measure: whether to measure unknown statistics on some of the run's training clips, as
                ``pvvae export`` does.

        Raises:
            ConfigError: if there is no VAE, or the latents are another encoder's.
        """
        from pvvae.autoencoder.opening import open_model

        return cls._of(*open_model(Path(run), latents=latents, step=step, measure=measure))

    @classmethod
    def _of(
        cls, vae: PredictiveVAE, config: AutoencoderConfig, prediction: PredictionFacts
    ) -> Self:
        model = cls(vae, config.with_prediction(prediction))
        model._prediction = prediction  # with the predictor's full path, which no export gets
        return model

    def save_pretrained(self, folder: str | Path) -> None:
        """Write ``config.json`` and the weights, as safetensors.

        Raises:
            ConfigError: if a weight is not finite, or the disk refuses.
        """
        write_folder(Path(folder), self.vae, self._config)

    def load_state_dict(
        self, state_dict: Mapping[str, Any], strict: bool = True, assign: bool = False
    ) -> Any:
        """Load weights, whichever release has stored them."""
        named = upgraded("weights", state_dict)
        return super().load_state_dict(named, strict=strict, assign=assign)

    @property
    def config(self) -> AutoencoderConfig:
        """What is in ``config.json``: statistics of latents, channels, strides, the network."""
        return self._config

    @property
    def dtype(self) -> torch.dtype:
        """Data type of the parameters."""
        return next(self.parameters()).dtype

    @property
    def device(self) -> torch.device:
        """Device of the parameters."""
        return next(self.parameters()).device

    def forward(
        self,
        sample: Tensor,
        sample_posterior: bool = False,
        return_dict: bool = True,
        generator: torch.Generator | None = None,
    ) -> Decoded:
        """Encode pixels, and decode the posterior's mean or a sample from it."""
        posterior = self.encode(sample).latent_dist
        z = posterior.sample(generator) if sample_posterior else posterior.mode()
        return self.decode(z, return_dict=return_dict)

    def encode(self, x: Tensor, return_dict: bool = True) -> Encoded:
        """The distribution of a video's latents.

        Args:
            x: pixels (B, 3, T, H, W) in [-1, 1].
            return_dict: accepted as in diffusers; the result is a named tuple either way.

        Raises:
            ValueError: for a shape that the network cannot take; the message names the nearest.
        """
        if x.ndim != 5 or x.shape[1] != self._config.in_channels:
            raise ValueError(f"pixels must be (B, 3, T, H, W), got {tuple(x.shape)}")
        self.backbone.latent_frames(x.shape[2])
        self.backbone.check_size(*x.shape[3:])
        check_pixel_range(x, where="encode")
        moments = self._slice_by_slice(x, self._encode_tiles)
        mean, logvar = moments.chunk(2, dim=1)
        return Encoded(LatentDistribution(mean, logvar))

    def decode(self, z: Tensor, return_dict: bool = True) -> Decoded:
        """Pixels (B, 3, T, H, W) of latents (B, c, t, h, w), not clamped to [-1, 1].

        Args:
            z: latents as encoded, that is, not normalised.
            return_dict: accepted as in diffusers; the result is a named tuple either way.

        Raises:
            ValueError: if ``z`` does not have the shape of this VAE's latents.
        """
        self._check_latents(z)
        return Decoded(self._slice_by_slice(z, self._decode_tiles))

    def encode_video(
        self, video: Any, *, frames: int | None = None, normalized: bool = True
    ) -> EncodedVideo:
        """The mean latents of a video of any length and size, clip by clip and without gradients.

        Args:
            video: a file, or frames (T, H, W, 3) of uint8 or in [0, 1].
            frames: the length of a clip; None is that of the training clips.
            normalized: whether to scale each channel by ``latents_mean`` and ``latents_std``.

        Raises:
            ConfigError: if the video cannot be read, or the statistics are unknown.
        """
        return self.video_coder().encode(video, frames, normalized)

    def decode_video(self, encoded: EncodedVideo) -> NDArray[np.uint8]:
        """The frames (T, H, W, 3) of :meth:`encode_video`'s result, at the video's own size."""
        return self.video_coder().decode(encoded)

    def save_latents(self, encoded: EncodedVideo, path: str | Path) -> None:
        """Write this VAE's result of :meth:`encode_video` to a safetensors file."""
        from pvvae.autoencoder.latent_file import write_latents

        write_latents(Path(path), encoded, backbone=self.backbone, config=self._config)

    def load_latents(self, path: str | Path) -> EncodedVideo:
        """Read a latent file, for :meth:`decode_video`.

        Raises:
            ConfigError: if the file is damaged, or another encoder has made it.
        """
        from pvvae.autoencoder.latent_file import read_latents

        return read_latents(Path(path), backbone=self.backbone, config=self._config)

    def video_coder(self) -> VideoCoder:
        """The object behind :meth:`encode_video`, which can also decode one clip at a time."""
        from pvvae.autoencoder.long_video import VideoCoder

        is_chosen = self._tiling is not None or self._keeps_whole

        def tiling(frame: tuple[int, int]) -> Tiling | None:
            return self._tiling_for(*frame) if is_chosen else self._default_tiling(frame)

        return VideoCoder(self.vae, self._config, tiling, has_chosen_tiles=is_chosen)

    @property
    def codebook_size(self) -> int:
        """The number of token ids of a discrete bottleneck; 0 for continuous latents."""
        bottleneck = bottleneck_of(self.backbone)
        return bottleneck.codebook_size if bottleneck else 0

    def tokens(self, z: Tensor, *, strict: bool = True) -> Tensor:
        """The int64 ids (B, n, t, h, w) of the n codes nearest to each cell of (B, c, t, h, w).

        Raises:
            ValueError: if the latents are continuous, or have another shape. With ``strict``, also
                if they seem to be normalised, since their ids would be wrong.
        """
        self._check_latents(z)
        quantizer, z = self._quantizer(), z.to(self.dtype)
        if strict and not torch.compiler.is_compiling() and self._seems_normalized(z.detach()):
            raise ValueError(
                "tokens: these latents are far from the codes, as normalised ones are; encode or "
                "read them with normalized=False, or pass strict=False for the nearest codes"
            )
        return quantizer.tokens(z)

    def _seems_normalized(self, z: Tensor) -> bool:
        """Whether undoing the normalisation brings latents much nearer to the codes."""
        statistics = z.new_tensor([self._config.latents_mean, self._config.latents_std])
        mean, std = statistics[..., None, None, None]
        given, undone = (
            (one - self._quantizer().nearest(one)).norm() for one in (z, z * std + mean)
        )
        is_known = mean.any() or (std != 1).any()
        return bool(given > 2 * undone if is_known else given > 0.25 * z.norm())

    def from_tokens(self, ids: Tensor) -> Tensor:
        """The latents (B, c, t, h, w) of ids as :meth:`tokens` gives them, for :meth:`decode`.

        Raises:
            ValueError: if the latents are continuous, or the ids are invalid.
        """
        quantizer = self._quantizer()
        is_whole = ids.ndim == 5 and not ids.is_floating_point()
        if not is_whole or ids.long().min() < 0 or ids.long().max() >= self.codebook_size:
            raise ValueError(f"ids must be integers (B, n, t, h, w), 0 to {self.codebook_size - 1}")
        return quantizer.from_tokens(ids.long())

    def _quantizer(self) -> Bottleneck:
        bottleneck = bottleneck_of(self.backbone)
        if bottleneck is None or not bottleneck.codebook_size:
            raise ValueError("this VAE has no tokens; train one with backbone.bottleneck.name=fsq")
        return bottleneck

    def _check_latents(self, z: Tensor) -> None:
        if z.ndim != 5 or z.shape[1] != self._config.z_dim:
            expected = f"(B, {self._config.z_dim}, t, h, w)"
            raise ValueError(f"latents must be {expected}, got {tuple(z.shape)}")

    def predict(
        self, frames: Tensor, num_frames: int, *, seed: int = 0, return_dict: bool = True
    ) -> Decoded:
        """A clip (B, 3, ``num_frames``, H, W): ``frames`` reconstructed, and then their future.

        Warns if the decoder was fine-tuned without dropping frames, and names the run to use.

        Args:
            frames: the observed pixels (B, 3, T, H, W) in [-1, 1].
            num_frames: length of the result, including the T observed frames. Like T, it must be
                1 + n * ``config.scale_factor_temporal``.
            seed: the seed of the noise, if the pad is Gaussian; other pads need none.
            return_dict: accepted as in diffusers; the result is a named tuple either way.

        Raises:
            ValueError: for a shape or length that the network cannot take, or nothing to predict.
        """
        num_frames = whole_number("num_frames", num_frames, Length)
        with said_of("num_frames"):
            groups = self.backbone.latent_frames(num_frames)
        z = self.encode(frames).latent_dist.mode()
        if groups <= z.shape[2]:
            given = frames.shape[2]
            raise ValueError(
                f"num_frames: includes the {given} given frames, so {num_frames} leaves nothing to "
                f"predict; use {given + self.backbone.stride.time} or more"
            )
        if warning := self._prediction.warning:
            warnings.warn(warning, stacklevel=2)
        padded = self.vae.with_future(z, groups, seed=seed)
        decode = partial(self._decode_tiles, observed=z.shape[2])
        return Decoded(self._slice_by_slice(padded, decode))

    @property
    def use_slicing(self) -> bool:
        """Whether the clips of a batch are taken one by one; may be set."""
        return self._slicing

    @use_slicing.setter
    def use_slicing(self, value: bool) -> None:
        self._slicing = value

    @property
    def use_tiling(self) -> bool:
        """Whether large frames are cut into tiles. Setting it to True uses the default sizes."""
        return self._tiling is not None

    @use_tiling.setter
    def use_tiling(self, value: bool) -> None:
        if value and self._tiling is None:
            self.enable_tiling()
        elif not value:
            self.disable_tiling()

    def enable_slicing(self) -> None:
        """Take the clips of a batch one by one, for less memory."""
        self._slicing = True

    def disable_slicing(self) -> None:
        """Process all clips of a batch at once."""
        self._slicing = False

    def enable_tiling(
        self, tile_size: int | tuple[int, int] | None = None, overlap: int | None = None
    ) -> None:
        """Cut large frames into tiles that are blended where they meet.

        Tiles save memory, and a Transformer needs them on frames larger than its training crops.

        Args:
            tile_size: a tile's edge in pixels, or its height and width. None means the size of a
                Transformer's training crops where such tiles help, and else 32 latent cells.
            overlap: pixels that neighbours share. None means a quarter of a training crop, and
                otherwise 8 latent cells.

        Raises:
            ValueError: if a size is not a whole number of cells, or tiles overlap by over half.
        """
        self._tiling, self._overlap = self._plain_tiling(tile_size, overlap), overlap
        self._tiles_as_trained = tile_size is None
        if not (self._tiles_as_trained and self.backbone.needs_tiles):
            return
        sizes = self._config.trained_sizes
        if tiling := trained_tiling(self.backbone, sizes, None, overlap=overlap):
            print(
                f"enable_tiling: where it helps, large frames are cut into {tiling}, the size of "
                "the training crops",
                file=sys.stderr,
            )

    def disable_tiling(self) -> None:
        """Take frames whole, also where a Transformer would do better with tiles."""
        self._tiling, self._keeps_whole = None, True

    def enable_windows(self, size: int | tuple[int, int] | None = None) -> None:
        """Let a Transformer attend in windows, which serve large frames faster than tiles do.

        This turns tiles off, and changes the config, so a model that is saved keeps its windows.

        Args:
            size: a window's side in pixels, or its height and width. None is the training size.

        Raises:
            ValueError: for another kind of network, or a size that is not a whole number of cells.
        """
        if size is None:
            size = trained_window(self.backbone, self._config.trained_sizes)
        shape = (size, size) if isinstance(size, int) else (size[0], size[1])
        self._config = replace(self._config, backbone=self._config.backbone.with_windows(shape))
        self.backbone.use_windows(shape)
        self.disable_tiling()

    def _plain_tiling(self, size: int | tuple[int, int] | None, overlap: int | None) -> Tiling:
        stride = self._config.scale_factor_spatial
        shape = Tiling.of(TILE_CELLS * stride if size is None else size, 0, stride=stride).shape
        half = min(shape) // stride // 2 * stride
        if overlap is None or (size is None and self.backbone.attends_globally):
            overlap = min(OVERLAP_CELLS * stride if overlap is None else overlap, half)
        return Tiling.of(shape, overlap, stride=stride)

    def _slice_by_slice(self, x: Tensor, compute: Callable[[Tensor], Tensor]) -> Tensor:
        if not x.is_floating_point():
            raise ValueError(f"got {x.dtype}; pass floating-point values, pixels in [-1, 1]")
        cast = x.to(self.dtype)
        clips = torch.split(cast, 1) if self._slicing else None
        out = compute(cast) if clips is None else torch.cat([compute(clip) for clip in clips])
        return out if cast.dtype == x.dtype else out.to(x.dtype)

    def _encode_tiles(self, x: Tensor) -> Tensor:
        """Pixels to mean and log-variance (B, 2c, t, h, w)."""
        posterior = encode_tiles(self.backbone, x, self._tiling_for(x.shape[3], x.shape[4]))
        return torch.cat([posterior.mean, posterior.logvar], dim=1)

    def _decode_tiles(self, z: Tensor, observed: int | None = None) -> Tensor:
        """Decode latents to pixels. Latent frames from index ``observed`` on are padding."""
        stride = self._config.scale_factor_spatial
        tiling = self._tiling_for(z.shape[3] * stride, z.shape[4] * stride)
        return decode_tiles(self.backbone, z, tiling, observed=observed)

    def _tiling_for(self, height: int, width: int) -> Tiling | None:
        """The tiles for frames of this size."""
        if self._tiling is None:
            return None if self._keeps_whole else self._helpful_tiling((height, width))
        return self._default_tiling((height, width)) if self._tiles_as_trained else self._tiling

    def _default_tiling(self, frame: tuple[int, int]) -> Tiling | None:
        """The tiles of ``enable_tiling()``."""
        tiling = self._helpful_tiling(frame)
        if tiling or (self.backbone.needs_tiles and self._config.trained_sizes):
            return tiling
        return self._plain_tiling(None, self._overlap)

    def _helpful_tiling(self, frame: tuple[int, int]) -> Tiling | None:
        """The tiles that make the result better. They depend only on the frames' size.

        The decoder does not see the pixels, and must still choose as the encoder did.
        """
        backbone, sizes = self.backbone, self._config.trained_sizes
        if frame not in self._helpful_sizes and not torch.compiler.is_compiling():
            sizes, frames = usable_sizes(backbone, sizes, frame), self._config.trained_frames
            tiling = familiar_tiling(backbone, sizes, frame, overlap=self._overlap)
            helps = tiling and do_tiles_help(backbone, tiling, frame, frames)
            self._helpful_sizes[frame] = sizes if helps else ()
        sizes = self._helpful_sizes.get(frame, sizes)
        return familiar_tiling(backbone, sizes, frame, overlap=self._overlap)
