"""Every shipped plugin of the objective at a small size, and the manual's examples."""

import dataclasses
import re
from pathlib import Path
from typing import Any

import torch

from arch import registry
from arch.interface import import_torchvision
from pvvae.vae.plugins import MaskingConfig, PixelLossConfig, RegularizerConfig

MANUAL = (Path(__file__).parents[1] / "docs/objective.md").read_text()
OF_VAE, OF_DENOISER = MANUAL.split("## The denoiser's loss and sampler")
*EXAMPLES, OWN_LOOP = re.findall(r"```python\n(.*?)```", OF_VAE, re.DOTALL)
FAMILIES = {
    "masking": MaskingConfig,
    "regularizers": RegularizerConfig,
    "pixel_losses": PixelLossConfig,
}
NAMES = {key: registry.names(family) for key, family in FAMILIES.items()}
SETTINGS = {
    "mixture": {"masks": {n: {"name": n} for n in NAMES["masking"] if n != "mixture"}},
    "scale_equivariance": {"min_scale": 0.7, "probability": 0.8},
    "dino": {"frames": 2},
}


def member(key: str, name: str, model: str = "") -> dict[str, Any]:
    """The config of a registered member, as plain data."""
    fields = {field.name for field in dataclasses.fields(registry.lookup(FAMILIES[key], name))}
    common = {k: v for k, v in {"weight": 0.5, "model": model}.items() if k in fields}
    return {"name": name} | common | SETTINGS.get(name, {})


def all_terms(model: str) -> dict[str, Any]:
    """An objective with every regularizer and pixel loss."""
    keys = ("regularizers", "pixel_losses")
    return {key: {name: member(key, name, model) for name in NAMES[key]} for key in keys}


def write_small_dino(folder: Path) -> str:
    """A DINOv2 with random weights, for tests that must work offline."""
    import_torchvision()
    from transformers import Dinov2Config, Dinov2Model

    torch.manual_seed(0)
    config = Dinov2Config(hidden_size=16, num_hidden_layers=2, num_attention_heads=2, image_size=28)
    Dinov2Model(config).save_pretrained(folder)
    (folder / "preprocessor_config.json").write_text(
        '{"image_mean": [0.485, 0.456, 0.406], "image_std": [0.229, 0.224, 0.225]}'
    )
    return str(folder)
