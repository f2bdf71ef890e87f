"""The baseline is a true PCA, and a backbone like any other."""

import pytest
import torch

from arch.layers.principal_components import principal_components
from arch.pca import PCAConfig
from tests.arch.contract import CONTRACT


@pytest.mark.parametrize("promise", CONTRACT, ids=lambda promise: promise.__name__)
def test_it_keeps_the_contract(promise):
    promise(PCAConfig(latent_channels=8, stride=(4, 4)))


@pytest.mark.parametrize("size", [64, 800], ids=["exact", "randomized"])
def test_components_leave_the_error_of_a_full_svd(size):
    torch.manual_seed(0)
    rows = torch.randn(1000, size) / torch.arange(1, size + 1)
    basis = principal_components(rows.split(300), 16)
    torch.testing.assert_close(basis @ basis.T, torch.eye(16))
    error = (rows - rows @ basis.T @ basis).square().sum().item()
    assert error == pytest.approx(torch.linalg.svdvals(rows)[16:].square().sum().item(), rel=1e-3)


def test_more_channels_than_a_patch_has_values_are_refused():
    with pytest.raises(ValueError, match="latent_channels: at most 12"):
        PCAConfig(latent_channels=13, stride=(1, 2))
