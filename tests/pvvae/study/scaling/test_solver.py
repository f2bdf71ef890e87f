import numpy as np
import pytest
from scipy.optimize import nnls

from pvvae.study.scaling.solver import best_scales


@pytest.mark.parametrize("count", [1, 2, 4])
def test_a_batch_has_the_scales_that_scipy_finds_for_each(count):
    random = np.random.default_rng(count)
    terms, losses = random.random((50, count, 6)), random.random(6)
    for one, scales, cost in zip(terms, *best_scales(terms, losses), strict=True):
        expected, norm = nnls(one.T, losses)
        assert [*scales, cost] == pytest.approx([*expected, norm**2], abs=1e-9)
