"""``pvvae data prepare`` and ``pvvae data pack``: videos and images made into shards."""

import argparse
import os
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Count
from launchers.arguments import GOES_ON, add_command, number
from launchers.closing import closing
from launchers.outputs import check_data_folder
from launchers.packing_options import add_packing_options, chosen_clips
from launchers.shipped_configs import config_named
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from tqdm import tqdm

    from launchers.arguments import Commands
    from pvvae.data.prepare.forecast import Forecast
    from pvvae.data.prepare.headers import Header
    from pvvae.data.prepare.report import PackReport


COLUMNS = (
    "file",
    "start",
    "end",
    "times",
    "start_frame",
    "end_frame",
    "label",
    "split",
    "video",
    "caption",
)
"""The roles of a table's columns; see ``pvvae.data.prepare.layouts.table.Columns``."""
RULES = """\
A folder's name is the class of the files in it. Identical files are never split between training
and held-out data. To continue an interrupted command, run it again; it also adds new videos and
captions, and writes lost shards again. Clips that were made with other settings are never replaced:
delete OUT first. sources.jsonl says what became of each file.
"""
PREPARE = f"""\
examples:
  pvvae data prepare VIDEOS data/mine
  pvvae data prepare UCF-101 data/ucf101 --split 1
  pvvae data prepare OpenVid-1M.csv data/openvid --files /disk/openvid --short-side 512
  pvvae data prepare list.parquet data/mine --columns file=clip start=from end=to
  pvvae data prepare VIDEOS data/mine --config configs/cnn/predictive.yaml      large enough for it
  pvvae data prepare VIDEOS data/mine --config settings.yaml
  pvvae data prepare VIDEOS data/mine --store file --check headers       as fast as files are copied
  sbatch --array=1-16 --wrap 'pvvae data prepare VIDEOS data/mine --part $SLURM_ARRAY_TASK_ID/16'

SOURCE is a folder of videos, images or .npy clips; LeRobot 2 or 3, UCF101, Kinetics, RealEstate10K
or ImageNet as downloaded; shards of video2dataset or img2dataset; or a table (CSV, JSON lines,
parquet) or list of files, with times if each clip is a part of one. Tables in the folder, such
as val.csv, give the split, classes and captions; NAME.txt is the caption of NAME.mp4.

OUT/train is for training. OUT/held_out has whole videos that training never sees: those that the
data set itself holds out, or a tenth. Resized, mirrored or trimmed copies of them are left out of
training, unless the data set itself has them there. configs/lapped/cpu/cnn.yaml reads both from
data/mine. Clips contain no scene changes. `pvvae data inspect OUT` shows the result.

--store file --check headers copies files that you trust, without decoding MP4, Matroska and WebM.
It is many times faster, but does not find scene changes or damage. Training replaces damaged clips.

settings.yaml has the same settings as the options: {{store: video, group: 8, quality: 20,
short_side: 512}}. The command line takes precedence.
{RULES}"""
PACK = f"""\
examples:
  pvvae data pack videos data/mine --held-out-fraction 0.05
  pvvae data pack photos data/images --short-side 512

The plain form of `pvvae data prepare`: nothing is held out and no cut is looked for unless asked,
and without held-out videos the shards are in OUT itself.
{RULES}"""


def add(commands: Commands) -> None:
    """Declare ``pvvae data prepare`` and ``pvvae data pack``."""
    prepare = add_command(
        commands,
        "prepare",
        help="make videos or images ready to train on",
        more=PREPARE,
        run=_run,
        interrupted=GOES_ON,
    )
    add_packing_options(prepare, held_out=None)
    prepare.set_defaults(larger="--config configs/cnn/predictive.yaml", usual={"drop_cuts": True})
    prepare.add_argument(
        "--config",
        type=config_named,
        metavar="CONFIG",
        help="a training config, which sets the clip length and size that it needs, or a file of "
        "preparation settings",
    )
    prepare.add_argument(
        "--part",
        type=_part,
        metavar="K/N",
        help="do the Kth of N parts, as one task of a Slurm array",
    )
    prepare.add_argument(
        "--files", type=Path, metavar="FOLDER", help="where a table's files are; default: beside it"
    )
    prepare.add_argument(
        "--columns",
        nargs="+",
        default=[],
        metavar="WHAT=NAME",
        help=f"columns of a table: {', '.join(COLUMNS)}; WHAT= uses none",
    )
    prepare.add_argument(
        "--split",
        type=number(Count),
        metavar="N",
        help="which numbered split of UCF101, HMDB51 or the like; default: the first",
    )
    prepare.add_argument(
        "--keep-cuts",
        dest="drop_cuts",
        action="store_false",
        default=None,
        help="skip scene-cut detection; clips may span cuts",
    )
    pack = add_command(
        commands,
        "pack",
        help="pack a folder of videos or images",
        more=PACK,
        run=_run,
        interrupted=GOES_ON,
    )
    add_packing_options(pack, held_out=0.0)
    pack.set_defaults(files=None, columns=[], split=None, config=None, part=None)
    pack.set_defaults(larger="--short-side 512", usual={})
    pack.add_argument(
        "--drop-cuts", action="store_true", default=None, help="split clips at hard scene cuts"
    )
    for command in (prepare, pack):
        command.add_argument(
            "--keep-copies",
            dest="drop_copies",
            action="store_false",
            help="keep near-duplicates and other parts of held-out videos in training",
        )


