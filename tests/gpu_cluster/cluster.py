"""The simulated cluster of one kind of site, and a user's shell on its login node."""

import json
import os
import shlex
import shutil
import signal
import socket
import subprocess
import sys
from dataclasses import asdict, dataclass
from pathlib import Path

from launchers.slurm.queue import DESK, job_of
from tests.gpu_cluster.node import CLUSTER, SETTINGS, TAKEN, VIOLATIONS
from tests.launchers.slurm_cluster import Cluster, install, until

SIMULATED = "(driver|cuda|cudnn|devices|GPU|processes|attention|slurm|doctor|weights)"
"""The doctor's lines about what is simulated. The others judge this machine's cores and disk."""
NVIDIA_SMI = """\
#!/bin/bash
gpus=${{SLURM_STEP_GPUS-$SLURM_JOB_GPUS}}
[ -n "$gpus" ] || {{ echo "No devices were found"; exit 6; }}
for _ in ${{gpus//,/ }}; do
    [[ $* == *=driver_version\\ * ]] && echo {driver} || echo "NVIDIA H800, {driver}, 81559 MiB"
done
"""
LOGIN_ONLY = """\
#!/bin/sh
[ -z "$SLURMD_NODENAME" ] && exec {program} "$@"
echo "{words}" >&2
exit 1
"""
"""All nodes are one machine, so Slurm cannot tell where a request comes from."""
DATABASE = """\
AuthType=auth/munge
AuthInfo=socket={folder}/munge.socket
CommunicationParameters=NoInAddrAny
DbdHost=localhost
DbdPort={port}
SlurmUser=root
PidFile={folder}/slurmdbd.pid
LogFile={folder}/slurmdbd.log
StorageType=accounting_storage/mysql
StorageHost=127.0.0.1
StoragePort={database_port}
StorageUser=root
"""
ACCOUNTING = """
AccountingStorageType=accounting_storage/slurmdbd
AccountingStoragePass={folder}/munge.socket
AccountingStoragePort={port}
AccountingStorageHost={host}
AccountingStorageTRES=gres/gpu,gres/gpu:h800
AccountingStorageEnforce=limits,qos
"""
DEMAND = 'if not ({}) then slurm.log_user("{}"); return slurm.ERROR end\n'
FILTER = """\
function slurm_job_submit(job) {} return slurm.SUCCESS end
function slurm_job_modify() return slurm.SUCCESS end
"""


@dataclass(frozen=True, kw_only=True)
class Site:
    """What a lab's cluster is like."""

    partition: str = ""
    """Settings of the default partition, as in slurm.conf."""
    qos: str = ""
    """Limits of the user's QOS, as sacctmgr takes them. They need Slurm's database."""
    accounts: tuple[str, ...] = ()
    """Further commands of sacctmgr."""
    more: str = ""
    """Further lines of slurm.conf."""
    demands: tuple[tuple[str, str], ...] = ()
    """A submit filter: conditions on ``job`` in Lua, each with the message if it does not hold."""
    cpus: int = 128
    gpus: int = 8
    driver: str = "580.65.06"
    torch_cuda: str = "13.0"
    has_network: bool = True
    nodes_submit: bool = True


