"""The pretended H800, as a pytest plugin.

Its tensors have shapes, strides and types, but no values. Operators choose their kernels and check
their arguments as on a GPU; nothing is launched. Tensors on the CPU stay real.
"""

import importlib.metadata
import sys
from types import ModuleType

import pytest
import torch
from torch._subclasses.fake_tensor import FakeTensor, FakeTensorMode
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves

CUDA = torch.device("cuda", 0)
FAKE = FakeTensorMode(allow_non_fake_inputs=True)


def is_installed(package):
    return any(True for _ in importlib.metadata.distributions(name=package))


def pytest_configure():
    if not torch.cuda.is_available() or torch.cuda.get_device_name() != "Pretended H800":
        raise pytest.UsageError("these checks need the pretended device; run `make fake-gpu`")
    # Each of these would touch the device itself.
    torch.autograd.set_multithreading_enabled(False)
    torch._C._set_only_lift_cpu_tensors(True)
    FakeTensorMode.avoid_device_init = True
    torch.Tensor.pin_memory = lambda tensor: tensor
    torch.Tensor.is_pinned = lambda tensor: False
    if is_installed("flash-attn"):
        # Its C++ takes hours to build. Its operators' shape functions are in Python.
        sys.modules["flash_attn_2_cuda"] = ModuleType("flash_attn_2_cuda")
    if is_installed("flash-attn-4"):
        from flash_attn.cute import interface

        interface.is_fake_mode = lambda: True  # it then compiles its kernels without launching them


class Device(TorchDispatchMode):
    """While active, operators on CUDA tensors are faked and recorded."""

    def __init__(self):
        super().__init__()
        self.calls = []
        """Name and tensor arguments of each."""

    def __torch_dispatch__(self, operator, types, args=(), kwargs=None):
        kwargs = kwargs or {}
        tensors = [x for x in tree_leaves((args, kwargs)) if isinstance(x, torch.Tensor)]
        makes_one = torch.device(kwargs.get("device") or "cpu").type == "cuda"
        if not makes_one and not any(isinstance(x, FakeTensor) for x in tensors):
            return operator(*args, **kwargs)
        self.calls.append((operator.name(), tensors))
        with FAKE:
            return operator(*args, **kwargs)


@pytest.fixture
def device():
    with Device() as active:
        yield active


def on_device(tensor, dtype=None):
    """A tensor of the pretended device with the same shape and strides, and by default type."""
    dtype = dtype if dtype and tensor.is_floating_point() else tensor.dtype
    with FAKE:
        moved = torch.empty_strided(tensor.shape, tensor.stride(), dtype=dtype, device=CUDA)
    return moved.requires_grad_(tensor.requires_grad)


def move(network, dtype=None):
    """Put a network on the pretended device. By default tensors keep their types, buffers too."""
    for module in network.modules():
        for name, parameter in list(module.named_parameters(recurse=False)):
            moved = torch.nn.Parameter(on_device(parameter, dtype), parameter.requires_grad)
            module._parameters[name] = moved
        for name, buffer in list(module.named_buffers(recurse=False)):
            module._buffers[name] = on_device(buffer, dtype)
    return network
