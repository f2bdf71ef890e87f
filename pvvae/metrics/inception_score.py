"""The Inception Score: how sure a classifier is of each clip, and how evenly it uses its classes.

Source: Salimans et al., "Improved Techniques for Training GANs" (2016), section 4. For videos it is
taken over C3D's 101 classes of UCF101 (Saito et al., TGANv2, 2020). Over other classes it is
another metric, with another name. How clips are split matters more than methods do: with a perfect
classifier, 2,048 clips of 101 classes score 98.5 whole and 76.5 in ten parts. So both are given.
"""

import math
import zipfile
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from statistics import fmean, stdev

import numpy as np
import torch
from einops import rearrange
from scipy.special import stdtrit
from torch import Tensor, nn
from torch.nn import functional as F

from pvvae.config.reading import file_digest
from pvvae.errors import ConfigError
from pvvae.metrics import weight_catalog
from pvvae.metrics.intervals import LEVEL, ConfidenceInterval, jackknife_interval, order_of
from pvvae.metrics.results import Value

# --- The score

SPLITS, SHUFFLE = 10, 42
"""The number of splits and the ``RandomState`` seed of the shuffle, as in StyleGAN-V, Latte and
later work. TGANv2 takes all clips at once."""


@dataclass(frozen=True, kw_only=True)
class Classifier:
    """A classifier over whose classes the score is computed."""

    metric: str
    """The name of the ten-split score. The single-split score adds the suffix ``_one_split``."""
    classes: int
    logits: str
    """Which network gives the logits, and of which frames; results.json repeats it."""
    weights: Mapping[str, str] = field(default_factory=dict)
    """sha256 of its files, by name."""


I3D_K400 = Classifier(
    metric="is_i3d_k400",
    classes=400,
    logits="400 logits of I3D (tf.hub deepmind/i3d-kinetics-400/1), mean over time",
    weights={"i3d": weight_catalog.I3D_KINETICS.sha256},
)
C3D_CLASSIFIER = Classifier(
    metric="is_c3d_ucf101",
    classes=101,
    logits="101 logits of C3D (tgan2 v1.0), first 16 frames, BGR at 112x112 by bilinear "
    "interpolation between corners, minus mean2's cube",
)
"""C3D without its weights, which ``C3D.classifier`` adds."""


def inception_score(probabilities: Tensor) -> float:
    """exp of the mean KL divergence of rows (N, K), float64, from their mean: 1 to min(N, K).

    As entropies, H(mean) - mean H, so that a probability of zero costs nothing.
    """
    marginal = torch.special.entr(probabilities.mean(dim=0)).sum()
    each = torch.special.entr(probabilities).sum(dim=1).mean()
    return math.exp(float(marginal - each))


