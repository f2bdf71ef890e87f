"""Starting a module's processes on this machine, or on all nodes of a Slurm job.

DeepSpeed's launcher would import torch twice more for every trial. As a program, this file is the
task of one node.
"""

import os
import socket
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO

from pvvae.launch import python_module
from pvvae.run.processes import LIFELINE_VARIABLE, hold_lifeline

GRACE_SECONDS = 2.0
"""How long the other processes get to end after one has failed. Ours: an exit takes far less."""


@dataclass(frozen=True, kw_only=True)
class Group:
    """A distributed process group for speed trials, with the same layout as the training run."""

    processes: int
    """The number of processes on each node."""
    nodes: int = 1
    srun: Sequence[str] = ()
    """What ``launchers.slurm.nodes.srun_words`` returns; empty for this machine."""
    environment: Mapping[str, str] = field(default_factory=lambda: dict(os.environ))

    @property
    def size(self) -> int:
        """Processes on all nodes."""
        return self.nodes * self.processes

    def run(self, module: str, words: Sequence[str], *, log: Path) -> int:
        """Run a module in all processes until they end or one fails; return that status, or 0.

        A signal takes precedence, since the peers of a killed process fail with status 1.

        Raises:
            KeyboardInterrupt: if the holder of the environment's lifeline has ended them.
        """
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", 0))
            port = probe.getsockname()[1]
        environment = dict(self.environment) | {
            "MASTER_ADDR": socket.gethostname() if self.nodes > 1 else "127.0.0.1",
            "MASTER_PORT": str(port),
            "WORLD_SIZE": str(self.size),
            "LOCAL_SIZE": str(self.processes),
        }
        with log.open("w") as file:
            if not self.srun:
                return _run_node(module, words, environment, node=0, log=file)
            environment.pop(LIFELINE_VARIABLE, None)  # a file of this node alone
            command = [*self.srun, *python_module(__name__), module, *words]
            return subprocess.run(command, env=environment, stdout=file, stderr=file).returncode


def _run_node(
    module: str,
    words: Sequence[str],
    environment: Mapping[str, str],
    *,
    node: int,
    log: IO[str] | None = None,
) -> int:
    count, started = int(environment["LOCAL_SIZE"]), []
    with ExitStack() as stack:
        environment = {**stack.enter_context(hold_lifeline()), **environment}
        for rank in range(count):
            ranks = {"RANK": str(node * count + rank), "LOCAL_RANK": str(rank)}
            process = subprocess.Popen(
                [*python_module(module), *words],
                env={**environment, **ranks},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
            stack.enter_context(process)
            stack.callback(process.kill)
            started.append(process)
        statuses = _wait(started)
        if not Path(environment[LIFELINE_VARIABLE]).exists():
            raise KeyboardInterrupt
    return min(filter(None, statuses), default=0)


def _wait(processes: Sequence[subprocess.Popen[bytes]]) -> list[int | None]:
    """The statuses after all have ended or one has failed; None for one that still runs."""
    while True:
        statuses = [process.poll() for process in processes]
        if any(statuses) or None not in statuses:
            break
        time.sleep(0.1)
    # A killed process closes its sockets before it has a status, so its peers may end first.
    deadline = time.monotonic() + GRACE_SECONDS
    for process in processes:
        with suppress(subprocess.TimeoutExpired):
            process.wait(max(deadline - time.monotonic(), 0))
    return [process.poll() for process in processes]


if __name__ == "__main__":
    status = _run_node(sys.argv[1], sys.argv[2:], os.environ, node=int(os.environ["SLURM_NODEID"]))
    sys.exit(128 - status if status < 0 else status)
