"""An exported folder: graphs, ``export.json`` with their shapes, and ``README.md``."""

import importlib
import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import torch
from torch import Tensor
from torch.export import ExportedProgram

from pvvae import formats
from pvvae.autoencoder.export.graphs import Graph
from pvvae.errors import ConfigError
from pvvae.files import raise_if_unwritable, write_json, write_text
from pvvae.pretrained.vae_folder import AutoencoderConfig

# --- The README, which shows how to call the graphs

DESCRIPTION = "export.json"
"""The machine-readable description of the graphs."""
README = """\
# A predictive video VAE as {format} graphs

Batch 1, fixed shapes, float32. Pixels (1, 3, T, H, W) are RGB in [-1, 1]; what is decoded may leave
that range a little: clamp it. Latents (1, c, t, h, w): the encoder gives mean and log-variance; use
the mean, or mean + exp(logvar / 2) * noise. A diffusion model denoises (z - latents_mean) /
latents_std, each channel its own: `{description}` has them, and all shapes.

{table}

{calling}"""
STREAMING = """\
A video of any length comes in chunks: `encoder_first` takes the first {first} frames, then
`encoder_next` {later} after {later}. What a chunk must know of those before it goes out as
`kept_0`, `kept_1`, ... and in again as `past_0`, `past_1`, ... The chunks' results, put together,
are those of the whole video. The decoder's graphs are called the same way, with `z`.

```python
{code}```
"""
WHOLE = """\
```python
{code}```
"""
ONNX_WHOLE = """\
import onnxruntime

encoder = onnxruntime.InferenceSession("encoder.onnx")
decoder = onnxruntime.InferenceSession("decoder.onnx")
mean, logvar = encoder.run(None, {"x": x})
(pixels,) = decoder.run(None, {"z": mean})
"""
ONNX_STREAM = """\
import onnxruntime

first = onnxruntime.InferenceSession("encoder_first.onnx")
later = onnxruntime.InferenceSession("encoder_next.onnx")
mean, logvar, *kept = first.run(None, {"x": x[:, :, :FIRST]})
for start in range(FIRST, x.shape[2], LATER):
    past = {f"past_{i}": tensor for i, tensor in enumerate(kept)}
    mean, logvar, *kept = later.run(None, {"x": x[:, :, start : start + LATER], **past})
"""
TORCH_WHOLE = """\
import torch

encoder = torch.export.load("encoder.pt2").module()
decoder = torch.export.load("decoder.pt2").module()
mean, logvar = encoder(x)
pixels = decoder(mean)
"""
TORCH_STREAM = """\
import torch

first = torch.export.load("encoder_first.pt2").module()
later = torch.export.load("encoder_next.pt2").module()
mean, logvar, *kept = first(x[:, :, :FIRST])
for start in range(FIRST, x.shape[2], LATER):
    mean, logvar, *kept = later(x[:, :, start : start + LATER], *kept)
"""
CODE = {"torch-export": (TORCH_WHOLE, TORCH_STREAM), "onnx": (ONNX_WHOLE, ONNX_STREAM)}
"""Example code for whole clips and for streams, by format."""


def guide(graphs: list[Graph], *, format: str) -> str:
    """The text of the README that lists the exported graphs and shows how to call them."""
    rows = ["| graph | takes | gives |", "|---|---|---|"]
    rows += [f"| `{g.name}` | {_listed(g.inputs)} | {_listed(g.outputs)} |" for g in graphs]
    return README.format(
        format=format,
        description=DESCRIPTION,
        table="\n".join(rows),
        calling=_calling({graph.name: graph for graph in graphs}, format),
    )


def _calling(graphs: dict[str, Graph], format: str) -> str:
    whole, stream = CODE[format]
    if "encoder_next" not in graphs:
        return WHOLE.format(code=whole)
    first, later = (str(graphs[f"encoder_{k}"].inputs["x"].shape[2]) for k in ("first", "next"))
    code = stream.replace("FIRST", first).replace("LATER", later)
    return STREAMING.format(first=first, later=later, code=code)


def _listed(tensors: dict[str, Tensor]) -> str:
    """List names and shapes. Tensors of the streaming state are shortened to a range of names."""
    rest = [name for name in tensors if name.startswith(("past_", "kept_"))]
    plain = [(name, x) for name, x in tensors.items() if name not in rest]
    words = [f"`{name}` {'x'.join(map(str, x.shape))}" for name, x in plain]
    return ", ".join([*words, f"`{rest[0]}` to `{rest[-1]}`"] if rest else words)


# --- Writing the graphs

ONNX_PACKAGES = ("onnx", "onnxscript")
"""What torch.onnx imports."""


