"""The tasks of probes, optical flow and next frame, each with its trivial baselines."""

from abc import ABC, abstractmethod
from typing import ClassVar

import numpy as np
import torch
from einops import rearrange
from torch import Tensor
from torch.nn import functional as F

from arch.interface import Stride
from pvvae.autoencoder.long_video import through, unit
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.lab.clips import AnalysedClips
from pvvae.lab.flow import ESTIMATE, Flow, estimated_flow
from pvvae.lab.scenes.ground_truth import MOVES
from pvvae.model import PredictiveVAE

MEAN = "mean"
"""The baseline that predicts the mean of the training targets at every pixel."""


class ProbeTask(ABC):
    """A dense prediction task, whose answer is (C, K, H, W) for K frames."""

    name: ClassVar[str]
    channels: ClassVar[int]
    scores: ClassVar[tuple[str, ...]]
    """The names of the values that ``errors`` returns."""
    protocol: ClassVar[dict[str, str]]

    @abstractmethod
    def check(self, clips: AnalysedClips) -> None:
        """Refuse clips of which the truth is not known.

        Raises:
            ConfigError: if the clips lack this task's ground truth.
        """

    def depends_on(self, clips: AnalysedClips) -> dict[str, str]:
        """The task's protocol: a description of the settings that its scores depend on."""
        return dict(self.protocol)

    @abstractmethod
    def seen(self, frames: Frames) -> Frames:
        """The frames of a clip from which features may be computed."""

    @abstractmethod
    def answer(self, pixels: Tensor) -> Tensor:
        """The part (B, C, K, H, W) of a head's pixels (B, C, T, H, W) that is asked for."""

    @abstractmethod
    def truth(self, clips: AnalysedClips, number: int, frames: Frames) -> Tensor:
        """The ground truth (C, K, H, W) of clip ``number``."""

    @abstractmethod
    def loss(self, answer: Tensor, truth: Tensor) -> Tensor:
        """The scalar training loss of answers against the truth, both (B, C, K, H, W)."""

    @abstractmethod
    def errors(self, answer: Tensor, truth: Tensor) -> Tensor:
        """One clip's value of each of ``scores``, in float64; NaN if no pixel counts for it."""

    @abstractmethod
    def rivals(self, frames: Frames) -> dict[str, Tensor]:
        """The baselines' predictions (C, K, H, W), by name; every task also gets :data:`MEAN`."""

    def floor(self, frames: Frames, vae: PredictiveVAE) -> Tensor | None:
        """The VAE's reconstruction of the right answer; None if that does not apply."""
        return None

    def read_off(self, features: Tensor, truth: Tensor, stride: Stride) -> Tensor | None:
        """A zero-shot prediction from features (F, t, h, w); None if the task has none."""
        return None


class FlowTask(ProbeTask):
    """Optical flow between consecutive frames, in pixels of the clips."""

    name = "flow"
    channels = 2
    scores = ("epe", "epe_moving")
    protocol: ClassVar[dict[str, str]] = {
        "task": "flow of every frame to the next, occluded pixels too; mean endpoint error",
        "moving": "pixels that move half a pixel a frame or more",
        "mean": "mean flow of the clips that heads are fitted on",
        "dis": ESTIMATE,
    }

    def check(self, clips: AnalysedClips) -> None:
        if not clips.flow_is_known:
            raise ConfigError(
                f"{clips.question.where}: has no ground-truth flow; use Sintel, or scenes "
                "of `pvvae data scenes` with the --size that they were made with"
            )

    def depends_on(self, clips: AnalysedClips) -> dict[str, str]:
        return {**self.protocol, "truth": clips.protocol()["flow"]}

    def seen(self, frames: Frames) -> Frames:
        return frames

    def answer(self, pixels: Tensor) -> Tensor:
        return pixels[:, :, 1:]  # flow k is output at frame k + 1, whose group knows both

    def truth(self, clips: AnalysedClips, number: int, frames: Frames) -> Tensor:
        return _pixels(clips.flow(number, frames))

    def loss(self, answer: Tensor, truth: Tensor) -> Tensor:
        """Endpoint error, smooth at zero."""
        return (answer - truth).square().sum(dim=1).add(1e-6).sqrt().mean()

    def errors(self, answer: Tensor, truth: Tensor) -> Tensor:
        off = (answer.double() - truth.double()).square().sum(dim=0).sqrt()
        moving = truth.double().square().sum(dim=0).sqrt() >= MOVES
        return torch.stack([off.mean(), off[moving].mean()])

    def rivals(self, frames: Frames) -> dict[str, Tensor]:
        found = _pixels(estimated_flow(frames))
        return {"zero": torch.zeros_like(found), "dis": found}


class NextFrameTask(ProbeTask):
    """Predicting the frame that follows the observed ones, with pixels in [0, 1]."""

    name = "next-frame"
    channels = 3
    scores = ("mse",)
    protocol: ClassVar[dict[str, str]] = {
        "task": "the frame after those seen; squared error of pixels in [0, 1]",
        "mean": "mean colour of such frames in the clips that heads are fitted on",
        "repeated": "the last frame seen",
        "rebuilt": "that frame in the VAE's reconstruction of the whole clip",
    }

    def __init__(self, observed: int) -> None:
        """Show ``observed`` frames."""
        self.observed = observed

    def check(self, clips: AnalysedClips) -> None:
        """Accept all clips, since this task needs no annotations."""

    def seen(self, frames: Frames) -> Frames:
        return frames[: self.observed]

    def answer(self, pixels: Tensor) -> Tensor:
        return pixels[:, :, -1:]  # of the last group's features, moved on to the next frame

    def truth(self, clips: AnalysedClips, number: int, frames: Frames) -> Tensor:
        return self._frame(frames, self.observed)

    def loss(self, answer: Tensor, truth: Tensor) -> Tensor:
        return F.mse_loss(answer, truth)

    def errors(self, answer: Tensor, truth: Tensor) -> Tensor:
        return (answer.double().clamp(0, 1) - truth.double()).square().mean()[None]

    def rivals(self, frames: Frames) -> dict[str, Tensor]:
        return {"repeated": self._frame(frames, self.observed - 1)}

    def floor(self, frames: Frames, vae: PredictiveVAE) -> Tensor | None:
        return self._frame(through(vae, frames), self.observed)

    def _frame(self, frames: Frames, at: int) -> Tensor:
        return unit(frames[at : at + 1])[0]  # (3, 1, H, W)


def _pixels(flow: Flow) -> Tensor:
    """(T, H, W, 2) -> (2, T, H, W)."""
    return rearrange(torch.from_numpy(np.ascontiguousarray(flow)), "t h w c -> c t h w")
