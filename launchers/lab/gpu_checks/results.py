"""Results of checks by kind of machine, saved after each so that the command can be resumed."""

import dataclasses
import platform
from collections.abc import Mapping, Sequence
from pathlib import Path

from launchers.lab.gpu_checks.gpu_check import CheckResult
from pvvae.config.reading import read_json
from pvvae.errors import ConfigError
from pvvae.files import write_json

CPUS = Path("/proc/cpuinfo")


def machine() -> str:
    """The kind of machine: its GPU, or its CPU."""
    import torch

    if torch.cuda.is_available():
        return f"{torch.cuda.device_count()} x {torch.cuda.get_device_name()}"
    return f"CPU, {_processor()}"


def _processor() -> str:
    """The CPU's name as Linux tells it, or the kind of its instructions."""
    lines = CPUS.read_text().splitlines() if CPUS.is_file() else []
    names = [line.partition(":")[2].strip() for line in lines if line.startswith("model name")]
    return names[0] if names else platform.machine()


def read_results(path: Path) -> dict[str, dict[str, CheckResult]]:
    """What has been found, by machine and check; nothing if there is no file.

    Raises:
        ConfigError: for a file that is none of these.
    """
    if not path.is_file():
        return {}
    plain = read_json(path)
    try:
        return {
            kind: {name: CheckResult(**found) for name, found in checks.items()}
            for kind, checks in plain.items()
        }
    except (AttributeError, TypeError):
        raise ConfigError(
            f"{path}: not results of `pvvae doctor`; name another --results"
        ) from None


def keep_result(path: Path, kind: str, name: str, result: CheckResult) -> None:
    """Add one result to the file, which is whole at any moment."""
    found = read_results(path)
    found.setdefault(kind, {})[name] = result
    _write(path, found)


def forget_results(path: Path, kind: str, names: Sequence[str]) -> None:
    """Take results out of the file, so that their checks are made anew."""
    found = read_results(path)
    found[kind] = {name: r for name, r in found.get(kind, {}).items() if name not in names}
    _write(path, found)


def _write(path: Path, found: Mapping[str, Mapping[str, CheckResult]]) -> None:
    plain = {
        kind: {name: dataclasses.asdict(result) for name, result in checks.items()}
        for kind, checks in found.items()
    }
    write_json(path, plain)
