"""A simulated GPU: arithmetic runs on the CPU, and CUDA's rules of placement are enforced.

Every storage is labelled as the host's or the GPU's. Tensors report the device of their label, and
an operator that mixes the two raises ``PlacementError``. Whatever would make the host wait for a
real GPU is appended to ``WAITS``. A non-blocking copy to the host holds NaN until the next wait.
Kernels, streams and memory are not simulated. A ``Machine`` says which GPUs there are; that of
``tests/gpu_cluster`` shares them between processes.

``install`` changes torch for good, so the fixture ``simulated_gpu`` gives it a process of its own.
"""

import os
import sys
import threading
from collections import deque
from collections.abc import Callable
from contextlib import nullcontext
from functools import wraps
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest import mock

import torch
import torch.distributed as dist
from torch import Tensor
from torch.utils._device import _device_constructors
from torch.utils._python_dispatch import TorchDispatchMode, _disable_current_modes

HOST, GPU = torch.device("cpu"), torch.device("cuda", 0)
WAITS: list[str] = []
"""What waited, and the line that asked for it."""
_IN_FLIGHT: deque[tuple[Tensor, Tensor]] = deque()
"""The targets of non-blocking copies to the host, and the values that they get at the next wait."""

READS = {"_local_scalar_dense", "item", "is_nonzero", "equal", "nonzero", "masked_select"}
"""Operators whose result, or its size, the host has to read."""
COPIES = {"copy_", "_foreach_copy_"}
INDEXING = {"index", "index_put", "index_put_", "_index_put_impl_"}
PRODUCTS = {"mm", "addmm", "bmm", "baddbmm", "linear", "matmul", "conv2d", "conv3d"}
PRODUCTS |= {"convolution", "convolution_backward"}
"""Operators that sum bf16 in fp32 on a GPU, and are very slow in bf16 on most CPUs."""
VIEWS = {"view", "_unsafe_view", "detach", "slice", "select", "t", "transpose", "permute", "expand"}
"""Frequent operators of one tensor. Their result shares its storage, and therefore its label."""
SHAPES_ONLY = {"set_", "view_as", "expand_as", "reshape_as", "_has_compatible_shallow_copy_type"}
FILLED = ("empty", "zeros", "ones", "full")
FACTORIES = (
    *(name + like for name in (*FILLED, "rand", "randn", "randint") for like in ("", "_like")),
    *("tensor", "as_tensor", "arange", "linspace", "eye", "randperm", "empty_strided"),
)
_BASE = torch._C.TensorBase
_SEQUENCES = (list, tuple)
_TORCH = str(Path(torch.__file__).parent)


class PlacementError(RuntimeError):
    """CUDA would have refused this."""


class Machine:
    """A machine with one GPU, which is always free."""

    gpu_name = "Simulated GPU"
    index = 0
    """Of the GPU that holds this process's tensors."""

    def count(self) -> int:
        """The GPUs that this process sees."""
        return 1

    def query(self, index: int) -> None:
        """Called when the process asks a GPU for its name or its memory."""

    def take(self, index: int) -> None:
        """Called when the process chooses a GPU, or puts a tensor on it."""


class _Current(threading.local):
    """As in CUDA, every thread begins with GPU 0."""

    index = 0


_machine, _current = Machine(), _Current()


def _index(device: Any) -> int:
    index = device if device is None or isinstance(device, int) else torch.device(device).index
    return _current.index if index is None else index


def _storage(tensor: Tensor) -> Any:
    return _BASE.untyped_storage(tensor) if _BASE.is_cpu.__get__(tensor) else None


def _place(tensor: Tensor) -> torch.device | None:
    """None for meta tensors, and for those that torch's C++ made from nothing, which fit both."""
    storage = _storage(tensor)
    return None if storage is None else getattr(storage, "place", HOST)


def _label(tensor: Tensor, place: torch.device | None) -> Tensor:
    if (storage := _storage(tensor)) is not None:
        storage.place = place
    return tensor


def _device(tensor: Tensor) -> torch.device:
    if _place(tensor) is GPU:
        return torch.device("cuda", _machine.index)
    return _BASE.device.__get__(tensor)


def _named(device: Any) -> torch.device | None:
    kind = "cuda" if isinstance(device, int) else torch.device(device).type
    if kind == "cuda":
        _machine.take(_index(device))
    return {"cuda": GPU, "cpu": HOST}.get(kind)


