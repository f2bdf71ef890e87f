"""Encoders and decoders as ONNX files, run by onnxruntime on this machine's device."""

import importlib
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import torch
from torch import Tensor

from launchers.lab.gpu_checks.figure import Figure, NotPossibleError
from launchers.lab.gpu_checks.rounding import error
from launchers.lab.gpu_checks.shipped_networks import fresh, shipped_backbone
from pvvae import distributed
from pvvae.autoencoder.export.graphs import Graph, Size, stream, whole_clip
from pvvae.errors import ConfigError

PAPER, SMALL = Size(frames=17, height=256, width=256), Size(frames=9, height=16, width=32)
CASES: dict[str, tuple[tuple[str, Size, int | None], ...]] = {
    "cuda": (("vit", PAPER, None), ("cnn", PAPER, 16)),
    "cpu": (("tiny/vit", SMALL, None),),
}
"""Backbone, clip or first chunk, and frames of each later one. Encoder and decoder of ``vit`` have
more than the 2 GB that one file may hold."""
PROVIDERS: dict[str, Any] = {
    "cuda": ("CUDAExecutionProvider", {"use_tf32": "0"}),
    "cpu": "CPUExecutionProvider",
}
RunGraph = Callable[[Graph, Sequence[Tensor]], list[Tensor]]
"""One graph's outputs."""
MOST_ONNX_ERROR = 1e-4
"""Relative error in fp32: the tolerance of ``tests/pvvae/autoencoder/export``."""


@torch.no_grad()
def onnx() -> Iterator[Figure]:
    """Each graph's results beside torch's, on the same device."""
    provider = _provider()
    for name, size, later in CASES[distributed.device().type]:
        config = shipped_backbone(name)
        backbone = fresh(config).eval().to("cpu")  # where it is exported
        if later is None:
            graphs = whole_clip(backbone, config, size)
        else:
            graphs = stream(backbone, config, size, later=later)
        found = _results(graphs, partial(_by_onnx, provider))
        with torch.backends.cudnn.flags(enabled=True, benchmark=False, allow_tf32=False):
            right = _results(graphs, _by_torch)
        for graph, results in found.items():
            far = error(results, right[graph])
            yield Figure(name=f"{name}, {graph}:", value=far, most=MOST_ONNX_ERROR)


def _provider() -> Any:
    """What onnxruntime shall compute with.

    Raises:
        NotPossibleError: without a package, or with an onnxruntime that cannot use the GPU.
    """
    from pvvae.autoencoder.export.folder import check_installed  # with torch.export: a second

    try:
        check_installed("onnx")
        available = importlib.import_module("onnxruntime").get_available_providers()
    except (ConfigError, ImportError) as missing:
        raise NotPossibleError(f"wants onnx and onnxruntime: {missing}") from None
    provider = PROVIDERS[distributed.device().type]
    if distributed.device().type == "cuda" and provider[0] not in available:
        raise NotPossibleError("wants an onnxruntime for CUDA: pip install onnxruntime-gpu")
    return provider


def _results(graphs: Sequence[Graph], run: RunGraph) -> dict[str, list[Tensor]]:
    """What each graph makes of noise and of what the one before it remembers."""
    results, kept = {}, list[Tensor]()
    for graph in graphs:
        first, *past = graph.inputs.values()
        noise = torch.rand(first.shape, generator=torch.Generator().manual_seed(2)) * 2.0 - 1.0
        outputs = run(graph, [noise, *(kept if past else ())])
        count = sum(not name.startswith("kept_") for name in graph.outputs)
        results[graph.name], kept = outputs[:count], outputs[count:]
    return results


def _by_torch(graph: Graph, inputs: Sequence[Tensor]) -> list[Tensor]:
    device = distributed.device()
    outputs = graph.module.to(device)(*(x.to(device) for x in inputs))
    return [outputs] if isinstance(outputs, Tensor) else list(outputs)


def _by_onnx(provider: Any, graph: Graph, inputs: Sequence[Tensor]) -> list[Tensor]:
    from pvvae.autoencoder.export.folder import write_onnx

    runtime = importlib.import_module("onnxruntime")
    with TemporaryDirectory() as folder:
        file = Path(folder) / write_onnx(graph, Path(folder))
        session = runtime.InferenceSession(file, providers=[provider])
    names = [each.name for each in session.get_inputs()]
    given = {name: x.numpy() for name, x in zip(names, inputs, strict=True)}
    return [torch.from_numpy(x) for x in session.run(None, given)]
