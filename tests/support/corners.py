"""Pictures that tell how they were turned, mirrored or shifted."""

import numpy as np

CORNERS = (200, 140, 80, 20)
"""Grey levels: top left, top right, bottom left, bottom right."""
GRAIN = 10  # levels that count as equal: codecs change them by a few


def four_corners(height: int, width: int) -> np.ndarray:
    """A picture (H, W, 3) of four even quarters."""
    quarters = np.array(CORNERS, np.uint8).reshape(2, 2)
    return np.kron(quarters, np.ones((height // 2, width // 2), np.uint8))[..., None].repeat(3, 2)


def corners_of(frame: np.ndarray) -> list[int]:
    """The mean grey level of each corner (4 x 4 pixels), to the nearest ten."""
    parts = (frame[:4, :4], frame[:4, -4:], frame[-4:, :4], frame[-4:, -4:])
    return [GRAIN * round(float(part.mean()) / GRAIN) for part in parts]


def red_spot():
    """Nine grey frames with a soft red spot at row 32 and column 32."""
    bump = np.exp(-0.5 * ((np.arange(64) - 32) / 4) ** 2)
    frame = 128 + np.outer(bump, bump)[..., None] * (110, -50, -30)
    return np.tile(frame.round().astype(np.uint8), (9, 1, 1, 1))


def centre(frames):
    red = (frames[..., 0].astype(float) - frames[..., 1]).mean(0) ** 2
    return [red.sum(axis) @ np.arange(64) / red.sum() for axis in (1, 0)]
