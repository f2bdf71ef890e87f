"""The motion that a VAE's own prediction explains. Blurring lowers its error, but not this."""

from collections.abc import Sequence
from dataclasses import replace

import torch
from torch import Tensor

from pvvae.data.video.pixels import to_uint8
from pvvae.metrics.closing_line import LEAST_MOTION
from pvvae.metrics.motion import future_flow_errors, motion_explained
from pvvae.metrics.results import Value
from pvvae.run.items import ItemRow

KEY = "predicted_flow_errors"


def predicted_flow_errors(
    predicted: Tensor, x: Tensor, *, seen: int, prefix: str = ""
) -> dict[str, Tensor]:
    """The measurement of clips (B, 3, T, H, W); empty if too few frames follow the ``seen``."""
    futures = (torch.from_numpy(to_uint8(clip[:, :, seen:])) for clip in (predicted, x))
    errors = future_flow_errors(*futures)
    return {} if errors is None else {prefix + KEY: errors}


def predicted_motion(rows: Sequence[ItemRow], *, seed: int, prefix: str = "") -> dict[str, Value]:
    """The metric, with a warning where it is near zero; empty unless all rows were measured.

    ``prefix`` names a control, which gets no warning.
    """
    if not all(prefix + KEY in row for row in rows):
        return {}
    found = motion_explained(torch.cat([row[prefix + KEY].cpu() for row in rows]), seed=seed)
    if "position_error" in rows[0]:
        found = replace(found, note="optical flow misses the motion of balls: see position_error")
    elif not prefix and found.value is not None and found.value < LEAST_MOTION:
        found = replace(found, note="the VAE hardly predicts motion, whatever its error")
    return {f"{prefix}predicted_motion_explained": found}
