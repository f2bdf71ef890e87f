"""Starting and ending torch's process group, and building DeepSpeed's engine on it."""

import datetime
import importlib
import logging
import os
import socket
import warnings
from collections.abc import Sequence
from typing import Any

import deepspeed
import torch
import torch.distributed as dist
from deepspeed.runtime import compiler
from deepspeed.runtime.config import DeepSpeedConfig
from deepspeed.runtime.constants import BFLOAT16
from deepspeed.runtime.zero.config import ZERO_OPTIMIZATION
from deepspeed.utils import groups
from torch import nn
from torch._C._distributed_c10d import HashStore

from pvvae import allocation, distributed
from pvvae.accelerator import VISIBLE, on_cpu, refusing_old_driver
from pvvae.allocation import NO_GPU
from pvvae.distributed import device
from pvvae.engine.observers import ObservedEngine
from pvvae.engine.settings import EngineConfig, OptimizerConfig, deepspeed_settings
from pvvae.errors import ConfigError
from pvvae.run.processes import follow_lifeline

# --- DeepSpeed's engine


class ReducingEngine(ObservedEngine):
    """Sends each gradient shard only to its owner, also for ZeRO 1 in bf16 (DeepSpeed 0.19.8)."""

    def _do_optimizer_sanity_check(self, basic_optimizer: Any) -> str | None:
        # For ZeRO 1 in bf16, DeepSpeed picks a separate optimizer that all-reduces the full
        # gradient, which doubles the traffic, and that ignores `overlap_comm`. Use the common ZeRO
        # 1/2 optimizer instead, as DeepSpeed does in other precisions and with offloading. It also
        # sums in fp32, and the losses are bitwise identical.
        chosen: str | None = super()._do_optimizer_sanity_check(basic_optimizer)
        return ZERO_OPTIMIZATION if chosen == BFLOAT16 else chosen

    def buffered_allreduce_fallback(self, *arguments: Any, **named: Any) -> None:
        # ZeRO 0 copies all gradients into a buffer and back, even if there is nobody to send to.
        if distributed.world_size() > 1:
            super().buffered_allreduce_fallback(*arguments, **named)


def deepspeed_engine(
    network: nn.Module, trained: Sequence[nn.Parameter], settings: dict[str, Any]
) -> ReducingEngine:
    """Like ``deepspeed.initialize``, but with :class:`ReducingEngine`. Needs a process group.

    Args:
        network: the module to train, with its initial weights.
        trained: the parameters to optimize.
        settings: DeepSpeed's configuration.
    """
    return ReducingEngine(
        args=None,
        model=network,
        model_parameters=list(trained),
        dist_init_required=False,
        config=settings,
        config_class=DeepSpeedConfig(settings),
    )


def bare_engine(network: nn.Module, *, config: EngineConfig, optimizer: OptimizerConfig) -> Any:
    """A plain DeepSpeed engine without gradient accumulation, as a baseline for benchmarks.

    It has no EMA, no gradient ordering and no ``step_all_or_none``.
    """
    trained = [p for p in network.parameters() if p.requires_grad]
    settings = deepspeed_settings(
        config,
        optimizer,
        elements=sum(p.numel() for p in trained),
        accumulation=1,
        on_cpu=device().type == "cpu",
    )
    return deepspeed_engine(network, trained, settings)


# --- The process group

TIMEOUT = datetime.timedelta(minutes=30)
"""How long a collective may wait. DeepSpeed's was 30 minutes until 0.19.6 made it 10, which a
checkpoint of a large model on a busy file system can exceed."""
TIMEOUT_STEPS = 3
"""The timeout is at least this many times the longest allowed step, so that the hang watchdogs,
which write stack traces after one and two, fire first."""
_timeout = TIMEOUT


def collective_timeout() -> datetime.timedelta:
    """The timeout of this run's process groups. A new group does not inherit it."""
    return _timeout


