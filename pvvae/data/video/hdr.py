"""Tone mapping of HLG and PQ (ITU-R BT.2100) to 8-bit BT.709.

FFmpeg's tonemap filter compresses the highlights. It needs linear light, which is computed here:
PyAV's FFmpeg has no zscale, and swscale's own mapping takes seconds to set up for each video. The
curve is fixed, so a pixel does not depend on other frames or on where decoding began.
"""

from functools import cache

import av
import cv2
import numpy as np
from numpy.typing import NDArray

from pvvae.data.video.filters import filtered
from pvvae.data.video.notices import announce

PQ, HLG = 16, 18
"""Transfer characteristics, as ITU-T H.273 numbers them."""
WHITE_NITS, PEAK_NITS = 203.0, 1000.0
"""Reference white and the peak of the reference display (BT.2408)."""
CURVE = f"tonemap=mobius:param=0.5:desat=0:peak={PEAK_NITS / WHITE_NITS}"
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
    """SDR pixels (H, W, 3) of a full-range RGB signal. Unknown primaries count as BT.2020."""
    announce("HDR video is tone-mapped to SDR")
    light = _linear_light(transfer)[signal]
    if transfer == HLG:
        luminance = cv2.transform(light, BT2020_LUMINANCE)[..., None]
        light *= luminance ** (HLG_SYSTEM_GAMMA - 1) * (PEAK_NITS / WHITE_NITS)
    rgb = cv2.transform(light, TO_BT709.get(primaries, TO_BT709[BT2020])).clip(min=0)
    frame = av.VideoFrame.from_ndarray(np.asarray(rgb, np.float32), format="gbrpf32le")
    mapped = next(filtered([frame], "tonemap", CURVE)).to_ndarray().clip(0, 1)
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
