"""Python runs this file as it starts. It has the fork server run the program instead.

This process stays in the program's place: it passes signals on, and ends as the program does.
"""

import json
import os
import signal
import socket
import sys

PASSED_ON = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2)


def accelerator():
    """What DeepSpeed would choose as it is imported."""
    has_gpus = os.environ.get("SLURM_JOB_GPUS") or os.environ.get("SLURM_STEP_GPUS")
    return os.environ.get("DS_ACCELERATOR") or ("cuda" if has_gpus else "cpu")


def hand_over(servers):
    names = os.listdir("/proc/self/fd")
    descriptors = [int(name) for name in names if os.path.exists(f"/proc/self/fd/{name}")]
    request = {"words": sys.orig_argv, "folder": os.getcwd(), "environment": dict(os.environ)}
    server = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    server.connect(os.path.join(servers, accelerator()))
    message = json.dumps(request | {"descriptors": descriptors}).encode()
    socket.send_fds(server, [message], descriptors)
    for number in PASSED_ON:
        signal.signal(number, lambda number, _frame: server.send(bytes([number])))
    status = int(server.recv(16) or -signal.SIGKILL)
    if status < 0:
        if -status in PASSED_ON:
            signal.signal(-status, signal.SIG_DFL)
        signal.raise_signal(-status)
    os._exit(status)


if "SIMULATION_SERVERS" in os.environ:
    hand_over(os.environ["SIMULATION_SERVERS"])