def start(*, longest_step: float | None = None) -> None:
    """Join the process group that the launcher set up, or form a group of one without a launcher.

    Args:
        longest_step: seconds that a step may take; a long one extends the timeout of collectives.

    Raises:
        ConfigError: if this process was given GPUs and torch sees none, or cannot use them
            because the driver is too old; or if a group on several nodes could not use their
            InfiniBand ports.
        RuntimeError: from torch, if the other processes cannot be reached.
    """
    follow_lifeline()
    _check_gpus()
    _check_network()
    logging.getLogger("DeepSpeed").setLevel(logging.ERROR)
    # DeepSpeed calls collectives by names that torch has renamed; users cannot change that.
    warnings.filterwarnings("ignore", category=FutureWarning, module=r"torch\.distributed")
    distributed.share_cores()
    if dist.is_initialized():
        return
    global _timeout
    seconds = min(TIMEOUT_STEPS * (longest_step or 0.0), 1e6)  # as milliseconds it must fit int32
    _timeout = max(TIMEOUT, datetime.timedelta(seconds=seconds))
    _compile_nothing_unused()
    backend = "nccl" if torch.cuda.is_available() else "gloo"
    if torch.cuda.is_available():
        with refusing_old_driver():
            torch.cuda.set_device(distributed.device())
    if "RANK" in os.environ and "WORLD_SIZE" in os.environ:  # Pyxis may set only the first
        dist.init_process_group(backend, timeout=_timeout)
    else:
        os.environ["LOCAL_RANK"] = "0"  # DeepSpeed requires it even without a launcher
        dist.init_process_group(backend, store=HashStore(), rank=0, world_size=1)
    deepspeed.init_distributed(dist_backend=backend, timeout=_timeout, verbose=False)
    # ZeRO communicates in a copy of the world group, which DeepSpeed would create with the
    # backend's default timeout: 10 minutes for NCCL.
    groups._WORLD_GROUP = dist.new_group(timeout=_timeout)


def _check_gpus() -> None:
    """Fail instead of silently using the CPU. Usually the driver is missing or too old."""
    given, of_job = os.environ.get(VISIBLE), allocation.gpus_of_job(os.environ)
    if (given in NO_GPU and not of_job) or torch.cuda.is_available():
        return
    if on_cpu():
        if fault := allocation.missing_driver(os.environ):
            raise ConfigError(f"{fault}; {allocation.DRIVER_REMEDY}")
        return
    shown = of_job if given is None else f"{VISIBLE}={given}"
    if shown is None and not torch.cuda.device_count():  # counted by the driver, even an old one
        return
    where, whose = ("", "this machine's") if shown is None else (f"{shown}: ", "these")
    raise ConfigError(
        f"{where}torch (for CUDA {torch.version.cuda}) sees none of {whose} GPUs; "
        f"`pvvae doctor` says why, and with {VISIBLE}= the CPU is used"
    )


def _check_network() -> None:
    """Fail instead of silently sending gradients over TCP, where the nodes have InfiniBand."""
    if not (torch.cuda.is_available() and allocation.spans_nodes(os.environ)):
        return
    if fault := allocation.unused_fabric(allocation.ADAPTERS):
        raise ConfigError(f"{socket.gethostname()}: {'; '.join(fault)}")


def pretend(processes: int) -> None:
    """Act as rank 0 of a fake group of ``processes``, for dry runs.

    Collectives return immediately, with this process's values in place of the others'. Shapes are
    therefore right but values are meaningless, and a collective that only some processes call goes
    unnoticed.
    """
    # torch ships this for dry runs, although under "testing"; torchtitan uses it too.
    from torch.testing._internal.distributed.fake_pg import FakeStore

    logging.getLogger("DeepSpeed").setLevel(logging.ERROR)
    warnings.filterwarnings("ignore", category=FutureWarning, module=r"torch\.distributed")
    _compile_nothing_unused()
    os.environ["LOCAL_RANK"] = "0"
    dist.init_process_group("fake", store=FakeStore(), rank=0, world_size=processes)
    deepspeed.init_distributed(dist_backend="fake", timeout=TIMEOUT, verbose=False)


def _compile_nothing_unused() -> None:
    """Stop DeepSpeed from building or importing features that we never use."""
    # This C++ operator serves only inference_all_reduce. Building it takes half a minute, and a
    # killed build leaves a lock file. Setting the table also stops every process from probing the
    # compilers for all operators, with a warning for each on a GPU machine without nvcc.
    deepspeed.ops.__compatible_ops__ = {"deepspeed_shm_comm": False}
    # DeepSpeed imports its Muon optimizer for a type check. That module uses torch.compile as a
    # decorator, which imports inductor and costs every process several seconds.
    decorator, compiler.compile = compiler.compile, lambda: lambda function: function
    try:
        importlib.import_module("deepspeed.runtime.zero.muon.original_muon")
    finally:
        compiler.compile = decorator


def stop() -> None:
    """Destroy the process group; a collective call."""
    if dist.is_initialized():
        distributed.barrier()  # a process that exits first closes the others' connections
        dist.destroy_process_group()
