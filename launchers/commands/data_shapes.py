"""``pvvae data shapes``: simple clips that a small Latte learns soon."""

import argparse
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from arch.ranges import Count, Range, Seed
from launchers.arguments import GOES_ON, add_command, number
from launchers.outputs import check_data_folder
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from launchers.arguments import Commands

PictureSide = Annotated[int, Range(16, 1_024)]
"""Pixels. Ours: below 16 a shape is a spot of 5."""
SHAPES_HELP = """\
examples:
  pvvae data shapes --out data/shapes/train --clips 8192 --seed 0
  pvvae data shapes --out data/shapes/held_out --clips 128 --seed 1 --shards 1
  pvvae data shapes --out data/balls --clips 32768 --balls --side 32

One bright triangle, square or disc moves over a dark ground, in 17 frames. Its way
is the clip's class (down, left, right, up, round), so that anyone sees whether a sample does what
was asked for. The diffusion models that come with the project learned these clips in an hour.

With --balls, one ball bounces off the walls, and DIR gets the folders train and held_out. A
pipeline or study with videos=toy:balls runs this command itself.
"""


def add_shapes(commands: "Commands") -> None:
    """Declare the command."""
    shapes = add_command(
        commands,
        "shapes",
        help="make clips of one moving shape",
        more=SHAPES_HELP,
        run=_draw_shapes,
        interrupted=GOES_ON,
        made="{out}",
        then=("pvvae data inspect {out}",),
    )
    shapes.add_argument(
        "--out", type=Path, required=True, metavar="DIR", help="folder for the clips"
    )
    shapes.add_argument(
        "--clips", type=number(Count), required=True, metavar="N", help="number of clips"
    )
    shapes.add_argument(
        "--seed",
        type=number(Seed),
        default=0,
        metavar="N",
        help="each seed makes other clips; default: 0",
    )
    shapes.add_argument(
        "--side",
        type=number(PictureSide),
        default=64,
        metavar="PIXELS",
        help="frame height and width in pixels; default: 64",
    )
    shapes.add_argument(
        "--shards",
        type=number(Count),
        default=16,
        metavar="N",
        help="number of tar files to write; default: 16",
    )
    shapes.add_argument("--balls", action="store_true", help="draw bouncing balls, without classes")
    shapes.add_argument(
        "--held-out",
        type=number(Count),
        metavar="N",
        help="with --balls, the number of held-out clips; default: 2048",
    )
    shapes.add_argument(
        "--frames",
        type=number(Count),
        metavar="N",
        help="with --balls, the frames of a clip; default: 17",
    )


def _draw_shapes(arguments: argparse.Namespace) -> int:
    check_data_folder(arguments.out)
    from pvvae.workflows.prepare.toy_shards import write_shapes

    a = arguments
    size = f"{a.side} x {a.side} pixels"
    if a.balls:
        from launchers.recipe.balls import ball_set

        balls = ball_set(a)
        balls.write(a.out)
        print(
            f"{a.out}: {balls.clips:,} training and {balls.held_out:,} held-out clips of a "
            f"bouncing ball, {balls.frames} frames of {size}, seed {a.seed}"
        )
        return 0
    if a.held_out or a.frames:
        raise ConfigError("--held-out, --frames: are for bouncing balls; add --balls, or omit them")
    write_shapes(a.out, clips=a.clips, seed=a.seed, shards=min(a.shards, a.clips), side=a.side)
    print(f"{a.out}: {a.clips} clips of one shape, 17 frames of {size}, seed {a.seed}")
    return 0
