"""Checking the nodes of a Slurm job before the first step, and excluding bad ones."""

import json
import os
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from launchers.machines.local import LAUNCHER
from launchers.machines.queue import DESK, told
from pvvae.accelerator import GIVEN, VISIBLE
from pvvae.config.reading import read_json
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.errors import ConfigError, one_line
from pvvae.files import names_in
from pvvae.vae.config import VAETrainingConfig

SWITCH = "PVVAE_DOCTOR"
"""Set to 0, a job does not ask whether its nodes are right; ``slurm.doctor: false`` does."""
PROCESSES = "PVVAE_PROCESSES"
"""The number of processes that a job starts on each node."""
EXAMINE = (
    '"$0" -m pvvae.launch launchers doctor "$@" --json '
    '> "$PVVAE_FOUND/$SLURMD_NODENAME.json"; exit 0'
)
"""Run by bash on every node: the doctor, into a file of the node's own; one that finds something
must not end the others."""
LAUNCH = f"""\
[ -z "${{{VISIBLE}+x}}" ] || export {GIVEN}="${VISIBLE}"
"$0" -m {LAUNCHER} --node_rank "$SLURM_NODEID" "$@"; status=$?
[ $status = 0 ] || echo "$SLURMD_NODENAME $status" >> "$PVVAE_FAILED"
exit $status
"""
"""Run by bash on every node: deepspeed's launcher, told Slurm's GPUs, and a note if it fails."""
PATIENCE = 600.0
"""Seconds that all nodes have to answer. Ours: the doctor's ten, and a cold start of torch from a
file system that all nodes read at once, which may take minutes and is no node's fault."""
REPEATED = 2
"""Times that a node is the first to fail, after which it is done without. Ours: once may be chance,
or a mistake that any node would have shown."""
MOST_EXCLUDED = 3
"""Nodes that a run may exclude, or as many as it runs on if that is more. Ours: a fault that
follows a job further than that is the cluster's or the job's own."""
ENDING = 60.0
"""Seconds that srun has to end its step before it is killed."""
OWN = ("driver", "doctor", "attention: sdpa")
"""Lines that are about the node even where there is no other to compare with."""
RATES = ("read rate", "write rate")
"""Lines that no node is done without for: they change with what all nodes read and write."""
REQUESTS = (
    *("SLURM_CPU_BIND", "SLURM_CPUS_PER_", "SLURM_EXPORT_ENV"),
    *("SLURM_GPU", "SLURM_MEM_", "SLURM_TRES_"),
)
"""Beginnings of variables that srun takes for options. A job that was submitted from within another
has that one's too, and they contradict its own. Without any, a step gets what its job has."""
COUNT = re.compile(r"(\d+)(?:-(\d+))?")
"""Numbers of nodes as sbatch takes them: 2, or 1-2."""


def node_environment(run: Path) -> dict[str, str]:
    """Where the scripts on nodes leave what they found."""
    desk = (run / DESK).resolve()
    return {"PVVAE_FOUND": str(desk / "found"), "PVVAE_FAILED": str(desk / "failed_now")}


def step_environment(more: Mapping[str, str]) -> dict[str, str]:
    """This process's environment for srun, which asks for nothing but what its words say."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith(REQUESTS)}
    return {**kept, **more}


def examine_nodes(
    nodes: Sequence[str], srun: Sequence[str], words: Sequence[str], run: Path
) -> dict[str, str]:
    """Ask every node of the job; which to do without, and why. The log has what is wrong anywhere.

    Args:
        nodes: of the job.
        srun: the words that begin one task on each node.
        words: after ``pvvae doctor``.
        run: the run folder.
    """
    if os.environ.get(SWITCH, "1") == "0":
        return {}
    environment = node_environment(run)
    folder = Path(environment["PVVAE_FOUND"])
    folder.mkdir(parents=True, exist_ok=True)
    for path in folder.glob("*.json"):
        path.unlink()
    command = [*srun, "bash", "-c", EXAMINE, sys.executable, *words]
    process = subprocess.Popen(command, env=step_environment(environment))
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
    names_in(folder)  # other nodes have written them
    found = {node: _read(folder / f"{node}.json", late=late) for node in nodes}
    for text in told_of(found):
        print(f"pvvae: {text}", file=sys.stderr, flush=True)
    return wrong_nodes(found)


def told_of(found: Mapping[str, Sequence[Mapping[str, Any]]]) -> list[str]:
    """A line for each thing that is wrong, with the nodes where it is."""
    where: dict[tuple[str, str], list[str]] = {}
    for node, findings in found.items():
        for each in findings:
            if each["right"] is False:
                line = f"{each['name']}: {each['found']}; {each['advice']}"
                where.setdefault((each["name"], line), []).append(node)
    return [f"doctor: {', '.join(nodes)}: {line}" for (_, line), nodes in where.items()]


def wrong_nodes(found: Mapping[str, Sequence[Mapping[str, Any]]]) -> dict[str, str]:
    """Nodes that a job should do without, and why.

    What is wrong on all of several nodes is the request's or the cluster's: others would be no
    better.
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
    return {
        node: f"{name}: {why}"
        for node, names in wrong.items()
        for name, why in list(names.items())[::-1]
        if times[name] < len(found) or (len(found) == 1 and name in OWN)
    }


