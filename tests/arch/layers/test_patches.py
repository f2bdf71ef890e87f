"""The transform is orthonormal but for its scale, by which Markov video has variance 1."""

import math

import pytest
import torch

from arch.layers.cosines import (
    CORRELATION,
    CORRELATION_IN_TIME,
    CORRELATION_OF_COLOURS,
    DEVIATION,
    PatchCosines,
)

PATCH = (2, 3, 3)
VALUES = 3 * math.prod(PATCH)


def test_all_coefficients_give_the_pixels_back() -> None:
    cosines, pixels = PatchCosines(PATCH, coefficients=VALUES), torch.randn(7, VALUES)
    torch.testing.assert_close(cosines.inverse(cosines(pixels)), pixels, rtol=0, atol=1e-5)


def test_fewer_are_the_strongest_and_rebuild_a_flat_patch() -> None:
    few, every = (PatchCosines(PATCH, coefficients=n) for n in (4, VALUES))
    torch.testing.assert_close(few.back, every.back[:4])
    flat = torch.full((1, VALUES), 0.7)
    torch.testing.assert_close(few.inverse(few(flat)), flat)


def test_each_coefficient_of_markov_video_has_variance_one() -> None:
    """The covariance is written out here, pixel by pixel."""
    axes = (torch.arange(n, dtype=torch.float64) for n in (*PATCH, 3))
    grid = torch.cartesian_prod(*axes)
    apart = (grid[:, None] - grid).abs()
    covariance = (
        DEVIATION**2
        * CORRELATION_IN_TIME ** apart[..., 0]
        * CORRELATION ** (apart[..., 1] + apart[..., 2])
        * CORRELATION_OF_COLOURS ** apart[..., 3]
    )
    forwards = PatchCosines(PATCH, coefficients=VALUES).forwards.double()
    torch.testing.assert_close(
        (forwards @ covariance @ forwards.T).diagonal(),
        torch.ones(VALUES).double(),
        rtol=0,
        atol=1e-4,
    )


def test_more_coefficients_than_values_are_refused() -> None:
    with pytest.raises(ValueError, match="a patch has 54 values, and so no 55 coefficients"):
        PatchCosines(PATCH, coefficients=VALUES + 1)


@pytest.mark.parametrize(
    ("patch", "released"), [((4, 8, 8), -855.69), ((4, 4, 4), 2021.09), ((1, 8, 8), -694.0)]
)
def test_coefficients_that_tie_keep_the_channels_that_stored_weights_expect(patch, released):
    """The sums are those of 0.9.0 on torch 2.13. One swap of two channels changes them."""
    places = torch.arange(3 * math.prod(patch)).double()
    coefficients = PatchCosines(patch, coefficients=len(places))(places.square().sin())
    assert (coefficients @ places.sin()).item() == pytest.approx(released, abs=0.02)
