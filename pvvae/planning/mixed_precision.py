"""A network in the precision that the engine gives it, for code that runs without an engine."""

from typing import TypeVar

import torch
from torch import nn

Network = TypeVar("Network", bound=nn.Module)


def cast_parameters(network: Network, dtype: torch.dtype) -> Network:
    """Cast the parameters in place and leave the buffers alone, as DeepSpeed does.

    ``network.to(dtype)`` casts buffers too, which hides a layer that mixes the two precisions.
    """
    for parameter in network.parameters():
        if parameter.is_floating_point():
            parameter.data = parameter.data.to(dtype)
    return network
