"""Graphs are called one after the other, and what is missing is said."""

import sys
from collections.abc import Sequence

import pytest
import torch
from torch import Tensor, nn

from launchers.gpu_checks import inference
from launchers.gpu_checks.declarations import NotPossibleError
from pvvae.autoencoder.export.graphs import Graph


def test_a_later_graph_gets_what_the_one_before_it_remembers() -> None:
    x = torch.empty(2, device="meta")
    first = Graph("first", nn.Identity(), {"x": x}, {"y": x, "kept_0": x})
    later = Graph("next", nn.Identity(), {"x": x, "past_0": x}, {"y": x, "kept_0": x})

    def run(graph: Graph, inputs: Sequence[Tensor]) -> list[Tensor]:
        return [torch.stack(list(inputs)).sum(dim=0), torch.full((2,), 5.0)]

    found = inference._results([first, later], run)
    torch.testing.assert_close(found["next"][0], found["first"][0] + 5.0)


def test_without_onnxruntime_it_is_not_possible(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "onnxruntime", None)
    with pytest.raises(NotPossibleError, match="wants onnx and onnxruntime"):
        next(inference.onnx())