def failed_first(run: Path, *, but: Sequence[int]) -> str | None:
    """The node on which this try failed first, ``but`` for statuses that are no fault of a node."""
    path = Path(node_environment(run)["PVVAE_FAILED"])
    if path.name not in names_in(path.parent):
        return None
    for line in path.read_text().splitlines():
        node, _, status = line.partition(" ")
        if status.isdecimal() and int(status) not in but:
            return node
    return None


def note_failed(run: Path, node: str) -> int:
    """Remember that a node has failed first; how often it has."""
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
    """Wrong nodes that no job of this run was told to avoid; Slurm gave the others again."""
    before = avoided(run)
    return {node: why for node, why in wrong.items() if node not in before}


def exclude(job: str, nodes: Sequence[str], run: Path) -> None:
    """Let a pending job begin on none of these nodes, nor on those it avoids already.

    Raises:
        ConfigError: if Slurm refuses.
    """
    with (run / DESK / "avoided").open("a") as file:  # first: what is refused is asked for once
        file.writelines(f"{node}\n" for node in nodes)
    known = told(["scontrol", "show", "job", job, "--oneliner"])
    before = next((w for w in known.split() if w.startswith("ExcNodeList=")), "").partition("=")[2]
    names = [*([] if before in ("", "(null)") else [before]), *nodes]
    told(["scontrol", "update", f"jobid={job}", f"ExcNodeList={','.join(names)}"])


def check_nodes(config: object, slurm: Mapping[str, Any], processes: int | None) -> None:
    """Refuse a number of nodes that a step has no work for, whichever Slurm gives.

    Args:
        config: the stage's.
        slurm: options of sbatch; ``nodes`` may be a range.
        processes: on each node; None is one for each GPU that is asked for.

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
    """The most processes on a node, up to ``each``, that a step has clips for on all ``nodes``."""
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
        processes: on each node; None is one for each GPU that is asked for.
    """
    if {"cpus-per-task", "cpus-per-gpu", "tres-per-task"} & slurm.keys():
        return []
    parts = (part for each in plains for part in (each, each.get("data"), each.get("latents")))
    workers = max((p.get("workers") or 0 for p in parts if isinstance(p, Mapping)), default=0)
    return [f"--cpus-per-task={(processes or gpus_per_node(slurm)) * (1 + workers)}"]


def gpus_per_node(slurm: Mapping[str, Any]) -> int:
    """GPUs of a node that options of sbatch ask for, 1 where they ask for none."""
    nodes = COUNT.fullmatch(str(slurm.get("nodes", 1)))
    for key in ("gpus-per-node", "gpus-per-task", "gres", "gpus"):
        found = re.search(r"(?:^|gpu(?::[\w.-]+)?:|:)(\d+)$", str(slurm.get(key, "")))
        if found:
            parts = int(nodes[1]) if nodes and key == "gpus" else 1  # a node has one task
            return max(1, int(found[1]) // parts)
    return 1


def _read(path: Path, *, late: bool = False) -> list[dict[str, Any]]:
    """A node's findings; a missing answer is a fault, unless the node was only ``late``."""
    try:
        found = read_json(path)
    except (ConfigError, json.JSONDecodeError):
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
