"""Measurements of inference: sampling, large clips, ONNX files and Wan's pipeline."""

import copy
import importlib
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from arch.interface import Denoiser
from launchers.gpu_checks.comparing import (
    error,
    fresh,
    shipped_backbone,
    shipped_denoiser,
    within_rounding,
)
from launchers.gpu_checks.declarations import Figure, NotPossibleError
from pvvae import distributed
from pvvae.autoencoder.export.graphs import Decode, Graph, Size, stream, whole_clip
from pvvae.autoencoder.long_video import Frames, Rebuilder
from pvvae.autoencoder.tiling import Tiling
from pvvae.data.latents.metadata import LatentScale
from pvvae.data.video.pixels import to_uint8
from pvvae.denoiser.rectified_flow import SamplerConfig
from pvvae.denoiser.sampling import Generation, Labels
from pvvae.engine import compile_whole
from pvvae.errors import ConfigError
from pvvae.evaluate.timing.speed import now
from pvvae.model import PredictiveVAE
from pvvae.pretrained.vae_folder import describe
from pvvae.run.items import BackgroundWorker

# --- Decoding overlapped with denoising

DECODING_SIZES = {"cuda": ("cnn", "latte", 16, 16, 100), "cpu": ("tiny/cnn", "tiny/latte", 2, 4, 2)}
"""By device: the backbone, denoiser, batch size, latent side and sampling steps. A GPU gets the
paper's sizes, and a CPU tiny ones."""
GROUPS = 5
"""Latent frames of 17 frames at a stride of four."""
BLOCKS = 3


def hidden_decoding() -> Iterator[Figure]:
    """Time denoising and decoding separately, then overlapped as in the stage ``generate``."""
    generation, batch = _generation()
    blocks = [range(i * batch, (i + 1) * batch) for i in range(BLOCKS)]
    _write(generation.begin(blocks[0], done=_ignore))  # the first one loads libraries
    began = now()
    decoders = [generation.begin(block, done=_ignore) for block in blocks]
    denoised = now()
    for decode in decoders:
        _write(decode)
    decoded = now()
    background = BackgroundWorker()
    for block in blocks:
        decode = generation.begin(block, done=_ignore)
        background.submit(lambda decode=decode: _write(decode))  # type: ignore[misc]
    background.settle()
    both = now() - decoded
    alone, decoding = denoised - began, decoded - denoised
    yield Figure(name=f"{BLOCKS} x {batch} samples, denoising:", value=alone, unit="s")
    yield Figure(name="decoding:", value=decoding, unit="s")
    yield Figure(name="one behind the other:", value=both, unit="s")
    yield Figure(name="of decoding, hidden:", value=hidden(alone, decoding, both))


def hidden(denoising: float, decoding: float, both: float) -> float:
    """The share of decoding time that overlaps with denoising; the last block's never does.

    Below 0 where each slows the other down, as on a CPU that one of them fills.
    """
    return (denoising + decoding - both) / decoding


def _generation() -> tuple[Generation, int]:
    """A sampling pipeline with random weights, which do not affect speed, and its batch size."""
    device = distributed.device()
    backbone_name, latte, batch, cells, steps = DECODING_SIZES[device.type]
    backbone, denoiser = shipped_backbone(backbone_name).build(), shipped_denoiser(latte).build()
    channels = backbone.latent_channels
    shape = (channels, GROUPS, cells, cells)
    ones = [1.0] * channels
    generation = Generation(
        denoiser=denoiser.eval().to(device),
        dtype=torch.float32,
        backbone=backbone.eval().to(device),
        scale=LatentScale(mean=ones, deviation=ones, shape=shape, classes=(), encoder=""),
        shape=shape,
        sampler=SamplerConfig(steps=steps),
        labels=Labels(seed=0, choices=()),
        seed=0,
        device=device,
    )
    return generation, batch


def _write(decode: Callable[[], Tensor]) -> None:
    """Decode samples to uint8, as is done before they are saved."""
    with torch.inference_mode():
        to_uint8(decode())


def _ignore(share: float) -> None:
    """Take no note of the progress."""


# --- A denoiser as one CUDA graph

BATCHES = (1, 16)
"""Ours: a batch size at which kernel launches dominate, and one at which they are negligible."""
LATENTS = (5, 16, 16)
"""Groups, rows and columns of 17 x 256 x 256 pixels."""
ROUNDS = 10
MOST_GRAPH_ERROR = 1e-3
"""Relative error in float32. Ours: fused kernels add in another order, layer by layer."""


