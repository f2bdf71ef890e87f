"""Asking Slurm whether it would run every job, and on which driver, before any is submitted."""

import os
import re
import shlex
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from launchers.slurm import resources
from launchers.slurm.batches import Batch, options
from launchers.slurm.client import gpus_by_type, told
from launchers.slurm.environment import may_have_other_torch
from launchers.slurm.nodes import gpus_per_node
from launchers.slurm.queue import Record
from launchers.slurm.site import Site
from launchers.slurm.site_fit import barred, misfit, over_limit, partitions_to_try, smaller
from launchers.slurm.submission import (
    NEEDS_GPU,
    SILENT,
    parts_command,
    refusal_of,
    topics_of,
    usual_remedy,
)
from pvvae.accelerator import old_driver_line
from pvvae.config import apply_values
from pvvae.config.overrides import write_override
from pvvae.errors import ConfigError

WAIT = 10
"""Seconds that the job which reads the driver version may wait for a free GPU."""
PLACEMENT = ("partition", "account", "qos", "constraint", "reservation", "nodelist", "exclude")
"""Options of sbatch that srun takes too, and that decide which nodes a job may get."""
QUERY = ("nvidia-smi", "--query-gpu=driver_version", "--format=csv,noheader")
MOST_TRIALS = 200
"""Sets of options that are tried in search of a remedy. Ours: enough for a dozen partitions."""
Keys = dict[str, Any]
"""Values by their paths below ``slurm``, such as ``nodes`` or ``cpu.partition``."""
Plan = Callable[[resources.Options], Sequence[Batch]]
"""Gives the batches that a command would submit with another ``slurm:`` mapping."""


@dataclass(frozen=True, kw_only=True)
class _Refusal:
    batch: Batch
    record: Record
    said: str
    """Slurm's own words; empty if it would queue the job, and never start it."""
    why: str
    """The reason according to the cluster's known limits; it may be empty."""


@dataclass(frozen=True, kw_only=True)
class _Trial:
    keys: Keys
    chosen: tuple[str, ...] = ()
    """The choices that the keys make, such as the account. Each is made only once."""
    guesses: int = 0
    """A penalty for changes that no refusal has hinted at. Trials with less are tried first."""


def check_requests(
    batches: Sequence[Batch],
    site: Site,
    *,
    given: resources.Options | None = None,
    plan: Plan | None = None,
) -> None:
    """Refuse requests that Slurm would reject, or would accept and never start.

    Args:
        batches: what would be submitted.
        site: the cluster.
        given: the ``slurm:`` mapping that the batches were planned for.
        plan: plans them again, so that remedies can be tried.

    Raises:
        ConfigError: with Slurm's reason, and keys with which it accepts all jobs if any are found.
    """
    if (refusal := _first_refusal(batches, site)) is None:
        return
    if plan and (keys := _accepted_keys(refusal, site, given or {}, plan)):
        words = shlex.join(write_override(f"slurm.{key}", value) for key, value in keys.items())
        what = f"add `{words}` to the command"
    else:
        # The offer of a GPU for each job has been tried too, so it is not repeated here.
        untried: dict[str, Any] = refusal.record | ({"with_gpu": []} if plan else {})
        what = usual_remedy(untried, ConfigError(refusal.said or refusal.why))
    verdict = f"not run this job ({refusal.said})" if refusal.said else "never start this job"
    parts = [f"{refusal.batch.name}: Slurm would {verdict}", refusal.why, what]
    if site.has_filter and not refusal.said:
        parts.append("if your cluster gives jobs another QOS by itself, add --no-check instead")
    raise ConfigError("; ".join(filter(None, parts)))


def _first_refusal(
    batches: Sequence[Batch], site: Site, *, strict: bool = False
) -> _Refusal | None:
    tried = set()
    # The largest job comes first, so that one remedy serves all jobs.
    for batch in sorted(batches, key=lambda one: -_gpus(one.slurm or {})):
        own = batch.slurm or {}
        for record in batch.records[:1]:
            first = parts_command(record) if record.get("parts") else record
            request = tuple(w for w in first["sbatch"] if not w.startswith(("--job-", "--output")))
            if request in tried:
                continue
            tried.add(request)
            # sbatch --test-only ignores limits on resources, and whom a partition admits.
            limit = barred(own, site, strict=strict) or over_limit(own, site)
            error = refusal_of(first, strict=strict)
            if error or limit:
                why = limit or misfit(own, site)
                return _Refusal(batch=batch, record=first, said=str(error or ""), why=why)
    return None


