"""The arguments of a call of ``PVPipeline``, turned into one value for each video."""

import io
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np
import torch
from PIL import Image
from torch import Tensor

from pvvae.data.video.images import ORIENTATION, read_image
from pvvae.data.video.video import Frames
from pvvae.denoiser.beginnings import Beginnings, media_files
from pvvae.denoiser.generator import Sampleable, class_choices, continued_label
from pvvae.denoiser.sampling import Labels
from pvvae.errors import ConfigError

# --- Images and videos to continue, in every form that diffusers takes

Given = Path | Frames
"""What one video begins with: a file, or frames (T, H, W, 3)."""


def given_images(images: Any) -> list[Given]:
    """Convert one image, or a batch of them, to a list of conditioning inputs."""
    if _is_list(images) or (isinstance(images, np.ndarray | Tensor) and images.ndim == 4):
        return [given for image in images for given in _one(image, key="image")]
    return _one(images, key="image")


def given_videos(videos: Any, *, key: str = "video") -> list[Given]:
    """Convert one video (possibly a list of frames) or a batch to a list of conditioning inputs."""
    if _is_list(videos) and len(videos) and all(map(_is_frame, videos)):
        return _one(videos, key=key)
    if _is_list(videos) or (isinstance(videos, np.ndarray | Tensor) and videos.ndim == 5):
        return [given for video in videos for given in _one(video, key=key)]
    return _one(videos, key=key)


def given_first(first: Any, *, group: int, from_end: bool) -> list[Given]:
    """Like :func:`given_videos`, but images too few or unequal in size for a video are a batch."""
    if not (_is_list(first) and len(first) > 1 and all(map(_is_frame, first))):
        return given_videos(first, key="first")
    frames = [_frames(image, key="first") for image in first]
    if len({frame.shape for frame in frames}) > 1 or (len(frames) <= group and not from_end):
        return [*frames]
    return [np.concatenate(frames)]


def _is_list(value: Any) -> bool:
    return isinstance(value, Sequence) and not isinstance(value, str | bytes)


def _is_frame(value: Any) -> bool:
    if isinstance(value, Image.Image):
        return _animation(value) is None
    return isinstance(value, np.ndarray | Tensor) and value.ndim == 3


def _animation(image: Image.Image) -> Path | None:
    """The file of an opened animation, unless the caller has chosen a later frame of it."""
    name = getattr(image, "filename", "")
    moves = getattr(image, "is_animated", False) and image.format != "MPO" and not image.tell()
    return Path(name) if name and moves else None


def _one(value: Any, *, key: str) -> list[Given]:
    """Convert one value to a conditioning input, or a folder to one input for each media file."""
    if isinstance(value, Image.Image):
        value = _animation(value) or value
    if isinstance(value, str | Path):
        if (found := media_files(str(value))) is None:
            raise ConfigError(f"{key}: {value} has shards; name a video, an image or their folder")
        return [*found[0]]
    parts = [_frames(frame, key=key) for frame in (value if _is_list(value) else [value])]
    if len({part.shape[1:] for part in parts}) != 1:
        raise ConfigError(f"{key}: a video needs one or more frames, all of the same size")
    return [np.concatenate(parts)]


def _frames(value: Any, *, key: str) -> Frames:
    """Frames (T, H, W, 3) of an image, an array (..., H, W, 3) or a tensor (..., 3, H, W)."""
    if isinstance(value, Image.Image):
        return _as_its_file(value, key=key)[None]
    if not isinstance(value, np.ndarray | Tensor):
        raise ConfigError(
            f"{key}: must be a path, a PIL image, an array, a tensor or a list of them, got "
            f"{type(value).__name__}"
        )
    clip = value
    if isinstance(clip, Tensor):
        clip = clip.detach().cpu().movedim(-3, -1) if clip.ndim > 2 else clip
        clip = (clip.float() if clip.is_floating_point() else clip).numpy()
    if clip.dtype.kind == "f" and clip.size and clip.min() >= 0 and clip.max() <= 1:
        clip = (clip * 255).round().astype(np.uint8)
    frames: Frames = clip[None] if clip.ndim == 3 else clip
    if frames.dtype != np.uint8 or frames.ndim != 4 or frames.shape[3] != 3 or not frames.size:
        raise ConfigError(
            f"{key}: must be uint8 or in [0, 1], as an array (T, H, W, 3) or a tensor "
            f"(T, 3, H, W); got {value.dtype} {tuple(value.shape)}"
        )
    return frames


