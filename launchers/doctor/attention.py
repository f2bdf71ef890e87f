"""Which attention kernels can be loaded, and whether they agree with torch's."""

import importlib
import importlib.metadata
import importlib.util
import subprocess
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Final

import torch
from torch import Tensor

from arch.layers.attention import IntervalMask, Mask
from arch.layers.attention.kernels import (
    KERNELS,
    FlashKernel,
    Kernel,
    awaits_verification,
    call_of,
    mark_of,
    record_of,
)
from launchers.doctor.devices import has_usable_gpu
from launchers.doctor.findings import Finding, Wanted, register_check
from pvvae.accelerator import on_cpu
from pvvae.launch import python_module

Attend = Callable[[Tensor, Tensor, Tensor, Mask], Tensor]
HEADS = (24, 32, 64, 72, 128)
"""Channels of a head in the shipped networks; 72 is Latte-XL's, 128 the paper's VAEs'."""
TOKENS = 300
"""Test sequence length. It exceeds two tiles of any kernel and is a multiple of no tile size,
because some faults show only across tiles."""
TOLERANCES = {torch.float32: 2e-5, torch.bfloat16: 2e-2}
"""Largest error relative to the largest value. Ours: a few roundings of values of size one
(2**-24 and 2**-9), times the length of a sum here; another mask is wrong by its tens of percent."""
REFERENCE: Final = "sdpa"
ABSENT = "not installed"
COMPILED = "flex"
"""The kernel that the quick check skips, because compiling it takes too long."""
OTHER_GPU = 3
"""Exit status of a verification on a GPU that the kernel was not made for."""
PATIENCE = 480.0
"""Timeout in seconds for verifying a kernel, which includes compiling flash-attn 4. Ours: a job
allows 600 for checking its nodes."""


@register_check("attention")
def attention(wanted: Wanted) -> Iterator[Finding]:
    """Compare each installed kernel with torch's own in double precision, on a small input."""
    for name, kernel in KERNELS.items():
        if awaits_verification(name) and is_installed(name):
            yield first_verification(name)
            continue
        module = kernel.module if isinstance(kernel, FlashKernel) else _package(name)
        broken = None if module is None else import_trouble(module)
        if broken and name == "flash-attn-4" and not is_installed(name):
            broken = ABSENT  # version 2 ships a copy of the module, without its dependencies
        if broken and "libcuda" in broken and on_cpu():
            yield Finding(name=f"attention: {name}", found="needs a GPU's driver", right=None)
        elif broken is not None:
            absent = broken == ABSENT
            if absent and wanted.parts is not None and not wanted.needs(name):
                continue  # a config asks for what it needs
            yield Finding(
                name=f"attention: {name}",
                found=broken,
                right=False if wanted.needs(name) or not absent else None,
                advice=f"reinstall {name} for this torch ({torch.__version__}), or remove it"
                if not absent
                else (f"install {name}, or attention_backend: auto" if wanted.needs(name) else ""),
            )
        elif name != COMPILED:
            yield computes(name, kernel)


def first_verification(name: str) -> Finding:
    """Verify a kernel that was installed without a GPU, and release it for use if it is right."""
    title = f"attention: {name}"
    waits = Finding(name=title, found="unused until it is verified on its GPU", right=None)
    if not has_usable_gpu():
        return waits
    # In a process of its own, since a faulty kernel may crash it.
    command = [*python_module("launchers.doctor.install_kernels"), name]
    try:
        done = subprocess.run(
            command, capture_output=True, text=True, errors="replace", timeout=PATIENCE
        )
    except subprocess.TimeoutExpired:
        return Finding(
            name=title,
            found=f"unused, since its verification took more than {PATIENCE:.0f} s",
            right=False,
            advice=f"run `pvvae doctor --install-kernels {name}` on a GPU node; it has no limit",
        )
    if done.returncode == OTHER_GPU:
        return waits
    if done.returncode:
        said = (done.stdout.strip() or done.stderr.strip()).rpartition("\n")[2]
        return Finding(
            name=title,
            found=f"failed its verification: {' '.join(said.split()) or done.returncode}",
            right=False,
            advice=f"it stays unused, and training works without it; `pip uninstall {name}`",
        )
    return allow_use(name) or Finding(
        name=title, found="verified on this GPU, and used from now on"
    )


