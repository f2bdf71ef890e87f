"""What sampling needs to know of a trained denoiser, apart from its weights and its VAE."""

from dataclasses import dataclass, field

from arch.interface import DenoiserConfig
from arch.ranges import Count, Positive, Share
from pvvae.data.latent_format import check_facts
from pvvae.data.latent_scale import LatentScale

Setting = bool | int | float | str | tuple[float, ...] | None


@dataclass(frozen=True, kw_only=True)
class LearnedLatents:
    """The latents that a denoiser was trained on."""

    mean: tuple[float, ...]
    """Mean of each channel; the denoiser sees mean 0 and deviation 1."""
    std: tuple[float, ...]
    shape: tuple[int, int, int, int]
    """(c, t, h, w)."""
    classes: tuple[str, ...]
    empty_classes: tuple[str, ...] = ()
    """Classes without a training clip."""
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
        check_facts({**lists, "shape": self.shape, "encoder": self.encoder})

    @property
    def scale(self) -> LatentScale:
        """The normalisation of these latents."""
        return LatentScale(
            mean=self.mean,
            deviation=self.std,
            shape=self.shape,
            classes=self.classes,
            encoder=self.encoder,
            class_clips=[int(name not in self.empty_classes) for name in self.classes],
        )


@dataclass(frozen=True, kw_only=True)
class GeneratorFacts(LearnedLatents):
    """The latents, the network, and how it may be sampled."""

    denoiser: DenoiserConfig
    history: Share = 0.0
    """Share of training clips whose first groups were given; 0 cannot continue a video."""
    null_label: bool = True
    """Whether labels were dropped in training, so that it knows "no class"."""
    sampler: dict[str, Setting] = field(default_factory=dict)
    """Keys of the recommended sampler; the others have their defaults."""


def latents_of(scale: LatentScale) -> LearnedLatents:
    """The facts that ``scale`` holds."""
    learned = set(scale.learned)
    return LearnedLatents(
        mean=tuple(scale.mean.tolist()),
        std=tuple(scale.deviation.tolist()),
        shape=scale.shape,
        classes=scale.classes,
        empty_classes=tuple(name for i, name in enumerate(scale.classes) if i not in learned),
        encoder=scale.encoder,
    )