def split_scores(probabilities: Tensor, *, splits: int = SPLITS) -> list[float]:
    """Scores of ``splits`` parts of rows (N, K), shuffled as StyleGAN-V does."""
    num = len(probabilities)
    order = np.arange(num)
    np.random.RandomState(SHUFFLE).shuffle(order)
    shuffled = probabilities[torch.from_numpy(order)]
    return [
        inception_score(shuffled[i * num // splits : (i + 1) * num // splits])
        for i in range(splits)
    ]


class InceptionScore:
    """Accumulates the Inception Score for ten splits and one, independent of order and batching."""

    def __init__(self, classifier: Classifier) -> None:
        self.classifier = classifier
        self.logits: list[Tensor] = []

    def add(self, logits: Tensor) -> None:
        """Take logits (N, K) of clips.

        Raises:
            ConfigError: if they are not as wide as the classifier's, or not finite.
        """
        if logits.dim() != 2 or logits.shape[1] != self.classifier.classes:
            raise ConfigError(
                f"{self.classifier.metric} needs logits (N, {self.classifier.classes}), "
                f"got {tuple(logits.shape)}"
            )
        if not logits.isfinite().all():
            raise ConfigError(f"logits for {self.classifier.metric} must be finite")
        self.logits.append(logits.detach().double().cpu())

    def compute(self, *, seed: int = 0) -> dict[str, Value]:
        """For results.json: the score of ten splits, and of one under ``…_one_split``.

        The ten disjoint splits give a Student's t interval. The single split has a
        jackknife interval, whose blocks depend on ``seed``.

        Raises:
            ConfigError: with fewer than two clips.
        """
        logits = torch.cat([torch.empty(0, self.classifier.classes), *self.logits]).double()
        if len(logits) < 2:
            raise ConfigError(f"IS needs at least 2 clips, got {len(logits)}")
        probabilities = logits[order_of(logits)].softmax(dim=1)
        whole = inception_score(probabilities)
        interval = jackknife_interval(whole, inception_score, probabilities, seed=seed)
        return {
            self.classifier.metric: self._split(probabilities),
            f"{self.classifier.metric}_one_split": Value(
                value=whole,
                interval=None if interval is None else (max(interval[0], 1.0), interval[1]),
                note=self._note(len(logits), 1),
            ),
        }

    def _split(self, probabilities: Tensor) -> Value:
        if len(probabilities) < SPLITS:
            return Value(value=None, note=f"{len(probabilities)} clips cannot be split in {SPLITS}")
        scores = split_scores(probabilities)
        return Value(
            value=fmean(scores),
            interval=_students(scores),
            note=self._note(len(probabilities), SPLITS),
        )

    def _note(self, num: int, splits: int) -> str | None:
        if num >= self.classifier.classes:
            return None
        return (
            f"{num} clips, fewer than {self.classifier.classes} classes, "
            f"so the score cannot exceed {-(-num // splits)}"
        )

    def protocol(self) -> dict[str, str | int | dict[str, str]]:
        """The settings that define this Inception Score, for results.json."""
        return {
            "logits": self.classifier.logits,
            "weights_sha256": dict(self.classifier.weights),
            "splits": f"{SPLITS} after RandomState({SHUFFLE}).shuffle of the sorted clips; "
            "one_split: all clips at once",
            "num_generated": sum(map(len, self.logits)),
        }


def _students(scores: list[float]) -> ConfidenceInterval:
    """95% interval of the mean of independent scores; IS is 1 at least."""
    reach = float(stdtrit(len(scores) - 1, (1 + LEVEL) / 2)) * stdev(scores) / len(scores) ** 0.5
    return max(fmean(scores) - reach, 1.0), fmean(scores) + reach


# --- The classifier C3D

NUM_FRAMES = 16
"""The length of C3D's training clips. Longer clips are cut to it."""

_SIDE = 112
"""Pixels a side of its input."""

_MARGIN = 8
"""Where TGANv2 cuts the input's square out of the mean cube of 128 x 171 pixels."""

_CONVOLUTIONS: tuple[tuple[str, ...], ...] = (
    ("conv1a",),
    ("conv2a",),
    ("conv3a", "conv3b"),
    ("conv4a", "conv4b"),
    ("conv5a", "conv5b"),
)
"""The names of C3D's convolutions, all 3x3x3, grouped by the pooling that follows them."""

_HEADS = ("fc6", "fc7", "fc8")


class C3D(nn.Module):
    """C3D fine-tuned on UCF101, for inference. It gives 101 logits for each clip.

    It follows Tran et al., "Learning Spatiotemporal Features with 3D Convolutional Networks"
    (2015), Figure 3, with the input of TGANv2's C3DVersion1UCF101. The weights, layer widths and
    mean cube come from TGANv2's two files. PyTorch ports pad the last pooling instead of letting it
    reach over the edge, and give other logits.
    """

    def __init__(self, *, file: Path | None = None, mean: Path | None = None) -> None:
        """Load TGANv2's two files, from the cache unless they are named.

        Raises:
            ConfigError: for files that are missing, no npz of arrays, or another network's.
        """
        super().__init__()
        weights = weight_catalog.C3D_UCF101.named_or_found(file)
        cube = weight_catalog.C3D_MEAN.named_or_found(mean)
        arrays, averages = _arrays(weights), _arrays(cube)
        for name in (*(name for stage in _CONVOLUTIONS for name in stage), *_HEADS):
            self.register_buffer(f"{name}_weight", _taken(arrays, f"{name}/W", weights))
            self.register_buffer(f"{name}_bias", _taken(arrays, f"{name}/b", weights))
        _check_widths(arrays, weights)
        self.register_buffer("shift", 128.0 - _square(_taken(averages, "mean", cube), cube))
        self.shift: Tensor
        digests = {"c3d_ucf101": file_digest(weights), "c3d_mean": file_digest(cube)}
        self.classifier = replace(C3D_CLASSIFIER, weights=digests)
        """Describes C3D to ``InceptionScore``. No checksums are published to verify its files."""
        self.eval()

    @torch.inference_mode()
    def forward(self, clips: Tensor) -> Tensor:
        """Logits (N, K), float32, of clips (N, T, H, W, 3), uint8, of their first 16 frames.

        One clip at a time, in float32 without TF32: the same bits in batches of any size.

        Raises:
            ConfigError: if the clips are not uint8, not RGB or shorter than 16 frames.
        """
        _check(clips)
        device = self.shift.device
        ieee = torch.backends.cudnn.flags(enabled=True, benchmark=False, allow_tf32=False)
        with torch.autocast(device.type, enabled=False), ieee:
            return torch.cat([self._logits(clip.to(device)) for clip in torch.split(clips, 1)])

    def _logits(self, clip: Tensor) -> Tensor:
        x = preprocess(clip[:, :NUM_FRAMES]) + self.shift
        for index, stage in enumerate(_CONVOLUTIONS):
            for name in stage:
                x = self._convolved(x, name, padding=1).relu()
            # Chainer's poolings cover the edge: 7 x 7 becomes 4 x 4. The first leaves time alone.
            x = F.max_pool3d(x, (1, 2, 2) if index == 0 else 2, ceil_mode=True)
        # Dense layers as convolutions that cover their input, under the same rule of precision.
        x = self._convolved(x, "fc6").relu()
        x = self._convolved(x, "fc7").relu()
        return self._convolved(x, "fc8").flatten(1)

    def _convolved(self, x: Tensor, name: str, *, padding: int = 0) -> Tensor:
        weight = self.get_buffer(f"{name}_weight")
        if weight.dim() == 2:
            weight = weight.view(weight.shape[0], *x.shape[1:])
        return F.conv3d(x, weight, self.get_buffer(f"{name}_bias"), padding=padding)


def preprocess(clips: Tensor) -> Tensor:
    """Resize uint8 (N, T, H, W, 3) to BGR (N, 3, T, 112, 112) in [-128, 128], aligning corners."""
    x = clips.flip(-1).float() / 127.5 - 1.0
    frames = rearrange(x * 128.0, "n t h w c -> (n t) c h w")
    frames = F.interpolate(frames, size=(_SIDE, _SIDE), mode="bilinear", align_corners=True)
    resized: Tensor = rearrange(frames, "(n t) c h w -> n c t h w", n=len(clips))
    return resized


def _check(clips: Tensor) -> None:
    if clips.dim() != 5 or clips.shape[-1] != 3 or clips.dtype != torch.uint8:
        raise ConfigError(
            f"clips must be (N, T, H, W, 3), uint8, got {tuple(clips.shape)}, {clips.dtype}"
        )
    if clips.shape[1] < NUM_FRAMES:
        raise ConfigError(f"C3D needs at least {NUM_FRAMES} frames, got {clips.shape[1]}")


def _arrays(path: Path) -> dict[str, np.ndarray]:
    """The arrays of an npz; objects, which only a pickle could hold, are refused."""
    try:
        with np.load(path, allow_pickle=False) as archive:
            return {name: archive[name] for name in archive.files}
    except (ValueError, AttributeError, OSError, EOFError, zipfile.BadZipFile) as error:
        raise ConfigError(f"{path}: not an npz of plain arrays ({error})") from error


def _taken(arrays: dict[str, np.ndarray], name: str, path: Path) -> Tensor:
    if name not in arrays:
        raise ConfigError(f"{path}: has no array {name!r}; it should be a file of TGANv2's release")
    return torch.from_numpy(arrays[name].astype(np.float32))


def _check_widths(arrays: dict[str, np.ndarray], path: Path) -> None:
    """Refuse a layer whose input width differs from the previous layer's output width."""
    wide = 3
    for name in (name for stage in _CONVOLUTIONS for name in stage):
        shape = arrays[f"{name}/W"].shape
        if shape[1:] != (wide, 3, 3, 3):
            raise ConfigError(f"{path}: {name}/W should be (K, {wide}, 3, 3, 3), is {shape}")
        wide = shape[0]
    wide *= 4 * 4  # cells of the last pooling: 112 pixels halved five times, edges covered
    for name in _HEADS:
        shape = arrays[f"{name}/W"].shape
        if shape[1:] != (wide,):
            raise ConfigError(f"{path}: {name}/W should be (K, {wide}), is {shape}")
        wide = shape[0]


def _square(mean: Tensor, path: Path) -> Tensor:
    """Crop C3D's mean clip (3, 16, 128, 171) to the input size (3, 16, 112, 112)."""
    if mean.shape[-3:] != (NUM_FRAMES, 128, 171):
        raise ConfigError(f"{path}: mean must be (3, 16, 128, 171), got {tuple(mean.shape)}")
    part = slice(_MARGIN, _MARGIN + _SIDE)
    return mean.reshape(3, NUM_FRAMES, 128, 171)[:, :, part, part]