def _delay(target: Tensor) -> None:
    """Hide what was copied to the host, as if it had not arrived yet."""
    with _disable_current_modes(), torch.inference_mode():
        target = target.data  # autograd must not see these writes
        _IN_FLIGHT.append((target, target.clone()))
        if target.is_floating_point() or target.is_complex():
            target.fill_(torch.nan)
        else:
            target.bitwise_not_()


def _arrive() -> bool:
    while _IN_FLIGHT:
        with _disable_current_modes(), torch.inference_mode():
            _BASE.copy_(*_IN_FLIGHT.popleft())
    return True


def _as_the_gpu_reads(tensor: Tensor) -> Tensor:
    """A host tensor's values for a copy to the GPU, which is queued behind any copy into it."""
    for target, values in reversed(_IN_FLIGHT):
        if (target.data_ptr(), target.shape) == (tensor.data_ptr(), tensor.shape):
            return _label(values, HOST)
    return tensor


def _wait(what: str) -> None:
    _arrive()
    frame = sys._getframe()
    while frame.f_back and frame.f_code.co_filename.startswith((__file__, _TORCH)):
        frame = frame.f_back
    WAITS.append(f"{what} at {frame.f_code.co_filename}:{frame.f_lineno}")


def _tensors(value: Any) -> list[Tensor]:
    if not isinstance(value, _SEQUENCES):
        return [value] if isinstance(value, _BASE) else []
    found = []
    for part in value:
        if isinstance(part, _BASE):
            found.append(part)
        elif isinstance(part, _SEQUENCES):
            found += _tensors(part)
    return found


def _cast(value: Any, dtype: torch.dtype) -> Any:
    if isinstance(value, tuple):
        return tuple(_cast(part, dtype) for part in value)
    return _BASE.to(value, dtype) if isinstance(value, Tensor) else value


class _Rules(TorchDispatchMode):
    """Checks the inputs of every operator, and labels its outputs."""

    @classmethod
    def _should_skip_dynamo(cls) -> bool:
        """Nothing is compiled under this mode, and torch's guard would slow down every operator."""
        return False

    def __torch_dispatch__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs, name = kwargs or {}, func._opname
        if name in VIEWS and _place(args[0]) is GPU:
            return func(*args, **kwargs)
        inputs = _tensors([*args, *kwargs.values()])
        places = [_place(tensor) for tensor in inputs]
        on_host = [_label(t, HOST) for t, p in zip(inputs, places, strict=True) if p is HOST]
        if func.namespace == "c10d" and on_host and name != "barrier":
            raise PlacementError(f"{name}: NCCL takes no host tensor")
        if GPU in places:
            _check(name, args, inputs, on_host)
        is_bf16 = name in PRODUCTS and all(t.dtype == torch.bfloat16 for t in inputs)
        if is_bf16 and GPU in places and "out" not in kwargs:
            result = _cast(func(*_cast(args, torch.float32), **kwargs), torch.bfloat16)
        else:
            result = func(*args, **kwargs)
        if name in COPIES and any(args[2:]):
            for target, source in zip(_tensors(args[0]), _tensors(args[1]), strict=False):
                if _place(target) is HOST and _place(source) is GPU:
                    _delay(target)
        known = any(t.ndim for t in on_host) or (on_host and None not in places)
        place = GPU if GPU in places else HOST if known else None
        for tensor in _tensors(result):
            storage = _storage(tensor)
            if storage is not None and getattr(storage, "place", None) is None:
                storage.place = place
        return result


def _check(name: str, args: Any, inputs: list[Tensor], on_host: list[Tensor]) -> None:
    """The rules for an operator with at least one input on the GPU."""
    if name in READS or (name == "index" and any(t.dtype == torch.bool for t in inputs[1:])):
        _wait(name)
    if not on_host or name in SHAPES_ONLY:
        return
    if name in COPIES:
        if not any(args[2:]):  # non_blocking
            _wait(name)
        return
    if name in INDEXING and _place(args[0]) is GPU:
        if any(_place(index) is HOST for index in _tensors(args[1])):
            _wait("host indices")
        on_host = [value for value in _tensors(args[2:]) if _place(value) is HOST]
    writes_host = name.endswith("_") and _place(inputs[0]) is HOST
    # Most operators take a host tensor without dimensions as a number.
    if writes_host or name in ("stack", "equal") or any(tensor.ndim for tensor in on_host):
        raise PlacementError(f"{name} of tensors on {[str(_device(t)) for t in inputs[:4]]}")


