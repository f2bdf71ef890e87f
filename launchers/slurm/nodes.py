"""The nodes of a job: starting steps on them, excluding faulty ones, and counting their GPUs."""

import json
import os
import re
import socket
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from launchers.jobs.local import LAUNCHER, exit_status
from launchers.slurm.client import (
    amounts_in,
    gpus_of_node,
    hostnames,
    if_known,
    job_fields,
    node_names,
    patiently,
    told,
)
from launchers.slurm.environment import REQUESTS, container_words, exclusion_left_to_host
from launchers.slurm.queue import DESK
from pvvae.accelerator import GIVEN, VISIBLE, settle_accelerator
from pvvae.allocation import ACTIVE_PORTS, HIDDEN
from pvvae.config.reading import read_json
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.errors import ConfigError, one_line
from pvvae.files import names_in, write_text
from pvvae.run.declarations import interface_of
from pvvae.run.processes import STOP_FILE_VARIABLE
from pvvae.vae.config import VAETrainingConfig

SWITCH = "PVVAE_DOCTOR"
"""Setting this variable to 0 skips the check of a job's nodes. ``slurm.doctor: false`` sets it."""
PROCESSES = "PVVAE_PROCESSES"
"""The number of processes that a job starts on each node."""
LISTEN = f"""ended=; trap 'ended=1; : >> "${STOP_FILE_VARIABLE}"' TERM"""
"""The first line of the scripts on the nodes. When a preempted job's grace time begins, Slurm sends
SIGTERM only to its steps, and with control groups only to these shells."""
EXAMINE = f"""\
{LISTEN}
"$0" -m pvvae.launch launchers doctor "$@" --json > "$PVVAE_FOUND/$SLURMD_NODENAME.json"
exit 0
"""
"""The script that runs ``pvvae doctor`` on each node and writes one file for each. It always exits
with 0, so that one node's fault does not end the other nodes' checks."""
DEAF = (
    "import os, signal, sys; signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM]); "
    "os.execv(sys.executable, [sys.executable, *sys.argv[1:]])"
)
"""Starts Python with SIGTERM blocked, at which DeepSpeed's launcher would leave its processes only
30 seconds. Ours unblock it."""
LAUNCH = f"""\
{LISTEN}
[ -z "${{{VISIBLE}+x}}" ] || export {GIVEN}="${VISIBLE}"
"$0" -c '{DEAF}' -m {LAUNCHER} --node_rank "$SLURM_NODEID" "$@" &
while kill -0 $! 2>/dev/null; do wait $!; done
wait $!; status=$?
[ $status = 0 ] || [ -n "$ended" ] || echo "$SLURMD_NODENAME $status" >> "$PVVAE_FAILED"
exit $status
"""
"""The script that starts DeepSpeed's launcher on each node with Slurm's GPUs, and logs failures.
The launcher runs in the background, because a shell handles no signal while it waits for a command.
A node that was told to end has not failed."""
PATIENCE = 600.0
"""Seconds that the nodes have to answer. Ours: the doctor takes ten, but importing torch can take
minutes when all nodes read one file system at once, which is no node's fault."""
REPEATED = 2
"""A node is excluded once it has been the first to fail this often. Ours: one failure may be
chance, or a mistake that any node would have shown."""
MOST_EXCLUDED = 3
"""A run may exclude this many nodes, or as many as it runs on if that is more. Ours: a fault that
appears on more nodes belongs to the cluster or to the job."""
ENDING = 60.0
"""Seconds that srun has to end its step before it is killed."""
OWN = ("driver", "doctor", "attention: sdpa")
"""The doctor's checks that blame a node even if the job has no other node to compare it with."""
RATES = ("read rate", "write rate")
"""The doctor's checks that never exclude a node, since they depend on the load on the disk."""
PORTS = range(20_000, 32_000)
"""The rendezvous ports, of which a job's id chooses one. Linux gives ports from 32,768 on to
outgoing connections, so those may be taken."""
COUNT = re.compile(r"(\d+)(?:-(\d+))?")
"""Numbers of nodes as sbatch takes them: 2, or 1-2."""


