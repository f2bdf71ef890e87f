"""What a process may do on the simulated cluster: which GPUs it sees, and whether it has a network.

Slurm shows a job its GPUs through CUDA_VISIBLE_DEVICES alone, as on sites without control groups.
So a process that loses or changes this variable can open another job's GPU. That is a violation,
which fails the process and the test.
"""

import fcntl
import json
import os
import socket
import sys
from pathlib import Path

import torch

from pvvae import allocation
from tests.support.simulated_gpu import Machine

CLUSTER = "SIMULATION_FOLDER"
"""Variable that names the cluster's folder."""
SETTINGS, VIOLATIONS, TAKEN = "site.json", "violations", "taken"
ADAPTERS, DRIVER = "infiniband", "node/nvidia-smi"
"""A test may add ports to this folder, and take the nodes' driver away by deleting this file."""
HOST = socket.gethostname()
NEWEST_CUDA = {"535": 12020, "580": 13000}
"""By the driver's version."""


class ViolationError(RuntimeError):
    """On a real cluster, this would disturb another process or fail."""


class Node(Machine):
    """The node that the process runs on. Outside Slurm's jobs it is a login node, without GPUs."""

    gpu_name = "Simulated H800"

    def __init__(self):
        self._site, self._held = None, None

    def enter(self):
        """Called once the process has its own environment."""
        self._folder, self._name = Path(os.environ[CLUSTER]), os.environ.get("SLURMD_NODENAME")
        self._site = json.loads((self._folder / SETTINGS).read_text())
        scope = "STEP" if "SLURM_STEP_ID" in os.environ else "JOB"
        self._given = _numbers(os.environ.get(f"SLURM_{scope}_GPUS", ""))
        torch.version.cuda = self._site["torch_cuda"]
        allocation.ADAPTERS = self._folder / ADAPTERS
        allocation.VERBS = ("libibverbs-of-the-simulation.so",)  # which no node has
        if self._name is None:
            return
        os.environ["PATH"] = f"{self._folder / 'node'}{os.pathsep}{os.environ['PATH']}"
        if not self._site["has_network"]:
            os.environ.pop("PVVAE_OFFLINE", None)  # users do not set it
            sys.addaudithook(self._refuse_network)

    def count(self):
        return len(self._visible())

    def query(self, index):
        visible, newest = self._visible(), NEWEST_CUDA[self._site["driver"].partition(".")[0]]
        if newest // 1000 < float(torch.version.cuda) // 1:
            raise RuntimeError(
                f"The NVIDIA driver on your system is too old (found version {newest})."
            )
        if index >= len(visible):
            raise RuntimeError("CUDA error: invalid device ordinal")
        if visible[index] not in self._given:
            self._violate(f"opened GPU {visible[index]}, but was given {self._given}")

    def take(self, index):
        if self._held is not None and index == self.index:
            return
        self.query(index)
        gpu = self._visible()[index]
        if self._held is not None:
            self._violate(f"took GPU {gpu} as its second")
        self._held, self.index = (self._folder / f"{self._name}-gpu{gpu}.lock").open("a"), index
        try:
            fcntl.flock(self._held, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            self._violate(f"took GPU {gpu}, which another process has")
        with (self._folder / TAKEN).open("a") as file:
            file.write(f"{os.environ['SLURM_JOB_NAME']}|{self._name}|{gpu}|{os.getpid()}\n")

    def _visible(self):
        if self._site is None or self._name is None or not (self._folder / DRIVER).exists():
            return []
        named = os.environ.get("CUDA_VISIBLE_DEVICES")
        gpus = range(self._site["gpus"])
        return list(gpus) if named is None else [gpu for gpu in _numbers(named) if gpu in gpus]

    def _refuse_network(self, event, arguments):
        """Raises before anything is sent. Only the nodes themselves can be reached."""
        host = arguments[0] if event == "socket.getaddrinfo" else None
        if event == "socket.connect" and isinstance(arguments[1], tuple):
            host = arguments[1][0]
        if host not in (None, "", "localhost", "127.0.0.1", "::1", HOST):
            self._note(f"tried to reach {host}")
            raise OSError("Network is unreachable")

    def _violate(self, what):
        raise ViolationError(self._note(what))

    def _note(self, what):
        line = f"job {os.environ['SLURM_JOB_NAME']} on {self._name} {what}"
        with (self._folder / VIOLATIONS).open("a") as file:
            file.write(f"{line}\n")
        return line


def _numbers(text):
    return [int(word) for word in text.split(",") if word.isdecimal()]