class _Transfer(torch.autograd.Function):
    @staticmethod
    def forward(ctx: Any, tensor: Tensor, place: torch.device) -> Tensor:
        ctx.source = _place(tensor)
        return _label(tensor.clone(), place)

    @staticmethod
    def backward(ctx: Any, gradient: Tensor) -> tuple[Tensor, None]:
        return _label(gradient.clone(), ctx.source), None


def _to(tensor: Tensor, *args: Any, copy: bool = False, **kwargs: Any) -> Tensor:
    if args and isinstance(args[0], Tensor):
        args = (args[0].device, args[0].dtype, *args[1:])
    device, dtype, non_blocking, layout = torch._C._nn._parse_to(*args, **kwargs)
    place = None if device is None else _named(device)
    real = HOST if place else device
    tensor = _as_the_gpu_reads(tensor) if place is GPU else tensor
    result = _BASE.to(tensor, device=real, dtype=dtype, copy=copy, memory_format=layout)
    if place is None or place is _place(result):
        return result
    if not non_blocking and _place(result) is not None:
        _wait(f"copy to {place}")
    moved = _Transfer.apply(result, place)
    if non_blocking and _place(result) is GPU:
        _delay(moved)
    return moved


class Generator(torch.Generator):
    """A stand-in for ``torch.Generator`` that may be the GPU's; it draws the CPU's numbers."""

    device = HOST

    def __new__(cls, device: Any = HOST) -> Generator:
        return super().__new__(cls)

    def __init__(self, device: Any = HOST) -> None:
        self.device = torch.device(device)


def _placing(factory: Callable[..., Tensor]) -> Callable[..., Tensor]:
    """A tensor factory that labels its result with the device it was asked for."""
    name = factory.__name__

    @wraps(factory)
    def make(*args: Any, device: Any = None, pin_memory: bool = False, **kwargs: Any) -> Tensor:
        if device is None:
            like = args and isinstance(args[0], Tensor)
            modes = torch.overrides._get_current_function_mode_stack()  # `with torch.device(...)`
            default = [HOST, *(mode.device for mode in modes if hasattr(mode, "device"))][-1]
            device = args[0].device if like else default
        place = _named(device)
        generator = kwargs.get("generator")
        if place and generator is not None and generator.device.type != place.type:
            raise PlacementError(f"{name} on {place} with a generator of {generator.device}")
        result = factory(*args, device=HOST if place else device, **kwargs)
        if name == "as_tensor":  # may share memory with its argument
            return _to(result, device)
        if place is GPU and name.endswith("tensor"):
            _wait(name)
        return result if "out" in kwargs else _label(result, place)

    return make


def _host_only(method: Callable[..., Any], name: str) -> Callable[..., Any]:
    def call(tensor: Tensor, *args: Any, **kwargs: Any) -> Any:
        if tensor.is_cuda and not kwargs.get("force"):
            raise PlacementError(f"{name} of a tensor on the GPU")
        return method(tensor, *args, **kwargs)

    return call


def _tolist(tensor: Tensor) -> Any:
    if tensor.is_cuda:
        _wait("tolist")
    return _BASE.tolist(tensor)


def _patch_tensors() -> None:
    _device_constructors()  # cached, and must list the original factories
    for name in FACTORIES:
        setattr(torch, name, _placing(getattr(torch, name)))
    for name in ("fftfreq", "rfftfreq"):
        setattr(torch.fft, name, _placing(getattr(torch.fft, name)))
    members = {
        **{f"new_{name}": _placing(getattr(_BASE, f"new_{name}")) for name in (*FILLED, "tensor")},
        "device": property(_device),
        "is_cuda": property(lambda tensor: _place(tensor) is GPU),
        "is_cpu": property(lambda tensor: _device(tensor) == HOST),
        "to": _to,
        "type_as": _to,
        "cpu": lambda tensor: _to(tensor, HOST),
        "cuda": lambda tensor: _to(tensor, "cuda"),
        "tolist": _tolist,
        "numpy": _host_only(_BASE.numpy, "numpy"),
        "pin_memory": _host_only(lambda tensor: tensor.clone(), "pin_memory"),
        "record_stream": lambda tensor, stream: None,
        "__reduce_ex__": _host_only(Tensor.__reduce_ex__, "pickling"),
        "__deepcopy__": lambda t, memo: t.detach().clone().requires_grad_(t.requires_grad),
    }
    for name, member in members.items():
        setattr(Tensor, name, member)