# --- The job and its steps


def current_job() -> str:
    """The id of the job that this process runs in, as Slurm's commands take it."""
    task = os.environ.get("SLURM_ARRAY_TASK_ID")
    if task is not None:
        return f"{os.environ['SLURM_ARRAY_JOB_ID']}_{task}"
    if "SLURM_JOB_ID" not in os.environ:
        raise ConfigError("not in a Slurm job; give: sbatch launchers/slurm.sbatch CONFIG")
    return os.environ["SLURM_JOB_ID"]


def forget_inherited_array() -> None:
    """Drop the variables of an array's task if they are those of the job that submitted this."""
    if {"SLURM_JOB_ID", "SLURM_ARRAY_TASK_ID"} <= os.environ.keys():
        fields: dict[str, str] = if_known(lambda: job_fields(os.environ["SLURM_JOB_ID"]), {})
        if fields and "ArrayJobId" not in fields:
            for name in [name for name in os.environ if name.startswith("SLURM_ARRAY_")]:
                del os.environ[name]


def job_nodes() -> list[str]:
    """Names of the job's nodes."""
    return hostnames(os.environ["SLURM_JOB_NODELIST"])


def srun_words(nodes: Sequence[str]) -> list[str]:
    """The beginning of an srun command that starts one task on each node, in the job's image."""
    srun = ["srun", f"--nodes={len(nodes)}", f"--ntasks={len(nodes)}", "--kill-on-bad-exit=1"]
    # srun no longer takes it over from sbatch. A 1 may be left over from the shell that submitted
    # the job; without a number, a task has all cores that the job has on its node.
    if (cores := os.environ.get("SLURM_CPUS_PER_TASK", "1")) != "1":
        srun.append(f"--cpus-per-task={cores}")
    return [*srun, *container_words()]


def launch_command(
    path: Path, overrides: Sequence[str], nodes: Sequence[str], *, run: Path
) -> list[str]:
    """Write the hostfile, and return the command that starts DeepSpeed's launcher on each node."""
    hosts = run / DESK / "hosts"
    write_text(hosts, "".join(f"{node} slots={processes_per_node()}\n" for node in nodes))
    port = PORTS[int(os.environ["SLURM_JOB_ID"]) % len(PORTS)]
    where = ["--hostfile", str(hosts), "--no_ssh", "--log_level", "critical"]
    # The batch half runs on the first node, which is where rank 0 will be.
    where += ["--master_addr", socket.gethostname(), "--master_port", str(port)]
    stage = ["--module", "pvvae.launch", "stages", str(path), *overrides]
    return [*srun_words(nodes), *_script_words(LAUNCH), *where, *stage]


def _script_words(script: str) -> list[str]:
    """The command for one of our scripts on a node, which gets this Python as ``$0``."""
    if os.environ.get(VISIBLE) in HIDDEN:  # srun would show the GPUs again
        script = f"export {VISIBLE}=\n{script}"
    return ["bash", "-c", script, sys.executable]


def node_environment(run: Path) -> dict[str, str]:
    """The variables that tell the scripts on the nodes where to write findings and requests."""
    names = {"PVVAE_FOUND": "found", "PVVAE_FAILED": "failed_now", STOP_FILE_VARIABLE: "stop"}
    return {variable: str((run / DESK).resolve() / name) for variable, name in names.items()}


