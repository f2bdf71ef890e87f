"""Fréchet and Kernel Video Distance, and the cache of real clips' features.

Source: Unterthiner et al., "Towards Accurate Generative Models of Video" (2018), sections 3 and 4.
Resizing, clip length, the number of clips and even the matrix root change the distance by more than
methods differ. A result therefore carries its protocol and its counts.
"""

import hashlib
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path

import torch
from safetensors import SafetensorError
from safetensors.torch import load_file, save_file
from torch import Tensor

from pvvae import seeding
from pvvae.errors import ConfigError
from pvvae.files import can_write, write_atomic
from pvvae.metrics.i3d import I3D, NUM_FEATURES, SIDE, check_clips
from pvvae.metrics.intervals import ConfidenceInterval, jackknife_interval, order_of
from pvvae.metrics.results import Value
from pvvae.metrics.weight_catalog import I3D_KINETICS
from pvvae.metrics.weight_loading import weights_digest

# --- The Fréchet distance between sets of features


def frechet_distance(a: Tensor, b: Tensor) -> float:
    """Squared Frechet distance of the Gaussians fitted to features (N, d) and (M, d).

    |mean difference|^2 + tr(A) + tr(B) - 2 tr((A B)^(1/2)) with covariances over N - 1. With
    A = R^T R from a QR of the centred features, the last trace is the nuclear norm of
    R_a R_b^T. That needs no matrix root and no added epsilon, and holds for N < d. All in float64:
    in float32 two identical sets come out apart by as much as reconstruction FVD is.

    Raises:
        ConfigError: if a set has fewer than two clips, or the widths differ.
    """
    if min(len(a), len(b)) < 2:
        raise ConfigError(f"FVD needs at least 2 clips in each set, got {len(a)} and {len(b)}")
    if a.shape[1] != b.shape[1]:
        raise ConfigError(f"features must be equally wide, got {a.shape[1]} and {b.shape[1]}")
    (mean_a, root_a), (mean_b, root_b) = _gaussian(a), _gaussian(b)
    overlap = torch.linalg.svdvals(root_a @ root_b.T).sum()
    spread = root_a.square().sum() + root_b.square().sum() - 2.0 * overlap
    return float((mean_a - mean_b).square().sum() + spread)


def _gaussian(features: Tensor) -> tuple[Tensor, Tensor]:
    """Mean (d,) and R (min(N, d), d) with R^T R the covariance."""
    features = features.double().cpu()
    mean = features.mean(dim=0)
    return mean, torch.linalg.qr((features - mean) / (len(features) - 1) ** 0.5, mode="r").R


def noise_floor(features: Tensor, *, seed: int) -> float:
    """The FVD between two random halves of one set, which is due to sampling alone.

    Halves have half the clips, and FVD between equal distributions falls as 1 / N: read it beside
    their number.

    Raises:
        ConfigError: with fewer than four clips.
    """
    order = torch.randperm(len(features), generator=seeding.torch_generator(seed, "noise floor"))
    half = len(features) // 2
    return frechet_distance(features[order[:half]], features[order[half : 2 * half]])


# --- FVD and KVD

FRAMES: dict[str, int | None] = {"all": None, "first16": 16}
"""Leading frames of a clip that I3D sees, by rule. ``all`` is ours, the whole 17; 16 is what most
published FVDs have. They are not the same input: see the known answers of I3D."""


@dataclass(frozen=True, kw_only=True)
class VideoDistance:
    """A distance between real and generated clips, with what it depends on."""

    fvd: float
    kvd: float | None
    """None for paired sets, whose score is the rFVD alone."""
    fvd_interval: ConfidenceInterval | None
    kvd_interval: ConfidenceInterval | None
    num_real: int
    num_generated: int
    floor: float | None
    """FVD between halves of the real set; None with fewer than four real clips."""
    num_floor: int
    """Clips in each of those halves."""
    notes: tuple[str, ...]
    """Caveats to show beside the FVD."""
    protocol: dict[str, str | int | list[int]]

    def values(self) -> dict[str, Value]:
        """For results.json: ``fvd`` and ``kvd``, or ``rfvd`` alone for paired sets."""
        fvd = Value(value=self.fvd, interval=self.fvd_interval, note="; ".join(self.notes) or None)
        if self.kvd is None:
            return {"rfvd": fvd}
        return {"fvd": fvd, "kvd": Value(value=self.kvd, interval=self.kvd_interval)}

    def __str__(self) -> str:
        kvd = "undefined" if self.kvd is None else f"{self.kvd:z.2f}"
        halves = f"({self.num_floor} vs {self.num_floor})"
        floor = "unknown" if self.floor is None else f"{self.floor:.2f} {halves}"
        line = (
            f"FVD {self.fvd:.2f}  KVD {kvd}  real {self.num_real}  generated {self.num_generated}  "
            f"frames {self.protocol['frames']}  real-vs-real FVD {floor}"
        )
        return "; ".join((line, *self.notes))


