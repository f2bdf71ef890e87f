"""``pvvae bench``: speed and memory, always measured beside an alternative."""

import argparse
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from launchers.arguments import add_command
from launchers.bench import flop_count, metrics, optimizations, tiles, vae
from launchers.bench.data import loader, packing, scenes
from launchers.bench.training import latte, loop, options, planned, quality, startup, step
from launchers.outputs import add_overwrite, check_output

if TYPE_CHECKING:
    from launchers.arguments import Commands

JSON = """\
A ratio a/b above 1 means that a is faster. --json writes {"ratios": {"a/b": ...}, ...}.
"""


class Bench(Protocol):
    """The interface of a benchmark module in ``launchers.bench``."""

    HELP: str
    EXAMPLE: str

    def declare(self, parser: argparse.ArgumentParser) -> None:
        """Add the benchmark's command-line options to ``parser``."""

    def run(self, arguments: argparse.Namespace) -> dict[str, Any]:
        """Run the benchmark, and return plain data that has the key ``ratios``."""

    def table(self, result: Mapping[str, Any]) -> str:
        """The result as a table for people."""


BENCHES: dict[str, Bench] = {
    "data": loader,
    "latte": latte,
    "layout": flop_count,
    "levers": optimizations,
    "loop": loop,
    "metrics": metrics,
    "options": options,
    "plan": planned,
    "prepare": packing,
    "quality": quality,
    "scenes": scenes,
    "startup": startup,
    "step": step,
    "tiles": tiles,
    "vae": vae,
}


def add(commands: Commands) -> None:
    """Declare the command, with a subcommand for each benchmark."""
    bench = add_command(commands, "bench", help="run speed and memory benchmarks", run=lambda _: 0)
    inner = bench.add_subparsers(required=True, metavar="BENCH", parser_class=type(bench))
    for name, module in BENCHES.items():
        parser = add_command(
            inner,
            name,
            help=module.HELP,
            more=module.EXAMPLE + "\n" + JSON,
            run=_bench,
            made="measured; --json FILE keeps the figures",
        )
        module.declare(parser)
        parser.add_argument(
            "--json", type=Path, metavar="FILE", help="also write the results to this file"
        )
        add_overwrite(parser)
        parser.set_defaults(bench=name)


def _bench(arguments: argparse.Namespace) -> int:
    from pvvae.files import write_json

    if arguments.json is not None:
        check_output(arguments.json, overwrite=arguments.overwrite)
    bench = BENCHES[arguments.bench]
    result = bench.run(arguments)
    if arguments.json is not None:
        write_json(arguments.json, result)
        arguments.made = "{json}"
    print(bench.table(result))
    return 0
