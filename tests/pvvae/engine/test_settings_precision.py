"""GPUs that store bf16 and do not compute in it."""

import pytest
import torch

from pvvae.engine import EngineConfig, check_precision
from pvvae.errors import ConfigError


def test_a_gpu_without_bf16_trains_in_fp32_or_says_so(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "get_device_name", lambda: "Tesla T4")
    for computes in (True, False):

        def supported(including_emulation: bool = True, computes: bool = computes) -> bool:
            return computes or including_emulation

        monkeypatch.setattr(torch.cuda, "is_bf16_supported", supported)
        check_precision(EngineConfig(precision="fp32"))
        if computes:
            check_precision(EngineConfig(precision="bf16"))
    with pytest.raises(ConfigError, match=r"^engine\.precision: Tesla T4 does not compute in bf16"):
        check_precision(EngineConfig(precision="bf16"))
