"""Sampling videos: draw each sample's noise and class, run the denoiser, and decode.

Sample i depends only on (seed, i), so any number of processes makes the same samples. A different
batch size changes only the rounding.
"""

import os
from bisect import bisect
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import accumulate, groupby
from pathlib import Path

import torch
from torch import Tensor

from arch.interface import Backbone, Denoiser, Text
from pvvae import seeding
from pvvae.data.latents.captions import latent_captions
from pvvae.data.latents.metadata import LatentScale
from pvvae.data.latents.shards import LatentDataset, latent_subset
from pvvae.data.shards.index import ShardIndex
from pvvae.data.tables.text import text_lines
from pvvae.denoiser.rectified_flow import (
    LabelledVelocity,
    SamplerConfig,
    continuing,
    guided,
    sample,
)
from pvvae.denoiser.rollout import roll_out
from pvvae.errors import ConfigError
from pvvae.pretrained.text_encoder import TextEncoder
from pvvae.run.fingerprints import path_in_run
from pvvae.run.folder import is_run, read_config
from pvvae.run.progress import say

# --- Prompts

LARGEST_PROMPT_FILE = 2**24
"""The most bytes in a file of prompts. Ours: 50,000 prompts of 50 words."""
LONGEST_PROMPT = 2**16
"""The most characters in a prompt. Ours: far more than any encoder reads."""


@dataclass(frozen=True, kw_only=True)
class Prompts:
    """Prompts and negative prompts, which the samples take in turn, and their encoder."""

    encoder: TextEncoder
    texts: Sequence[str]
    negatives: Sequence[str] = ("",)
    """The negative prompts, which guidance steers away from."""

    def of(self, index: int) -> str:
        """The prompt of sample ``index``."""
        return self.texts[index % len(self.texts)]

    def check_guidance(self, guidance: float, *, key: str) -> None:
        """Raise a ConfigError if this guidance, set by ``key``, ignores a negative prompt."""
        if any(self.negatives) and guidance == 1:
            raise ConfigError(
                f"negative_prompt: has no effect at a guidance of 1; leave it out, or set {key} to "
                "a value such as 4"
            )

    def say_losses(self) -> None:
        """Say which parts of the prompts the encoder drops."""
        different = list(dict.fromkeys(filter(None, (*self.texts, *self.negatives))))
        if line := self.encoder.losses(different, what="prompts"):
            say(line)

    def conditioned(
        self, denoiser: Callable[..., Tensor], block: range, *, device: torch.device
    ) -> tuple[LabelledVelocity, Tensor, Tensor]:
        """Return a denoiser that looks texts up by label, and the labels (B,) of the prompts and
        of the negative prompts."""
        negatives = [self.negatives[i % len(self.negatives)] for i in block]
        text = self.encoder([*map(self.of, block), *negatives], device=device)

        def velocity(x: Tensor, time: Tensor, label: Tensor | None) -> Tensor:
            return denoiser(x, time, None, Text(text.tokens[label], text.lengths[label]))

        own, negative = torch.arange(2 * len(block), device=device).chunk(2)
        return velocity, own, negative


def read_prompts(path: Path) -> tuple[str, ...]:
    """The lines of a text file that are not blank.

    Raises:
        ConfigError: if it cannot be read, is too large, or has none.
    """
    if path.is_file() and (size := path.stat().st_size) > LARGEST_PROMPT_FILE:
        raise ConfigError(
            f"{path}: has {size / 2**20:,.1f} MB, and a file of prompts may have "
            f"{LARGEST_PROMPT_FILE >> 20}; split it, and sample from each part"
        )
    notes: set[str] = set()
    try:
        lines = text_lines(path, notes.add, longest=LONGEST_PROMPT)
        prompts = tuple(filter(None, map(str.strip, lines)))
    except ConfigError as error:
        raise ConfigError(str(error).replace("as CSV in", "as text in")) from None
    if notes:
        say(f"{path}: not UTF-8, so read as Windows-1252; save it as UTF-8 if prompts look wrong")
    if not prompts:
        raise ConfigError(f"{path}: has no prompts; write one on each line")
    return prompts


