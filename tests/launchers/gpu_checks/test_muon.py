"""The check of Muon passes, and notices a wrong iteration or step."""

import pytest
import torch

from launchers.gpu_checks import muon as check
from pvvae.engine.optimizers import muon


def test_the_iteration_in_bf16_is_within_its_bounds_and_is_really_rounded():
    figures = list(check.iteration())
    assert len(figures) == 3 and all(figure.right for figure in figures)
    assert figures[0].value > 1e-3


@pytest.mark.parametrize("fault", [lambda x: 1.5 * x, lambda x: x * torch.nan])
def test_a_device_that_multiplies_wrongly_in_bf16_fails(fault, monkeypatch):
    def faulty(matrices, *, eps):
        found = muon.orthogonalised(matrices, eps=eps)
        return fault(found) if matrices.dtype == torch.bfloat16 else found

    monkeypatch.setattr(check, "orthogonalised", faulty)
    assert not any(figure.right for figure in check.iteration())


@pytest.mark.usefixtures("group")
def test_steps_pass_unless_the_engine_leaves_out_the_iteration(monkeypatch):
    assert [figure.right for figure in check.steps()] == [True] * 3
    monkeypatch.setattr(muon, "orthogonalised", lambda matrices, eps: matrices)
    assert [figure.right for figure in check.steps()] == [False] * 3


@pytest.mark.matrix
def test_two_processes_exchange_their_matrices():
    assert [figure.right for figure in check.muon()] == [True] * 6