def _part(word: str) -> tuple[int, int]:
    """Parse a value of ``--part``, such as ``2/16``, into (part, number of parts)."""
    part, _, parts = word.partition("/")
    if not (part.isdecimal() and parts.isdecimal() and 1 <= int(part) <= int(parts)):
        raise argparse.ArgumentTypeError(f"must be like 2/16, got {word!r}")
    return int(part), int(parts)


def _run(arguments: argparse.Namespace) -> int:
    check_data_folder(arguments.out, sources=[arguments.source])

    from launchers.recipe.prepared import list_sources
    from pvvae.data.prepare.pack import pack
    from pvvae.distributed import visible_cores
    from pvvae.run.progress import PLACE, say

    if arguments.check == "headers":
        arguments.usual = {}  # cuts are only seen in frames; the report says so
    clips = chosen_clips(arguments)
    processes = arguments.processes or visible_cores()
    begun = arguments.out.is_dir() and any(arguments.out.iterdir())  # its clips have a size

    def check(headers: Sequence[Header]) -> None:
        if not begun:
            clips.check_size(headers, processes=processes)

    def announce(forecast: Forecast) -> None:
        for line in forecast.lines(arguments.out):
            say(line)

    columns = dict(_column(word) for word in arguments.columns)
    status = pack_with_progress(
        lambda on_progress: pack(
            arguments.source,
            arguments.out,
            **asdict(clips.settings),
            held_out=arguments.held_out,
            held_out_fraction=arguments.held_out_fraction,
            drop_copies=arguments.drop_copies,
            files=arguments.files,
            columns=columns,
            split=arguments.split,
            frame_folders=arguments.frame_folders,
            only=arguments.only,
            skip_unreadable=arguments.skip_unreadable,
            check=arguments.check,
            processes=processes,
            part=arguments.part,
            listed=list_sources(arguments) if arguments.part else None,
            on_headers=check,
            on_forecast=announce,
            on_progress=on_progress,
        ),
        notice=clips.notice,
    )
    if arguments.part is None and PLACE not in os.environ:
        _close(arguments.out)
    return status


def pack_with_progress(
    work: Callable[[Callable[[int, int], None]], PackReport], *, notice: str = ""
) -> int:
    """Pack with a progress bar, and print what was packed and what was not.

    Args:
        work: packs, and calls its argument with the number of sources read and their total.
        notice: printed before the progress bar, if there is anything to read.
    """
    from contextlib import ExitStack

    from pvvae.run.progress import progress, say

    bars: list[tqdm[None]] = []
    with ExitStack() as stack:

        def on_progress(done: int, total: int) -> None:
            if not bars:
                if notice:
                    say(notice)
                bars.append(stack.enter_context(progress("packing", total)))
            bars[0].update(done - bars[0].n)

        report = work(on_progress)
    print(report)
    return 0


def _close(out: Path) -> None:
    """Print the summary box, with commands that inspect the data and train on it."""
    if not (out / "held_out").is_dir():
        return closing(f"{out}: packed", then=[f"pvvae data inspect {out}"])
    own = f"data.train={out}/train data.held_out={out}/held_out"
    then = [f"pvvae data inspect {out}/train", f"pvvae train configs/lapped/cpu/cnn.yaml {own}"]
    return closing(f"{out}: prepared", then=then)


def _column(word: str) -> tuple[str, str]:
    """Split a value of ``--columns`` into the column's role and its name.

    Raises:
        ConfigError: if the value is not ROLE=NAME with a known role.
    """
    what, equals, name = word.partition("=")
    if not equals or what not in COLUMNS:
        raise ConfigError(
            f"--columns: must be like file=NAME, of {', '.join(COLUMNS)}; got {word!r}"
        )
    return what, name
