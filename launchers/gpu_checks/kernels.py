"""Measurements of kernels: attention, compiled networks, precision and memory formats."""

import copy
import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.utils._pytree import tree_leaves

from arch.interface import Backbone, Posterior
from arch.latte import LatteConfig
from arch.layers.attention import Backend, Call, Interval, IntervalMask, Mask, PrefixMask
from arch.layers.attention.kernels import KERNELS, Kernel, call_of, in_batches, short_attention
from arch.vit import ViT, ViTConfig
from launchers.doctor.attention import COMPILED, HEADS, REFERENCE, TOKENS, TOLERANCES, Attend, error
from launchers.gpu_checks.comparing import (
    DTYPES,
    fresh,
    median_seconds,
    shipped_backbone,
    shipped_denoiser,
    within_rounding,
)
from launchers.gpu_checks.declarations import Figure
from pvvae import distributed
from pvvae.engine.segments import channels_first
from pvvae.evaluate.timing.rounds import timed
from pvvae.evaluate.timing.speed import kernel_rates, now
from pvvae.metrics.i3d import I3D
from pvvae.model import PredictiveVAE
from pvvae.plan.counting import cast_parameters
from pvvae.vae.losses import kl_divergence, squared_error, temporal_difference

# --- Attention kernels

GROUP = TOKENS // 3
"""Tokens of one of a clip's three groups."""
MANY = 65_536
"""Sequences: one more than CUDA allows blocks along the second axis of a grid."""
GROUPS = (5, 17)
"""Latent frames of 17 and 65 frames at a stride of four."""
ROUNDS = 5
LOW_KEYS, LOW_LOGIT = 576, -100.0
"""A frame of 384 x 384 pixels, with logits at which cuDNN's gradients have been NaN."""
CHUNK = "chunk of a stream"
"""The name of the mask that has fewer queries than keys."""


def kernels() -> Iterator[Figure]:
    """Check each usable kernel's values and gradients, for every head size and mask."""
    device, dtype = _device_and_dtype()
    for name, kernel in usable_kernels(device):
        for width in HEADS:
            inputs = _inputs(2, 2, TOKENS, width, device=device, dtype=dtype)
            if kernel.obstacle(call_of(*inputs)):
                continue
            q, k, v = inputs
            for kind, mask in masks(device).items():
                asked = q[:, :, :GROUP] if kind == CHUNK else q  # the newest group's
                yield Figure(
                    name=f"{name}, {width} wide, {kind}:",
                    value=error(kernel, (asked, k, v), mask),
                    most=TOLERANCES[dtype],
                )
            finite = math.isfinite(error(kernel, _low_logits(width, device, dtype), None))
            what = f"{name}, {width} wide, not finite at logits near {LOW_LOGIT:g}:"
            yield Figure(name=what, value=float(not finite), most=0)


def _low_logits(width: int, device: str, dtype: torch.dtype) -> tuple[Tensor, Tensor, Tensor]:
    """Queries, keys and values whose first channel shifts every logit by ``LOW_LOGIT``."""
    q, k, v = _inputs(1, 2, LOW_KEYS, width, device=device, dtype=dtype)
    size = math.sqrt(-LOW_LOGIT * math.sqrt(width))
    with torch.no_grad():
        q[..., 0], k[..., 0] = size, -size
    return q, k, v


def many_sequences() -> Iterator[Figure]:
    """Check and time attention over very many short sequences, as in Latte's temporal blocks."""
    device, dtype = _device_and_dtype()
    inputs = _inputs(MANY, 1, 5, 8 if device == "cpu" else 72, device=device, dtype=dtype)
    ways: dict[str, Attend] = {"plain products": lambda q, k, v, _: short_attention(q, k, v)}
    for backend, kernel in usable_kernels(device):
        if not kernel.obstacle(call_of(*inputs)):
            ways[backend] = partial(in_batches, kernel)
    for name, attend in ways.items():
        found = error(attend, inputs, None)
        yield Figure(name=f"{name}, {MANY:,} sequences:", value=found, most=TOLERANCES[dtype])
        yield Figure(name=f"{name}, forward:", value=_milliseconds(attend, inputs, None), unit="ms")