def allow_use(name: str) -> Finding | None:
    """Let networks use a verified kernel. Returns a finding if that cannot be recorded."""
    # An image is read-only, or forgets its changes, so the record is needed even without the mark.
    with suppress(OSError):
        record = record_of(name)
        record.parent.mkdir(parents=True, exist_ok=True)
        record.touch()
    with suppress(OSError):
        mark_of(name).unlink()
    if not awaits_verification(name):
        return None
    return Finding(
        name=f"attention: {name}",
        found=f"verified, but unused, since {record_of(name)} cannot be written",
        right=False,
        advice="set PVVAE_CACHE to a folder that jobs can write",
    )


def computes(name: str, kernel: Kernel) -> Finding:
    """Whether a kernel's values and gradients are right on this machine's device."""
    device = "cuda" if has_usable_gpu() else "cpu"
    bf16 = device == "cuda" and torch.cuda.is_bf16_supported(including_emulation=False)
    dtype = torch.bfloat16 if bf16 else torch.float32
    inputs = [_inputs(width, device, dtype) for width in HEADS]
    for each in inputs:
        if obstacle := kernel.obstacle(call_of(*each)):
            faulty = "--install-kernels" in obstacle  # the package is at fault, not the machine
            return Finding(
                name=f"attention: {name}",
                found=obstacle if faulty else f"not for this machine: {obstacle}",
                right=False if faulty else None,
            )
    worst = max(error(kernel, each, mask) for each in inputs for mask in _masks())
    right = worst <= TOLERANCES[dtype]
    return Finding(
        name=f"attention: {name}",
        found=f"{'as' if right else 'not as'} in double precision on {device}: "
        f"off by {worst:.1e}, bound {TOLERANCES[dtype]:.0e}",
        right=right,
        advice=""
        if right
        else f"do not use it here: attention_backend: {REFERENCE}; reinstall {name}",
    )


def error(kernel: Attend, inputs: tuple[Tensor, Tensor, Tensor], mask: Mask) -> float:
    """The largest error of outputs and gradients, relative to the largest value; inf for NaN."""
    q, k, v = (each.detach().double().requires_grad_() for each in inputs)
    wished = [*_with_gradients(KERNELS[REFERENCE], (q, k, v), mask)]
    found = [*_with_gradients(kernel, inputs, mask)]
    errors = []
    for one, other in zip(found, wished, strict=True):
        far = float((one.double() - other).abs().max() / other.abs().max())
        errors.append(far if far == far else float("inf"))  # NaN is wrong by any bound
    return max(errors)


def _with_gradients(
    kernel: Attend, inputs: tuple[Tensor, Tensor, Tensor], mask: Mask
) -> Iterator[Tensor]:
    q, k, v = inputs
    out = kernel(q, k, v, mask)
    yield out.detach()
    weights = torch.linspace(-1.0, 1.0, out.numel(), device=out.device, dtype=torch.float64)
    yield from torch.autograd.grad((out.double() * weights.view_as(out)).sum(), inputs)


def _inputs(width: int, device: str, dtype: torch.dtype) -> tuple[Tensor, Tensor, Tensor]:
    """Random queries, keys and values (2, 2 heads, TOKENS, width) that require gradients."""
    values = torch.randn(3, 2, 2, TOKENS, width, generator=torch.Generator().manual_seed(0))
    q, k, v = (each.to(device, dtype).requires_grad_() for each in values)
    return q, k, v


def _masks() -> tuple[IntervalMask | None, ...]:
    """The masks to test: none, block-causal (a call per group), and packed sequences (one call)."""
    return None, *(IntervalMask.block_causal(2, size=TOKENS // 2, window=n) for n in (None, 1))


def import_trouble(module: str) -> str | None:
    """Why a module cannot be imported, None if it can."""
    try:
        spec = importlib.util.find_spec(module)
        if spec is None or spec.origin is None:  # flash-attn 4 leaves an empty `flash_attn`
            return ABSENT
        importlib.import_module(module)
    except Exception as error:  # a broken package may raise anything
        if isinstance(error, ModuleNotFoundError) and error.name == module.partition(".")[0]:
            return ABSENT
        first = str(error).strip().splitlines() or [""]
        return f"cannot be imported: {type(error).__name__}: {first[0]}"
    return None


def is_installed(distribution: str) -> bool:
    """Whether pip has installed a package of this name."""
    return any(True for _ in importlib.metadata.distributions(name=distribution))


def _package(name: str) -> str | None:
    """The package to import for a kernel other than flash-attn; None for torch's own kernels."""
    return name if name == "xformers" else None