def check_installed(name: str) -> None:
    """Refuse a format whose packages are missing, before anything is computed.

    Raises:
        ConfigError: naming the extra that has them.
    """
    if name != "onnx":
        return
    try:
        for package in ONNX_PACKAGES:
            importlib.import_module(package)
    except ImportError as error:
        raise ConfigError(
            f"--format onnx needs {' and '.join(ONNX_PACKAGES)} ({error}); install the extra 'onnx'"
        ) from None


def write_program(graph: Graph, folder: Path) -> str:
    """Write the graph as ``NAME.pt2`` for torch.export.load, and return the file's name."""
    name = f"{graph.name}.pt2"
    torch.export.save(_program(graph), folder / name)
    return name


def write_onnx(graph: Graph, folder: Path) -> str:
    """Write the graph as ``NAME.onnx``. Weights above ONNX's limit of 2 GB go into a second file.

    Returns the file's name.
    """
    name = f"{graph.name}.onnx"
    made = torch.onnx.export(
        _program(graph),
        input_names=list(graph.inputs),
        output_names=list(graph.outputs),
        dynamo=True,
        verbose=False,
    )
    assert made is not None  # without a file to write, torch returns the program
    made.save(folder / name)
    return name


WRITERS: dict[str, Callable[[Graph, Path], str]] = {
    "torch-export": write_program,
    "onnx": write_onnx,
}
"""The function that writes a graph, for each export format."""


def _program(graph: Graph) -> ExportedProgram:
    """The traced network.

    Raises:
        ConfigError: if it cannot be traced, which should happen only with plugins.
    """
    try:
        with torch.no_grad():
            return torch.export.export(graph.module.eval(), graph.examples(), strict=False)
    except Exception as error:  # torch raises whatever it met
        line = str(error).strip().splitlines()
        raise ConfigError(
            f"{graph.name}: torch.export cannot trace this network: {type(error).__name__}: "
            f"{line[0] if line else ''}"
        ) from error


def write_graphs(
    out: Path,
    graphs: list[Graph],
    config: AutoencoderConfig,
    *,
    format: str,
    overwrite: bool = False,
) -> None:
    """Write the graphs, ``export.json`` and a README into a folder, atomically.

    Args:
        out: the destination, which must not exist unless ``overwrite`` is set.
        graphs: the graphs to write.
        config: the VAE's config.
        format: ``torch-export`` or ``onnx``.
        overwrite: whether graphs that were written there before are replaced.

    Raises:
        ConfigError: if ``out`` exists or cannot be written, or a network cannot be traced.
    """
    before = out.with_name(f".{out.name}.replaced")
    if out.exists() and not (overwrite and (out / DESCRIPTION).is_file()):
        why = "not a folder of graphs" if overwrite else "is there already"
        raise ConfigError(f"{out}: {why}; remove it, or name another folder")
    partial = out.with_name(f".{out.name}.partial")
    try:
        shutil.rmtree(partial, ignore_errors=True)
        partial.mkdir(parents=True)
        files = [WRITERS[format](graph, partial) for graph in graphs]
        described = _described(graphs, files, config, format=format)
        write_json(partial / DESCRIPTION, described | formats.stamp())
        write_text(partial / "README.md", guide(graphs, format=format))
        if out.exists():
            os.replace(out, before)
        os.replace(partial, out)
        _remove_graphs(before, others_to=out)
    except Exception as error:
        shutil.rmtree(partial, ignore_errors=True)
        raise_if_unwritable(error, out)
        raise


def _described(
    graphs: list[Graph], files: list[str], config: AutoencoderConfig, *, format: str
) -> dict[str, Any]:
    return {
        "format": format,
        "pixels": [-1.0, 1.0],
        "scale_factor_temporal": config.scale_factor_temporal,
        "scale_factor_spatial": config.scale_factor_spatial,
        "latents_mean": config.latents_mean,
        "latents_std": config.latents_std,
        "latents_measured_on": config.latents_measured_on,
        "graphs": {
            graph.name: {
                "file": file,
                "inputs": _tensors(graph.inputs),
                "outputs": _tensors(graph.outputs),
            }
            for graph, file in zip(graphs, files, strict=True)
        },
    }


def _tensors(tensors: dict[str, Tensor]) -> list[dict[str, Any]]:
    return [
        {"name": name, "shape": list(x.shape), "dtype": str(x.dtype).removeprefix("torch.")}
        for name, x in tensors.items()
    ]


def _remove_graphs(folder: Path, *, others_to: Path) -> None:
    """Delete an earlier export, if there is one, and move the files that the user added to it."""
    if not (folder / DESCRIPTION).is_file():
        return
    described = (folder / DESCRIPTION).read_text(errors="replace")
    for path in list(folder.iterdir()):
        is_graph = bool(path.suffix) and f'"{path.name.removesuffix(".data")}"' in described
        if not (is_graph or (others_to / path.name).exists()):
            path.rename(others_to / path.name)
    shutil.rmtree(folder, ignore_errors=True)
