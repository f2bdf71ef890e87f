"""Every shipped plugin of the objective at a small size, and the manual's examples."""

import dataclasses
import re
from pathlib import Path
from typing import Any

import torch

from arch import registry
from arch.interface import import_torchvision
from pvvae.config import read_yaml
from pvvae.vae.plugins import MaskingConfig, PixelLossConfig, RegularizerConfig
from tests.support.tiny import CONFIGS

MANUAL = (Path(__file__).parents[2] / "docs/objective.md").read_text()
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


def write_small_jepa(folder: Path) -> str:
    """A V-JEPA 2 with random weights, for frames of 32 pixels."""
    import_torchvision()
    from transformers import VJEPA2Config, VJEPA2Model

    torch.manual_seed(0)
    trunk = {"hidden_size": 24, "num_hidden_layers": 2, "num_attention_heads": 2}
    predictor = {f"pred_{key}": value for key, value in trunk.items()}
    config = VJEPA2Config(crop_size=32, initializer_range=0.2, **trunk, **predictor)
    VJEPA2Model(config).save_pretrained(folder)
    (folder / "video_preprocessor_config.json").write_text('{"do_normalize": true}')
    return str(folder)


def small_rae(model: str, **keys: Any) -> dict[str, Any]:
    """The shipped rae at a small size, as plain data."""
    sizes = {"width": 32, "heads": 2, "encoder_blocks": 1, "decoder_blocks": 2, "mlp_ratio": 2}
    shipped = read_yaml(CONFIGS / "rae/backbone.yaml")["backbone"]
    return shipped | sizes | {"model": model, "latent_channels": 8} | keys


def write_tokenizer_examples(folder: Path) -> list[str]:
    """Save the plugins of docs/tokenizers.md under their names, and return their paths."""
    page = (CONFIGS.parent / "docs/tokenizers.md").read_text()
    examples = dict(re.findall(r"(\w+\.py):\n\n```python\n(.*?)```", page, re.DOTALL))
    assert len(examples) == 3
    for name, text in examples.items():
        assert len(text.splitlines()) <= 40
        (folder / name).write_text(text)
    return [str(folder / name) for name in examples]
