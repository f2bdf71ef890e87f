"""Which generation of GPU a name stands for, so that kernels can be chosen without one."""

import re

from launchers.slurm_client import gpu_node_kinds, if_known
from pvvae.errors import ConfigError, quoted

NAMES = {
    7: ("v100", "v100s", "t4", "2080", "2080ti"),
    8: (
        *("a100", "a800", "a10", "a10g", "a30", "a40", "a4000", "a5000", "a6000"),
        *("l4", "l20", "l40", "l40s", "3070", "3080", "3090", "4070", "4080", "4090"),
    ),
    9: ("h100", "h800", "h200", "h20", "gh200"),
    10: ("b100", "b200", "b300", "gb200", "gb300"),
    12: ("5070", "5080", "5090"),
}
"""Names of GPUs by their major compute capability."""


def majors_in(text: str) -> set[int]:
    """The major compute capabilities of the GPUs that a text names, such as ``gpu:h800:8``."""
    words = set(re.split(r"[^a-z0-9]+|rtx", text.lower()))
    return {major for major, names in NAMES.items() if words.intersection(names)}


def major_named(name: str) -> int:
    """The major compute capability of the GPU that a user names.

    Raises:
        ConfigError: listing the known names.
    """
    if len(found := majors_in(name)) != 1:
        known = ", ".join(one for names in NAMES.values() for one in names)
        raise ConfigError(
            f"--device: no GPU is called {quoted(name)}; name one of its generation: {known}"
        )
    return found.pop()


def major_of_cluster() -> int | None:
    """The major compute capability of Slurm's GPUs, if their names or features all tell one."""
    kinds: list[str] = if_known(gpu_node_kinds, [])
    nodes = [majors_in(kind) for kind in kinds]
    found = {major for majors in nodes for major in majors}
    return found.pop() if all(nodes) and len(found) == 1 else None
