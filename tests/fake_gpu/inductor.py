"""torch.compile on the pretended device: Triton builds each kernel for sm_90, and none is run."""

from contextlib import ExitStack, contextmanager
from unittest import mock

import torch
import triton
from torch._dynamo.utils import counters
from torch._inductor import compile_fx, config
from torch._inductor.runtime.triton_heuristics import CachingAutotuner
from torch.utils import _triton
from triton.backends.nvidia.driver import CudaDriver

NEEDS_A_GPU = {
    "fx_graph_cache": False,
    "joint_graph_constant_folding": False,
    "shape_padding": False,
    "use_static_cuda_launcher": False,
}
"""Inductor's features that compute on the device, time it, or load kernels onto it."""


class Driver(CudaDriver):
    """Triton's driver without its link to NVIDIA's."""

    def __init__(self):
        self.get_current_device = lambda: 0
        self.get_current_stream = lambda device=None: 0
        self.get_device_capability = lambda device=None: (9, 0)


class Compiler:
    """A backend for torch.compile that records what it builds."""

    def __init__(self):
        self.graphs = 0
        """Forward and backward graphs."""
        self.kernels = {}
        """The PTX of each kernel, by name."""

    @property
    def breaks(self):
        """Why graphs were broken."""
        return list(counters["graph_break"])

    def __call__(self, graph, inputs):
        return compile_fx.compile_fx(graph, inputs, inner_compile=self._build)

    def _build(self, graph, inputs, **options):
        compile_fx.compile_fx_inner(graph, inputs, **options)
        self.graphs += 1

        def uncompiled(arguments):
            return graph(*arguments)

        uncompiled._boxed_call = True
        return uncompiled

    def build_kernel(self, tuner):
        """Build one of a kernel's configurations, where autotuning would time all."""
        result = tuner._precompile_config(tuner.configs[0])
        tuner.compile_results = [result]
        self.kernels[tuner.fn.__name__] = result.kernel.asm["ptx"]


@contextmanager
def compiler():
    """A fresh :class:`Compiler`, with Inductor set up for it."""
    backend = Compiler()
    triton.runtime.driver.set_active(Driver())
    torch._dynamo.reset()
    counters.clear()
    with ExitStack() as stack:
        for patch in (
            config.patch(NEEDS_A_GPU),
            torch._functorch.config.patch(enable_autograd_cache=False),
            mock.patch.object(_triton, "triton_hash_with_backend", return_value="0" * 64),
            mock.patch.object(
                CachingAutotuner, "precompile", lambda tuner, *_, **__: backend.build_kernel(tuner)
            ),
        ):
            stack.enter_context(patch)
        yield backend
