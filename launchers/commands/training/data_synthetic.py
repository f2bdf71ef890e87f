"""``pvvae data shapes`` and ``pvvae data scenes``, which draw synthetic videos."""

import argparse
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from humanize import naturalsize

from arch.ranges import Count, Extra, Length, Range, Seed, Share
from launchers.arguments import GOES_ON, add_command, add_number, number, rows_and_columns
from launchers.outputs import check_data_folder
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from launchers.arguments import Commands


PictureSide = Annotated[int, Range(16, 1_024)]
"""The side of a frame in pixels. Ours: below 16, a shape is a spot of 5 pixels."""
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


def add_shapes(commands: Commands) -> None:
    """Declare ``pvvae data shapes``, whose simple clips a small Latte learns quickly."""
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
    add_number(shapes, "--seed", Seed, 0, "each seed makes other clips")
    add_number(
        shapes, "--side", PictureSide, 64, "frame height and width in pixels", metavar="PIXELS"
    )
    add_number(shapes, "--shards", Count, 16, "number of tar files to write")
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
    from pvvae.data.prepare.toy_shards import write_shapes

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


SCENES_HELP = """\
examples:
  pvvae data scenes --out data/scenes/train --clips 4096 --seed 0
  pvvae data scenes --out data/scenes/held_out --clips 256 --seed 1
  pvvae data scenes --out data/flow --clips 64 --size 256x448 --frames 17 --truth

Cut-outs of photographs slide, accelerate or turn over a photograph, or the camera pans or zooms: a
scene's class. A scene is a function of seed and number: a larger set begins with the smaller one,
and other seeds are other scenes of the same photographs. With --truth each clip has a KEY.truth.npz
beside it: flow, occluded, owner, tracks, visible. After a kill, run the same command to continue.
Shards that are there are never replaced: a folder with other scenes is refused until you delete it.
"""


def add_scenes(commands: Commands) -> None:
    """Declare ``pvvae data scenes``, whose videos have exact ground truth."""
    scenes = add_command(
        commands,
        "scenes",
        help="render synthetic videos with ground-truth motion",
        more=SCENES_HELP,
        run=_draw_scenes,
        interrupted=GOES_ON,
        made="{out}",
        then=("pvvae data inspect {out}",),
    )
    scenes.add_argument(
        "--out", type=Path, required=True, metavar="DIR", help="folder for the videos"
    )
    scenes.add_argument(
        "--clips", type=number(Count), required=True, metavar="N", help="number of videos"
    )
    add_number(scenes, "--seed", Seed, 0, "each seed makes other scenes")
    scenes.add_argument(
        "--size", default="64x64", metavar="HxW", help="height and width in pixels; default: 64x64"
    )
    add_number(scenes, "--frames", Length, 33, "length of a clip")
    add_number(
        scenes,
        "--speed",
        Annotated[float, Range(0.0, 1_000.0)],
        1.0,
        "factor on all motion",
        metavar="X",
    )
    add_number(
        scenes,
        "--predictability",
        Share,
        1.0,
        "probability that a sprite keeps its motion for 4 frames",
        metavar="P",
    )
    add_number(scenes, "--sprites", Extra, 3, "number of moving sprites per scene")
    add_number(
        scenes,
        "--texel",
        Annotated[float, Range(1.0, 10_000.0)],
        1.5,
        "texel size in pixels; 8 gives smooth textures",
        metavar="PIXELS",
    )
    scenes.add_argument(
        "--kinds",
        nargs="+",
        metavar="KIND",
        help="motion types that the scenes cycle through: slide, accelerate, rotate, pan, zoom; "
        "default: all",
    )
    scenes.add_argument(
        "--pictures",
        type=Path,
        metavar="DIR",
        help="folder of images to use as textures; default: photographs from installed packages",
    )
    scenes.add_argument("--truth", action="store_true", help="write flow, occlusion and tracks too")
    add_number(scenes, "--shards", Count, 16, "number of tar files to write, at least")


def _draw_scenes(arguments: argparse.Namespace) -> int:
    check_data_folder(arguments.out)
    from pvvae.lab.scenes.pictures import packaged_pictures, pictures_in
    from pvvae.lab.scenes.scene import KINDS, SceneSettings
    from pvvae.lab.scenes.shards import SceneSet, write_scenes
    from pvvae.run.progress import progress

    a = arguments
    height, width = rows_and_columns("--size", a.size)
    settings = SceneSettings(
        height=height,
        width=width,
        frames=a.frames,
        speed=a.speed,
        predictability=a.predictability,
        sprites=a.sprites,
        texel=a.texel,
        kinds=KINDS if a.kinds is None else tuple(a.kinds),
    )
    scenes = SceneSet(settings=settings, clips=a.clips, seed=a.seed, truth=a.truth, shards=a.shards)
    pictures = packaged_pictures() if a.pictures is None else pictures_in(a.pictures)
    with progress("scenes", a.clips) as bar:
        size = write_scenes(
            a.out, scenes, pictures=pictures, on_progress=lambda done: bar.update(done - bar.n)
        )
    print(
        f"{a.out}: {a.clips} scenes of {a.frames} frames of {width} x {height} pixels, "
        f"seed {a.seed}, in {len(scenes.parts())} shards, {naturalsize(size)}, "
        f"{len(settings.kinds)} classes"
    )
    return 0
