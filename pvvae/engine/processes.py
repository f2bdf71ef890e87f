"""Starting and ending torch's process group."""

import datetime
import importlib
import logging
import os
import warnings
from typing import Any

import deepspeed
import torch
import torch.distributed as dist
from deepspeed.runtime import compiler
from deepspeed.utils import groups
from torch import nn
from torch._C._distributed_c10d import HashStore

from pvvae import distributed
from pvvae.accelerator import VISIBLE, on_cpu
from pvvae.distributed import device
from pvvae.engine.reduction import deepspeed_engine
from pvvae.engine.settings import EngineConfig, OptimizerConfig, deepspeed_settings
from pvvae.errors import ConfigError
from pvvae.run.process_lifetime import follow_lifeline


def bare_engine(network: nn.Module, *, config: EngineConfig, optimizer: OptimizerConfig) -> Any:
    """DeepSpeed's own engine of ``network``, one backward pass a step: what benches compare with.

    It has no average, no order of gradients and no check of what is finite.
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


TIMEOUT = datetime.timedelta(minutes=30)
"""How long a collective may wait. DeepSpeed's was 30 minutes until 0.19.6 made it 10, which a
checkpoint of a large model on a busy file system can exceed."""
TIMEOUT_STEPS = 3
"""A collective may also wait this many longest steps, so that the hang watches, which write stack
traces after one and two, come first."""
_timeout = TIMEOUT


def collective_timeout() -> datetime.timedelta:
    """The timeout of this run's process groups. A new group does not inherit it."""
    return _timeout


NO_GPU = ("", "-1", "NoDevFiles")
"""What CUDA_VISIBLE_DEVICES is where no GPU is wanted; the last is Slurm's word."""


def start(*, longest_step: float | None = None) -> None:
    """Join the process group that a launcher described in the environment; alone without one.

    Args:
        longest_step: seconds that a step may take; a long one extends the timeout of collectives.

    Raises:
        ConfigError: if this process was given GPUs and torch sees none.
        RuntimeError: from torch, if the other processes cannot be reached.
    """
    follow_lifeline()
    _check_gpus()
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
        torch.cuda.set_device(distributed.device())
    if "RANK" in os.environ:
        dist.init_process_group(backend, timeout=_timeout)
    else:
        os.environ["LOCAL_RANK"] = "0"  # DeepSpeed insists on a launcher's word
        dist.init_process_group(backend, store=HashStore(), rank=0, world_size=1)
    deepspeed.init_distributed(dist_backend=backend, timeout=_timeout, verbose=False)
    # ZeRO communicates in a copy of the world group, which DeepSpeed would create with the
    # backend's default timeout: 10 minutes for NCCL.
    groups._WORLD_GROUP = dist.new_group(timeout=_timeout)


def _check_gpus() -> None:
    """Refuse a CPU in the place of GPUs: most often the driver is too old for torch's CUDA."""
    given = os.environ.get(VISIBLE)
    if given in NO_GPU or on_cpu() or torch.cuda.is_available():
        return
    if given is None and not torch.cuda.device_count():  # by the driver, however old it is
        return
    where, whose = ("", "this machine's") if given is None else (f"{VISIBLE}={given}: ", "these")
    raise ConfigError(
        f"{where}torch (for CUDA {torch.version.cuda}) sees none of {whose} GPUs; "
        f"`pvvae doctor` says why, and with {VISIBLE}= the CPU is used"
    )


def pretend(processes: int) -> None:
    """Be process 0 of a group of ``processes``, of which the others do not exist.

    Collectives return at once, with this process's own values where the others' belong. So sizes
    are right and numbers mean nothing; a collective that only some processes call goes unnoticed.
    """
    # Shipped with torch for such rehearsals (torchtitan uses it too), if under "testing".
    from torch.testing._internal.distributed.fake_pg import FakeStore

    logging.getLogger("DeepSpeed").setLevel(logging.ERROR)
    warnings.filterwarnings("ignore", category=FutureWarning, module=r"torch\.distributed")
    _compile_nothing_unused()
    os.environ["LOCAL_RANK"] = "0"
    dist.init_process_group("fake", store=FakeStore(), rank=0, world_size=processes)
    deepspeed.init_distributed(dist_backend="fake", timeout=TIMEOUT, verbose=False)


def _compile_nothing_unused() -> None:
    """Keep DeepSpeed from preparing to compile what no training here calls."""
    # A C++ operator for inference_all_reduce alone: half a minute, and a lock file that a killed
    # build leaves behind. Left to itself DeepSpeed asks compilers, once a process, what of all its
    # operators they could build, and on a GPU without CUDA's says so of each.
    deepspeed.ops.__compatible_ops__ = {"deepspeed_shm_comm": False}
    # Its engines ask whether the optimizer is Muon, and importing that decorates functions with
    # torch.compile, for which all of inductor is imported: seconds of every process.
    decorator, compiler.compile = compiler.compile, lambda: lambda function: function
    try:
        importlib.import_module("deepspeed.runtime.zero.muon.original_muon")
    finally:
        compiler.compile = decorator


def stop() -> None:
    """Leave the process group, when all processes do; a collective call."""
    if dist.is_initialized():
        distributed.barrier()  # a process that exits first closes the others' connections
        dist.destroy_process_group()
