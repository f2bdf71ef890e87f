"""Layers that compute several projections in one product, such as queries, keys and values."""

from typing import TypeVar

from torch import nn

LayerT = TypeVar("LayerT", bound=nn.Module)


def fused(layer: LayerT, *, parts: int) -> LayerT:
    """Mark a layer's outputs as ``parts`` equal blocks, which Muon treats as separate matrices."""
    vars(layer)["fused_parts"] = parts
    return layer


def fused_parts(layer: nn.Module) -> int:
    """The number of projections in a layer; 1 unless it was marked."""
    return int(vars(layer).get("fused_parts", 1))