def step_environment(more: Mapping[str, str]) -> dict[str, str]:
    """The environment for srun, without variables that would request resources."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith(REQUESTS)}
    return {**kept, **more}


def start_step(command: Sequence[str], more: Mapping[str, str]) -> subprocess.Popen[bytes]:
    """Start an srun command, with ``more`` added to its environment."""
    return subprocess.Popen(command, env=step_environment(more))


# --- Checking nodes, and excluding faulty ones


def examine_nodes(
    nodes: Sequence[str], srun: Sequence[str], words: Sequence[str], run: Path
) -> dict[str, str]:
    """Check the job's nodes and log all faults. Returns the nodes to exclude, with the reasons.

    Args:
        nodes: the names of the job's nodes.
        srun: the words that begin one task on each node.
        words: the arguments of ``pvvae doctor``.
        run: the run folder.
    """
    if os.environ.get(SWITCH, "1") == "0":
        return {}
    environment = node_environment(run)
    folder = Path(environment["PVVAE_FOUND"])
    folder.mkdir(parents=True, exist_ok=True)
    for path in folder.glob("*.json"):
        path.unlink()
    command = [*srun, *_script_words(EXAMINE), *words]
    process = start_step(command, environment)
    late = False
    try:
        process.wait(PATIENCE)
    except subprocess.TimeoutExpired as error:
        print(f"pvvae: doctor: {one_line(error)}; the job goes on", file=sys.stderr)
        process.terminate()  # killed, srun would leave a step that holds the GPUs
        late = True
        try:
            process.wait(ENDING)
        except subprocess.TimeoutExpired:
            process.kill()
    if "stop" in names_in(folder.parent):  # the signal may have ended the doctor
        return {}
    names_in(folder)  # other nodes have written them
    found = {node: _read(folder / f"{node}.json", late=late) for node in nodes}
    for text in told_of(found):
        print(f"pvvae: {text}", file=sys.stderr, flush=True)
    return wrong_nodes(found)


def told_of(found: Mapping[str, Sequence[Mapping[str, Any]]]) -> list[str]:
    """One line for each fault, with the nodes that have it."""
    where: dict[tuple[str, str], list[str]] = {}
    for node, findings in found.items():
        for each in findings:
            if each["right"] is False:
                line = f"{each['name']}: {each['found']}; {each['advice']}"
                where.setdefault((each["name"], line), []).append(node)
    return [f"doctor: {', '.join(nodes)}: {line}" for (_, line), nodes in where.items()]


def wrong_nodes(found: Mapping[str, Sequence[Mapping[str, Any]]]) -> dict[str, str]:
    """The nodes that a job should exclude, with the reasons.

    A fault on all of several nodes is caused by the request or the cluster, so it excludes none.
    """
    wrong = {
        node: {
            each["name"]: each["found"]
            for each in findings
            if each["right"] is False and each["name"] not in RATES
        }
        for node, findings in found.items()
    }
    times = Counter(name for names in wrong.values() for name in names)
    return _lacking_ports(found) | {
        node: f"{name}: {why}"
        for node, names in wrong.items()
        for name, why in list(names.items())[::-1]
        if times[name] < len(found) or (len(found) == 1 and name in OWN)
    }


def _lacking_ports(found: Mapping[str, Sequence[Mapping[str, Any]]]) -> dict[str, str]:
    """The nodes with fewer active ports than another of the same kind, which they would slow."""
    counts = {
        node: ports
        for node, findings in found.items()
        for each in findings
        if (ports := ACTIVE_PORTS.fullmatch(each["found"]))
    }
    return {
        node: f"infiniband: {own[0]}, but {other['active']} on {name}"
        for node, own in counts.items()
        for name, other in counts.items()
        if own["all"] == other["all"] and int(own["active"]) < int(other["active"])
    }


def failed_first(run: Path, *, but: Sequence[int]) -> str | None:
    """The node that failed first in this attempt, ignoring the exit statuses in ``but``."""
    return next((node for node, status in _failures(run) if status not in but), None)


def first_status(run: Path) -> int | None:
    """The exit status of the node that failed first in this attempt, if it has recorded one."""
    return next((exit_status(status) for _, status in _failures(run)), None)


def _failures(run: Path) -> list[tuple[str, int]]:
    path = Path(node_environment(run)["PVVAE_FAILED"])
    text = path.read_text() if path.name in names_in(path.parent) else ""
    return [(node, int(status)) for node, status in re.findall(r"(?m)^(\S*) (\d+)$", text)]


def note_failed(run: Path, node: str) -> int:
    """Record that a node was the first to fail, and return how often it has been."""
    path = run / DESK / "failed"
    before = path.read_text().split() if path.is_file() else []
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("".join(f"{each}\n" for each in [*before, node]))
    return [*before, node].count(node)


def avoided(run: Path) -> list[str]:
    """Nodes that jobs of this run have excluded."""
    path = run / DESK / "avoided"
    return path.read_text().split() if path.is_file() else []


def not_yet_avoided(run: Path, wrong: Mapping[str, str]) -> dict[str, str]:
    """The faulty nodes that this run has not tried to exclude before."""
    before = avoided(run)
    return {node: why for node, why in wrong.items() if node not in before}


def others_suffice(run: Path, nodes: Sequence[str]) -> bool:
    """Whether the partition has enough nodes besides these and those excluded before."""
    listed = patiently(lambda: node_names(os.environ["SLURM_JOB_PARTITION"]))
    left = not_yet_avoided(run, dict.fromkeys(listed, "")).keys() - set(nodes)
    # A job that asked for a range of nodes needs only the lower end, which newer Slurms report.
    asked = amounts_in(patiently(lambda: job_fields(current_job())).get("ReqTRES", ""))
    return len(left) >= (asked.get("node") or len(job_nodes()))


@contextmanager
def excluding(job: str, nodes: Sequence[str], run: Path) -> Iterator[None]:
    """Exclude these nodes after a block that requeues the job; Slurm refuses it while a job runs.

    Under Pyxis this process runs in a step, which the requeueing kills at once. The batch script
    outlives it, and then gives the command that was left for it.

    Raises:
        ConfigError: if Slurm refuses.
    """
    before = patiently(lambda: job_fields(job)).get("ExcNodeList", "")
    names = ",".join([*([] if before in ("", "(null)") else [before]), *nodes])
    with (run / DESK / "avoided").open("a") as file:  # first, so that a refusal is not retried
        file.writelines(f"{node}\n" for node in nodes)
    with exclusion_left_to_host(job, names):
        yield
        told(["scontrol", "update", f"jobid={job}", f"ExcNodeList={names}"])


def _read(path: Path, *, late: bool = False) -> list[dict[str, Any]]:
    """A node's findings; a missing answer is a fault, unless the node was only ``late``."""
    try:
        found = read_json(path)
    except ConfigError, json.JSONDecodeError:
        found = None
    if isinstance(found, list):
        return found
    why = "the doctor did not come to its end there; see the log"
    return [
        {
            "name": "doctor",
            "found": why,
            "right": None if late else False,
            "advice": "look at the node",
        }
    ]


