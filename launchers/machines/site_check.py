"""Asking Slurm whether it would run every job, and on which driver, before any is submitted."""

import os
import re
import sys
from collections.abc import Sequence

from launchers.machines import resources
from launchers.machines.nodes import gpus_per_node
from launchers.machines.queue import told
from launchers.machines.sbatch_calls import parts_command, refusal_of, usual_remedy
from launchers.machines.site import Site
from launchers.machines.site_fit import remedy
from launchers.machines.slurm import Batch, options
from pvvae.cuda_driver import old_driver_line
from pvvae.errors import ConfigError

WAIT = 10
"""Seconds that the question about the driver may wait for a free GPU."""
PLACEMENT = ("partition", "account", "qos", "constraint", "reservation", "nodelist", "exclude")
"""Options of sbatch that srun takes too, and that decide which nodes a job may get."""
QUERY = ("nvidia-smi", "--query-gpu=driver_version", "--format=csv,noheader")


def check_requests(batches: Sequence[Batch], site: Site) -> None:
    """Refuse requests that Slurm would reject, or would accept and never start.

    Raises:
        ConfigError: with Slurm's reason and a remedy.
    """
    tried = set()
    # The largest job comes first, so that one remedy serves all jobs.
    for batch in sorted(batches, key=lambda one: -_gpus(one.slurm or {})):
        own = batch.slurm or {}
        for record in batch.records[:1]:
            first = parts_command(record) if record.get("parts") else record
            request = tuple(w for w in first["sbatch"] if not w.startswith(("--job-", "--output")))
            if request not in tried and (error := refusal_of(first)):
                is_elsewhere = own.get("partition") and not resources.asks_for_gpus(own)
                prefix = "slurm.cpu." if is_elsewhere else "slurm."
                what = remedy(own, site, prefix=prefix) or usual_remedy(first, error)
                raise ConfigError(f"{batch.name}: Slurm would not run this job ({error}); {what}")
            tried.add(request)


def check_driver(batches: Sequence[Batch]) -> None:
    """Refuse an NVIDIA driver that is too old for torch. A job of a few seconds reads its version.

    Raises:
        ConfigError: with the command that installs another torch.
    """
    own = next((one.slurm for one in batches if one.slurm and _gpus(one.slurm)), None)
    if own is None:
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
