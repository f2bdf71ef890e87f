"""``PVPipeline``, a generator as a diffusers pipeline that makes the frames of ``pvvae sample``."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Literal, cast

import numpy as np
import torch
from diffusers import DiffusionPipeline
from diffusers.utils import BaseOutput
from einops import rearrange
from PIL import Image
from torch import Tensor

from arch.interface import Backbone, Posterior
from arch.offline import hub_follows_offline
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import Frames
from pvvae.denoiser.beginnings import (
    Beginnings,
    FileBeginnings,
    FrameBeginning,
    media_files,
)
from pvvae.denoiser.classes import class_choices, continued_label
from pvvae.denoiser.export import export_generator
from pvvae.denoiser.generator import Sampleable, open_generator
from pvvae.denoiser.rollout import check_room, default_known, frames_of, window_shape
from pvvae.denoiser.sampling import Generation, Labels
from pvvae.diffusers.autoencoder_pv import AutoencoderPV
from pvvae.diffusers.denoiser_pv import DenoiserPV
from pvvae.errors import ConfigError
from pvvae.pretrained.box import located
from pvvae.pretrained.pipeline_folder import is_pipeline

BATCH = 16
"""Videos that are made at once, as by ``pvvae sample``: other batches round differently."""
First = str | Path | Image.Image | Sequence[Image.Image] | Frames


@dataclass
class PVPipelineOutput(BaseOutput):  # type: ignore[misc]
    """What :class:`PVPipeline` returns."""

    frames: Any
    """The videos, as ``output_type`` asks."""
    classes: list[str]
    """The class of each; empty where it has none."""
    fps: float
    """Frames a second of the training clips."""


class PVPipeline(DiffusionPipeline):  # type: ignore[misc]
    """Generates videos, continues them, and animates images."""

    model_cpu_offload_seq = "denoiser->vae"

    def __init__(self, denoiser: DenoiserPV, vae: AutoencoderPV) -> None:
        """Join a denoiser and the VAE whose latents it learned."""
        super().__init__()
        self.register_modules(denoiser=denoiser, vae=vae)

    @classmethod
    def from_pretrained(cls, pretrained_model_name_or_path: str | Path, **options: Any) -> Any:
        """Load an export, a hub id, a run of stage latte or ``box:NAME``.

        ``options`` are those of diffusers. The networks are frozen, as in ``pvvae sample``: torch
        rounds differently with weights that require gradients.
        """
        name, source = str(pretrained_model_name_or_path), Path(pretrained_model_name_or_path)
        with TemporaryDirectory() as temporary, hub_follows_offline():
            if is_pipeline(folder := located(source)):
                name = str(folder)
            elif folder.exists():
                name = temporary
                export_generator(open_generator(source), Path(name))
            pipeline = super().from_pretrained(name, **options)
        pipeline.denoiser.requires_grad_(False)
        pipeline.vae.requires_grad_(False)
        return pipeline

    @torch.no_grad()
    def __call__(
        self,
        classes: str | Sequence[str] = (),
        *,
        first: First | None = None,
        num_videos: int | None = None,
        seed: int = 0,
        num_inference_steps: int | None = None,
        guidance_scale: float | None = None,
        time_shift: int | None = None,
        num_frames: int | None = None,
        height: int | None = None,
        width: int | None = None,
        known: int | None = None,
        from_end: bool = False,
        output_type: Literal["np", "pt", "pil", "uint8"] = "np",
        return_dict: bool = True,
    ) -> Any:
        """Sample videos. Each depends only on ``seed`` and its number.

        Args:
            classes: a name, or names to draw from; none means all.
            first: what to continue: a video, an image or a folder of them by its path; a PIL image
                or a list of them; or uint8 frames (T, H, W, 3).
            num_videos: None is one, or one for each file of ``first``.
            seed: of the noise and the classes.
            num_inference_steps, guidance_scale, time_shift: None is what the generator recommends.
            num_frames, height, width: None is as in training.
            known: latent frames to continue from; None is two.
            from_end: whether to continue from the last frames of ``first``.
            output_type: ``np`` is (B, T, H, W, 3) in [0, 1] and ``uint8`` the same in levels;
                ``pt`` is (B, T, 3, H, W) in [0, 1]; ``pil`` is a list of images for each video.
            return_dict: False returns a tuple.

        Raises:
            ConfigError: for whatever ``pvvae sample`` would refuse.
        """
        if output_type not in ("np", "pt", "pil", "uint8"):
            raise ConfigError(f"output_type: must be np, pt, pil or uint8, got {output_type!r}")
        if num_videos is not None and num_videos < 1:
            raise ConfigError(f"num_videos: must be at least 1, got {num_videos}")
        model = Sampleable(name="this generator", facts=self.denoiser.facts)
        asked = (classes,) if isinstance(classes, str) else tuple(classes)
        labels = Labels(seed=seed, choices=class_choices(model, asked))
        given = {"steps": num_inference_steps, "guidance": guidance_scale, "time_shift": time_shift}
        changes: dict[str, Any] = {key: value for key, value in given.items() if value is not None}
        sampler = replace(model.sampler, **changes)
        if sampler.guidance != 1:
            model.check_guidance(key="guidance_scale")
        known = known or default_known(model.facts, first=first is not None, frames=num_frames)
        if known:
            model.check_history(key="known" if first is None else "first")
        backbone = self.vae.backbone
        frames = num_frames or frames_of(model.scale.shape[1], backbone)
        shape = window_shape(
            backbone, model.scale, frames=frames, height=height, width=width, known=known
        )
        model.check_groups(shape[1], backbone, key="num_frames")
        begun, num = None, num_videos or 1
        if first is not None:
            check_room(frames, given=frames_of(known, backbone))
            begun = self._beginnings(first, model, shape, known=known, from_end=from_end)
            num = num_videos or (len(begun.files) if isinstance(begun, FileBeginnings) else 1)
            own = [(begun.class_of(i), begun.name(i)) for i in range(num)]
            found = [continued_label(model, name, asked=asked, where=at) for name, at in own]
            labels = replace(labels, given=found)
        generation = Generation(
            denoiser=self.denoiser,
            dtype=self.denoiser.dtype,
            backbone=cast(Backbone, _ThroughVAE(self.vae)),
            scale=model.scale,
            shape=shape,
            sampler=sampler,
            labels=labels,
            seed=seed,
            device=self._execution_device,
        )
        videos = self._videos(generation, begun, num=num, frames=frames, known=known)
        self.maybe_free_model_hooks()
        names = [(*model.classes, "")[labels.of(i)] for i in range(num)]
        output = PVPipelineOutput(frames=_as(output_type, videos), classes=names, fps=model.fps)
        return output if return_dict else output.to_tuple()

    def _beginnings(
        self, first: First, model: Sampleable, shape: Sequence[int], *, known: int, from_end: bool
    ) -> Beginnings:
        stride, wanted = self.vae.backbone.stride, frames_of(known, self.vae.backbone)
        size = shape[2] * stride.space, shape[3] * stride.space
        if not isinstance(first, str | Path):
            return FrameBeginning.of(
                _frames(first), wanted=wanted, group=stride.time, size=size, from_end=from_end
            )
        if (found := media_files(str(first))) is None:
            raise ConfigError(f"first: {first} has shards; name a video, an image or their folder")
        return FileBeginnings(
            files=found[0],
            facts=model.facts,
            wanted=wanted,
            group=stride.time,
            size=size,
            from_end=from_end,
        )

    def _videos(
        self, generation: Generation, begun: Beginnings | None, *, num: int, frames: int, known: int
    ) -> Frames:
        """Levels (B, T, H, W, 3) of all samples."""
        made = []
        with self.progress_bar(total=num) as bar:
            for start in range(0, num, BATCH):
                block = range(start, min(start + BATCH, num))
                firsts = None if begun is None else [to_pixels(begun.frames(i)) for i in block]
                pixels = generation.videos(block, firsts, frames=frames, known=known, done=_unheard)
                made.append(to_uint8(pixels()))
                bar.update(len(block))
        return np.concatenate(made)


class _ThroughVAE:
    """What sampling needs of a backbone, with the tiling, precision and offloading of ``vae``."""

    def __init__(self, vae: AutoencoderPV) -> None:
        self._vae, self.stride = vae, vae.backbone.stride

    def encode(self, x: Tensor) -> Posterior:
        found = self._vae.encode(x.to(self._vae.dtype)).latent_dist
        return Posterior(found.mean.float(), found.logvar.float())

    def decode(self, z: Tensor) -> Tensor:
        x: Tensor = self._vae.decode(z.to(self._vae.dtype)).sample
        return x.float()


def _unheard(_share: float) -> None:
    """The progress bar counts videos, not steps."""


def _frames(first: Image.Image | Sequence[Image.Image] | Frames) -> Frames:
    """Images or an array as frames (T, H, W, 3)."""
    if not isinstance(first, np.ndarray):
        images = [first] if isinstance(first, Image.Image) else first
        first = np.array([np.asarray(image.convert("RGB")) for image in images])
    clip = first[None] if first.ndim == 3 else first
    if clip.dtype != np.uint8 or clip.ndim != 4 or clip.shape[3] != 3 or not clip.size:
        raise ConfigError(f"first: must be uint8 (T, H, W, 3), got {first.dtype} {first.shape}")
    return clip


def _as(output_type: str, videos: Frames) -> Any:
    if output_type == "uint8":
        return videos
    if output_type == "pil":
        return [[Image.fromarray(frame) for frame in video] for video in videos]
    scaled = videos.astype(np.float32) / 255
    if output_type == "np":
        return scaled
    return rearrange(torch.from_numpy(scaled), "b t h w c -> b t c h w")