# --- The nodes, processes and cores of a request


def check_nodes(config: object, slurm: Mapping[str, Any], processes: int | None) -> None:
    """Refuse a request if a step has too few clips for any number of nodes that it allows.

    Args:
        config: the stage's config.
        slurm: options of sbatch; ``nodes`` may be a range.
        processes: the number of processes per node; None is one for each GPU that is asked for.

    Raises:
        ConfigError: naming ``slurm.nodes``.
    """
    if not isinstance(config, VAETrainingConfig | DenoiserTrainingConfig):
        return
    each = processes or gpus_per_node(slurm)
    for nodes in node_counts(slurm):
        try:
            config.check_processes(nodes * each)
        except ConfigError as error:
            raise ConfigError(
                f"slurm.nodes: {nodes} x {each} processes cannot run {config.run}: {error}"
            ) from None


def node_counts(slurm: Mapping[str, Any]) -> range:
    """The numbers of nodes that Slurm may give; none if sbatch would refuse the option."""
    asked = COUNT.fullmatch(str(slurm.get("nodes", 1)))
    return range(int(asked[1]), int(asked[2] or asked[1]) + 1) if asked else range(0)


def most_processes(config: object, *, each: int, nodes: Sequence[int]) -> int | None:
    """The most processes per node, up to ``each``, that can share a step at every node count."""
    if not isinstance(config, VAETrainingConfig | DenoiserTrainingConfig):
        return each
    for processes in range(each, 0, -1):
        with suppress(ConfigError):
            for count in nodes:
                config.check_processes(count * processes)
            return processes
    return None


