"""Total training FLOPs of a study's runs, shared runs counted once."""

from pathlib import Path

from pvvae import formats
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.declarations import interface_of
from pvvae.run.interface import NETWORKS
from pvvae.workflows.study.spec.expansion import Task, Trial

FILE = "flops.json"
"""In a study's folder: address to FLOPs."""


class TrainingFlops:
    """What cells cost in FLOPs, as ``pvvae plan`` counts them, and optionally the optimizers'."""

    def __init__(self, folder: Path, *, count_optimizer: bool = False) -> None:
        self._path, self._count_optimizer = folder / FILE, count_optimizer
        stored = read_object(self._path) if self._path.is_file() else {}
        self._known: dict[str, float] = formats.check(stored, self._path)

    def of(self, cell: Trial) -> float | None:
        """FLOPs of a cell's training in all stages; its runs are complete.

        None where a run's config is not one that this version can read.
        """
        suffix = "+optimizer" if self._count_optimizer else ""
        tasks = {task.address + suffix: task for task in cell.runs.values()}
        found = {}
        for name, task in tasks.items():
            if name not in self._known:
                try:
                    found[name] = flops_of(task, count_optimizer=self._count_optimizer)
                except ConfigError:
                    return None
        if found:
            self._known |= found
            write_json(self._path, self._known | formats.stamp(), shared=True)
        return sum(self._known[name] for name in tasks)


def flops_of(task: Task, *, count_optimizer: bool = False) -> float:
    """FLOPs of a complete run's training; 0 if it trains nothing.

    Raises:
        ConfigError: if its config cannot be read.
    """
    if (output := interface_of(task.plain).output) not in NETWORKS:
        return 0.0
    from pvvae.workflows.plan.compute import total_flops
    from stages import program

    _, config = program.load(task.folder / "config.yaml", ())
    return total_flops(config, freeze_encoder=output == "decoder", count_optimizer=count_optimizer)
