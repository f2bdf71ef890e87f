"""Corrections that a player would make: transparency, HDR, interlacing and colour profiles."""

import io
import os
import sys
from collections.abc import Iterator, Sequence
from fractions import Fraction
from functools import cache, lru_cache
from itertools import islice, product
from typing import Any

import av
import cv2
import numpy as np
from av.filter import Graph
from numpy.typing import NDArray
from PIL import Image, ImageCms

from pvvae.errors import quoted


@cache
def announce(adjustment: str, *, changed: bool = True) -> None:
    """Print one line per kind of adjustment and reading process, on the first rank only."""
    if os.environ.get("RANK", "0") == "0":
        since = "; these pixels differ from what pvvae 0.1.0 read" if changed else ""
        print(adjustment + since, file=sys.stderr)


def filtered(frames: Sequence[Any], name: str, options: str) -> Iterator[Any]:
    """Run an FFmpeg filter on frames. Every call has its own graph, so no state carries over."""
    first = frames[0]
    graph = Graph()
    graph.threads = 1
    source = graph.add_buffer(
        width=first.width, height=first.height, format=first.format, time_base=Fraction(1)
    )
    graph.link_nodes(source, graph.add(name, options), graph.add("buffersink")).configure()
    for frame in (*frames, None):
        graph.push(frame)
    for _ in frames:
        yield graph.pull()


