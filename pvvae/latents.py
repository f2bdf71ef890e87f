"""Stored latents as a torch data set, for training a denoiser of one's own without DeepSpeed."""

import operator
from dataclasses import replace
from itertools import islice
from pathlib import Path
from typing import Any, Literal, TypedDict

import torch
from torch import Tensor
from torch.utils.data import Dataset

from arch.interface import PeerConfig, Posterior
from pvvae.data.latents.captions import (
    CAPTIONS_FILE,
    LatentCaptions,
    clips_of,
    latent_captions,
    say_mirrored_classes,
)
from pvvae.data.latents.metadata import STATISTICS, encoder_digest, vae_of_latents
from pvvae.data.latents.shards import LatentDataset
from pvvae.errors import ConfigError, quoted
from pvvae.model import PredictiveVAE
from pvvae.pretrained.scored_runs import latents_run
from pvvae.pretrained.vae_source import vae_versions
from pvvae.run.fingerprints import path_in_run, project_of
from pvvae.run.progress import say


class LatentItem(TypedDict):
    """One clip. The default collation of a ``DataLoader`` turns these into a batch."""

    latent: Tensor
    """The latent (c, t, h, w), in float32."""
    label: int
    """The index of its class in ``classes``, or -1 if it has none."""
    caption: str
    """One of its captions, or the empty string if it has none."""
    index: int
    """Its position in the data set."""


