"""diffusers builds a network under the dtype that it loads it in, which must change no constant."""

import pytest
import torch

from tests.support.tiny import backbone_configs, denoiser_config


@pytest.mark.parametrize("dtype", [torch.bfloat16, torch.float16])
@pytest.mark.parametrize("config", [*backbone_configs(), denoiser_config()], ids=lambda c: c.name)
def test_buffers_are_the_same_under_every_default_dtype(config, dtype):
    exact = dict(config.build().named_buffers())
    torch.set_default_dtype(dtype)
    try:
        built = dict(config.build().named_buffers())
    finally:
        torch.set_default_dtype(torch.float32)
    for name, buffer in built.items():
        assert torch.equal(buffer.to(dtype), exact[name].to(dtype)), name