def on_white(rgb: NDArray[np.uint8], alpha: NDArray[np.uint8]) -> NDArray[np.uint8]:
    """Composite pixels (H, W, 3) with straight alpha (H, W) onto a white background."""
    if alpha.min() == 255:
        return rgb
    announce("transparent pixels are composited on white")
    ink = (255 - rgb).astype(np.uint16) * alpha[..., None]
    return np.asarray(255 - (ink + 127) // 255, np.uint8)


# --- Tone mapping of HLG and PQ (ITU-R BT.2100) to 8-bit BT.709

PQ, HLG = 16, 18
"""Transfer characteristics, as ITU-T H.273 numbers them."""
WHITE_NITS, PEAK_NITS = 203.0, 1000.0
"""Reference white and the peak of the reference display (BT.2408)."""
TONE_CURVE = f"tonemap=mobius:param=0.5:desat=0:peak={PEAK_NITS / WHITE_NITS}"
"""Light up to half of reference white is unchanged."""
DISPLAY_GAMMA = 2.4
HLG_SYSTEM_GAMMA = 1.2
BT2020_LUMINANCE = np.array([[0.2627, 0.6780, 0.0593]])
BT709, BT2020, DISPLAY_P3 = 1, 9, 12
TO_BT709 = {
    BT709: np.eye(3),
    BT2020: np.array(
        [[1.6605, -0.5876, -0.0728], [-0.1246, 1.1329, -0.0083], [-0.0182, -0.1006, 1.1187]]
    ),
    DISPLAY_P3: np.array([[1.2249, -0.2249, 0], [-0.0421, 1.0421, 0], [-0.0196, -0.0786, 1.0983]]),
}


def tone_mapped(signal: NDArray[np.uint16], *, transfer: int, primaries: int) -> NDArray[np.uint8]:
    """SDR pixels (H, W, 3) of a full-range RGB signal. Unknown primaries count as BT.2020.

    FFmpeg's tonemap filter compresses the highlights. It needs linear light, which is computed
    here: PyAV's FFmpeg has no zscale, and swscale's own mapping takes seconds to set up for each
    video. The curve is fixed, so a pixel does not depend on other frames or on where decoding
    began.
    """
    announce("HDR video is tone-mapped to SDR")
    light = _linear_light(transfer)[signal]
    if transfer == HLG:
        luminance = cv2.transform(light, BT2020_LUMINANCE)[..., None]
        light *= luminance ** (HLG_SYSTEM_GAMMA - 1) * (PEAK_NITS / WHITE_NITS)
    rgb = cv2.transform(light, TO_BT709.get(primaries, TO_BT709[BT2020])).clip(min=0)
    frame = av.VideoFrame.from_ndarray(np.asarray(rgb, np.float32), format="gbrpf32le")
    mapped = next(filtered([frame], "tonemap", TONE_CURVE)).to_ndarray().clip(0, 1)
    return np.asarray(np.rint(255 * mapped ** (1 / DISPLAY_GAMMA)), np.uint8)


@cache
def _linear_light(transfer: int) -> NDArray[np.float32]:
    """For each 16-bit level: HLG's scene light, or PQ's display light relative to white."""
    x = np.linspace(0, 1, 2**16)
    if transfer == HLG:
        a, b, c = 0.17883277, 0.28466892, 0.55991073
        light = np.where(x <= 0.5, x**2 / 3, (np.exp((x - c) / a) + b) / 12)
    else:
        m1, m2, c1, c2, c3 = 2610 / 16384, 2523 / 32, 3424 / 4096, 2413 / 128, 2392 / 128
        root = x ** (1 / m2)
        light = (np.maximum(root - c1, 0) / (c2 - c3 * root)) ** (1 / m1) * 10_000 / WHITE_NITS
    return light.astype(np.float32)


# --- Deinterlacing


def with_neighbours(frames: Iterator[Any]) -> Iterator[tuple[Any, Any, Any]]:
    """Each frame between its neighbours, or None. Only interlaced frames cause a read ahead."""
    before, frame = None, next(frames, None)
    while frame is not None:
        after = next(frames, None) if frame.interlaced_frame else None
        yield before, frame, after
        before, frame = frame, next(frames, None) if after is None else after


def deinterlaced(before: Any, frame: Any, after: Any) -> Any:
    """Deinterlace ``frame`` at the time of its first field, using only its two neighbours."""
    if not frame.interlaced_frame:
        return frame
    announce("interlaced video is deinterlaced")
    window = [
        other if other is not None and _layout(other) == _layout(frame) else frame
        for other in (before, frame, after)
    ]
    return next(islice(filtered(window, "yadif", "mode=send_frame"), 1, None))


def _layout(frame: Any) -> tuple[int, int, str]:
    return frame.height, frame.width, frame.format.name


# --- ICC profiles

ICC_MODES = {"RGB": "RGB", "GRAY": "L", "CMYK": "CMYK"}
"""Pillow's mode for each colour space of a profile."""
ICC_PROBE_LEVELS = range(0, 256, 17)
"""Levels of each channel at which a profile is compared with sRGB."""


def in_srgb(image: Image.Image, profile: bytes | None) -> Image.Image:
    """An image in mode RGB with sRGB's colours; alpha is dropped.

    The pixels stay as they are if there is no profile, or if it is one of sRGB's many copies.
    """
    is_grey = Image.getmodebase(image.mode) == "L" and image.mode not in ("P", "PA")
    own = "CMYK" if image.mode == "CMYK" else "L" if is_grey else "RGB"
    transform = _to_srgb(profile, own) if isinstance(profile, bytes) and profile else None
    if transform is None:
        return image.convert("RGB")
    return transform.apply(image.convert(transform.input_mode))


@lru_cache(maxsize=32)
def _to_srgb(data: bytes, own: str) -> ImageCms.ImageCmsTransform | None:
    """The transform for images of the mode ``own``; None if there is nothing to convert."""
    try:
        profile = ImageCms.ImageCmsProfile(io.BytesIO(data))
        description = (profile.profile.profile_description or "").strip()
        name = f"the colour profile {quoted(description)}" if description else "a colour profile"
        mode = ICC_MODES.get(profile.profile.xcolor_space.strip())
        if mode is None or mode not in (own, "RGB" if own == "L" else own):
            announce(f"{name} is for other channels, and ignored", changed=False)
            return None
        transform = ImageCms.ImageCmsTransform(
            profile, ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")), mode, "RGB"
        )
    except OSError, ValueError, ImageCms.PyCMSError:
        announce("images with a damaged colour profile are read as sRGB", changed=False)
        return None
    if mode != "CMYK" and _changes_nothing(transform):
        return None
    announce(f"images with {name} are converted to sRGB")
    return transform


def _changes_nothing(transform: ImageCms.ImageCmsTransform) -> bool:
    """Whether no colour moves by more than rounding."""
    grid = np.array([list(product(ICC_PROBE_LEVELS, repeat=3))], np.uint8)
    probe = Image.fromarray(grid).convert(transform.input_mode)
    moved = np.asarray(transform.apply(probe), np.int16) - np.asarray(probe.convert("RGB"))
    return bool(np.abs(moved).max() <= 1)
