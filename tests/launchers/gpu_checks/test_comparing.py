"""Networks for measurements: the same at every call, with no branch that is silent."""

import torch

from launchers.gpu_checks.comparing import fresh, shipped_backbone, shipped_denoiser


def test_weights_are_the_same_at_every_call_and_none_is_zero() -> None:
    for config in (shipped_backbone("tiny/vit"), shipped_denoiser("tiny/latte")):
        first, second = fresh(config), fresh(config)  # type: ignore[type-var]
        for one, other in zip(first.parameters(), second.parameters(), strict=True):
            assert torch.equal(one, other)
            assert one.any()
