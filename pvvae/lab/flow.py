"""Optical flow by DIS or RAFT, its endpoint error, and its drawing in colours.

The endpoint error follows ``evaluate.py::validate_sintel`` of princeton-vl/RAFT. Frames are padded
to multiples of 8 with their edge pixels, half on either side, and the error is pooled over all
pixels of all pairs, including occluded ones.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Literal

import cv2
import numpy as np
import torch
from einops import rearrange
from numpy.typing import NDArray

from arch.interface import import_torchvision, read_weights
from pvvae import distributed
from pvvae.config.reading import file_digest
from pvvae.data.video.pixels import to_pixels
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError, said_of
from pvvae.metrics.weight_catalog import RAFT
from pvvae.metrics.weight_loading import fetch
from pvvae.pretrained.weight_files import fill

# --- Dense Inverse Search, and flow in colours

FlowKind = Literal["truth", "dis", "raft"]
Flow = NDArray[np.float32]
"""(T - 1, H, W, 2) x and y that each pixel of frame k moves by until frame k + 1."""
ESTIMATE = "DIS of OpenCV, preset medium (Kroeger et al. 2016), frames enlarged to 256"
TRUTH = "the scenes' own"
WIDE = 256
"""Frames are upscaled by an integer factor until their shorter side has this many pixels."""
SMALLEST = 16
"""The smallest frame side for flow estimation; below it, too few of DIS's 8-pixel patches fit."""


def estimated_flow(frames: Frames) -> Flow:
    """Flow of a clip (T, H, W, 3) by Dense Inverse Search on its grey values.

    Frames are enlarged to ``WIDE`` first where they are smaller: the search ends at half of the
    size it is given, with patches of 8 pixels. On scenes of 64 x 64 its mean error is then 0.53 of
    the mean speed, and 0.78 without.
    """
    search = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    grey = [cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) for frame in np.ascontiguousarray(frames)]
    times = enlargement(*grey[0].shape)
    grey = [enlarged(frame, times) for frame in grey]
    found = []
    for one, other in pairwise(grey):
        guess = np.zeros((*one.shape, 2), np.float32)  # DIS takes this as its initial flow
        found.append(reduced(np.asarray(search.calc(one, other, guess), np.float32), times))
    return np.stack(found)


