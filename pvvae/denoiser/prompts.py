"""The prompt of each sample: given by the user, or drawn from the training captions."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

import torch
from torch import Tensor

from arch.interface import Text
from pvvae import seeding
from pvvae.data.latent_captions import latent_captions
from pvvae.data.latent_shards import LatentDataset
from pvvae.data.latent_subset import latent_subset
from pvvae.data.shards.index import ShardIndex
from pvvae.data.tables.text import text_lines
from pvvae.denoiser.rectified_flow import LabelledVelocity
from pvvae.errors import ConfigError
from pvvae.pretrained.text_encoder import TextEncoder
from pvvae.run.folder import is_run, read_config
from pvvae.run.places import path_in_run
from pvvae.run.progress_bar import say

LARGEST_FILE = 2**24
"""Bytes of a file of prompts. Ours: 50,000 prompts of 50 words."""
LONGEST_PROMPT = 2**16
"""Characters of one of its lines. Ours: far more than any encoder reads."""


@dataclass(frozen=True, kw_only=True)
class Prompts:
    """The samples take these in turn."""

    encoder: TextEncoder
    texts: Sequence[str]
    negatives: Sequence[str] = ("",)
    """What guidance leads away from."""

    def of(self, index: int) -> str:
        """The prompt of sample ``index``."""
        return self.texts[index % len(self.texts)]

    def say_losses(self, *, guidance: float) -> None:
        """Say which parts of the prompts have no effect."""
        different = list(dict.fromkeys(filter(None, (*self.texts, *self.negatives))))
        if line := self.encoder.losses(different, what="prompts"):
            say(line)
        if any(self.negatives) and guidance == 1:
            say("the negative prompt has no effect at a guidance of 1; try a guidance of 4")

    def conditioned(
        self, denoiser: Callable[..., Tensor], block: range, *, device: torch.device
    ) -> tuple[LabelledVelocity, Tensor, Tensor]:
        """A velocity whose labels number texts, and the labels (B,) of prompts and negatives."""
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
    if path.is_file() and (size := path.stat().st_size) > LARGEST_FILE:
        raise ConfigError(
            f"{path}: has {size / 2**20:,.1f} MB, and a file of prompts may have "
            f"{LARGEST_FILE >> 20}; split it, and sample from each part"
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
    """The caption of a clip by its number, and the numbers of the clips that were learned."""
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
