"""``pvvae metrics``: FVD, PSNR and others between two folders of clips."""

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Count, Length, Seed
from launchers.arguments import GOES_ON, add_command, add_number, in_range, number, rows_and_columns
from launchers.outputs import add_overwrite, check_ending, check_output
from pvvae.accelerator import driver_error_line
from pvvae.errors import ConfigError
from pvvae.evaluate.folder_comparison.settings import (
    FIRST16,
    METRICS,
    OF_PAIRS,
    ComparisonSettings,
)

if TYPE_CHECKING:
    from launchers.arguments import Commands

EXAMPLE = f"""\
examples:
  pvvae metrics originals rebuilt --metrics psnr ssim lpips rfvd --json OUT.json
  pvvae metrics UCF-101 samples --metrics fvd kvd is --size 256x256 --frames first16 --num 2048
  pvvae metrics originals rebuilt --metrics psnr artefacts --html artefacts.html
  pvvae metrics originals predicted --metrics psnr lpips --observed 9

A has the real or original clips, B the generated or reconstructed ones: videos, folders of frames,
or .npy files (uint8, T H W C). Prefer .npy or PNG, since compression counts as an error.
{", ".join(OF_PAIRS)} compare clips of the same name in A and B; the others
compare the two sets, which should have equally many clips. `artefacts` measures and names grids,
checkerboards, blocks, flicker and seams.

OUT.json also has the protocol: everything that influences a value. To continue an interrupted
command, run it again.
"""


def add(commands: Commands) -> None:
    """Declare the command."""
    metrics = add_command(
        commands,
        "metrics",
        help="compute FVD, PSNR and other metrics between two folders",
        more=EXAMPLE,
        run=_metrics,
        interrupted=GOES_ON,
        made="measured; --json OUT.json keeps the values for `pvvae compare`",
    )
    metrics.add_argument("real", type=Path, metavar="A", help="real clips, or originals")
    metrics.add_argument(
        "generated", type=Path, metavar="B", help="generated clips, or reconstructions"
    )
    metrics.add_argument(
        "--metrics",
        nargs="+",
        choices=METRICS,
        default=["fvd", "kvd"],
        metavar="NAME",
        help="what to measure; default: fvd kvd",
    )
    metrics.add_argument(
        "--frames",
        default="all",
        metavar="N",
        help=f"frames of each clip: all, {FIRST16} or a number; default: all",
    )
    metrics.add_argument(
        "--size", metavar="HxW", help="resize to cover this and crop the centre; default: as it is"
    )
    metrics.add_argument(
        "--num",
        type=number(Count),
        metavar="N",
        help="number of clips to take from each of A and B; default: all",
    )
    add_number(metrics, "--seed", Seed, 0, "sampling seed of --num")
    metrics.add_argument(
        "--observed",
        type=number(Length),
        metavar="N",
        help="number of frames that the network was shown; later ones, which it predicted, "
        "get scores of their own",
    )
    metrics.add_argument(
        "--c3d",
        type=Path,
        metavar="FILE",
        help="C3D's weights (`pvvae weights`); adds the Inception Score by C3D",
    )
    metrics.add_argument(
        "--i3d", type=Path, metavar="FILE", help="I3D's weights; default: cached or downloaded"
    )
    metrics.add_argument(
        "--c3d-mean",
        type=Path,
        metavar="FILE",
        help="file with the mean clip that is subtracted from C3D's input",
    )
    metrics.add_argument("--device", metavar="NAME", help="cpu, cuda, cuda:1; default: cuda if any")
    metrics.add_argument("--json", type=Path, metavar="OUT", help="write results and protocol")
    metrics.add_argument(
        "--html",
        type=Path,
        metavar="FILE",
        help="write a page with a crop or a plot of each artefact; needs --metrics artefacts",
    )
    add_overwrite(metrics)


def _metrics(arguments: argparse.Namespace) -> int:
    question = ComparisonSettings(
        real=arguments.real,
        generated=arguments.generated,
        metrics=tuple(name for name in METRICS if name in arguments.metrics),
        frames=_frames(arguments.frames),
        size=None if arguments.size is None else rows_and_columns("--size", arguments.size),
        num=arguments.num,
        seed=arguments.seed,
        observed=arguments.observed,
        i3d=arguments.i3d,
        c3d=arguments.c3d,
        c3d_mean=arguments.c3d_mean,
    )

    if arguments.html is not None:
        if not question.asks("artefacts"):
            raise ConfigError("--html: the page shows artefacts; add `artefacts` to --metrics")
        check_ending(arguments.html, ".html", what="a page")
        if arguments.json is not None and arguments.json.resolve() == arguments.html.resolve():
            raise ConfigError(f"--html: {arguments.html} is also --json; name another file")
    for option, out in (("--json", arguments.json), ("--html", arguments.html)):
        if out is not None and out.is_dir():
            raise ConfigError(f"{option}: {out} is a folder; name a file")
        if out is not None:
            sources = [question.real, question.generated, question.i3d, question.c3d]
            check_output(out, sources=sources, overwrite=arguments.overwrite)

    from pvvae.evaluate.folder_comparison.clips import table
    from pvvae.evaluate.folder_comparison.comparison import measure_sets

    results = measure_sets(question, device=_device(arguments.device), out=arguments.json)
    print(table(results))
    if arguments.html is not None:
        from pvvae.artefacts.page_section import write_artefact_page

        title = f"{question.generated.resolve().name} against {question.real.resolve().name}"
        write_artefact_page(arguments.html, results.facts["artefacts"], title=title)
        print(arguments.html)
    if arguments.json is not None:
        arguments.made, arguments.then = "{json}", ("pvvae compare {json} ANOTHER.json",)
    return 0


def _frames(word: str) -> int | str:
    if word in ("all", FIRST16):
        return word
    if not word.removeprefix("-").isdecimal():
        raise ConfigError(f"--frames: must be all, {FIRST16} or a number, got {word!r}")
    return int(in_range("--frames", word, kind=Length))


def _device(name: str | None) -> str:
    import torch

    from pvvae import distributed

    if name is None:
        return str(distributed.device())
    try:
        torch.empty(0, device=name)
    except (RuntimeError, AssertionError) as error:
        reason = driver_error_line(error) or str(error).splitlines()[0]
        raise ConfigError(f"--device: {name} cannot be used here ({reason})") from None
    return name