def _accepted_keys(refusal: _Refusal, site: Site, given: resources.Options, plan: Plan) -> Keys:
    """Keys with which Slurm accepts every job; empty if none are found.

    A site reveals its rules one refusal at a time, so each refused trial leads to further ones.
    """
    waiting = list(_next_trials(_Trial(keys={}), refusal, site, given))
    tried: list[Keys] = []
    while waiting and len(tried) < MOST_TRIALS:
        trial = min(waiting, key=lambda one: (one.guesses, len(one.chosen)))
        waiting.remove(trial)
        if trial.keys in tried:
            continue
        tried.append(trial.keys)
        changed = apply_values(dict(given), trial.keys)
        try:
            found = _first_refusal(plan(changed), site, strict=True)
        except ConfigError:  # a stage cannot run on this number of GPUs
            continue
        if found is None:
            return trial.keys
        if SILENT.search(found.said):
            break
        waiting += _next_trials(trial, found, site, changed)
    return {}


def _next_trials(
    trial: _Trial, refusal: _Refusal, site: Site, given: resources.Options
) -> Iterator[_Trial]:
    """The trials that differ from a refused one by a smaller request, or by one more choice."""
    own = refusal.batch.slurm or {}
    # The jobs with GPUs were accepted before this one was tried, so their options stay.
    is_apart = resources.asks_for_gpus(given) or "partition" in given.get(resources.CPU, {})
    prefix = f"{resources.CPU}." if is_apart and not resources.asks_for_gpus(own) else ""

    def merged(keys: Keys) -> Keys:
        return trial.keys | {prefix + key: value for key, value in keys.items()}

    if keys := smaller(own, site):
        # Limits depend on these choices, so a request shrinks only after they have been made.
        is_early = {"account", "type"} & {*topics_of(refusal.said)} or not site.partitions_for(own)
        yield replace(trial, keys=merged(keys), guesses=trial.guesses + bool(is_early))
    mentioned = topics_of(f"{refusal.said}; {refusal.why}")
    if refusal.record.get("with_gpu") and NEEDS_GPU.search(refusal.said):
        mentioned += ["partition", "gpu"]
    hidden = [{"partition": one.name} for one in site.partitions if one.is_hidden]
    for topic, choices in _choices(refusal, site, given).items():
        for keys in choices if prefix + topic not in trial.chosen else ():
            guesses = trial.guesses + (topic not in mentioned) + 2 * (keys in hidden)
            yield _Trial(keys=merged(keys), chosen=(*trial.chosen, prefix + topic), guesses=guesses)


def _choices(refusal: _Refusal, site: Site, given: resources.Options) -> dict[str, list[Keys]]:
    """What the user could choose for a refused job, by topic. Defaults come first."""
    own = refusal.batch.slurm or {}
    accounts = [site.default_account, *(one.account for one in site.associations)]
    qos = [name for one in site.associations_for(own) for name in (one.qos, *one.allowed_qos)]
    partitions = [partition.name for partition in partitions_to_try(own, site)]
    found: dict[str, list[Keys]] = {
        key: [{key: name} for name in dict.fromkeys(names) if name and name != own.get(key)]
        for key, names in {"account": accounts, "partition": partitions, "qos": qos}.items()
    }
    if resources.asks_for_gpus(own):
        kinds = Counter(k for node in site.gpu_nodes_for(own) for k in gpus_by_type(node.gres) if k)
        found["type"] = [resources.typed_requests(given, kind) for kind, _ in kinds.most_common()]
    elif refusal.record.get("with_gpu"):
        found["gpu"] = [resources.gpu_requests(given, each=1)]
    return found


def check_driver(batches: Sequence[Batch]) -> None:
    """Refuse an NVIDIA driver that is too old for torch. A job of a few seconds reads its version.

    Raises:
        ConfigError: with the command that installs another torch.
    """
    own = next((one.slurm for one in batches if one.slurm and _gpus(one.slurm)), None)
    if own is None or may_have_other_torch(own):  # then the first job checks its own
        return
    asked = {key: own[key] for key in PLACEMENT if key in own}
    asked |= resources.gpu_requests(own, each=1) | {"nodes": 1, "time": "0:01:00", "mem": "1G"}
    # Within an allocation, srun would start a step of that job instead.
    environment = {k: v for k, v in os.environ.items() if not re.match("SLURM_(?!CONF)", k)}
    command = ["srun", f"--immediate={WAIT}", "--job-name=pvvae-driver", *options(asked), *QUERY]
    try:
        version = told(command, environment).partition("\n")[0].strip()
    except ConfigError:
        unknown = "no GPU was free for a look at its driver, so the first job checks that"
        print(f"pvvae: {unknown}", file=sys.stderr)
        return
    if line := old_driver_line(version):
        raise ConfigError(f"on the GPU nodes, {line}")


def _gpus(own: resources.Options) -> int:
    each = gpus_per_node(own) if resources.asks_for_gpus(own) else 0
    return each * resources.fewest_nodes(own)
