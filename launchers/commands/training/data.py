"""``pvvae data``: making, inspecting and subsetting shards."""

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from humanize import naturalsize

from arch.ranges import Count, Pixels, Seed
from launchers.arguments import (
    GOES_ON,
    add_command,
    add_number,
    folder_anywhere,
    folder_here,
    number,
)
from launchers.commands.training import data_inspect, data_prepare, data_synthetic
from launchers.commands.training.data_prepare import pack_with_progress
from launchers.outputs import check_data_folder

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from pvvae.data.shards.index import ShardIndex


SUBSET = """\
examples:
  pvvae data subset data/lapped_cpu/train --fraction 1/8 --out data/eighth
  pvvae data subset data/lapped_cpu/train --fraction 0.25 --seed 1 --out data/quarter
  pvvae data subset data/lapped_cpu/train --count 8 --videos --out data/eight

Samples are ranked by a hash of seed and key, and the lowest are taken: of one seed, each subset
lies within every larger one. Nothing is copied: DIR has links to the tars, an index of the samples
that were taken, and subset.json, which says how many and of what. A DIR with another subset or
anything else is refused until you delete it.
"""


SAMPLES = """\
example:
  pvvae data sample-videos data/samples

The videos are those that installed packages ship: nothing is downloaded.
"""
JOIN = """\
examples:
  pvvae data scenes --out data/scenes/train --clips 256
  pvvae data join data/lapped_cpu/train data/scenes/train --out data/both

Nothing is copied: DIR has links to the tars, and an index of all samples. A folder that is named
twice counts twice. Classes of one name are one class. A DIR with anything else is refused until
you delete it.
"""
LIST = """\
examples:
  pvvae data list data/lapped_cpu/train
  pvvae data list SHARDS --headers

Shards of other programs (video2dataset, img2dataset) can be listed, and trained on, as they are.
Often they do not say how long, large and fast their videos are. With --headers that is read out of
MP4 files once, before the first run, and training takes only clips that fit.
"""


def add(commands: Commands) -> None:
    """Declare ``pvvae data`` and its subcommands."""
    data = add_command(
        commands,
        "data",
        help="prepare and inspect training data",
        run=lambda _: 0,
    )
    inner = data.add_subparsers(required=True, metavar="COMMAND", parser_class=type(data))
    data_prepare.add(inner)
    data_inspect.add(inner)
    samples = add_command(
        inner,
        "sample-videos",
        help="pack the quickstart's videos",
        more=SAMPLES,
        run=_samples,
        interrupted=GOES_ON,
        made="{out}",
        then=("pvvae data inspect {out}",),
    )
    samples.add_argument("out", type=Path, metavar="OUT", help="folder for the prepared clips")
    add_number(
        samples, "--short-side", Pixels, 96, "length of a clip's shorter side", metavar="PIXELS"
    )
    add_number(samples, "--shards", Count, 4, "number of tar files to write")
    samples.add_argument(
        "--together",
        action="store_true",
        help="write a single data set to OUT, without a held-out split",
    )
    data_synthetic.add_scenes(inner)
    data_synthetic.add_shapes(inner)
    add_subset(inner)
    join = add_command(
        inner,
        "join",
        help="merge folders of shards",
        more=JOIN,
        run=_join,
        made="{out}",
        then=("pvvae data inspect {out}",),
    )
    join.add_argument(
        "shards", type=folder_here, nargs="+", metavar="SHARDS", help="folders of prepared clips"
    )
    join.add_argument(
        "--out", type=Path, required=True, metavar="DIR", help="output folder for merged shards"
    )
    listing = add_command(
        inner,
        "list",
        help="summarize a folder of shards",
        more=LIST,
        run=_list,
        interrupted=GOES_ON,
        made="{folder}",
        then=("pvvae data inspect {folder}",),
    )
    listing.add_argument(
        "folder",
        type=folder_anywhere,
        metavar="FOLDER",
        help="folder of prepared clips, or its URL",
    )
    listing.add_argument(
        "--headers",
        action="store_true",
        help="index shards of other programs from their MP4 headers",
    )


