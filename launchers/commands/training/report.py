"""``pvvae report``: a folder of runs as one page."""

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from launchers.arguments import add_command, add_page_folder, add_runs
from launchers.outputs import add_overwrite, claim_folder

if TYPE_CHECKING:
    from launchers.arguments import Commands

EXAMPLE = """\
examples:
  pvvae report                                    everything below runs, in report/index.html
  pvvae report runs/lapped/cpu --out report/lapped_cpu
  pvvae report runs/lapped/cpu --plots figures    its curves, a picture each
"""


def add(commands: Commands) -> None:
    """Declare the command."""
    report = add_command(
        commands,
        "report",
        help="make an HTML page of everything below a folder of runs",
        more=EXAMPLE,
        run=_report,
        made="{out}/index.html",
        then=("pvvae watch {runs}",),
    )
    add_runs(report)
    add_page_folder(report, "report", metavar="FOLDER")
    report.add_argument(
        "--plots", type=Path, metavar="FOLDER", help="write training's curves as SVG files too"
    )
    add_overwrite(report)


def _report(arguments: argparse.Namespace) -> int:
    from pvvae.run.folder import runs_below

    runs_below(arguments.runs)
    made_by = f"pvvae report of {arguments.runs.resolve()}"
    for folder, name in ((arguments.plots, "*.svg"), (arguments.out, "index.html")):
        if folder is not None:
            claim_folder(folder, made_by, names=[name], overwrite=arguments.overwrite)

    from pvvae.report.runs.curves import write_plots
    from pvvae.report.runs.page import build_report

    for path in write_plots(arguments.runs, arguments.plots) if arguments.plots else ():
        print(path)
    print(build_report(arguments.runs, arguments.out))
    return 0