def training_prompts(run: Path, *, num: int, seed: int) -> list[str]:
    """The captions of ``num`` random training clips of a run; number i depends on (seed, i).

    Raises:
        ConfigError: if it is no run, or its captions are gone.
    """
    try:
        caption, among = _training_captions(run)
    except ConfigError as error:
        raise ConfigError(
            f"prompts: give some with --prompt, or prompts= in a config; the training captions of "
            f"{run} are not at hand ({error})"
        ) from None
    draws = (seeding.numpy_generator(seed, "prompt", i).integers(len(among)) for i in range(num))
    return [caption(among[int(draw)]) for draw in draws]


def _training_captions(run: Path) -> tuple[Callable[[int], str], Sequence[int]]:
    """A function from clip index to caption, and the indices of the run's training clips."""
    if not is_run(run):
        raise ConfigError("it is an export")
    plain = read_config(run)
    if not isinstance(plain["latents"], str):
        local = path_in_run(run, plain["latents"]["train"])
        index = ShardIndex.open(local if local.exists() else plain["latents"]["train"], cut=True)
        index.require_captions()
        return index.caption, range(len(index))
    latents = LatentDataset(path_in_run(run, plain["latents"]) / "train")
    among: Sequence[int] = range(len(latents))
    if (subset := plain.get("subset")) is not None:
        among = latent_subset(latents, str(path_in_run(run, subset))).indices.tolist()
    return latent_captions(latents).__getitem__, among


# --- Classes and generation

Done = Callable[[float], None]
"""Called with the fraction of a batch that is done, from 0 to 1."""
GOLDEN = (5**0.5 - 1) / 2


@dataclass(frozen=True, kw_only=True)
class Labels:
    """The class of every sample."""

    seed: int
    choices: Sequence[int]
    """Classes to draw from; empty if the data have none."""
    clips: Sequence[int] = ()
    """Training clips per class, in proportion to which classes are drawn; empty for uniform."""
    given: Sequence[int] | None = None
    """The class of each sample, if they are fixed instead of drawn."""
    purpose: str = "label"
    """A name mixed into the seed, so that different uses of one seed get independent draws."""

    @cached_property
    def is_uneven(self) -> bool:
        """Whether some classes are drawn more often than others."""
        counts = {self.clips[label] for label in self.choices} if self.clips else set()
        return self.given is None and len(counts) > 1

    def of(self, index: int) -> int:
        """The class of sample ``index``; 0 if there are no classes."""
        if self.given is not None:
            return self.given[index]
        if self.is_uneven:
            # Steps of the golden ratio cover [0, 1) evenly, so few samples have the shares too.
            start = seeding.numpy_generator(self.seed, self.purpose).random()
            ends = list(accumulate(self.clips[label] for label in self.choices))
            return self.choices[bisect(ends, (start + index * GOLDEN) % 1 * ends[-1])]
        generator = seeding.numpy_generator(self.seed, self.purpose, index)
        drawn = int(generator.integers(max(len(self.choices), 1)))
        return self.choices[drawn] if self.choices else 0


