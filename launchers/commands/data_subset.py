"""``pvvae data subset``: nested random subsets of a data set."""

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Seed
from launchers.arguments import add_command, folder_here, number
from launchers.outputs import check_data_folder

if TYPE_CHECKING:
    from launchers.arguments import Commands

MORE = """\
examples:
  pvvae data subset data/lapped_cpu/train --fraction 1/8 --out data/eighth
  pvvae data subset data/lapped_cpu/train --fraction 0.25 --seed 1 --out data/quarter

Samples are ranked by a hash of seed and key, and the lowest are taken: of one seed, each subset
lies within every larger one. Nothing is copied: DIR has links to the tars, an index of the samples
that were taken, and subset.json, which says how many and of what. A DIR with another subset or
anything else is refused until you delete it.
"""


def add_subset(commands: "Commands") -> None:
    """Declare the command."""
    subset = add_command(
        commands,
        "subset",
        help="take a subset of a data set",
        more=MORE,
        run=_run,
        made="{out}",
        then=("pvvae data inspect {out}",),
    )
    subset.add_argument(
        "shards", type=folder_here, metavar="SHARDS", help="folder of prepared clips"
    )
    subset.add_argument(
        "--fraction", required=True, metavar="PART", help="how much to take, such as 1/8 or 0.125"
    )
    subset.add_argument(
        "--videos", action="store_true", help="take whole source videos instead of single clips"
    )
    subset.add_argument(
        "--split",
        action="store_true",
        help="put the fraction in DIR/held_out and the rest in DIR/train",
    )
    subset.add_argument(
        "--seed",
        type=number(Seed),
        default=0,
        metavar="N",
        help="each seed takes other clips; default: 0",
    )
    subset.add_argument(
        "--out", type=Path, required=True, metavar="DIR", help="output folder for the subset"
    )


def _run(arguments: argparse.Namespace) -> int:
    check_data_folder(arguments.out, sources=[arguments.shards])
    from pvvae.data.shards.subset import make_subset, parse_fraction, split_shards

    folders = arguments.shards, arguments.out
    how = {"fraction": parse_fraction(arguments.fraction), "seed": arguments.seed}
    if arguments.split:
        train, held_out = split_shards(*folders, **how, videos=arguments.videos)
        print(f"{arguments.out}/train: {train}\n{arguments.out}/held_out: {held_out}")
        arguments.then = ("pvvae data inspect {out}/train",)
    else:
        print(f"{arguments.out}: {make_subset(*folders, **how, videos=arguments.videos)}")
    return 0
