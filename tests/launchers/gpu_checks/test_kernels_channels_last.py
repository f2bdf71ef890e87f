"""What is called plain order is one, and without it norms hand on channels last."""

import torch
from torch import Tensor, nn

from launchers.gpu_checks.comparing import fresh, shipped_backbone
from pvvae.engine.segments import channels_first


def test_convolutions_get_plain_order_once_it_is_asked_for() -> None:
    network, plain = fresh(shipped_backbone("tiny/cnn")), list[bool]()

    def see(_: nn.Module, inputs: tuple[Tensor, ...], output: Tensor) -> None:
        plain.append(inputs[0].stride(1) > 1 and output.stride(1) > 1)

    wide = [m for m in network.modules() if isinstance(m, nn.Conv3d) and m.in_channels > 3]
    for module in wide:
        module.register_forward_hook(see)
    clip = torch.zeros(1, 3, 5, 32, 32)
    network.decode(network.encode(clip).mean)
    assert plain.count(False) > len(wide) / 2  # those that follow a norm
    plain.clear()
    channels_first(network)
    network.decode(network.encode(clip).mean)
    assert len(plain) == len(wide) and all(plain)