class GPUCluster(Cluster):
    """Two nodes with GPUs. Commands are typed in ``home``."""

    def __init__(self, folder, site, *, home, variables):
        self.site, self.home, self._variables = site, home, variables
        self._ports = {"port": _free_port(), "database_port": _free_port()}
        rules = f"GresTypes=gpu\nPartitionName=gpu Nodes=ALL Default=YES {site.partition}"
        rules += "" if site.nodes_submit else f" AllocNodes=localhost,{socket.gethostname()}"
        rules += f"\n{site.more}\n"
        if site.qos or site.accounts:
            rules += ACCOUNTING.format(folder=folder, host=socket.gethostname(), **self._ports)
        if site.demands:
            rules += "JobSubmitPlugins=lua\n"
            checks = "".join(DEMAND.format(*demand) for demand in site.demands)
            (folder / "job_submit.lua").write_text(FILTER.format(checks))
        node = f"RealMemory=1000000 Gres=gpu:h800:{site.gpus}"
        super().__init__(folder, cpus=site.cpus, node=node, rules=rules)
        for gpu in range(site.gpus):
            (folder / f"nvidia{gpu}").symlink_to(os.devnull)  # Slurm wants a character device
        devices = f"{folder}/nvidia[0-{site.gpus - 1}]"
        (folder / "gres.conf").write_text(f"Name=gpu Type=h800 File={devices}\n")
        (folder / VIOLATIONS).touch()
        (folder / TAKEN).touch()
        self.install_torch(site.torch_cuda)
        _write_program(folder / "node/nvidia-smi", NVIDIA_SMI.format(driver=site.driver))
        on_nodes = f'#!/bin/sh\nPATH={folder}/node:$PATH exec {shutil.which("srun")} "$@"\n'
        _write_program(folder / "login/srun", on_nodes)
        if not site.nodes_submit:
            words = "sbatch: error: Batch job submission failed: Access/permission denied"
            text = LOGIN_ONLY.format(program=shutil.which("sbatch"), words=words)
            _write_program(folder / "login/sbatch", text)

    def install_torch(self, cuda):
        """From now on, torch claims to be built for this version of CUDA."""
        (self.folder / SETTINGS).write_text(json.dumps(asdict(self.site) | {"torch_cuda": cuda}))

    def start_accounting(self):
        if not (self.site.qos or self.site.accounts):
            return
        install(("slurmdbd", "mariadbd"), ("slurmdbd", "mariadb-server"))
        own = ("--no-defaults", "--user=root", f"--datadir={self.folder}/database")
        self.tell("mariadb-install-db", *own)
        local = self.folder / "database.socket"
        where = ("--bind-address=127.0.0.1", f"--port={self._ports['database_port']}")
        self._start("mariadbd", *own, *where, f"--socket={local}", "--skip-grant-tables")
        until(local.exists, "the database")
        settings = self.folder / "slurmdbd.conf"
        settings.write_text(DATABASE.format(folder=self.folder, **self._ports))
        settings.chmod(0o600)
        self._start("slurmdbd", "-D")
        until(lambda: self.shell("sacctmgr -i add cluster test", check=False)[0] == 0, "slurmdbd")

    def start(self):
        super().start()  # the database learns of GPUs from the controller
        self.administer(*[f"modify qos normal set {self.site.qos}"] * bool(self.site.qos))
        self.administer(*self.site.accounts)

    def administer(self, *commands):
        for command in commands:
            self.tell("sacctmgr", "--immediate", *command.split())

    def shell(self, line, *, check=True):
        """Type a line on the login node; its exit status and all that it prints."""
        programs = (self.folder / "login", Path(sys.executable).parent, os.environ["PATH"])
        environment = {k: v for k, v in self.environment.items() if k != "DS_ACCELERATOR"}
        environment |= self._variables | {CLUSTER: str(self.folder), "OMP_NUM_THREADS": "1"}
        environment["PATH"] = os.pathsep.join(map(str, programs))
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE}
        done = subprocess.run(
            ["bash", "-c", f"exec 2>&1\n{line}"], cwd=self.home, env=environment, **streams
        )
        said = done.stdout.decode()
        assert not check or done.returncode == 0, f"{line}\n{said}"
        return done.returncode, said

    def type(self, line, *words):
        """Type a line that must succeed, with more words at its end; what it prints."""
        return self.shell(f"{line} {shlex.join(words)}")[1]

    def queue(self):
        """The names of the jobs in the queue."""
        return self.tell("squeue", "--noheader", "--array", "--format=%j").splitlines()

    def wait_for_all(self, *, times=15):
        """Until the queue is empty. No job may have broken a rule of the cluster."""
        # Each look starts squeue, which takes processor time from the jobs.
        until(lambda: not self.queue(), "all jobs to end", more=self.logs, times=times, pause=2)
        assert self.violations() == [], self.logs()

    def violations(self):
        return (self.folder / VIOLATIONS).read_text().splitlines()

    def gpus_taken_by(self, job):
        """The (node, GPU) pairs that jobs of this name have computed on."""
        return {(node, int(gpu)) for node, gpu, _ in self._taken(job)}

    def run_out_of_time(self, run):
        """Let the job of a run reach its time limit before its second step, and start it again."""
        until(lambda: self._taken(run), f"{run} to start", more=self.logs, times=10)
        process = int(self._taken(run)[0][2])
        os.kill(process, signal.SIGSTOP)  # Slurm looks at time limits only twice a minute
        job = job_of(self.home / run)
        limit = self.job(job)["TimeLimit"]
        self.tell("scontrol", "update", f"jobid={job}", "TimeLimit=5")
        until((self.home / run / DESK / "stop").exists, "Slurm's signal")
        self.tell("scontrol", "update", f"jobid={job}", f"TimeLimit={limit}")
        os.kill(process, signal.SIGCONT)
        self.start_again(job)

    def _taken(self, job):
        rows = (line.rsplit("|", 3) for line in (self.folder / TAKEN).read_text().splitlines())
        return [row[1:] for row in rows if row[0] == str(job)]

    def logs(self):
        """The ends of all jobs' logs."""
        paths = sorted([*self.home.rglob("slurm/*.log"), *self.home.glob("slurm-*.out")])
        return "".join(f"\n{path}:\n{path.read_text()[-3000:]}" for path in paths)


def _write_program(path, text):
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


def _free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]