def _returning(value: Any) -> Callable[..., Any]:
    return lambda *args, **kwargs: value


class _Queue:
    """A stream or an event, whose work is done as soon as the host asks."""

    __init__ = record = wait = wait_event = wait_stream = _returning(None)
    query, elapsed_time = staticmethod(_arrive), _returning(1.0)

    def record_event(self) -> _Queue:
        return self

    def synchronize(self) -> None:
        _wait("synchronize")


def _is_available() -> bool:
    """True for the project and DeepSpeed. Other libraries would load the real driver."""
    caller = sys._getframe(1).f_globals["__name__"].partition(".")[0]
    ours = ("arch", "pvvae", "stages", "launchers", "tests", "deepspeed", "__main__")
    return caller in ours and _machine.count() > 0


def _asking(answer: Any) -> Callable[..., Any]:
    def ask(device: Any = None) -> Any:
        _machine.query(_index(device))
        return answer

    return ask


def _set_device(device: Any) -> None:
    _current.index = _index(device)
    _machine.take(_current.index)


def _current_device() -> int:
    _machine.query(_current.index)
    return _current.index


def _patch_cuda() -> None:
    memory = 80 * 2**30
    counters = ("memory_allocated", "memory_reserved")
    answers = {
        **dict.fromkeys(("empty_cache", "reset_peak_memory_stats")),
        **dict.fromkeys((*counters, *(f"max_{name}" for name in counters)), 2**30),
        **dict.fromkeys(("current_stream", "default_stream"), _Queue()),
        "stream": nullcontext(),
        "is_bf16_supported": True,
        "is_current_stream_capturing": False,
        "memory_stats": {},
    }
    for name, answer in answers.items():
        setattr(torch.cuda, name, _returning(answer))
    name = _machine.gpu_name
    properties = SimpleNamespace(name=name, major=9, minor=0, total_memory=memory)
    torch.cuda.get_device_name = _asking(name)
    torch.cuda.get_device_capability = _asking((9, 0))
    torch.cuda.get_device_properties = _asking(properties)
    torch.cuda.mem_get_info = _asking((memory, memory))
    torch.cuda.is_available = _is_available
    torch.cuda.device_count = lambda: _machine.count()
    torch.cuda.set_device, torch.cuda.current_device = _set_device, _current_device
    torch.backends.cudnn.version = _returning(92_000)
    torch.cuda.Stream = torch.cuda.Event = _Queue
    torch.cuda.synchronize = lambda device=None: _wait("synchronize")
    torch.cuda.nvtx.range_push = torch.cuda.nvtx.range_pop = _returning(None)


def _patch_collectives() -> None:
    """NCCL becomes gloo, and sums are checked although a single process would skip them."""
    from pvvae import distributed

    real_sum = distributed.sum_

    def sum_(values: Tensor) -> Tensor:
        if _place(values) is HOST or not values.is_contiguous():
            raise PlacementError("NCCL sums only contiguous tensors on the GPU")
        return real_sum(values)

    init = dist.init_process_group
    dist.init_process_group = lambda backend, **kwargs: init(
        "gloo" if backend == "nccl" else backend, **kwargs
    )
    distributed.sum_ = distributed.collectives.sum_ = sum_
    dist.distributed_c10d._get_object_coll_device = _returning("cuda")
    # For gloo, DeepSpeed would copy each tensor to the host, which it does not do for NCCL.
    mock.patch("deepspeed.comm.torch._needs_cpu_staging", _returning(False)).start()


def install(machine: Machine | None = None, *, computes: bool = True) -> None:
    """From now on this process has the machine's GPUs. Call it before DeepSpeed is imported.

    A process that never ``computes`` on a GPU is spared the check of every operator.
    """
    import torch._dynamo  # noqa: F401 - inspects the functions that are replaced below

    global _machine
    _machine = machine or _machine
    os.environ["DS_ACCELERATOR"] = "cuda" if computes else "cpu"
    _patch_cuda()
    if not computes:
        return
    _patch_tensors()
    _patch_collectives()
    run = threading.Thread.run

    def run_checked(thread: threading.Thread) -> None:
        with _Rules():  # dispatch modes belong to a thread
            run(thread)

    mock.patch.object(threading.Thread, "run", run_checked).start()
    _Rules().__enter__()


if __name__ == "__main__":
    import pytest

    from tests.support import simulated_gpu  # the module that tests import, not this __main__

    simulated_gpu.install()
    sys.exit(pytest.main(sys.argv[1:]))
