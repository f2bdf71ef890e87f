"""The arguments of a call of ``PVPipeline``, turned into one value for each video."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

import torch

from pvvae.denoiser.beginnings import (
    Beginnings,
)
from pvvae.denoiser.classes import class_choices, continued_label
from pvvae.denoiser.generator import Sampleable
from pvvae.denoiser.sampling import Labels
from pvvae.diffusers.given_frames import Given, given_first, given_images, given_videos
from pvvae.errors import ConfigError


@dataclass(frozen=True)
class Batch:
    """How many videos a call makes, and which item of its lists each one takes."""

    num: int
    repeats: int

    @classmethod
    def of(
        cls, lists: dict[str, int], noises: dict[str, int], *, num: int | None, repeats: int
    ) -> "Batch":
        """From the lengths of the arguments that have an item for each prompt, or for each video.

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
        """The value of each video, if there is exactly one for each prompt."""
        if len(values) * self.repeats != self.num:
            return None
        return [value for value in values for _ in range(self.repeats)]


def texts_of(value: str | Sequence[str] | None) -> tuple[str, ...]:
    """Prompts or classes, whether one was given, several or none."""
    texts = (value,) if isinstance(value, str) else tuple(() if value is None else value)
    if wrong := [text for text in texts if not isinstance(text, str)]:
        raise ConfigError(f"classes and prompts must be strings, got {type(wrong[0]).__name__}")
    return texts


def given_of(first: Any, image: Any, video: Any, *, group: int, from_end: bool) -> list[Given]:
    """The beginnings of a call; none if it starts from noise."""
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
