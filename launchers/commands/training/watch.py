"""``pvvae watch``: the report served in a browser, updated while runs go on."""

import argparse
from typing import TYPE_CHECKING, Annotated

from arch.ranges import Range
from launchers.arguments import add_command, add_number, add_runs

if TYPE_CHECKING:
    from launchers.arguments import Commands

Port = Annotated[int, Range(0, 65535)]
Seconds = Annotated[int, Range(1, 3600)]

EXAMPLE = """\
examples:
  pvvae watch runs                      prints the address of a page that follows the runs
  ssh -L 8765:localhost:8765 CLUSTER    on your computer, to see the page of a cluster

Only reads the run folders. The address ends in a random token, without which nobody can open the
page. Other machines can reach it only with --host.
"""


def add(commands: Commands) -> None:
    """Declare the command."""
    watch = add_command(
        commands,
        "watch",
        help="serve a live report of running jobs",
        more=EXAMPLE,
        run=_watch,
        interrupted="the page is no longer served; runs go on",
    )
    add_runs(watch)
    add_number(watch, "--port", Port, 8765, "port of the page, 0 for any free one", metavar="PORT")
    watch.add_argument(
        "--host",
        default="127.0.0.1",
        metavar="ADDRESS",
        help="address of the page; default: 127.0.0.1, which only this machine can open",
    )
    add_number(watch, "--every", Seconds, 10, "refresh interval in seconds", metavar="SECONDS")


def _watch(arguments: argparse.Namespace) -> int:
    from pvvae.errors import ConfigError
    from pvvae.report.runs.live import serve

    if not arguments.runs.is_dir():
        raise ConfigError(
            f"{arguments.runs}: no such folder; name the one that holds your runs, usually `runs`"
        )
    with serve(
        arguments.runs, host=arguments.host, port=arguments.port, every=arguments.every
    ) as server:
        address = f"http://{arguments.host}:{server.server_port}{server.root}"
        print(f"{address}    Ctrl-C ends it", flush=True)
        server.serve_forever()
    return 0
