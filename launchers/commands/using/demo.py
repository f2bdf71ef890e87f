"""``pvvae demo``: a page that shows the small pretrained networks at work, in seconds."""

import argparse
import os
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING

from humanize import naturalsize

from launchers.arguments import add_command, add_page_folder
from launchers.outputs import add_overwrite, claim_folder
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from pvvae.pretrained.box import Box
    from pvvae.run.interface import Output

MORE = "runs/index.html"
"""The page that `pvvae report --out FOLDER/runs` writes. The demo links to it if it exists."""
TRAINED_ON: dict[Output, str] = {
    "video_vae": "predictive",
    "decoder": "decoder_finetune",
    "denoiser": "latte",
}
"""The names of the run folders that ``--after`` shows, by kind of network."""

EXAMPLE = """\
examples:
  pvvae demo
  pvvae demo --box my/box --out my/demo
  pvvae demo --after runs/tuned --out after          what training on from the box changed
  pvvae demo --pictures pictures                     animated pictures in place of the page

Writes a page with reconstructions, predictions and latents, from clips that the networks have not
seen, and generated videos if the box has a denoiser. Nothing is trained.
`python -m tools.make_box` makes a box of your own runs.
"""


def add(commands: Commands) -> None:
    """Declare the command."""
    demo = add_command(
        commands,
        "demo",
        help="show what the small networks that come with the project can do",
        more=EXAMPLE,
        run=_demo,
        made="{page}",
        then=("pvvae pipeline configs/lapped/cpu/pipeline.yaml videos=DIR",),
    )
    demo.add_argument(
        "--box",
        type=Path,
        metavar="BOX",
        help="folder of the models to show; default: the bundled models",
    )
    demo.add_argument(
        "--after",
        type=Path,
        metavar="RUNS",
        help=f"also show the fine-tuned networks in RUNS/NAME/{', '.join(TRAINED_ON.values())}",
    )
    add_page_folder(demo, "demo", metavar="FOLDER")
    demo.add_argument(
        "--pictures",
        type=Path,
        metavar="FOLDER",
        help="write animated WebP pictures to this folder instead of an HTML page",
    )
    add_overwrite(demo)
    demo.add_argument("--no-open", action="store_true", help="do not open a browser")


def _demo(arguments: argparse.Namespace) -> int:
    for name in ("out", "pictures"):
        folder = vars(arguments)[name]
        if folder is not None and folder.is_file():
            raise ConfigError(f"--{name}: {folder} is a file; name a folder")

    from pvvae.pretrained.box import open_box, shipped_folders

    box = open_box(arguments.box or shipped_folders()[0])
    after = arguments.after
    if after and not arguments.box and not any((after / name).is_dir() for name in box.vaes):
        box = open_box()
    return (_page if arguments.pictures is None else _pictures)(box, arguments)


def _page(box: Box, arguments: argparse.Namespace) -> int:
    from pvvae.lab.demo.networks import cast_after, cast_of
    from pvvae.lab.demo.page import demonstrate

    began, out, after = time.monotonic(), arguments.out, arguments.after
    path = out / "index.html"
    about = _named(arguments) if after is None else after.resolve()
    made_by = f"pvvae demo of {about}"
    claim_folder(out, made_by, names=["index.html"], overwrite=arguments.overwrite)
    cast = cast_of(box) if after is None else cast_after(box, after, folders=TRAINED_ON)
    more = MORE if (out / MORE).is_file() else None
    fewer = {} if after is None else {"measured": 10, "real": 6}  # of twice as many networks
    for head in demonstrate(cast, path, more=more, **fewer):
        print(f"[{time.monotonic() - began:.0f} s] {head}", flush=True)
    print(path)
    arguments.page = path
    if not arguments.no_open and _has_screen():
        import webbrowser

        webbrowser.open(path.resolve().as_uri())
    return 0


def _pictures(box: Box, arguments: argparse.Namespace) -> int:
    from pvvae.lab.demo.networks import cast_of
    from pvvae.lab.demo.pictures import NAMES, write_pictures

    folder = arguments.pictures
    made_by = f"pvvae demo --pictures of {_named(arguments)}"
    claim_folder(folder, made_by, names=NAMES, overwrite=arguments.overwrite)
    for path in write_pictures(cast_of(box), folder):
        print(f"{path}: {naturalsize(path.stat().st_size)}", flush=True)
    arguments.page = folder
    return 0


def _named(arguments: argparse.Namespace) -> Path:
    """The path of the model folder to record in the output folder. All bundled models share one
    path, so that a page from an earlier release is replaced without --overwrite."""
    from pvvae.pretrained.box import SHIPPED

    return Path(arguments.box or SHIPPED).resolve()


def _has_screen() -> bool:
    """Whether a browser would have somewhere to open a window."""
    if sys.platform in ("darwin", "win32"):
        return True
    return bool(os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY"))