class StoredLatents(Dataset[LatentItem]):
    """One split of a run of the stage ``extract_latents``.

    Every read draws new posterior noise, and one of the clip's captions, from torch's global
    generator. ``torch.manual_seed`` therefore makes the draws repeatable.
    """

    def __init__(
        self,
        run: str | Path,
        split: Literal["train", "held_out"] = "train",
        *,
        sample: bool | None = None,
        normalized: bool = True,
        vae: str | Path | None = None,
    ) -> None:
        """Open the latents. Their files are read only when an item is requested.

        Args:
            run: the run folder, or a pipeline's folder.
            split: which of its two splits to read.
            sample: whether to sample from the posterior, or else take its mean. By default
                training clips are sampled and held-out clips are not, as in the stage ``latte``.
            normalized: whether items are normalised with the statistics of the training split.
            vae: the VAE for :meth:`decode`; by default, the one that made the latents. A
                pipeline's folder stands for its final VAE.

        Raises:
            ConfigError: if the run is missing, unfinished or damaged, or lacks the split.
        """
        run = latents_run(run)
        self._run, self._vae_source = Path(run).absolute(), vae
        if split not in ("train", "held_out"):
            raise ConfigError(f"split: must be train or held_out, got {quoted(split)}")
        if (self._run / STATISTICS).is_file():
            raise ConfigError(f"{run}: is one split; name the run folder above it, and set split=")
        self._train = LatentDataset(self._run / "train")
        if not (self._run / split).is_dir():
            raise ConfigError(f"{run}: has no held-out split; extract again with held_out=FOLDER")
        self._split = self._train if split == "train" else LatentDataset(self._run / split)
        self._sample = split == "train" if sample is None else sample
        self._normalized = normalized
        # The splits may have been packed separately, and then number their classes differently.
        numbers = {name: number for number, name in enumerate(self.classes)}
        self._labels = [numbers.get(name, -1) for name in self._split.classes]
        self._captions = _captions_of(self._split)
        self._vae: PredictiveVAE | None = None
        say_mirrored_classes(self._run, self.classes)

    @property
    def shape(self) -> tuple[int, int, int, int]:
        """The shape (c, t, h, w) of every latent."""
        return self._split.shape

    @property
    def classes(self) -> tuple[str, ...]:
        """The names of the training split's classes, in the order of their labels."""
        return self._train.classes

    @property
    def mean(self) -> Tensor:
        """The mean (c,) of each channel over the training split."""
        return self._train.mean.clone()

    @property
    def std(self) -> Tensor:
        """The standard deviation (c,) of each channel of the training split's samples."""
        return self._train.deviation.clone()

    def __len__(self) -> int:
        return len(self._split)

    def __getitem__(self, index: int) -> LatentItem:
        index = self._position(index)
        mean, logvar, label = self._split[index]
        z = mean.to(torch.float32, copy=True)
        if self._sample:
            z = Posterior(z, logvar.float()).sample(torch.randn(z.shape))
        texts = self.captions(index) or ("",)
        return LatentItem(
            latent=self.normalize(z) if self._normalized else z,
            label=-1 if label < 0 else self._labels[label],
            caption=texts[int(torch.randint(len(texts), ())) if len(texts) > 1 else 0],
            index=index,
        )

    def captions(self, index: int) -> tuple[str, ...]:
        """All captions of a clip."""
        position = self._position(index)
        return () if self._captions is None else self._captions.captions(position)

    def normalize(self, z: Tensor) -> Tensor:
        """Scale a VAE's latents (..., c, t, h, w) to mean 0 and deviation 1 in each channel."""
        return self._train.normalize(self._checked(z))

    def denormalize(self, z: Tensor) -> Tensor:
        """The inverse of :meth:`normalize`, which gives what the VAE's decoder takes."""
        return self._train.denormalize(self._checked(z))

    def decode(self, z: Tensor) -> Tensor:
        """Decode latents (B, c, t, h, w) in the scale of the items, on their device.

        The result is pixels (B, 3, T, H, W) in [-1, 1]. The first call loads the VAE. Gradients
        reach ``z``, except through pixels that are clamped.

        Raises:
            ConfigError: if the VAE is gone, or its encoder is not the one that made the latents.
        """
        if self._checked(z).ndim != 5:
            raise ConfigError(f"decode takes a batch (B, c, t, h, w), got {tuple(z.shape)}")
        self._vae = self._vae or self._open_vae()
        z = self.denormalize(z.float()) if self._normalized else z.float()
        return self._vae.to(z.device).backbone.decode(z).clamp(-1.0, 1.0)

    def __getstate__(self) -> dict[str, Any]:
        return vars(self) | {"_vae": None}  # the workers of a DataLoader need no VAE

    def _position(self, index: int) -> int:
        return range(len(self))[operator.index(index)]

    def _checked(self, z: Tensor) -> Tensor:
        if z.ndim < 4 or z.shape[-4] != self.shape[0]:
            raise ConfigError(
                f"latents must have the shape (..., {self.shape[0]}, t, h, w), got {tuple(z.shape)}"
            )
        return z

    def _open_vae(self) -> PredictiveVAE:
        remedy = "name the VAE that made them, or a decoder_finetune of it, as vae="
        problems = []
        for source in self._own_vaes() if self._vae_source is None else [str(self._vae_source)]:
            try:
                for _, vae in islice(vae_versions(source), 1 if self._vae_source else None):
                    is_same = self._train.encoder in ("", encoder_digest(vae.backbone.encoder))
                    if is_same and vae.backbone.latent_channels == self.shape[0]:
                        return vae.requires_grad_(False)
                name = source if isinstance(source, str) else source.weights
                problems.append(f"{name} did not encode these latents")
            except ConfigError as error:
                problems.append(f"cannot be decoded ({error})")
        raise ConfigError(f"{self._run}: {problems[0]}; {remedy}")

    def _own_vaes(self) -> list[str | PeerConfig]:
        """The places of the VAE that the run's config names, valid in any working folder."""
        source = vae_of_latents(self._run)
        if not isinstance(source, str):
            return [replace(source, weights=str(path_in_run(self._run, source.weights or "")))]
        projects = filter(None, map(project_of, (self._run, self._run.resolve())))
        places = [path_in_run(self._run, source), *(project / source for project in projects)]
        return list(dict.fromkeys(map(str, places)))


def _captions_of(latents: LatentDataset) -> LatentCaptions | None:
    if (latents.folder / CAPTIONS_FILE).is_file():
        return latent_captions(latents)
    index = clips_of(latents.folder)
    if index is None or not index.captions_digest:
        return None
    try:
        return latent_captions(latents)
    except ConfigError as error:  # the first releases did not record which clip a latent is
        say(f"{latents.folder}: all captions are empty: {error}")
        return None