def enlargement(height: int, width: int) -> int:
    """How many times as large frames are made before their flow is estimated."""
    return max(1, -(-WIDE // min(height, width)))


def enlarged(frame: NDArray[np.uint8], times: int) -> NDArray[np.uint8]:
    """A frame (H, W) or (H, W, 3), upscaled bicubically by ``times``."""
    height, width = frame.shape[:2]
    size = (width * times, height * times)
    return np.asarray(cv2.resize(frame, size, interpolation=cv2.INTER_CUBIC), np.uint8)


def reduced(flow: NDArray[np.float32], times: int) -> NDArray[np.float32]:
    """Scale the flow (H, W, 2) of enlarged frames back to the original size."""
    height, width = flow.shape[:2]
    size = (width // times, height // times)
    smaller = cv2.resize(flow, size, interpolation=cv2.INTER_AREA) / times
    return np.asarray(smaller, np.float32)


def speed(flow: Flow) -> NDArray[np.float32]:
    """The magnitude (T - 1, H, W) of flow, in pixels per frame."""
    found: NDArray[np.float32] = np.hypot(flow[..., 0], flow[..., 1])
    return found


def in_colours(flow: NDArray[np.float32], *, fastest: float) -> Frames:
    """Flow (..., H, W, 2) as pictures: hue is the direction, and white does not move.

    The usual wheel (Baker et al., "A database and evaluation methodology for optical flow", 2011),
    in HSV; ``fastest`` pixels a frame are of full colour.
    """
    x, y = flow[..., 0].astype(np.float64), flow[..., 1].astype(np.float64)
    hue = (np.arctan2(-y, -x) / (2 * np.pi) + 0.5) * 6
    strength = np.minimum(np.hypot(x, y) / max(fastest, 1e-9), 1.0)
    wheel = np.stack([np.abs(hue - 3) - 1, 2 - np.abs(hue - 2), 2 - np.abs(hue - 4)], axis=-1)
    colour = 1 - strength[..., None] * (1 - wheel.clip(0, 1))
    found: Frames = np.rint(colour * 255).astype(np.uint8)
    return found


# --- Endpoint error

MULTIPLE = 8
FLO_MAGIC = 202021.25
"""First number of every ``.flo`` file, which spells PIEH."""
FLO_HEADER = 12
OUTLIERS = (1.0, 3.0, 5.0)
"""Error thresholds in pixels; the share of pixels below each is reported."""


@dataclass(frozen=True)
class EndpointErrors:
    """Endpoint errors summed over the pixels of frame pairs; instances can be added."""

    total: float
    pixels: int
    near: tuple[int, ...]
    """Pixels with an error below 1, 3 and 5."""

    def __add__(self, other: EndpointErrors) -> EndpointErrors:
        near = tuple(a + b for a, b in zip(self.near, other.near, strict=True))
        return EndpointErrors(self.total + other.total, self.pixels + other.pixels, near)

    @property
    def mean(self) -> float:
        """EPE, pooled over all pixels."""
        return self.total / self.pixels

    @property
    def within(self) -> tuple[float, ...]:
        """Shares of pixels with an error below 1, 3 and 5."""
        return tuple(count / self.pixels for count in self.near)


def endpoint_errors(flow: Flow, truth: Flow) -> EndpointErrors:
    """The endpoint errors of ``flow`` against ``truth``, over any number of frame pairs.

    Raises:
        ConfigError: if the two differ in shape.
    """
    if flow.shape != truth.shape:
        raise ConfigError(f"flow must be {truth.shape} as the truth is, got {flow.shape}")
    errors = np.sqrt(np.square(flow.astype(np.float64) - truth).sum(axis=-1))
    near = tuple(int((errors < limit).sum()) for limit in OUTLIERS)
    return EndpointErrors(float(errors.sum()), errors.size, near)


def sintel_padding(height: int, width: int) -> tuple[tuple[int, int], tuple[int, int]]:
    """Rows above and below, columns left and right, that bring a frame to multiples of 8."""
    rows, columns = -height % MULTIPLE, -width % MULTIPLE
    return (rows // 2, rows - rows // 2), (columns // 2, columns - columns // 2)


def padded(frames: NDArray[np.uint8]) -> NDArray[np.uint8]:
    """Frames (T, H, W, 3) with their edge pixels repeated to multiples of 8."""
    rows, columns = sintel_padding(*frames.shape[1:3])
    return np.pad(frames, ((0, 0), rows, columns, (0, 0)), mode="edge")


def read_flo(path: Path) -> Flow:
    """(H, W, 2) flow of a ``.flo`` file, whose length must be what its header says.

    Raises:
        ConfigError: if it cannot be read, is another kind of file, or is too short or too long.
    """
    try:
        content = path.read_bytes()
    except OSError as error:
        raise ConfigError(f"{path}: cannot be read ({error.strerror})") from None
    if len(content) < FLO_HEADER or np.frombuffer(content, "<f4", 1)[0] != np.float32(FLO_MAGIC):
        raise ConfigError(f"{path}: no .flo file: it does not begin with {FLO_MAGIC}")
    width, height = (int(side) for side in np.frombuffer(content, "<i4", 2, offset=4))
    wanted = FLO_HEADER + 8 * width * height
    if width < 1 or height < 1 or len(content) != wanted:
        raise ConfigError(
            f"{path}: {len(content)} bytes, and {width} x {height} pixels need {wanted}"
        )
    values = np.frombuffer(content, "<f4", 2 * width * height, offset=FLO_HEADER)
    flow: Flow = values.reshape(height, width, 2).astype(np.float32)
    return flow


def pooled(parts: Sequence[EndpointErrors]) -> EndpointErrors:
    """Pool endpoint errors over all pixels of all frame pairs.

    Raises:
        ConfigError: if there are none.
    """
    if not parts:
        raise ConfigError("no flow was measured")
    return sum(parts[1:], parts[0])


# --- RAFT

UPDATES = 32
"""Rounds of refinement: ``validate_sintel`` of princeton-vl/RAFT."""
RAFT_LARGE_KEY = "mask_predictor.convrelu.0.weight"
"""A tensor that the large network has and the small one lacks."""


class Raft:
    """Estimates flow by RAFT (Teed and Deng 2020), large or small according to the weights."""

    def __init__(self, file: Path | None = None) -> None:
        """Load torchvision's file, downloaded on first use unless another is named.

        It is read as weights alone, so nothing in it runs.

        Raises:
            ConfigError: if it is missing, damaged, or of another network.
        """
        path = fetch(RAFT) if file is None else RAFT.named_or_found(file)
        digest = file_digest(path)
        begins = re.search(r"-([0-9a-f]{8})\.pth$", path.name)  # as torch.hub checks it
        if begins is not None and not digest.startswith(begins[1]):
            raise ConfigError(
                f"{path}: its sha256 begins with {digest[:8]}, and its name says {begins[1]}; "
                "copy it again"
            )
        with said_of(""):
            tensors = read_weights(path, trusted_pickle=True)
        import_torchvision()
        from torchvision.models.optical_flow import raft_large, raft_small

        self._network = (raft_large if RAFT_LARGE_KEY in tensors else raft_small)(weights=None)
        fill(self._network, tensors, where=str(path))
        self._network.eval().requires_grad_(False)
        self.about = f"RAFT of torchvision, {path.name}, sha256 {digest[:16]}"

    @torch.inference_mode()
    def __call__(self, frames: Frames) -> Flow:
        """Flow of a clip (T, H, W, 3), which is enlarged as for DIS where it is small.

        Frames are padded to multiples of 8 by their edges, half on either side, as RAFT's own
        evaluation on Sintel does; the padding's flow is cropped away.
        """
        times = enlargement(*frames.shape[1:3])
        large = np.stack([enlarged(np.ascontiguousarray(frame), times) for frame in frames])
        (top, _), (left, _) = sintel_padding(*large.shape[1:3])
        height, width = large.shape[1:3]
        device = distributed.device()
        self._network.to(device)
        pixels = rearrange(to_pixels(padded(large)), "1 c t h w -> t 1 c h w").to(device)
        found = []
        for one, other in pairwise(pixels):
            moved = self._network(one, other, num_flow_updates=UPDATES)[-1][0]
            inside = moved[:, top : top + height, left : left + width]
            found.append(reduced(rearrange(inside, "c h w -> h w c").cpu().numpy(), times))
        return np.stack(found)
