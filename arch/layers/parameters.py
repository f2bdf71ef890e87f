"""Initialising a layer's weights, and marking those that hold several projections."""

from torch import Tensor, nn


def normal_(weight: Tensor, *, std: float) -> None:
    """Draw a weight from N(0, std^2); one on the meta device, which has no numbers, is left alone.

    There torch would import its compiler first: three seconds at the start of each process.
    """
    if not weight.is_meta:
        nn.init.normal_(weight, std=std)


def fused[LayerT: nn.Module](layer: LayerT, *, parts: int) -> LayerT:
    """Mark a layer's outputs as ``parts`` equal blocks, which Muon treats as separate matrices."""
    vars(layer)["fused_parts"] = parts
    return layer


def fused_parts(layer: nn.Module) -> int:
    """The number of projections in a layer; 1 unless it was marked."""
    return int(vars(layer).get("fused_parts", 1))
