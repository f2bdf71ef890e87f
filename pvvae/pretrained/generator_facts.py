"""What sampling needs to know of a trained denoiser, apart from its weights and its VAE."""

from dataclasses import dataclass, field
from typing import Any

from arch.interface import DenoiserConfig
from arch.ranges import Count, Positive, Share
from pvvae.data.latent_format import check_facts
from pvvae.data.latent_scale import LatentScale
from pvvae.pretrained.text_encoder import TextConfig

Setting = bool | int | float | str | tuple[float, ...] | dict[str, Any] | None


@dataclass(frozen=True, kw_only=True)
class LearnedLatents:
    """The latents that a denoiser was trained on."""

    mean: tuple[float, ...]
    """Mean of each channel; the denoiser sees mean 0 and deviation 1."""
    std: tuple[float, ...]
    """What each channel is divided by: its deviation, unless channels are weighted."""
    data_std: tuple[float, ...] = ()
    """The measured deviation of each channel; empty if unknown."""
    recoding: float = 0.0
    """The training key of this name."""
    shape: tuple[int, int, int, int]
    """(c, t, h, w)."""
    classes: tuple[str, ...]
    empty_classes: tuple[str, ...] = ()
    """Classes without a training clip."""
    class_clips: tuple[int, ...] = ()
    """Training latents of each class; empty if unknown."""
    encoder: str = ""
    """Digest of the encoder that made them. Empty if unknown, or if the VAE is stored alongside."""
    frame_stride: Count = 1
    """Every n-th frame of the stored clips was taken."""
    fps: Positive | None = None
    """The rate at which frames were taken instead, if one was set."""
    playback_fps: Positive | None = None
    """Frames a second of the clips that were encoded; None if unknown."""

    def __post_init__(self) -> None:
        lists = {"mean": list(self.mean), "std": list(self.std), "classes": list(self.classes)}
        facts = {**lists, "shape": self.shape, "encoder": self.encoder}
        check_facts({**facts, "class_clips": list(self.class_clips) or None})
        if self.data_std and len(self.data_std) != len(self.std):
            raise ValueError(f"data_std: must have a number for each of {len(self.std)} channels")

    @property
    def scale(self) -> LatentScale:
        """The normalisation of these latents."""
        learned = [int(name not in self.empty_classes) for name in self.classes]
        return LatentScale(
            mean=self.mean,
            deviation=self.std,
            shape=self.shape,
            classes=self.classes,
            encoder=self.encoder,
            class_clips=self.class_clips or learned,
            data_deviation=self.data_std,
            recoding=self.recoding,
        )


@dataclass(frozen=True, kw_only=True)
class GeneratorFacts(LearnedLatents):
    """The latents, the network, and how it may be sampled."""

    denoiser: DenoiserConfig
    history: Share = 0.0
    """Share of training clips whose first groups were given; 0 cannot continue a video."""
    history_groups: tuple[Count, ...] | None = None
    """The numbers of groups that were given; None if any were, or if unknown."""
    null_label: bool = True
    """Whether labels or captions were dropped in training, so that it knows "no class"."""
    text: TextConfig | None = None
    """The encoder of its prompts; a pipeline's folder holds a copy of it."""
    sampler: dict[str, Setting] = field(default_factory=dict)
    """Keys of the recommended sampler; the others have their defaults."""


def latents_of(scale: LatentScale) -> LearnedLatents:
    """The facts that ``scale`` holds."""
    learned = set(scale.learned)
    return LearnedLatents(
        mean=tuple(scale.mean.tolist()),
        std=tuple(scale.deviation.tolist()),
        data_std=tuple(scale.data_deviation.tolist()),
        recoding=scale.recoding,
        shape=scale.shape,
        class_clips=scale.class_clips,
        classes=scale.classes,
        empty_classes=tuple(name for i, name in enumerate(scale.classes) if i not in learned),
        encoder=scale.encoder,
    )
