"""A clip's trajectory through the latent space, group by group."""

from collections.abc import Sequence

import numpy as np
from matplotlib import rc_context
from matplotlib.figure import Figure
from numpy.typing import NDArray

from pvvae.lab.analysis.latents import AnalysedVAE
from pvvae.lab.report.latents.pictures import normalised
from pvvae.report.svg import INK, STYLE, stand_in, svg_of

CLIP = 0
"""Number of the clip that is drawn."""


def trajectory_plot(found: Sequence[AnalysedVAE]) -> str:
    """One line a VAE, from a large dot on, in the plane that holds most of it."""
    with rc_context(STYLE | {"svg.hashsalt": "trajectory"}):
        figure = Figure(figsize=(3.6, 2.2), layout="constrained")
        axes = figure.add_subplot()
        for colour, one in enumerate(found):
            x, y = trajectory(normalised(one, [CLIP])[0]).T
            ink = stand_in(colour % 6)
            axes.plot(x, y, color=ink, linewidth=1.4, marker="o", markersize=3)
            axes.plot(x[:1], y[:1], color=ink, marker="o", markersize=7)
        axes.set_aspect("equal", adjustable="datalim")
        axes.set_xlabel("widest direction", color=INK, labelpad=2)
        return svg_of(figure, "trajectory")


def trajectory(latents: NDArray[np.float32]) -> NDArray[np.float64]:
    """Places (t, 2) of a clip's groups (c, t, h, w) in the plane of their largest variance.

    Distances are root mean squares over a group's elements, so that latents of any size compare;
    the signs are chosen so that it begins where neither is negative.
    """
    groups = latents.swapaxes(0, 1).reshape(latents.shape[1], -1).astype(np.float64)
    centred = groups - groups.mean(axis=0)
    left, sizes, _ = np.linalg.svd(centred, full_matrices=False)
    places = np.zeros((len(groups), 2))
    known = min(2, len(sizes))
    places[:, :known] = (left * sizes)[:, :known] / np.sqrt(groups.shape[1])
    found: NDArray[np.float64] = places * np.where(places[0] < 0, -1.0, 1.0)
    return found