def block_causal() -> Iterator[Figure]:
    """Milliseconds of a forward pass, by kernel and number of groups; tiny without a GPU."""
    device, dtype = _device_and_dtype()
    size = 16 if device == "cpu" else 256
    for groups in GROUPS:
        causal = IntervalMask.block_causal(groups, size=size, window=None)
        inputs = _inputs(1, 4, groups * size, 128, device=device, dtype=dtype)
        for name, kernel in usable_kernels(device):
            if not kernel.obstacle(call_of(*inputs)):
                for seen, mask in (("", causal), (", all seen", None)):
                    spent = _milliseconds(kernel, inputs, mask)
                    what = f"{name}, {groups} groups of {size}{seen}:"
                    yield Figure(name=what, value=spent, unit="ms")


def usable_kernels(device: str) -> Iterator[tuple[Backend, Kernel]]:
    """Yield the attention kernels by name. A CPU skips flex, which compiles there for minutes."""
    for name, kernel in KERNELS.items():
        if device == "cuda" or name != COMPILED:
            yield name, kernel


def _device_and_dtype() -> tuple[str, torch.dtype]:
    return _device(), DTYPES[_device()]


def masks(device: str) -> dict[str, Mask]:
    """Every kind of attention mask that the networks use, for 2 clips of ``TOKENS`` tokens."""
    short, long = 5 * TOKENS // 12, 7 * TOKENS // 12
    clips = [
        IntervalMask((Interval(short, 0, short),), short),
        IntervalMask((Interval(long, 0, GROUP),), long),
    ]
    causal = [
        IntervalMask.block_causal(n, size=GROUP // 2, window=window)
        for n, window in ((2, None), (4, 2))
    ]
    return {
        "all": None,
        "observed": PrefixMask.of(torch.tensor([GROUP, TOKENS], device=device), keys=TOKENS),
        "block causal": IntervalMask.block_causal(3, size=GROUP, window=None),
        "window": IntervalMask.block_causal(3, size=GROUP, window=2),
        "packed": IntervalMask.packed(clips),
        "packed block causal": IntervalMask.packed(causal),
        CHUNK: IntervalMask.block_causal(1, size=GROUP, window=2, before=2),
    }


def _inputs(
    batch: int, heads: int, tokens: int, width: int, *, device: str, dtype: torch.dtype
) -> tuple[Tensor, Tensor, Tensor]:
    """Queries, keys and values (B, heads, N, D) that want gradients."""
    generator = torch.Generator().manual_seed(0)
    q, k, v = (
        torch.randn(batch, heads, tokens, width, generator=generator)
        .to(device, dtype)
        .requires_grad_()
        for _ in range(3)
    )
    return q, k, v


def _milliseconds(kernel: Attend, inputs: tuple[Tensor, Tensor, Tensor], mask: Mask) -> float:
    """The milliseconds of the fastest of several forward passes, after one warm-up."""
    lap = timed(lambda: kernel(*inputs, mask), clock=now)
    with torch.no_grad():
        lap()  # warms up
        return 1000.0 * min(lap() for _ in range(ROUNDS))


# --- Compiled networks

COMPILERS = {"cuda": "inductor", "cpu": "eager"}
"""Compiler backends. On a CPU, inductor takes minutes, and eager finds graph breaks too."""
Pass = tuple[Callable[..., Any], tuple[Any, ...]]
"""A function to compile, and its arguments."""
Case = tuple[ViTConfig | LatteConfig, Callable[[Any, torch.dtype], Pass]]
"""A network's config, and a function that builds its ``Pass`` for a given dtype."""


def compiled_kernels() -> Iterator[Figure]:
    """Check that each network compiles to one graph with each kernel, and keeps its numbers.

    A kernel that is not a torch operator breaks the graph. State is the other common cause, so one
    case is a chunk of a stream.
    """
    from torch._dynamo.utils import counters  # takes seconds, so it is not at the top

    device = distributed.device()
    dtype, compiler = DTYPES[device.type], COMPILERS[device.type]
    for name, (config, make) in _cases().items():
        call = Call.on(device, dtype, config.width // config.heads, learns=True)
        exact = _values(*make(fresh(config).double(), torch.float64))
        for kernel, computes in usable_kernels(device.type):
            if computes.obstacle(call) is not None:
                continue
            network = fresh(replace(config, attention_backend=kernel))
            run, inputs = make(cast_parameters(network, dtype), dtype)
            usual = _values(run, inputs)
            torch._dynamo.reset()
            counters.clear()
            found = _values(torch.compile(run, backend=compiler, dynamic=False), inputs)
            graphs = counters["stats"]["unique_graphs"]
            yield Figure(name=f"{name}, {kernel}, graphs:", value=graphs, most=1)
            yield within_rounding(f"{name}, {kernel}", found, usual=usual, exact=exact)


def _cases() -> dict[str, Case]:
    whole, denoiser = shipped_backbone("tiny/vit"), shipped_denoiser("tiny/latte")
    assert isinstance(whole, ViTConfig) and isinstance(denoiser, LatteConfig)
    whole = replace(whole, encoder_blocks=1, decoder_blocks=1)
    return {
        "encoder": (whole, _encoder),
        "chunk": (replace(whole, attention="block_causal", window=2), _chunk),
        "denoiser": (replace(denoiser, depth=2), _denoiser),
    }


def _encoder(network: ViT, dtype: torch.dtype) -> Pass:
    return network.encoder, (_noise(1, 3, 9, 128, 128).to(dtype),)


def _chunk(network: ViT, dtype: torch.dtype) -> Pass:
    """The second chunk of a stream, without gradients, since only inference streams."""
    clip = _noise(1, 3, 9, 128, 128).to(dtype)
    network.requires_grad_(False)
    _, past = network.encoder.stream(clip[:, :, :5])
    return network.encoder.stream, (clip[:, :, 5:], past)


def _denoiser(network: nn.Module, dtype: torch.dtype) -> Pass:
    device = distributed.device()
    label = torch.zeros(2, dtype=torch.long, device=device)
    times = torch.tensor([0.2, 0.9], device=device)
    return network, (_noise(2, 32, 3, 12, 12).to(dtype), times, label)


def _noise(*shape: int) -> Tensor:
    return torch.randn(shape, generator=torch.Generator().manual_seed(1)).to(distributed.device())


def _values(run: Callable[..., Any], inputs: tuple[Any, ...]) -> list[Tensor]:
    """All outputs and, if they require gradients, those of all weights as one tensor."""
    results = [leaf for leaf in tree_leaves(run(*inputs)) if isinstance(leaf, Tensor)]
    if not results[0].requires_grad:
        return results
    assert isinstance(run, nn.Module)  # a compiled module is one too
    loss = torch.stack([result.square().mean() for result in results]).sum()
    gradients = torch.autograd.grad(loss, list(run.parameters()))
    return [*(r.detach() for r in results), torch.cat([g.flatten() for g in gradients])]


# --- Clips packed into one sequence

PACKED_SIZES = {
    "cuda": ("vit", ((17, 256, 256), (17, 384, 384), (1, 512, 512))),
    "cpu": ("tiny/vit", ((9, 64, 64), (9, 96, 96), (1, 128, 128))),
}
"""Backbone, and frames, height and width of each clip."""
MOST_PACKED_TIME = 1.0
"""The largest allowed ratio of packed to unpacked time. Ours: packing exists to be faster."""


@torch.inference_mode()
def packed() -> Iterator[Figure]:
    """Check that packed clips keep their latents, and time them beside single and padded clips."""
    device = distributed.device()
    name, sizes = PACKED_SIZES[device.type]
    config, dtype = shipped_backbone(name), DTYPES[device.type]
    assert isinstance(config, ViTConfig)
    config = replace(config, decoder_blocks=1)  # the encoder is what is asked about
    clips = _clips(sizes)
    exact = _one_by_one(fresh(config).double(), [clip.double() for clip in clips])
    clips = [clip.to(dtype) for clip in clips]
    call = Call.on(device, dtype, config.width // config.heads, learns=False)
    for kernel, computes in usable_kernels(device.type):
        if computes.obstacle(call) is None:
            network = fresh(replace(config, attention_backend=kernel)).to(dtype)
            usual = _one_by_one(network, clips)
            yield within_rounding(kernel, _packed(network, clips), usual=usual, exact=exact)
            yield from _speed(kernel, network, clips)


def _speed(kernel: str, network: ViT, clips: Sequence[Tensor]) -> Iterator[Figure]:
    """The time to encode packed clips, relative to encoding them singly or as a padded batch."""
    largest = [max(sizes) for sizes in zip(*(clip.shape for clip in clips), strict=True)]
    padded = clips[0].new_zeros(len(clips), *largest[1:])
    seconds = median_seconds(
        {
            "packed": partial(_packed, network, clips),
            "one by one": partial(_one_by_one, network, clips),
            "padded": partial(network.encode, padded),
        }
    )
    for other in ("one by one", "padded"):
        # Torch's own kernel takes packed clips one after the other, so nothing is promised of it.
        most = None if kernel == REFERENCE and other == "one by one" else MOST_PACKED_TIME
        ratio = seconds["packed"] / seconds[other]
        yield Figure(name=f"{kernel}, times the seconds of {other}:", value=ratio, most=most)


def _clips(sizes: Sequence[tuple[int, int, int]]) -> list[Tensor]:
    """Noise (1, 3, T, H, W) of each size."""
    generator = torch.Generator().manual_seed(0)
    clips = [torch.rand(1, 3, *size, generator=generator) * 2.0 - 1.0 for size in sizes]
    return [clip.to(distributed.device()) for clip in clips]


def _one_by_one(network: ViT, clips: Sequence[Tensor]) -> list[Tensor]:
    return [network.encode(clip).mean for clip in clips]


def _packed(network: ViT, clips: Sequence[Tensor]) -> list[Tensor]:
    return [posterior.mean for posterior in network.encode_packed(clips)]


# --- Precision and peak speed

MOST_LOGIT_ERROR = 1e-4
"""The allowed error, relative to the largest logit. Ours: FVD is given to a thousandth."""
MOST_LOSS_ERROR = {torch.float32: 1e-4, torch.bfloat16: 3e-2}
"""Relative error of a loss. Ours: 2**-24 and 2**-9 times the depth of the tiny networks."""
BACKBONES = ("tiny/cnn", "tiny/vit", "tiny/lapped_cnn", "tiny/lapped_vit")


def i3d() -> Iterator[Figure]:
    """I3D's logits of one clip, on this machine's device, against the CPU's in double precision."""
    generator = torch.Generator().manual_seed(0)
    clip = torch.rand(1, 3, 16, 224, 224, generator=generator) * 2.0 - 1.0
    network = I3D().eval()
    with torch.no_grad():
        exact = copy.deepcopy(network).double().logits(clip.double())
        found = network.to(_device()).logits(clip.to(_device()))
    yield Figure(name="I3D's logits:", value=_distance(found, exact), most=MOST_LOGIT_ERROR)


def precision() -> Iterator[Figure]:
    """Losses of tiny networks with a group withheld, in every precision that training has."""
    for name in BACKBONES:
        torch.manual_seed(0)
        vae = PredictiveVAE(shipped_backbone(name).build())
        clip = torch.rand(2, 3, 9, 32, 32, generator=torch.Generator().manual_seed(0)) * 2.0 - 1.0
        with torch.no_grad():
            exact = _losses(copy.deepcopy(vae).double(), clip.double())
            for dtype, most in MOST_LOSS_ERROR.items():
                network = cast_parameters(copy.deepcopy(vae).to(_device()), dtype)
                what = str(dtype).removeprefix("torch.")
                for loss, found in _losses(network, clip.to(_device(), dtype)).items():
                    far = _distance(found, exact[loss])
                    yield Figure(name=f"{name}, {what}, {loss}:", value=far, most=most)


def matrix_product() -> Iterator[Figure]:
    """The speed of large products and convolutions in the precision of training."""
    device, dtype = _device_and_dtype()
    for name, rate in kernel_rates(torch.device(device), dtype).items():
        yield Figure(name=f"{name}:", value=rate / 1e12, unit="TFLOP/s")


def _losses(vae: PredictiveVAE, clip: Tensor) -> dict[str, Tensor]:
    """Each loss of Eq. 1 that needs no other network, over the batch."""
    recon, mean, logvar = (part.double() for part in vae(clip, 1))
    return {
        "mse": squared_error(recon, clip.double()).mean(),
        "diff": temporal_difference(recon, clip.double()).mean(),
        "kl": kl_divergence(Posterior(mean, logvar)).mean(),
    }


def _distance(found: Tensor, exact: Tensor) -> float:
    """Largest difference, relative to the largest value."""
    return float((found.double().cpu() - exact).abs().max() / exact.abs().max())


def _device() -> str:
    return "cuda" if torch.cuda.is_available() else "cpu"


# --- Memory formats

TINY = ("tiny/cnn", (1, 3, 5, 32, 32))
"""Backbone and clip whose numbers are compared."""
TIMED = {"cuda": ("cnn", (1, 3, 17, 128, 128)), "cpu": TINY}
"""The timed backbone and clip. It has a quarter of the paper's pixels, since channels first may
not fit into a GPU at full size."""
MOST_CHANNELS_LAST_TIME = {"cuda": 1.0, "cpu": None}
"""The largest allowed ratio of channels-last to channels-first ("plain order") time.

Ours: if it is slower, ``arch/cnn.py`` should not ask for channels last. A
CPU's convolutions give plain order whatever they get (torch 2.13), and are as fast with either."""


def channels_last() -> Iterator[Figure]:
    """Compare the CNN's numbers and speed with channels last and with channels first.

    ``arch/cnn.py`` asks for ``channels_last_3d``, and its norms over channels produce it too. For
    channels first ("plain order"), each convolution's input is copied where necessary. The copies
    are timed, since any channels-first network with such norms would make them.
    """
    kind = distributed.device().type
    network, clip = _made(*TINY)
    exact = _learn(copy.deepcopy(network).double(), clip.double())
    network, clip = network.to(DTYPES[kind]), clip.to(DTYPES[kind])
    plain = _learn(_in_plain_order(network), clip)
    yield within_rounding("plain order", plain, usual=_learn(network, clip), exact=exact)
    network, clip = _made(*TIMED[kind])
    network, clip = network.to(DTYPES[kind]), clip.to(DTYPES[kind])
    seconds = median_seconds(
        {
            "last": partial(_learn, network, clip),
            "plain": partial(_learn, _in_plain_order(network), clip),
        }
    )
    ratio = seconds["last"] / seconds["plain"]
    yield Figure(name="forward and backward with channels last:", value=seconds["last"], unit="s")
    yield Figure(
        name="times the seconds of plain order:", value=ratio, most=MOST_CHANNELS_LAST_TIME[kind]
    )


def _in_plain_order(network: Backbone) -> Backbone:
    other = copy.deepcopy(network)
    channels_first(other)
    return other


def _made(name: str, shape: tuple[int, ...]) -> tuple[Backbone, Tensor]:
    """A backbone, and a clip (B, 3, T, H, W) of noise."""
    generator = torch.Generator().manual_seed(0)
    clip = torch.rand(shape, generator=generator) * 2.0 - 1.0
    return fresh(shipped_backbone(name)), clip.to(distributed.device())


def _learn(network: Backbone, clip: Tensor) -> list[Tensor]:
    """The reconstruction, and the gradients of all weights as one tensor."""
    recon = network.decode(network.encode(clip).mean)
    gradients = torch.autograd.grad(F.mse_loss(recon, clip), list(network.parameters()))
    return [recon.detach(), torch.cat([gradient.flatten() for gradient in gradients])]
