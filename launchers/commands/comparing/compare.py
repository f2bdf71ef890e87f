"""``pvvae compare``: runs and result files side by side."""

import argparse
import shlex
from pathlib import Path
from typing import TYPE_CHECKING

from launchers.arguments import add_command
from launchers.outputs import add_overwrite, check_output

if TYPE_CHECKING:
    from launchers.arguments import Commands

FORMATS = ("text", "markdown", "latex", "html")
EXAMPLE = """\
examples:
  pvvae compare runs/cnn/evaluate_reconstruction runs/vit/evaluate_reconstruction
  pvvae compare runs/cnn/evaluate_reconstruction ours.json --format latex -o table.tex

A RUN is a run folder, a folder with one evaluation of each kind, or a file of `pvvae metrics
--json`. Results with different protocols (other clips, sizes, numbers or settings) are refused, and
the message says what differs. --anyway prints them with marks.
"""


def add(commands: Commands) -> None:
    """Declare the command."""
    compare = add_command(
        commands,
        "compare",
        help="print results side by side",
        more=EXAMPLE,
        run=_compare,
        made="compared",
        then=("pvvae compare {named} --format html -o table.html",),
    )
    compare.add_argument(
        "runs",
        type=Path,
        nargs="+",
        metavar="RUN",
        help="run folders, or files of `pvvae metrics --json`",
    )
    compare.add_argument(
        "--format", choices=FORMATS, default="text", help="how the table is written; default: text"
    )
    compare.add_argument("--anyway", action="store_true", help="compare even if protocols differ")
    compare.add_argument(
        "-o", "--out", type=Path, metavar="FILE", help="write the table to this file"
    )
    add_overwrite(compare)


def _compare(arguments: argparse.Namespace) -> int:
    if arguments.out is not None:
        check_output(arguments.out, sources=arguments.runs, overwrite=arguments.overwrite)

    from pvvae.files import write_text
    from pvvae.report.runs.comparison import comparison

    arguments.named = shlex.join(map(str, arguments.runs))
    text = comparison(arguments.runs, format=arguments.format, anyway=arguments.anyway)
    if arguments.out is None:
        print(text, end="")
        if arguments.format != "text":
            arguments.made = ""  # goes into a document as it is
    else:
        write_text(arguments.out, text)
        print(arguments.out)
        arguments.made, arguments.then = "{out}", ()
    return 0
