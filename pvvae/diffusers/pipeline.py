"""``PVPipeline``, a generator as a diffusers pipeline that makes the frames of ``pvvae sample``."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Literal, cast

import numpy as np
import torch
from diffusers import DiffusionPipeline
from diffusers.utils import BaseOutput, is_accelerate_available
from einops import rearrange
from PIL import Image
from torch import Tensor

from arch.interface import Backbone, Posterior, Text
from arch.offline import hub_follows_offline
from arch.ranges import Count, Length, Number, Pixels
from pvvae import config as codec
from pvvae import seeding
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import Frames
from pvvae.denoiser.beginnings import (
    Beginnings,
    FileBeginnings,
    MixedBeginnings,
    fitted,
    whole_groups,
)
from pvvae.denoiser.generator import Sampleable, export_generator, open_as_scored
from pvvae.denoiser.rectified_flow import grid, shift_of
from pvvae.denoiser.rollout import check_room, default_known, frames_of, window_shape
from pvvae.denoiser.sampling import Done, Generation, Prompts
from pvvae.diffusers.autoencoder_pv import AutoencoderPV
from pvvae.diffusers.call_arguments import Batch, Given, given_of, labels_of, seeds_of, texts_of
from pvvae.diffusers.denoiser_pv import DenoiserPV
from pvvae.errors import ConfigError
from pvvae.files import apply_umask
from pvvae.pretrained.box import located
from pvvae.pretrained.generator_files import check_complete, is_pipeline
from pvvae.pretrained.text_encoder import TextEncoder
from pvvae.user_values import whole_number

BATCH = 16
"""Videos that are made at once, as by ``pvvae sample``: other batches round differently."""
OUTPUTS = ("np", "pt", "pil", "uint8", "latent")
Callback = Callable[[Any, int, Tensor, dict[str, Tensor]], dict[str, Tensor] | None]


@dataclass
class PVPipelineOutput(BaseOutput):  # type: ignore[misc]
    """What :class:`PVPipeline` returns."""

    frames: Any
    """The videos, as ``output_type`` asks."""
    classes: list[str]
    """The class name of each video; an empty string for a video without a class."""
    fps: float
    """Frames a second of the training clips."""


class PVPipeline(DiffusionPipeline):  # type: ignore[misc]
    """Generates videos, continues them, and animates images."""

    model_cpu_offload_seq = "text_encoder->denoiser->vae"
    _optional_components = ["text_encoder", "tokenizer"]  # noqa: RUF012
    _callback_tensor_inputs = ["latents"]  # noqa: RUF012
    _interrupt, _guidance_scale, _num_timesteps = False, 1.0, 0

    def __init__(  # type: ignore[no-untyped-def]
        self, denoiser: DenoiserPV, vae: AutoencoderPV, text_encoder=None, tokenizer=None
    ) -> None:
        """Join a denoiser, the VAE whose latents it learned, and the encoder of its prompts.

        The last two are from transformers, and have no annotations, which diffusers would check.
        """
        super().__init__()
        self.register_modules(
            denoiser=denoiser, vae=vae, text_encoder=text_encoder, tokenizer=tokenizer
        )

    def save_pretrained(self, save_directory: str | Path, *args: Any, **options: Any) -> None:
        """Save as diffusers does, with files whose modes follow the umask."""
        super().save_pretrained(save_directory, *args, **options)
        for path in Path(save_directory).glob("*/*.safetensors"):
            apply_umask(path)

    @classmethod
    def from_pretrained(
        cls,
        pretrained_model_name_or_path: str | Path,
        *,
        plugins: Sequence[str | Path] = (),
        **options: Any,
    ) -> Any:
        """Load an export, a hub id, a pipeline's folder, a run of stage latte or ``box:NAME``.

        ``plugins`` are Python files that register its networks or its solver; a file that comes
        with the weights of an export is never run unless it is named here.

        ``options`` are those of diffusers. The networks are frozen, as in ``pvvae sample``: torch
        rounds differently with weights that require gradients.
        """
        codec.load_plugins({"plugins": [str(plugin) for plugin in plugins]})
        name, source = str(pretrained_model_name_or_path), Path(pretrained_model_name_or_path)
        # Without accelerate, diffusers would turn this off itself, but with a warning.
        options.setdefault("low_cpu_mem_usage", is_accelerate_available())
        with TemporaryDirectory() as temporary, hub_follows_offline():
            check_complete(folder := located(source))
            if is_pipeline(folder):
                name = str(folder)
            elif folder.exists():
                name = temporary
                export_generator(open_as_scored(source), Path(name))
            pipeline = super().from_pretrained(name, **options)
        pipeline.denoiser.requires_grad_(False)
        pipeline.vae.requires_grad_(False)
        return pipeline

    @property
    def interrupt(self) -> bool:
        """Whether a callback has set ``_interrupt``, which skips the remaining steps."""
        return self._interrupt

    @property
    def guidance_scale(self) -> float:
        """The guidance of the current call."""
        return self._guidance_scale

    @property
    def num_timesteps(self) -> int:
        """The number of steps of the current call."""
        return self._num_timesteps

    @torch.no_grad()
    def __call__(
        self,
        classes: str | Sequence[str] = (),
        *,
        prompt: str | Sequence[str] | None = None,
        negative_prompt: str | Sequence[str] | None = None,
        first: Any = None,
        image: Any = None,
        video: Any = None,
        num_videos: int | None = None,
        num_videos_per_prompt: int = 1,
        seed: int | None = None,
        generator: torch.Generator | Sequence[torch.Generator] | None = None,
        latents: Tensor | None = None,
        num_inference_steps: int | None = None,
        guidance_scale: float | None = None,
        time_shift: int | None = None,
        num_frames: int | None = None,
        height: int | None = None,
        width: int | None = None,
        known: int | None = None,
        from_end: bool = False,
        output_type: Literal["np", "pt", "pil", "uint8", "latent"] = "np",
        return_dict: bool = True,
        callback_on_step_end: Callback | None = None,
        callback_on_step_end_tensor_inputs: Sequence[str] = ("latents",),
    ) -> Any:
        """Sample videos. A list is a batch, with one video for each of its items, in order.

        Args:
            classes: a name, or a list of them; none draws from all, in the shares of the data.
                For a generator that was trained with text, this is ``prompt``.
            prompt: a text, or a list of them; None is the empty one.
            negative_prompt: what guidance leads away from: one text, or one for each prompt.
            first: what to continue: a video, an image or their folder, or a list of these. Each is
                a path, a PIL image, an array (T, H, W, 3) or a tensor (T, 3, H, W), of uint8 or in
                [0, 1]. Five or more images of one size are taken as a video, with a warning.
            image, video: like ``first``, but a list of images is always a batch, or always a video.
            num_videos: the total. If it is not the length of the lists, beginnings are taken in
                turn, and classes are drawn from their list.
            num_videos_per_prompt: consecutive videos for each item of the lists.
            seed: gives the videos of ``pvvae sample --seed``. None draws one from ``generator``, or
                from torch's global generator.
            generator: one for all videos, or one for each.
            latents: the initial noise (B, c, t, h, w), instead of drawn noise.
            num_inference_steps, guidance_scale, time_shift: None is what the generator recommends.
            num_frames, height, width: None is as in training.
            known: latent frames to continue from; None is two.
            from_end: whether to continue from the last frames of a video.
            output_type: ``np`` is (B, T, H, W, 3) in [0, 1] and ``uint8`` the same in levels;
                ``pt`` is (B, T, 3, H, W) in [0, 1]; ``pil`` is a list of images for each video;
                ``latent`` is (B, c, t, h, w), normalised by the statistics in the VAE's config.
            return_dict: False returns a tuple.
            callback_on_step_end: called with the pipeline, the step's index, its time (1,000 is
                noise) and a mapping of tensors; ``latents`` in its result replace the current ones.
            callback_on_step_end_tensor_inputs: the names in that mapping.

        Raises:
            ConfigError: for whatever ``pvvae sample`` would refuse.
        """
        if output_type not in OUTPUTS:
            raise ConfigError(f"output_type: must be {', '.join(OUTPUTS)}, got {output_type!r}")
        for key, value, allowed in (
            ("num_videos", num_videos, Count),
            ("num_videos_per_prompt", num_videos_per_prompt, Count),
            ("num_inference_steps", num_inference_steps, Count),
            ("num_frames", num_frames, Length),
            ("height", height, Pixels),
            ("width", width, Pixels),
            ("known", known, Number),
        ):
            if value is not None:
                whole_number(key, value, allowed)
        model = Sampleable(name="this generator", facts=self.denoiser.facts)
        backbone = cast(Backbone, self.vae.backbone)
        if model.facts.text is not None and prompt is None:
            classes, prompt = (), classes
        asked, texts, negatives = map(texts_of, (classes, prompt, negative_prompt))
        given = given_of(first, image, video, group=backbone.stride.time, from_end=from_end)
        lists = {"classes": len(asked), "first": len(given), "prompt": len(texts)}
        drawn = len(generator) if isinstance(generator, Sequence) else 0
        noises = {"generator": drawn, "latents": 0 if latents is None else len(latents)}
        batch = Batch.of(lists, noises, num=num_videos, repeats=num_videos_per_prompt)

        stated = {
            "steps": num_inference_steps,
            "guidance": guidance_scale,
            "time_shift": time_shift,
        }
        changes: dict[str, Any] = {key: value for key, value in stated.items() if value is not None}
        sampler = replace(model.sampler, **changes)
        if sampler.guidance != 1:
            model.check_guidance(key="guidance_scale")
        known = known or default_known(model.facts, first=bool(given), frames=num_frames)
        if known:
            model.check_history(key="first" if given else "known")
        frames = num_frames or frames_of(model.scale.shape[1], backbone)
        shape = window_shape(
            backbone, model.scale, frames=frames, height=height, width=width, known=known
        )
        model.check_groups(shape[1], backbone, key="num_frames")
        if output_type == "latent" and frames > frames_of(shape[1], backbone):
            raise ConfigError(
                f"output_type: {frames} frames are made in several windows, which have no common "
                f"latents; ask for pixels, or for {frames_of(shape[1], backbone)} frames"
            )
        if latents is not None and latents.shape[1:] != shape:
            raise ConfigError(f"latents: must be {(batch.num, *shape)}, got {tuple(latents.shape)}")
        begun = None
        if given:
            check_room(frames, given=frames_of(known, backbone))
            begun = self._beginnings(given, model, shape, batch, known=known, from_end=from_end)
        if known:
            for count in sorted(begun.group_counts(batch.num) if begun else [known]):
                model.say_if_unlearned(count, backbone)

        seeds = seeds_of(seed, generator)
        is_folder = isinstance(first, str | Path) and len(given) > 1  # its files have their classes
        each = None if is_folder else batch.items(asked)
        self._interrupt, self._guidance_scale = False, sampler.guidance
        self._num_timesteps = sampler.steps
        generation = _CalledGeneration(
            denoiser=self.denoiser,
            dtype=self.denoiser.dtype,
            backbone=cast(Backbone, _ThroughVAE(self.vae)),
            scale=model.scale,
            shape=shape,
            sampler=sampler,
            labels=labels_of(model, asked, begun, seeds, each=each, num=batch.num),
            seed=seeds[0],
            device=self._execution_device,
            history_groups=model.facts.history_groups,
            prompts=self._prompts(model, texts, negatives, batch),
            pipeline=self,
            seeds=seeds,
            start=latents,
            callback=callback_on_step_end,
            shown=self._callback_inputs(callback_on_step_end, callback_on_step_end_tensor_inputs),
            kept=[] if output_type == "latent" else None,
        )
        videos = self._videos(generation, begun, num=batch.num, frames=frames, known=known)
        self.maybe_free_model_hooks()
        names = [(*model.classes, "")[generation.labels.of(i)] for i in range(batch.num)]
        made = videos if isinstance(videos, Tensor) else _as(output_type, videos)
        output = PVPipelineOutput(frames=made, classes=names, fps=model.fps)
        return output if return_dict else output.to_tuple()

    def _prompts(
        self, model: Sampleable, texts: Sequence[str], negatives: Sequence[str], batch: Batch
    ) -> Prompts | None:
        if not (texts or negatives):
            return None
        config = model.text_config(key="prompt")
        if self.text_encoder is None or self.tokenizer is None:
            raise ConfigError("prompt: this pipeline was loaded without its text_encoder")
        if len(negatives) not in (0, 1, len(texts)):
            raise ConfigError(
                f"negative_prompt: has {len(negatives)} items for {len(texts)} prompts; give one, "
                "or one for each"
            )
        prompts = Prompts(
            encoder=TextEncoder(self.text_encoder, self.tokenizer, tokens=config.tokens),
            texts=[text for text in texts or [""] for _ in range(batch.repeats)],
            negatives=[text for text in negatives or [""] for _ in range(batch.repeats)],
        )
        prompts.check_guidance(self._guidance_scale, key="guidance_scale")
        prompts.say_losses()
        return prompts

    def _callback_inputs(self, callback: Callback | None, names: Sequence[str]) -> Sequence[str]:
        names = getattr(callback, "tensor_inputs", names)  # diffusers' PipelineCallback has its own
        if unknown := [name for name in names if name not in self._callback_tensor_inputs]:
            raise ConfigError(
                f"callback_on_step_end_tensor_inputs: only latents can be given, got {unknown[0]!r}"
            )
        return names

    def _beginnings(
        self,
        given: Sequence[Given],
        model: Sampleable,
        shape: Sequence[int],
        batch: Batch,
        *,
        known: int,
        from_end: bool,
    ) -> Beginnings:
        stride, wanted = self.vae.backbone.stride, frames_of(known, self.vae.backbone)
        size = shape[2] * stride.space, shape[3] * stride.space
        files = FileBeginnings(
            files=[one for one in given if isinstance(one, Path)],
            facts=model.facts,
            wanted=wanted,
            group=stride.time,
            size=size,
            from_end=from_end,
        )
        files.say_rates(batch.num)
        parts = [
            replace(files, files=[one])
            if isinstance(one, Path)
            else fitted(whole_groups(one, wanted, group=stride.time, from_end=from_end), size)
            for one in given
        ]
        return MixedBeginnings(parts, group=stride.time, repeats=batch.repeats)

    def _videos(
        self,
        generation: _CalledGeneration,
        begun: Beginnings | None,
        *,
        num: int,
        frames: int,
        known: int,
    ) -> Frames | Tensor:
        """Generate all videos as uint8 (B, T, H, W, 3), or latents if ``generation`` keeps them."""
        size = num if generation.callback else min(num, BATCH)  # a callback sees the whole batch
        if generation.kept is None:
            generation.check_memory(size, frames=frames, remedy="num_videos")
        made = []
        with self.progress_bar(total=num) as bar:
            for start in range(0, num, size):
                block = range(start, min(start + size, num))
                firsts = None if begun is None else [to_pixels(begun.frames(i)) for i in block]
                pixels = generation.videos(block, firsts, frames=frames, known=known, done=_unheard)
                if generation.kept is None:
                    made.append(to_uint8(pixels()))
                bar.update(len(block))
        if generation.kept is None:
            return np.concatenate(made)
        z = generation.scale.denormalize(torch.cat(generation.kept))
        z = z[:, :, : self.vae.backbone.latent_frames(frames)]
        config = self.vae.config
        mean, std = (
            z.new_tensor(v).view(-1, 1, 1, 1) for v in (config.latents_mean, config.latents_std)
        )
        return (z - mean) / std


@dataclass(frozen=True, kw_only=True)
class _CalledGeneration(Generation):
    """A generation with the caller's noise and callback."""

    pipeline: PVPipeline
    seeds: Sequence[int]
    start: Tensor | None
    """Noise of the first window."""
    callback: Callback | None
    shown: Sequence[str]
    """Names of the tensors that the callback gets."""
    kept: list[Tensor] | None
    """Collects the latents, if they are the output."""

    def latents(self, block: range, known: Tensor | None, window: int, *, done: Done) -> Tensor:
        z = super().latents(block, known, window, done=done)
        if self.kept is not None:
            self.kept.append(z)
        return z

    def _noise(self, index: int, window: int) -> Tensor:
        if self.start is not None and not window:
            return self.start[index].float()
        if len(self.seeds) == 1:
            return super()._noise(index, window)
        place = [window] if window else []
        generator = seeding.torch_generator(self.seeds[index], "sample", 0, *place)
        return torch.randn(self.shape, generator=generator)

    def _velocity(self, x: Tensor, time: Tensor, label: Tensor | None, *text: Text) -> Tensor:
        if self.pipeline.interrupt:
            return torch.zeros_like(x)
        return super()._velocity(x, time, label, *text)

    def _after_step(self, step: int, x: Tensor) -> None:
        if self.callback is None or self.pipeline.interrupt:
            return
        shift = shift_of(self.shape, base=self.sampler.time_shift)
        time = torch.tensor(1000 * grid(self.sampler.steps, shift=shift)[step - 1][0])
        tensors = {name: x.clone() for name in self.shown}
        changed = self.callback(self.pipeline, step - 1, time, tensors) or {}
        x.copy_(changed.get("latents", x))


class _ThroughVAE:
    """Adapts ``vae`` to the sampler's backbone interface, with its tiling, dtype and offloading."""

    def __init__(self, vae: AutoencoderPV) -> None:
        self._vae, self.stride = vae, vae.backbone.stride

    def encode(self, x: Tensor) -> Posterior:
        found = self._vae.encode(x.to(self._vae.dtype)).latent_dist
        return Posterior(found.mean.float(), found.logvar.float())

    def decode(self, z: Tensor) -> Tensor:
        x: Tensor = self._vae.decode(z.to(self._vae.dtype)).sample
        return x.float()


def _unheard(_share: float) -> None:
    """Ignore the sampler's progress, since the progress bar counts videos and not steps."""


def _as(output_type: str, videos: Frames) -> Any:
    if output_type == "uint8":
        return videos
    if output_type == "pil":
        return [[Image.fromarray(frame) for frame in video] for video in videos]
    scaled = videos.astype(np.float32) / 255
    if output_type == "np":
        return scaled
    return rearrange(torch.from_numpy(scaled), "b t h w c -> b t c h w")
