"""The order in memory of what 3D convolutions read and write."""

from typing import Any

from torch import Tensor, nn


def channels_first(network: nn.Module) -> None:
    """Copy the inputs and outputs of its 3D convolutions into plain order where they are not."""
    for module in network.modules():
        if isinstance(module, nn.Conv3d):
            module.register_forward_pre_hook(_plain_inputs)
            # An upsampling convolution builds its kernel channels-last, and its output follows.
            module.register_forward_hook(_plain_output, prepend=True)


def _plain_inputs(_: nn.Module, inputs: tuple[Any, ...]) -> tuple[Any, ...]:
    return tuple(x.contiguous() if isinstance(x, Tensor) else x for x in inputs)


def _plain_output(_: nn.Module, inputs: tuple[Any, ...], output: Tensor) -> Tensor:
    return output.contiguous()