@dataclass(frozen=True, kw_only=True)
class Generation:
    """A denoiser and a VAE on one device, with the settings that all samples share."""

    denoiser: Denoiser
    dtype: torch.dtype
    """The denoiser's compute precision; the sampler's state is float32."""
    backbone: Backbone
    scale: LatentScale
    """Normalisation of the latents that the denoiser was trained on."""
    shape: tuple[int, int, int, int]
    """(c, t, h, w) of one window of latents."""
    sampler: SamplerConfig
    labels: Labels
    seed: int
    device: torch.device
    history_groups: Sequence[int] | None = None
    """The numbers of groups that the denoiser has learned to continue; None for any."""
    prompts: Prompts | None = None
    """The prompts for a text-conditioned denoiser; with None, it gets empty captions."""

    def check_memory(self, batch: int, *, frames: int, remedy: str) -> None:
        """Raise ConfigError if the device cannot even hold two copies of a batch's pixels."""
        height, width = (cells * self.backbone.stride.space for cells in self.shape[2:])
        needed = 2 * batch * 3 * frames * height * width * torch.float32.itemsize
        total = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
        if self.device.type == "cuda":
            total = torch.cuda.get_device_properties(self.device).total_memory
        if needed > total:
            raise ConfigError(
                f"frames, height and width: {batch} videos of {frames} x {height} x {width} need "
                f"over {needed / 2**30:.0f} GiB, and the {self.device.type} has "
                f"{total / 2**30:.0f}; ask for less, or lower {remedy}"
            )

    def begin(self, block: range, *, done: Done) -> Callable[[], Tensor]:
        """Denoise ``block``, and return a function that decodes it to (B, 3, T, H, W)."""
        z = self.latents(block, None, 0, done=done)
        return lambda: self.backbone.decode(self.scale.denormalize(z))

    def roll_out(
        self, block: range, first: Tensor | None, *, frames: int, known: int, done: Done
    ) -> Tensor:
        """Videos (B, 3, frames, H, W), window by window, by ``roll_out``."""
        with torch.inference_mode():
            return roll_out(
                self.backbone,
                self.scale,
                lambda given, window: self.latents(block, given, window, done=done),
                frames=frames,
                known=known,
                first=None if first is None else first.to(self.device),
                learned=self.history_groups,
            )

    def videos(
        self, block: range, firsts: Sequence[Tensor] | None, *, frames: int, known: int, done: Done
    ) -> Callable[[], Tensor]:
        """Generate in one window if ``known`` is 0, else window by window.

        Returns a function that gives the pixels (B, 3, T, H, W); a rollout has already decoded
        them. ``firsts`` holds the given frames (1, 3, T, H, W) of each sample, and their T may
        differ.
        """
        if not known:
            return self.begin(block, done=done)
        if firsts is None:
            video = self.roll_out(block, None, frames=frames, known=known, done=done)
            return lambda: video
        videos = []
        for _, alike in groupby(zip(block, firsts, strict=True), key=lambda one: one[1].shape):
            numbers, given = zip(*alike, strict=True)
            part = range(numbers[0], numbers[-1] + 1)
            videos.append(
                self.roll_out(part, torch.cat(given), frames=frames, known=known, done=done)
            )
        return lambda: torch.cat(videos)

    def latents(self, block: range, known: Tensor | None, window: int, *, done: Done) -> Tensor:
        """Normalised latents (B, c, t, h, w) of a window of the samples in ``block``.

        Args:
            block: indices of the samples.
            known: (B, c, k, h, w) given leading groups.
            window: index of the window; each has its own noise.
            done: called after every step.
        """
        noise = torch.stack([self._noise(i, window) for i in block]).to(self.device)
        label = None
        if self.denoiser.num_classes:
            label = torch.tensor([self.labels.of(i) for i in block], device=self.device)
        denoiser: LabelledVelocity = self._velocity
        null: int | Tensor = self.denoiser.num_classes
        if self.prompts is not None:
            denoiser, label, null = self.prompts.conditioned(
                self._velocity, block, device=self.device
            )
        velocity = guided(
            denoiser if known is None else continuing(denoiser, known),
            label=label,
            null_label=null,
            config=self.sampler,
        )

        def on_step(step: int, x: Tensor) -> None:
            done(step / self.sampler.steps)
            self._after_step(step, x)

        with torch.inference_mode():
            z = sample(velocity, noise, self.sampler, on_step=on_step)
        return z if known is None else torch.cat([known, z[:, :, known.shape[2] :]], dim=2)

    def _after_step(self, step: int, x: Tensor) -> None:
        """A hook called after each solver step, in which a subclass may change ``x`` in place."""

    def _noise(self, index: int, window: int) -> Tensor:
        place = [window] if window else []
        generator = seeding.torch_generator(self.seed, "sample", index, *place)
        return torch.randn(self.shape, generator=generator)

    def _velocity(self, x: Tensor, time: Tensor, label: Tensor | None, *text: Text) -> Tensor:
        velocity: Tensor = self.denoiser(x.to(self.dtype), time, label, *text)
        return velocity.clone()  # a compiled denoiser may reuse its output buffer
