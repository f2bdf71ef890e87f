"""Another order of sums is within rounding; anything else is not."""

import torch

from launchers.gpu_checks.comparing import error, within_rounding


def test_an_error_like_the_usual_one_is_right_and_a_larger_one_is_not() -> None:
    exact = [torch.linspace(1.0, 2.0, 100, dtype=torch.float64)]
    usual = [exact[0].float()]
    assert within_rounding("x", usual, usual=usual, exact=exact).right
    other = [exact[0] * (1.0 + 5e-8)]
    assert within_rounding("x", other, usual=usual, exact=exact).right
    wrong = [exact[0] * (1.0 + 1e-5)]
    assert not within_rounding("x", wrong, usual=usual, exact=exact).right


def test_the_worst_tensor_counts_and_what_is_no_number_is_never_right() -> None:
    ones = torch.ones(3, dtype=torch.float64)
    assert error([ones, 1.5 * ones], [ones, ones]) == 0.5
    nothing = [ones, torch.nan * ones]
    assert not within_rounding("x", nothing, usual=[ones, 2 * ones], exact=[ones, ones]).right