def _as_its_file(image: Image.Image, *, key: str) -> Frames:
    """Convert a PIL image to pixels (H, W, 3) as if read from a file: upright, sRGB, on white."""
    image.load()
    if image.mode == "F":
        raise ConfigError(f"{key}: an image of floats has no levels; convert it to RGB")
    if image.mode.startswith("I"):
        image = _with_info(Image.fromarray(np.asarray(image).clip(0, 65535).astype("u2")), image)
    elif image.mode not in ("1", "L", "LA", "P", "RGB", "RGBA", "CMYK"):
        image = image.convert("RGBA" if image.has_transparency_data else "RGB")
    turn = Image.Exif()
    turn[ORIENTATION] = image.getexif().get(ORIENTATION, 1)
    file, kind = io.BytesIO(), "TIFF" if image.mode == "CMYK" else "PNG"
    image.save(file, kind, exif=turn, icc_profile=image.info.get("icc_profile"), compress_level=0)
    return read_image(file.getvalue(), name=key)


def _with_info(image: Image.Image, source: Image.Image) -> Image.Image:
    image.info = dict(source.info)
    return image


# --- One value for each video


@dataclass(frozen=True)
class Batch:
    """How many videos a call makes, and which item of its lists each one takes."""

    num: int
    repeats: int

    @classmethod
    def of(
        cls, lists: dict[str, int], noises: dict[str, int], *, num: int | None, repeats: int
    ) -> Batch:
        """Infer the batch from the lengths of per-prompt (``lists``) and per-video arguments.

        Raises:
            ConfigError: if they do not fit together.
        """
        if min(lists["prompt"], lists["first"]) > 1 and lists["prompt"] != lists["first"]:
            raise ConfigError(
                f"prompt: has {lists['prompt']} items for {lists['first']} images or videos; give "
                "one, or one for each"
            )
        if num is not None and num < lists["prompt"] * repeats and lists["prompt"] > 1:
            raise ConfigError(f"num_videos: {num} are too few for all prompts; leave it out")
        if num is None:
            # Several classes beside beginnings may also be those that the beginnings have.
            longest = lists["first"] if lists["first"] > 1 else max(lists.values())
            num = longest * repeats if longest > 1 else max(*noises.values(), repeats)
        for key, length in noises.items():
            if length and length != num:
                raise ConfigError(f"{key}: has {length} items for {num} videos; give one for each")
        return cls(num, repeats)

    def items(self, values: Sequence[str]) -> list[str] | None:
        """Repeat per-prompt values for each video; None unless there is one for each prompt."""
        if len(values) * self.repeats != self.num:
            return None
        return [value for value in values for _ in range(self.repeats)]


def texts_of(value: str | Sequence[str] | None) -> tuple[str, ...]:
    """Convert prompts or class names, given as a string, a sequence or None, to a tuple."""
    texts = (value,) if isinstance(value, str) else tuple(() if value is None else value)
    if wrong := [text for text in texts if not isinstance(text, str)]:
        raise ConfigError(f"classes and prompts must be strings, got {type(wrong[0]).__name__}")
    return texts


def given_of(first: Any, image: Any, video: Any, *, group: int, from_end: bool) -> list[Given]:
    """The images or videos that a call continues; empty if it starts from noise."""
    stated = [value for value in (first, image, video) if value is not None]
    if len(stated) > 1:
        raise ConfigError("first, image and video: each names what to continue; give only one")
    if first is not None:
        found = given_first(first, group=group, from_end=from_end)
    elif image is not None:
        found = given_images(image)
    else:
        found = [] if video is None else given_videos(video)
    if stated and not found:
        raise ConfigError("first: the list is empty; give at least one image or video")
    return found


def seeds_of(
    seed: int | None, generator: torch.Generator | Sequence[torch.Generator] | None
) -> list[int]:
    """One seed for all videos, or one for each."""
    if seed is not None and generator is not None:
        raise ConfigError("seed and generator: both choose the noise; give only one")
    if seed is not None:
        return [seed]
    sources = list(generator) if isinstance(generator, Sequence) else [generator]
    return [
        int(torch.randint(2**31, (), generator=one, device="cpu" if one is None else one.device))
        for one in sources or [None]
    ]


def labels_of(
    model: Sampleable,
    asked: Sequence[str],
    begun: Beginnings | None,
    seeds: Sequence[int],
    *,
    each: Sequence[str] | None,
    num: int,
) -> Labels:
    """The class of each video: as named, that of the clip that it continues, or drawn."""
    clips = () if asked else model.facts.class_clips
    labels = Labels(seed=seeds[0], choices=class_choices(model, asked), clips=clips)
    if each is not None:
        return replace(labels, given=[model.classes.index(name) for name in each])
    if begun is not None:
        own = [(begun.class_of(i), begun.name(i)) for i in range(num)]
        found = [continued_label(model, name, asked=asked, where=at) for name, at in own]
        return replace(labels, given=found)
    if len(seeds) > 1:
        return replace(labels, given=[replace(labels, seed=seed).of(0) for seed in seeds])
    return labels