def cores_option(
    plains: Iterable[Mapping[str, Any]], slurm: Mapping[str, Any], processes: int | None
) -> list[str]:
    """sbatch's ``--cpus-per-task`` for a node's processes and their data workers.

    Args:
        plains: configs, of which the one with most workers counts.
        slurm: options of sbatch; where they name cores, nothing is added.
        processes: the number of processes per node; None is one for each GPU that is asked for.
    """
    if {"cpus-per-task", "cpus-per-gpu", "tres-per-task"} & slurm.keys():
        return []
    parts = (part for each in plains for part in (each, each.get("data"), each.get("latents")))
    workers = max((p.get("workers") or 0 for p in parts if isinstance(p, Mapping)), default=0)
    return [f"--cpus-per-task={(processes or gpus_per_node(slurm)) * (1 + workers)}"]


def gpus_per_node(slurm: Mapping[str, Any]) -> int:
    """The GPUs on each node that the options of sbatch request, or 1 if they request none."""
    nodes = COUNT.fullmatch(str(slurm.get("nodes", 1)))
    for key in ("gpus-per-node", "gpus-per-task", "gres", "gpus"):
        found = re.search(r"(?:^|gpu(?::[\w.-]+)?:|:)(\d+)$", str(slurm.get(key, "")))
        if found:
            parts = int(nodes[1]) if nodes and key == "gpus" else 1  # a node has one task
            return max(1, int(found[1]) // parts)
    return 1


# --- The GPUs and processes of a running job

ON_NODE = "SLURM_GPUS_ON_NODE"


def processes_per_node() -> int:
    """The number of processes per node: as planned or one per GPU, but no more than the GPUs."""
    planned, given = os.environ.get(PROCESSES, ""), os.environ.get(ON_NODE, "")
    if planned and not (planned.isdecimal() and int(planned)):
        raise ConfigError(f"{PROCESSES}: must be a positive number, got {planned!r}")
    gpus = int(given) if given.isdecimal() and os.environ.get(VISIBLE) not in HIDDEN else 0
    return min(filter(None, (int(planned or 0), gpus)), default=1)


def count_step_gpus(srun: Sequence[str]) -> None:
    """Record how many GPUs the job's steps get, unless its processes were planned.

    On a whole node, the batch script sees all GPUs, but a step only those that were requested.
    """
    if ON_NODE not in os.environ or PROCESSES in os.environ:
        return
    try:
        said = told([*srun, "bash", "-c", f'echo "gpus=${{{ON_NODE}:-0}}"'], step_environment({}))
    except ConfigError:
        return  # the stage's own step will say what is wrong
    if (gpus := min(map(int, re.findall(r"gpus=(\d+)", said)), default=None)) is None:
        return
    os.environ[ON_NODE] = str(gpus)
    if not gpus:
        os.environ.pop(VISIBLE, None)
        settle_accelerator()


def settle_allocation(stage: str, config: object, *, nodes: int) -> None:
    """Record in the environment what the stage's processes may use.

    Raises:
        ConfigError: if the job is on a node with GPUs, and seems to have forgotten to ask for one.
    """
    if interface_of({"stage": stage}).hardware == "cpus":  # even if every job gets a GPU
        os.environ[VISIBLE] = os.environ[GIVEN] = ""
        settle_accelerator()
    elif not os.environ.keys() & {VISIBLE, PROCESSES} and (gpus := _gpus_of_node()):
        raise ConfigError(
            f"Slurm gave this job none of its node's {gpus} GPUs; add --gpus-per-node={gpus} to "
            "the sbatch command"
        )
    most = processes_per_node()
    usable = most_processes(config, each=most, nodes=[nodes]) or most
    if usable < most:
        line = f"a step has clips for {usable} processes on each node, so {most - usable} stay idle"
        print(f"pvvae: {line}", file=sys.stderr, flush=True)
    os.environ[PROCESSES] = str(usable)


def _gpus_of_node() -> int:
    """The GPUs that Slurm manages on this node."""
    with suppress(ConfigError, KeyError):
        return gpus_of_node(os.environ["SLURMD_NODENAME"])
    return 0