class FVD:
    """FVD and KVD between two sets of clips: over all clips at once, not averaged over batches.

    Only each clip's 400 features (1.6 kB) are kept. I3D takes one clip at a time and the
    features are sorted before anything is summed, so the same clips give the same bits in batches
    of any size, in any order, from any number of processes.
    """

    def __init__(
        self,
        *,
        file: Path | None = None,
        device: str = "cpu",
        frames: str = "all",
        side: int = SIDE,
    ) -> None:
        """Nothing is loaded before the first clip.

        Args:
            file: I3D's weights, if not from the installed package.
            device: where I3D runs; a clip of 17 frames takes about 0.5 GB.
            frames: a rule of ``FRAMES``.
            side: pixels a side at which I3D sees frames.

        Raises:
            ConfigError: for an unknown rule.
        """
        if frames not in FRAMES:
            raise ConfigError(f"FVD has no frames {frames!r}; known rules: {', '.join(FRAMES)}")
        self._file, self._device = file, device
        self.rule, self.side = frames, side
        self.features: dict[bool, list[Tensor]] = {True: [], False: []}
        """Rows of logits, of real clips under True and of generated ones under False."""
        self.frames: int | None = None
        """Frames of every clip that I3D saw; None before the first."""
        self.size: tuple[int, ...] | None = None
        """Height and width of every clip; None before the first."""

    @cached_property
    def network(self) -> I3D:
        """I3D on its device.

        Raises:
            ConfigError: if the weights are not the released ones.
        """
        return I3D(file=self._file).to(self._device)

    def weights_digest(self) -> str:
        """Identifies the weights of I3D that the features come from."""
        return weights_digest(I3D_KINETICS, file=self._file)

    def update(self, clips: Tensor, *, real: bool) -> Tensor:
        """Add clips (N, T, H, W, 3), uint8, and return their features (N, 400).

        Raises:
            ConfigError: for clips that I3D cannot see, or unlike those before.
        """
        features = self.features_of(clips)
        self.add(features, frames=clips.shape[1], real=real)
        return features

    def features_of(self, clips: Tensor) -> Tensor:
        """Compute the I3D features (N, 400) of clips without adding them to either set.

        Each I3D batch has at most the pixels of one 224x224 clip. With a ``side`` of 112 or
        less, which is several times as fast, the last bits therefore depend on the batch.

        Raises:
            ConfigError: for clips that I3D cannot see, or of another size than those before.
        """
        check_clips(clips)
        size = tuple(clips.shape[2:4])
        if self.size not in (None, size):
            raise ConfigError(
                f"FVD compares clips of one size: {_by(size)} after {_by(self.size)} pixels; "
                "another size alone moves it by more than methods differ, so resize both sets alike"
            )
        self.size = size
        seen = clips[:, : self._seen(clips.shape[1])]
        batches = torch.split(seen, (SIDE // self.side) ** 2)
        return torch.cat([self.network(batch, side=self.side).cpu() for batch in batches])

    def add(self, features: Tensor, *, frames: int, real: bool) -> None:
        """Take features (N, 400) of clips of ``frames`` frames, e.g. from another process.

        Raises:
            ConfigError: if they are not as wide as I3D's, not finite, or of clips of another
                length than those before.
        """
        if features.dim() != 2 or features.shape[1] != NUM_FEATURES:
            raise ConfigError(f"features must be (N, {NUM_FEATURES}), got {tuple(features.shape)}")
        if not features.isfinite().all():
            raise ConfigError("features of I3D must be finite, some are NaN or infinite")
        seen = self._seen(frames)
        if self.frames not in (None, seen):
            raise ConfigError(
                f"FVD compares clips of one length: {seen} frames after {self.frames}; "
                "the rule first16 cuts both sets to 16"
            )
        self.frames = seen
        self.features[real].append(features.cpu())

    def _seen(self, frames: int) -> int:
        """How many of a clip's frames I3D sees."""
        wanted = FRAMES[self.rule]
        if wanted is not None and frames < wanted:
            raise ConfigError(f"FVD's rule {self.rule} needs {wanted} frames, got {frames}")
        return wanted or frames

    def collected(self, *, real: bool) -> Tensor:
        """All features (N, 400) of the real or the generated clips, in the order of arrival."""
        return torch.cat([torch.empty(0, NUM_FEATURES), *self.features[real]])

    def compute(self, *, paired: bool = False, seed: int = 0) -> VideoDistance:
        """The distance between all real and all generated clips so far.

        Args:
            paired: whether generated clip i is a reconstruction of real clip i (rFVD).
            seed: the seed of the noise floor's split and of the jackknife's blocks; we use 0.

        Raises:
            ConfigError: if a side has fewer than two clips, or sides that are paired differ.
        """
        real, generated = self._sorted(paired=paired)
        fvd = frechet_distance(real, generated)
        kvd = None if paired else kernel_distance(real, generated)
        return VideoDistance(
            fvd=fvd,
            kvd=kvd,
            fvd_interval=_not_negative(
                jackknife_interval(fvd, frechet_distance, real, generated, paired=paired, seed=seed)
            ),
            kvd_interval=None
            if kvd is None
            else jackknife_interval(kvd, kernel_distance, real, generated, seed=seed),
            num_real=len(real),
            num_generated=len(generated),
            floor=noise_floor(real, seed=seed) if len(real) >= 4 else None,
            num_floor=len(real) // 2,
            notes=tuple(_notes(real, generated)),
            protocol=self.protocol(),
        )

    def _sorted(self, *, paired: bool) -> tuple[Tensor, Tensor]:
        """The real and the generated features, sorted so that arrival order has no effect."""
        real, generated = self.collected(real=True), self.collected(real=False)
        if not paired:
            return real[order_of(real)], generated[order_of(generated)]
        if len(real) != len(generated):
            raise ConfigError(f"rFVD needs pairs of clips, got {len(real)} and {len(generated)}")
        order = order_of(torch.cat([real, generated], dim=1))
        return real[order], generated[order]

    def protocol(self) -> dict[str, str | int | list[int]]:
        """The settings that define this FVD and KVD, for results.json."""
        return {
            "features": "400 logits of I3D (tf.hub deepmind/i3d-kinetics-400/1), mean over time",
            "weights_sha256": I3D_KINETICS.sha256,
            "input": "uint8 RGB, scaled to [-1, 1]",
            "resize": f"{self.side}x{self.side} bilinear, aspect not kept, half-pixel centres, "
            "no antialias",
            "precision": "float32 without TF32; statistics in float64",
            "frames": [] if self.frames is None else [self.frames],
            "frames_rule": self.rule,
            "fvd": "covariance over N - 1; QR and nuclear norm; all clips at once",
            "kvd": "unbiased MMD^2, kernel (x.y / 400 + 1)^3; all clips at once",
            "num_real": sum(map(len, self.features[True])),
            "num_generated": sum(map(len, self.features[False])),
        }


def _notes(real: Tensor, generated: Tensor) -> list[str]:
    """Warnings to show with the FVD of features (N, 400): too few clips, or identical ones."""
    notes = []
    fewest = min(len(real), len(generated))
    if fewest < NUM_FEATURES:
        notes.append(
            f"{fewest} clips, fewer than I3D's {NUM_FEATURES} features, so the value is too "
            "high and comparable only at the same number of clips"
        )
    for name, rows in (("real", real), ("generated", generated)):
        if bool((rows == rows[0]).all()):
            notes.append(f"all {len(rows)} {name} clips are the same to I3D")
    return notes


def _not_negative(interval: ConfidenceInterval | None) -> ConfidenceInterval | None:
    """Clamp the lower end at 0, since a squared distance cannot be negative."""
    return None if interval is None else (max(interval[0], 0.0), interval[1])


def _by(size: tuple[int, ...] | None) -> str:
    return "x".join(map(str, size or ()))


def kernel_distance(real: Tensor, generated: Tensor, *, paired: bool = False) -> float:
    """Unbiased MMD^2 of features (N, d) and (M, d) under k(x, y) = (x . y / d + 1)^3, in float64.

    Kernel and estimator as TATS and LVDM report it. All samples at once: no subsets, no factor of
    1000 (those belong to KID). Unbiased, so it can be negative. With ``paired``, row i of one set
    may be a copy of row i of the other. Such pairs would pull it far below zero, and are left out.

    Raises:
        ConfigError: if a set has fewer than two clips.
    """
    num, other = len(real), len(generated)
    if min(num, other) < 2:
        raise ConfigError(f"KVD needs at least 2 clips in each set, got {num} and {other}")
    x, y = real.double(), generated.double()
    within = _within(x) / (num * (num - 1)) + _within(y) / (other * (other - 1))
    cross = _kernel(x, y)
    between = (cross.sum() - cross.trace()) / (num * (num - 1)) if paired else cross.mean()
    return float(within - 2.0 * between)


def _kernel(x: Tensor, y: Tensor) -> Tensor:
    return (x @ y.T / x.shape[1] + 1.0) ** 3


def _within(x: Tensor) -> Tensor:
    """Sum of the kernel over pairs of different clips."""
    kernel = _kernel(x, x)
    return kernel.sum() - torch.trace(kernel)


# --- The cache of real clips' features

CACHE_TENSOR = "features"
CACHE_VERSION = 2
"""Version of what I3D and its preprocessing compute here; raised when any bit of it changes."""


class FeatureCache:
    """A folder with one atomically written file for each clip, which runs may share.

    Methods are compared against the same real clips, and I3D takes most of an evaluation's time. A
    file is keyed by the clip's pixels and by everything that can change a feature's last bits: the
    weights, the frames seen, and this machine's kernels.
    """

    def __init__(
        self, features: Callable[[Tensor], Tensor], *, how: str, folder: Path | None
    ) -> None:
        """Cache the results of ``features`` in ``folder``, or nowhere if that is None.

        ``how`` names all else that they depend on. The folder is created with its first file.
        """
        self._features, self._how, self._folder = features, how, folder

    def of(self, clip: Tensor) -> Tensor:
        """Features (1, d) of a clip (1, T, H, W, 3), uint8, on the CPU.

        Raises:
            ConfigError: for clips that cannot be measured, or if the disk is full.
        """
        if self._folder is None:
            return self._features(clip)
        path = self._folder / f"{self._digest(clip)}.safetensors"
        try:
            return load_file(path)[CACHE_TENSOR]
        except OSError, SafetensorError:  # absent or damaged: made anew
            features = self._features(clip)
            if can_write(self._folder):  # another user's cache is only read
                write_atomic(
                    path, partial(save_file, {CACHE_TENSOR: features.contiguous()}), shared=True
                )
            return features

    def _digest(self, clip: Tensor) -> str:
        what = f"{self._how} {tuple(clip.shape)}".encode()
        return hashlib.sha256(what + clip.numpy().tobytes()).hexdigest()


class KnownFeatures(FeatureCache):
    """The cache of I3D's features."""

    def __init__(self, videos: FVD, *, folder: Path | None, device: torch.device) -> None:
        """Features that are not yet in ``folder`` are computed by ``videos`` on ``device``."""
        how = (
            CACHE_VERSION,
            videos.weights_digest(),
            videos.rule,
            torch.__version__,
            *_kernels(device),
        )
        words = " ".join(map(str, how if videos.side == SIDE else (*how, videos.side)))
        super().__init__(videos.features_of, how=words, folder=folder)


def _kernels(device: torch.device) -> tuple[object, ...]:
    """The properties of a device that determine its order of summation."""
    if device.type == "cuda":
        return torch.cuda.get_device_name(), torch.backends.cudnn.version()  # type: ignore[no-untyped-call]
    return device.type, torch.backends.cpu.get_cpu_capability(), torch.get_num_threads()
