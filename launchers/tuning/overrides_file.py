"""``pvvae plan --measure``: a table of trials, and a config with the winners."""

import os
from collections.abc import Sequence
from pathlib import Path

import yaml

from launchers.tuning.budget import MINUTES
from launchers.tuning.group import Group
from launchers.tuning.search import measure, table
from pvvae import config as codec
from pvvae.errors import ConfigError
from pvvae.files import write_text
from pvvae.workflows.plan.measured import Measurement
from pvvae.workflows.plan.trials.synthetic_data import Training
from stages import program

HEAD = "# The fastest options"


def measure_into_file(
    path: Path,
    overrides: Sequence[str],
    group: Group,
    *,
    out: Path | None = None,
    minutes: float | None = None,
    quiet: bool = False,
) -> tuple[Measurement, Path]:
    """Measure a config, and write one that extends it by the overrides and the winners.

    Args:
        path: of the config.
        overrides: ``key.path=value`` words; options among them are not varied.
        group: the processes that a run would have.
        out: by default RUN.tuned.yaml, beside the run folder.
        minutes: as ``measure`` takes them.
        quiet: whether to leave the table out.

    Raises:
        ConfigError: if the stage trains nothing or takes no steps, or ``out`` is another file.
    """
    config, sets = program.load(path, overrides)[1], codec.read_overrides(overrides)
    if not isinstance(config, Training):
        raise ConfigError(f"--measure: times training steps, and {path} trains nothing")
    out = out or Path(f"{Path(config.run)}.tuned.yaml")
    if out.resolve() == path.resolve() or out.is_dir() or not _is_ours(out):
        raise ConfigError(f"--out: {out} is there already, and would be lost; name another file")
    try:
        out.parent.mkdir(parents=True, exist_ok=True)
        if not os.access(out.parent, os.W_OK):
            raise PermissionError
    except OSError:
        raise ConfigError(f"--out: {out.parent} cannot be written; name another file") from None
    found = measure(config, group, within=out.parent, minutes=minutes or MINUTES, keep=list(sets))
    if "plugins" in sets:  # in a file they would be relative to it
        sets["plugins"] = [str(Path(name).absolute()) for name in config.plugins]
    keys = codec.apply_values({"extends": str(path.absolute())}, sets | found.best)
    machines = f"{found.nodes} x {found.processes} {found.device}"
    write_text(out, f"{HEAD} on {machines}.\n{yaml.safe_dump(keys, sort_keys=False)}")
    if not quiet:
        print(f"{table(found)}\nWrote {out}", flush=True)
    return found, out


def _is_ours(path: Path) -> bool:
    return not path.exists() or path.read_bytes().startswith(HEAD.encode())
