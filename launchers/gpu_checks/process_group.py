"""A measurement by a process group: one process for each GPU of this node, at least two."""

import os
import socket
import subprocess
import sys

import torch
import torch.distributed as dist

from pvvae.errors import ConfigError
from pvvae.run.processes import follow_lifeline

PATIENCE = 120.0
"""The timeout in seconds. Ours: twice a cold start of torch."""


def told_by_group(module: str) -> list[str]:
    """Run ``python -m MODULE`` as a process group, and return the lines that rank 0 prints.

    Raises:
        ConfigError: if the processes fail or time out.
    """
    processes = max(2, torch.cuda.device_count())
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = str(probe.getsockname()[1])
    group = {"WORLD_SIZE": str(processes), "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": port}
    started = [
        subprocess.Popen(
            [sys.executable, "-m", "pvvae.launch", module],
            env=os.environ | group | {"RANK": str(rank), "LOCAL_RANK": str(rank)},
            stdout=subprocess.PIPE,
            text=True,
        )
        for rank in range(processes)
    ]
    try:
        said = [process.communicate(timeout=PATIENCE)[0] for process in started]
    except subprocess.TimeoutExpired:
        raise ConfigError(f"{module}: a process did not end within {PATIENCE:.0f} s") from None
    finally:
        for process in started:
            process.kill()
    if any(process.returncode for process in started):
        raise ConfigError(f"{module}: a process of {processes} ended badly, see above")
    return said[0].splitlines()


def join_group(backend: str) -> torch.device:
    """Join the process group, and return this process's device."""
    follow_lifeline()
    torch.set_num_threads(1)
    device = torch.device("cpu")
    if torch.cuda.is_available():
        device = torch.device("cuda", int(os.environ["LOCAL_RANK"]))
        torch.cuda.set_device(device)
    dist.init_process_group(backend)
    return device
