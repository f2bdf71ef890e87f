"""Runs the simulated cluster's Python programs in forks of a process that has imported torch.

A Slurm job starts five interpreters, and each would import torch and DeepSpeed for seconds. There
is one server for each accelerator, since DeepSpeed chooses its own as it is imported.
``startup/sitecustomize.py`` is the client.
"""

import atexit
import fcntl
import gc
import importlib
import json
import os
import runpy
import select
import signal
import socket
import subprocess
import sys
import threading
import traceback
import warnings
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
STARTUP = Path(__file__).with_name("startup")
PRELOADED = (
    *("deepspeed", "deepspeed.launcher.launch", "launchers.cli", "launchers.pipelines.launch"),
    *("deepspeed.compile.backend", "scipy.stats", "pvvae.plan.trials.dry_run"),
    *(
        "pvvae.engine",
        "pvvae.vae.trainer",
        "pvvae.denoiser.trainer",
        "pvvae.evaluate.stage",
    ),
)


@contextmanager
def fork_servers(folder, *, inside=()):
    """Start both servers; gives the variables with which Python uses them.

    ``inside`` is the beginning of a command that runs them in a container.
    """
    from tests.launchers.slurm_cluster import until

    environment = os.environ | {"OMP_NUM_THREADS": "1", "PYTHONPATH": str(ROOT)}
    with ExitStack() as stack:
        servers = {}
        for name in ("cpu", "cuda"):
            command = ["setpriv", "--pdeathsig", "KILL", *inside, sys.executable, "-m", __name__]
            servers[name] = subprocess.Popen([*command, folder / name], env=environment, cwd=ROOT)
            stack.callback(servers[name].wait)
            stack.callback(servers[name].kill)
        for name, server in servers.items():
            until(lambda n=name, s=server: (folder / n).exists() or s.poll(), "a fork server")
            assert server.poll() is None
        yield {"SIMULATION_SERVERS": str(folder), "PYTHONPATH": f"{STARTUP}{os.pathsep}{ROOT}"}


def serve(address):
    from tests.gpu_cluster.node import Node
    from tests.support import simulated_gpu
    from tests.support.processes import collect_garbage_seldom, forget_power_loss

    collect_garbage_seldom()
    node = Node()
    simulated_gpu.install(node, computes=address.name == "cuda")
    for module in PRELOADED:
        importlib.import_module(module)
    warnings.filterwarnings("ignore", ".*found in sys.modules")  # runpy, of what is preloaded
    forget_power_loss()
    gc.collect()
    gc.freeze()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    signal.signal(signal.SIGUSR2, signal.SIG_IGN)  # as slurm.sbatch does until its program listens
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    listener.bind(f"{address}.new")
    listener.listen(128)
    os.rename(f"{address}.new", address)
    while True:
        client, _ = listener.accept()
        if os.fork() == 0:
            listener.close()
            signal.signal(signal.SIGCHLD, signal.SIG_DFL)
            try:
                _attend(client, node)
            except BaseException:
                traceback.print_exc()
            os._exit(0)
        client.close()


def _attend(client, node):
    """Start the client's program. It gets the client's signals, and dies with the client."""
    message, descriptors, *_ = socket.recv_fds(client, 2**20, 250)
    if (program := os.fork()) == 0:
        client.close()
        request = json.loads(message)
        _take_place(request, descriptors)
        os._exit(_run(request["words"], node))
    for descriptor in descriptors:
        os.close(descriptor)
    ended, has_ended = os.pipe()

    def watch():
        os.waitid(os.P_PID, program, os.WEXITED | os.WNOWAIT)
        os.close(has_ended)

    threading.Thread(target=watch, daemon=True).start()
    with suppress(OSError):
        while ended not in select.select([client, ended], [], [])[0]:
            os.kill(program, (client.recv(1) or [signal.SIGKILL])[0])
    with suppress(ProcessLookupError):
        os.killpg(program, signal.SIGKILL)  # what it has started, as Slurm would
    client.send(str(os.waitstatus_to_exitcode(os.waitpid(program, 0)[1])).encode())


def _take_place(request, descriptors):
    """Take on the client's open files, folder and environment."""
    os.setpgid(0, 0)
    moved = [fcntl.fcntl(descriptor, fcntl.F_DUPFD, 512) for descriptor in descriptors]
    for descriptor in descriptors:
        os.close(descriptor)
    for descriptor, number in zip(moved, request["descriptors"], strict=True):
        os.dup2(descriptor, number)
        os.close(descriptor)
    os.chdir(request["folder"])
    os.environ.clear()
    os.environ.update(request["environment"])
    sys.stdout.reconfigure(line_buffering=True)
    signal.signal(signal.SIGINT, signal.default_int_handler)


def _run(words, node):
    """Do what ``python WORDS`` does; the exit status."""
    sys.orig_argv, words = words, [word for word in words[1:2] if word != "-u"] + words[2:]
    sys.path[0] = os.getcwd()
    sys.argv = words[words[0] in ("-m", "-c") :]
    status = 0
    try:
        node.enter()
        if words[0] == "-m":
            runpy.run_module(words[1], run_name="__main__", alter_sys=True)
        elif words[0] == "-c":
            exec(words[1], {"__name__": "__main__"})
        else:
            runpy.run_path(words[0], run_name="__main__")
    except SystemExit as end:
        if isinstance(status := end.code or 0, str):
            print(status, file=sys.stderr)
            status = 1
    except BaseException:
        traceback.print_exc()
        status = 1
    threading._shutdown()
    atexit._run_exitfuncs()
    sys.stdout.flush()
    sys.stderr.flush()
    return status & 255


if __name__ == "__main__":
    serve(Path(sys.argv[1]))
