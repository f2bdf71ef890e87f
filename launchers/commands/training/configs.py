"""``pvvae configs``: list of the configs that come with the project."""

import argparse
import re
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from launchers.arguments import add_command
from launchers.closing import BOLD, fitted
from launchers.shipped_configs import short_name
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from pvvae.run.declarations import stage_order

if TYPE_CHECKING:
    from launchers.arguments import Commands

EXAMPLE = """\
examples:
  pvvae configs              those to start with; all of them if the output is piped
  pvvae configs --all
  pvvae configs lapped       those with this in their path or description
"""

FEATURED = {
    "a rehearsal": ("vit/pipeline.yaml", "cnn/pipeline.yaml"),
    "a cluster": ("vit/pipeline.yaml", "own/wan2.2.yaml"),
    "a comparison": ("studies/prediction.yaml", "studies/backbones.yaml", "studies/table4.yaml"),
    "a scaling law": ("studies/scaling_law.yaml",),
    "small models": ("lapped/cpu/pipeline.yaml", "lapped/cpu/cnn.yaml", "tube/continuation.yaml"),
}
"""The configs that a terminal lists by default, by use case; the one in the help comes first."""
GIVEN_TO = {
    "run": "train",
    "commands": "pipeline",
    "subjects": "evaluate TABLE",
    "factors": "study",
    "laws": "study",
}
"""The command that runs a config, by the top-level key that identifies the config's kind."""
RUNNABLE = re.compile(rf"^({'|'.join(GIVEN_TO)}):", re.MULTILINE)
"""Matches the top-level key that marks a config as runnable: that of a stage, pipeline, table or
study (see ``GIVEN_TO``). Config fragments have none."""


def add(commands: Commands) -> None:
    """Declare the command."""
    configs = add_command(
        commands,
        "configs",
        help="list the shipped configs",
        more=EXAMPLE,
        run=_configs,
        made="{count} listed",
    )
    configs.add_argument(
        "word",
        nargs="?",
        default="",
        metavar="WORD",
        help="only those with this in their path or description",
    )
    configs.add_argument(
        "--all",
        action="store_true",
        help="list every config; without this, a terminal shows only the featured ones",
    )
    configs.add_argument(
        "--sbatch", action="store_true", help="print the path of the Slurm batch script instead"
    )


def runnable_configs() -> list[Path]:
    """The shipped YAML files that a command can run, sorted by folder and then by stage order."""
    files = (path for path in SHIPPED_CONFIGS.rglob("*.yaml") if RUNNABLE.search(path.read_text()))
    return sorted(files, key=lambda path: (path.parent, stage_order(_stage(path)), _number(path)))


def _stage(path: Path) -> str:
    """The stage that a config names; empty for a pipeline, a table or a study."""
    from pvvae import config as codec

    return str(codec.read_yaml(path).get("stage", ""))


def _number(path: Path) -> tuple[int, str]:
    """Sort key by a file name's leading number: 8gb before 16gb, and names without one last."""
    number = re.match(r"\d+", path.name)
    return (int(number[0]) if number else sys.maxsize), path.name


def _configs(arguments: argparse.Namespace) -> int:
    if arguments.sbatch:
        print(Path(__file__).resolve().parents[2] / "slurm.sbatch")
        arguments.made = ""
        return 0
    if sys.stdout.isatty() and not arguments.word and not arguments.all:
        for way, names in FEATURED.items():
            print(f"{way}:")
            for path in (SHIPPED_CONFIGS / name for name in names):
                name = short_name(path)
                print(fitted(f"  {name:<36} {_title(path)}", state=name, look=BOLD))
        arguments.made, arguments.then = "configs to start with", ("pvvae configs --all",)
        return 0
    rows = [(path, _title(path)) for path in runnable_configs()]
    word = re.compile(rf"\b{re.escape(arguments.word)}", re.IGNORECASE)
    found = [(p, t) for p, t in rows if word.search(f"{p.relative_to(SHIPPED_CONFIGS)} {t}")]
    if not found:
        groups = dict.fromkeys(
            str(p.relative_to(SHIPPED_CONFIGS).parent)
            for p, _ in rows
            if p.parent != SHIPPED_CONFIGS
        )
        raise ConfigError(
            f"configs: no config has {arguments.word!r} in its name or description; folders are "
            f"{', '.join(groups)}"
        )
    group = None
    for path, title in found:
        if path.parent != group:
            print("" if group is None else "\n", end="")
            group = path.parent
        name = short_name(path)
        print(fitted(f"{name:<48} {title}", state=name, look=BOLD))
    arguments.count = "1 config" if len(found) == 1 else f"{len(found)} configs"
    arguments.then = _commands([path for path, _ in found])
    return 0


def _commands(paths: Sequence[Path]) -> list[str]:
    """The commands that run these kinds of config. A single config is named in its command."""
    kinds = dict.fromkeys(key for path in paths for key in RUNNABLE.findall(path.read_text())[:1])
    config = short_name(paths[0]) if len(paths) == 1 else "CONFIG"
    return [f"pvvae {GIVEN_TO[kind]} {config}" for kind in kinds]


def _title(path: Path) -> str:
    """The first line of a config, which says what it reproduces."""
    first = path.read_text().partition("\n")[0]
    return first.removeprefix("#").strip() if first.startswith("#") else ""