def add_subset(commands: Commands) -> None:
    """Declare ``pvvae data subset``, which takes nested random subsets of a data set."""
    subset = add_command(
        commands,
        "subset",
        help="take a subset of a data set",
        more=SUBSET,
        run=_subset,
        made="{out}",
        then=("pvvae data inspect {out}",),
    )
    subset.add_argument(
        "shards", type=folder_here, metavar="SHARDS", help="folder of prepared clips"
    )
    amount = subset.add_mutually_exclusive_group(required=True)
    amount.add_argument("--fraction", metavar="PART", help="how much to take, such as 1/8 or 0.125")
    amount.add_argument(
        "--count", type=number(Count), metavar="N", help="how many clips, or videos, to take"
    )
    subset.add_argument(
        "--videos", action="store_true", help="take whole source videos instead of single clips"
    )
    subset.add_argument(
        "--split",
        action="store_true",
        help="put the fraction in DIR/held_out and the rest in DIR/train",
    )
    add_number(subset, "--seed", Seed, 0, "each seed takes other clips")
    subset.add_argument(
        "--out", type=Path, required=True, metavar="DIR", help="output folder for the subset"
    )


def _subset(arguments: argparse.Namespace) -> int:
    check_data_folder(arguments.out, sources=[arguments.shards])
    from pvvae.data.shards.subset import fraction_of, make_subset, parse_fraction, split_shards

    folders = arguments.shards, arguments.out
    if arguments.count is None:
        fraction = parse_fraction(arguments.fraction)
    else:
        fraction = fraction_of(arguments.shards, arguments.count, videos=arguments.videos)
    how = {"fraction": fraction, "seed": arguments.seed}
    if arguments.split:
        train, held_out = split_shards(*folders, **how, videos=arguments.videos)
        print(f"{arguments.out}/train: {train}\n{arguments.out}/held_out: {held_out}")
        arguments.then = ("pvvae data inspect {out}/train",)
    else:
        print(f"{arguments.out}: {make_subset(*folders, **how, videos=arguments.videos)}")
    return 0


def _samples(arguments: argparse.Namespace) -> int:
    check_data_folder(arguments.out)
    from pvvae.data.prepare.sample_videos import pack_sample_videos

    return pack_with_progress(
        lambda on_progress: pack_sample_videos(
            arguments.out,
            short_side=arguments.short_side,
            shards=arguments.shards,
            together=arguments.together,
            on_progress=on_progress,
        )
    )


def _join(arguments: argparse.Namespace) -> int:
    check_data_folder(arguments.out, sources=arguments.shards)
    from pvvae.data.shards.subset import join_shards

    total = join_shards(arguments.shards, arguments.out)
    print(f"{arguments.out}: {total} samples of {len(arguments.shards)} folders")
    return 0


def _list(arguments: argparse.Namespace) -> int:
    from pvvae.data.shards.index import ShardIndex

    print("\n".join(_contents(ShardIndex.open(arguments.folder, headers=arguments.headers))))
    return 0


def _contents(index: ShardIndex) -> list[str]:
    """Lines that summarize a data set: its size, clip shapes, classes and rejected files."""
    import numpy as np

    from pvvae.data.prepare.report import reject_lines

    size = sum(shard.size for shard in index.shards)
    sizes = {
        f"{frames} frames of {width} x {height} pixels"
        if frames
        else "of a size that is not noted"  # by the program that made the shards
        for frames, height, width in zip(
            *(index.column(name).tolist() for name in ("frames", "height", "width")), strict=True
        )
    }
    lines = [
        f"{index.where}: {len(index)} clips of {len(np.unique(index.videos()))} videos "
        f"and images in {index.num_shards} shards, {naturalsize(size)}",
        f"  clips (width x height): {', '.join(sorted(sizes))}",
    ]
    for label, name in enumerate(index.classes):
        lines.append(f"  class {name}: {int((index.column('label') == label).sum())} clips")
    used = {name.decode() for name in np.unique(index.column("source")).tolist()}
    return lines + [f"  {line}" for line in reject_lines(index.rejects, used)]
