"""The single file of Wan's authors, which ComfyUI reads too: its names, sizes and statistics.

Source: ``wan/modules/vae2_2.py`` of Wan-Video/Wan2.2; for 2.1, diffusers' converter.
"""

import re
from collections.abc import Mapping, Sequence
from math import isqrt
from pathlib import Path
from typing import Any

from arch.interop.packages import class_of_diffusers
from arch.interop.weights import read_arguments

CLASS = "AutoencoderKLWan"
# fmt: off
MEAN_22 = (
    -0.2289, -0.0052, -0.1323, -0.2339, -0.2799, 0.0174, 0.1838, 0.1557, -0.1382, 0.0542,
    0.2813, 0.0891, 0.1570, -0.0098, 0.0375, -0.1825, -0.2246, -0.1207, -0.0698, 0.5109,
    0.2665, -0.2108, -0.2158, 0.2502, -0.2055, -0.0322, 0.1109, 0.1567, -0.0729, 0.0899,
    -0.2799, -0.1230, -0.0313, -0.1649, 0.0117, 0.0723, -0.2839, -0.2083, -0.0520, 0.3748,
    0.0152, 0.1957, 0.1433, -0.2944, 0.3573, -0.0548, -0.1681, -0.0667,
)
STD_22 = (
    0.4765, 1.0364, 0.4514, 1.1677, 0.5313, 0.4990, 0.4818, 0.5013, 0.8158, 1.0344,
    0.5894, 1.0901, 0.6885, 0.6165, 0.8454, 0.4978, 0.5759, 0.3523, 0.7135, 0.6804,
    0.5833, 1.4146, 0.8986, 0.5659, 0.7069, 0.5338, 0.4889, 0.4917, 0.4069, 0.4999,
    0.6866, 0.4093, 0.5709, 0.6065, 0.6415, 0.4944, 0.5726, 1.2042, 0.5458, 1.6887,
    0.3971, 1.0600, 0.3943, 0.5537, 0.5444, 0.4089, 0.7468, 0.7744,
)
# fmt: on
_IN_BLOCK = {
    "norm1": "residual.0",
    "conv1": "residual.2",
    "norm2": "residual.3",
    "conv2": "residual.6",
    "conv_shortcut": "shortcut",
}
_OUTER = {
    "quant_conv": "conv1",
    "post_quant_conv": "conv2",
    "conv_in": "conv1",
    "norm_out": "head.0",
    "conv_out": "head.2",
}
_MIDDLE = ("resnets.0", "attentions.0", "resnets.1")


def authors_name(name: str, *, blocks: int, nested: bool) -> str:
    """Translate a diffusers parameter name to Wan's original one; 2.2 has ``nested`` levels."""
    name = ".".join((_IN_BLOCK | _OUTER).get(word, word) for word in name.split("."))
    for index, layer in enumerate(_MIDDLE):
        name = name.replace(f"mid_block.{layer}", f"middle.{index}")

    def place(match: re.Match[str]) -> str:
        way, level = match[1], int(match[2])
        resampler = blocks + (way == "up")
        index = resampler if match[3] is None else int(match[3])
        if nested:
            return f"{way}samples.{level}.{way}samples.{index}"
        return f"{way}samples.{level * (resampler + 1) + index}"

    name = re.sub(r"(up|down)_blocks\.(\d+)\.(?:resnets\.(\d+)|\1sampler(?:s\.0)?)", place, name)
    return name.replace("down_blocks", "downsamples")


def is_layout(tensors: Mapping[str, Any]) -> bool:
    """Whether the tensors are named as in Wan's original checkpoint file."""
    return any(name.startswith("decoder.upsamples.") for name in tensors)


def sizes_of_file(shapes: Mapping[str, Sequence[int]], *, where: Path) -> dict[str, Any]:
    """Infer a ``wan`` backbone's config from tensor shapes; ValueError if tensors are missing."""
    layers = {m[0] for n in shapes if (m := re.match(r"encoder(\.downsamples\.\d+)+", n))}
    ordered = sorted(layers, key=lambda name: [int(n) for n in re.findall(r"\d+", name)])
    resamplers = [name for name in ordered if any(k.startswith(f"{name}.resample") for k in shapes)]
    try:
        width, pixels = shapes["encoder.conv1.weight"][:2]
        widths = [shapes[f"{name}.resample.1.weight"][0] for name in resamplers]
        multipliers = [w // width for w in (*widths, shapes["encoder.head.0.gamma"][0])]
        return {
            "name": "wan",
            "latent_channels": shapes["conv2.weight"][0],
            "encoder_width": width,
            "decoder_width": shapes["decoder.conv1.weight"][0] // multipliers[-1],
            "multipliers": multipliers,
            "blocks": (len(ordered) - len(resamplers)) // len(multipliers),
            "time": [any(k.startswith(f"{name}.time_") for k in shapes) for name in resamplers],
            "shortcuts": any(name.count("downsamples") > 1 for name in ordered),
            "patch": isqrt(pixels // 3),
        }
    except KeyError as error:
        raise ValueError(f"{where}: it lacks {error.args[0]}; name a whole VAE of Wan") from None
    except IndexError, ZeroDivisionError:
        raise ValueError(f"{where}: its shapes are not Wan's; name a whole VAE of Wan") from None


def sizes_of_folder(folder: Path) -> dict[str, Any]:
    """Read the config of a ``wan`` backbone from a diffusers model folder."""
    found = read_arguments(folder, class_of_diffusers(CLASS))
    return {
        "name": "wan",
        "latent_channels": found["z_dim"],
        "encoder_width": found["base_dim"],
        "decoder_width": found["decoder_base_dim"] or found["base_dim"],
        "multipliers": list(found["dim_mult"]),
        "blocks": found["num_res_blocks"],
        "time": list(found["temperal_downsample"]),
        "shortcuts": found["is_residual"],
        "patch": found["patch_size"] or 1,
    }
