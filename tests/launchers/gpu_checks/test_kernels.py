"""A network that is more than one graph is found."""

import pytest
import torch

from launchers.gpu_checks import kernels


@pytest.mark.matrix
def test_a_kernel_that_torch_cannot_trace_is_a_second_graph(monkeypatch) -> None:
    config, denoiser = kernels._cases()["denoiser"]

    def broken(network: torch.nn.Module, dtype: torch.dtype) -> kernels.Pass:
        run, (x, *_) = denoiser(network, dtype)
        embed = run.embed

        def twice(x: torch.Tensor) -> torch.Tensor:
            y = embed(x.movedim(1, -1))
            torch._dynamo.graph_break()
            return y.sin()

        return twice, (x.detach(),)

    for make, right in ((broken, False), (_one, True)):
        monkeypatch.setattr(kernels, "_cases", lambda make=make: {"x": (config, make)})
        with torch.no_grad():
            graphs, error = kernels.compiled_kernels()
        assert (graphs.right, error.right) == (right, True)


def _one(network: torch.nn.Module, dtype: torch.dtype) -> kernels.Pass:
    return network.embed, (torch.ones(2, 32, dtype=dtype),)


@pytest.fixture(autouse=True)
def _anew():
    yield
    torch._dynamo.reset()