def sampling_graph() -> Iterator[Figure]:
    """Measure the error and speed-up of Latte-XL/1 as a CUDA graph, at both batch sizes."""
    torch.manual_seed(0)
    config = shipped_denoiser("latte")
    network, channels = config.build().eval().to(distributed.device()), config.latent_channels
    for weights in network.parameters():  # a fresh Latte predicts zero
        if not weights.any():
            torch.nn.init.normal_(weights, std=0.02)
    before = {batch: _pass(network, batch, channels) for batch in BATCHES}
    compile_whole(network)
    for batch in BATCHES:
        (velocity, seconds), (exact, slower) = _pass(network, batch, channels), before[batch]
        far = float((velocity - exact).abs().max() / exact.abs().max())
        yield Figure(name=f"batch {batch}, error:", value=far, most=MOST_GRAPH_ERROR)
        yield Figure(name=f"batch {batch}, times as fast:", value=slower / seconds)


@torch.inference_mode()
def _pass(network: Denoiser, batch: int, channels: int) -> tuple[torch.Tensor, float]:
    """A velocity, and the seconds of the fastest pass."""
    device, generator = distributed.device(), torch.Generator().manual_seed(batch)
    noisy = torch.randn(batch, channels, *LATENTS, generator=generator).to(device)
    time = torch.full((batch,), 0.5, device=device)
    label = torch.zeros(batch, dtype=torch.long, device=device) if network.num_classes else None
    network(noisy, time, label)  # compiles, if it does
    spent = []
    for _ in range(ROUNDS):
        began = now()
        velocity = network(noisy, time, label).clone()
        spent.append(now() - began)
    return velocity, min(spent)


# --- Large clips: in chunks, in tiles, and exported

LARGE_CLIP_SIZES = {"cuda": ("cnn", 33, 17, 512, 256, 64), "cpu": ("tiny/cnn", 9, 5, 64, 32, 16)}
"""By device: the backbone, clip length, chunk length, frame size, tile size and tile overlap."""
MOST_STREAM_ERROR = 1.0
"""The allowed streaming error in 8-bit levels: another summation order may round differently."""
MOST_EXPORT_ERROR = 1e-5
"""Relative error of an exported program in fp32. Ours: the same kernels, in another order."""


def large_clips() -> Iterator[Figure]:
    """Check streaming against whole clips, and an exported program against its network.

    Tiles are only timed. Judging their seams needs trained weights: see ``pvvae bench tiles``.
    """
    device = distributed.device()
    name, frames, chunk, edge, tile, overlap = LARGE_CLIP_SIZES[device.type]
    torch.manual_seed(0)
    vae = PredictiveVAE(shipped_backbone(name).build()).eval().to(device)
    clip = np.random.default_rng(0).integers(0, 256, (frames, edge, edge, 3), np.uint8)
    rebuilt = partial(_rebuilt, vae, clip)
    whole, alone = rebuilt(frames, None)
    streamed, _ = rebuilt(chunk, None)
    yield Figure(
        name=f"{chunk} of {frames} frames at a time:",
        value=_away(streamed, whole),
        most=MOST_STREAM_ERROR,
    )
    _, cut = rebuilt(frames, Tiling(size=tile, overlap=overlap))
    yield Figure(name="whole pictures:", value=alone, unit="s")
    yield Figure(name=f"tiles of {tile}:", value=cut, unit="s")
    yield Figure(
        name="exported decoder:", value=_exported(vae, chunk, tile), most=MOST_EXPORT_ERROR
    )


def _rebuilt(
    vae: PredictiveVAE, clip: Frames, frames: int, tiling: Tiling | None
) -> tuple[NDArray[np.int64], float]:
    """The clip reconstructed ``frames`` at a time, and the seconds that this took."""
    began = now()
    chunks = [found for _, found in Rebuilder(vae, frames=frames, tiling=tiling).rebuild(clip)]
    return np.concatenate(chunks).astype(np.int64), now() - began


def _away(one: NDArray[np.int64], other: NDArray[np.int64]) -> float:
    return float(np.abs(one - other).max())


@torch.no_grad()
def _exported(vae: PredictiveVAE, frames: int, edge: int) -> float:
    """Largest error of torch.export's program of the decoder, relative to the largest value."""
    backbone = vae.backbone
    cells = edge // backbone.stride.space
    shape = (1, backbone.latent_channels, backbone.latent_frames(frames), cells, cells)
    z = torch.randn(shape, generator=torch.Generator().manual_seed(0)).to(distributed.device())
    decode = Decode(backbone)
    program = torch.export.export(decode, (z,), strict=False).module()
    right = decode(z)
    return float((program(z) - right).abs().max() / right.abs().max())


