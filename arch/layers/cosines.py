"""The cosine transform of patches, with its strongest coefficients first."""

import math
from functools import reduce

import torch
from torch import Tensor, nn

CORRELATION = 0.95
"""The assumed correlation of neighbouring pixels, from the literature on transform coding."""
CORRELATION_IN_TIME = 0.9
"""The assumed correlation of a pixel between adjacent frames. Ours: motion makes it lower."""
CORRELATION_OF_COLOURS = 0.9
"""The assumed red-green and green-blue correlation. Ours: natural pictures are mostly grey."""
DEVIATION = 0.5
"""Standard deviation of pixels in [-1, 1]. Ours: that of pictures that use most of the range."""


class PatchCosines(nn.Module):
    """Maps patches to their strongest DCT coefficients, each with a variance near 1, and back.

    Neighbouring pixels are alike, so a few slow cosines hold nearly all of a patch. Their variances
    come from the simplest model of video, a first-order Markov process along each axis, whose
    principal components are nearly these cosines (Ahmed, Natarajan and Rao, "Discrete Cosine
    Transform", 1974). Nothing here is trained or saved with a network's weights.
    """

    forwards: Tensor
    back: Tensor

    def __init__(self, patch: tuple[int, int, int], *, coefficients: int) -> None:
        """Build the matrices of the forward and the inverse transform.

        Args:
            patch: pixels along (time, height, width), whose values lie in the order (time, height,
                width, colour).
            coefficients: how many are kept, strongest first.

        Raises:
            ValueError: if a patch has fewer.
        """
        super().__init__()
        pixels = 3 * math.prod(patch)
        if coefficients > pixels:
            raise ValueError(f"a patch has {pixels} values, and so no {coefficients} coefficients")
        time, height, width = patch
        one = torch.ones(1, 1, dtype=torch.float64)
        cosines, variances = one, DEVIATION**2 * one[0]
        for length, correlation in (
            (time, CORRELATION_IN_TIME),
            (height, CORRELATION),
            (width, CORRELATION),
            (3, CORRELATION_OF_COLOURS),
        ):
            rows = _cosines(length)
            cosines = torch.kron(cosines, rows)
            variances = torch.kron(variances, _variances(rows, correlation))
        kept = variances.argsort(descending=True, stable=True)[:coefficients]
        sizes = variances[kept].sqrt()[:, None]
        self.register_buffer("forwards", (cosines[kept] / sizes).float(), persistent=False)
        self.register_buffer("back", (cosines[kept] * sizes).float(), persistent=False)

    def forward(self, pixels: Tensor) -> Tensor:
        """(..., pixels) -> (..., coefficients)."""
        return pixels @ self.forwards.T.to(pixels.dtype)

    def inverse(self, coefficients: Tensor) -> Tensor:
        """(..., coefficients) -> (..., pixels)."""
        return coefficients @ self.back.to(coefficients.dtype)


def _cosines(length: int) -> Tensor:
    """The orthonormal DCT-II matrix (length, length), lowest frequency first."""
    places = range(length)
    waves = [[math.cos(math.pi / length * (x + 0.5) * k) for x in places] for k in places]
    rows = torch.tensor(waves, dtype=torch.float64) * math.sqrt(2 / length)
    rows[0] *= torch.tensor(math.sqrt(0.5), dtype=torch.float32)  # this rounding decides ties too
    return rows


def _variances(rows: Tensor, correlation: float) -> Tensor:
    """Variance of each cosine's coefficient, where neighbours have that correlation.

    A horizontal and a vertical cosine tie, so the last bit of these variances decides which
    channel gets which, and stored weights depend on that. A matrix product rounds differently in
    each release of torch and on each processor, so the order of the additions is written out.
    """
    places = range(len(rows))
    powers = [[correlation ** abs(i - j) for j in places] for i in places]
    covariance = torch.tensor(powers, dtype=torch.float64)
    terms = reduce(torch.add, (rows[:, i, None] * covariance[i] for i in places)) * rows
    lanes: list[Tensor] = [reduce(torch.add, terms.T[i::4]) for i in places[:4]]
    return reduce(torch.add, lanes)