# --- Encoders and decoders in onnxruntime

PAPER, SMALL = Size(frames=17, height=256, width=256), Size(frames=9, height=16, width=32)
ONNX_CASES: dict[str, tuple[tuple[str, Size, int | None], ...]] = {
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
"""A function that runs a graph on its inputs and returns the outputs."""
MOST_ONNX_ERROR = 1e-4
"""Relative error in fp32: the tolerance of ``tests/pvvae/autoencoder/export``."""


@torch.no_grad()
def onnx() -> Iterator[Figure]:
    """Compare each exported graph's outputs in onnxruntime with torch's, on the same device."""
    provider = _provider()
    for name, size, later in ONNX_CASES[distributed.device().type]:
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
    """The execution provider of onnxruntime for this device.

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
    """Each graph's outputs, given noise and the streaming state of the graph before it."""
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


# --- Our VAE in diffusers' ``WanPipeline``

BACKBONES = ("tiny/cnn", "tiny/vit")
MEAN, STD = 0.25, 2.0
"""Statistics of the latents: other than 0 and 1, so that it shows if they are left out."""
PROMPT_WIDTH = 16
"""Width of the prompt's embedding."""


@torch.no_grad()
def wan_pipeline() -> Iterator[Figure]:
    """The error of the pipeline's frames in bf16 on this device, and with CPU offloading.

    The usual error is that of a decoder called by hand in bf16 on the CPU.
    """
    device = distributed.device()
    for name in BACKBONES:
        pipeline = _pipeline(name)
        exact = [_by_hand(copy.deepcopy(pipeline))]
        pipeline.to(torch.bfloat16)
        usual = [_by_hand(pipeline)]
        found = [_run(pipeline.to(device), output_type="pt")]
        yield within_rounding(f"{name} in bf16 on {device.type}", found, usual=usual, exact=exact)
        if device.type == "cuda" and find_spec("accelerate") is not None:
            pipeline.to("cpu")
            pipeline.enable_model_cpu_offload()
            found = [_run(pipeline, output_type="pt")]
            yield within_rounding(f"{name}, offloaded", found, usual=usual, exact=exact)


def _pipeline(name: str) -> Any:
    """A ``WanPipeline`` on the CPU, with a small random Transformer and no text encoder.

    Raises:
        NotPossibleError: without diffusers.
    """
    try:
        from pvvae.diffusers import AutoencoderPV
    except ConfigError as error:
        raise NotPossibleError(str(error)) from None
    import diffusers

    config = shipped_backbone(name)
    network, channels = PredictiveVAE(fresh(config)).eval().to("cpu"), config.latent_channels
    about = describe(network, config, mean=[MEAN] * channels, std=[STD] * channels)
    torch.manual_seed(0)
    transformer = diffusers.WanTransformer3DModel(
        patch_size=(1, 1, 1),
        num_attention_heads=2,
        attention_head_dim=12,
        in_channels=channels,
        out_channels=channels,
        text_dim=PROMPT_WIDTH,
        freq_dim=16,
        ffn_dim=32,
        num_layers=1,
        rope_max_seq_len=32,
    )
    pipeline = diffusers.WanPipeline(
        vae=AutoencoderPV(network, about),
        transformer=transformer,
        text_encoder=None,
        tokenizer=None,
        scheduler=diffusers.FlowMatchEulerDiscreteScheduler(),
    )
    pipeline.set_progress_bar_config(disable=True)
    return pipeline


def _run(pipeline: Any, *, output_type: str) -> Tensor:
    """Frames (1, T, 3, H, W) in [0, 1] for "pt", latents (1, c, t, h, w) for "latent"."""
    prompt = torch.ones(1, 4, PROMPT_WIDTH, device=pipeline._execution_device)
    made: Tensor = pipeline(
        prompt_embeds=prompt,
        negative_prompt_embeds=-prompt,
        height=32,
        width=64,
        num_frames=5,
        num_inference_steps=2,
        generator=torch.Generator().manual_seed(1),
        output_type=output_type,
    ).frames
    return made


def _by_hand(pipeline: Any) -> Tensor:
    """Decode the pipeline's latents with the backbone directly, in the format of :func:`_run`."""
    vae = pipeline.vae
    latents = _run(pipeline, output_type="latent").to(vae.dtype)
    pixels: Tensor = vae.vae.backbone.decode(latents * STD + MEAN)
    return (pixels / 2 + 0.5).clamp(0, 1).movedim(2, 1)
