"""Arguments and steps shared by commands that train probes."""

import argparse
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Count, Number, Positive, Several, Share, Steps
from launchers.arguments import (
    GOES_ON,
    RunCommand,
    add_command,
    folder_here,
    number,
    rows_and_columns,
)
from launchers.lab.analysed import add_clips, claim_pages, clips_of, sources_of

if TYPE_CHECKING:
    from launchers.arguments import Commands, Parser
    from pvvae.metrics.results import Results
    from pvvae.workflows.lab.data_sets import Split
    from pvvae.workflows.lab.probes.features import FeatureSource
    from pvvae.workflows.lab.probes.tasks import ProbeTask
    from pvvae.workflows.lab.probes.training import ProbeQuestion

WRITTEN = ["index.html", "analysis.json", "results.json", "table.md", "table.tex"]


def add_trained(commands: "Commands", name: str, *, help: str, more: str, run: RunCommand) -> None:
    """Declare a probe with a trained head."""
    probe = add_command(
        commands,
        name,
        help=help,
        more=more,
        run=run,
        interrupted=GOES_ON,
        made="{out}/index.html",
    )
    add_clips(probe, out=name, num=100, shown=False)
    # An estimate of flow is no truth, and of the next frame none is needed.
    probe.set_defaults(flow="dis" if name == "next-frame" else None, probe=name)
    probe.add_argument(
        "--train",
        type=folder_here,
        required=True,
        metavar="CLIPS",
        help="training clips for the probe heads",
    )
    probe.add_argument(
        "--train-num",
        type=number(Several),
        default=1000,
        metavar="N",
        help="number of clips to fit heads on; default: 1000",
    )
    probe.add_argument(
        "--block",
        nargs="+",
        type=number(Count),
        default=[],
        metavar="N",
        help="denoiser block whose features are probed, counted from 1; of several, the best is "
        "used; default: the middle (14 of 28)",
    )
    probe.add_argument(
        "--time",
        nargs="+",
        type=number(Share),
        metavar="T",
        help="noise level of the denoiser; of several, the best is used; default: 0.2",
    )
    probe.add_argument("--pixels", action="store_true", help="probe raw pixels too")
    probe.add_argument(
        "--seeds",
        type=number(Count),
        default=3,
        metavar="N",
        help="probe heads per feature source; default: 3",
    )
    probe.add_argument(
        "--steps",
        type=number(Steps),
        default=2000,
        metavar="N",
        help="training steps per head; default: 2000",
    )
    probe.add_argument(
        "--batch",
        type=number(Count),
        default=8,
        metavar="N",
        help="batch size for training a probe head; default: 8",
    )
    probe.add_argument(
        "--width", type=number(Count), default=64, metavar="N", help="width of a head; default: 64"
    )
    probe.add_argument(
        "--lr",
        type=number(Positive),
        default=1e-3,
        metavar="RATE",
        help="learning rate of a head; default: 0.001",
    )
    add_shown(probe)


def add_shown(probe: "Parser") -> None:
    """Declare how many clips a page shows."""
    probe.add_argument(
        "--shown", type=number(Number), default=6, metavar="N", help="clips on the page; default: 6"
    )


def claim_probe(arguments: argparse.Namespace) -> None:
    """Take the folder that the answer goes to.

    Raises:
        ConfigError: if something else is there.
    """
    claim_pages(arguments, f"probe {arguments.probe}", WRITTEN)


def probed_sources(arguments: argparse.Namespace) -> "list[list[FeatureSource]]":
    """What is probed of each RUN, and the pixels if they are asked for.

    Raises:
        ConfigError: if a network cannot be had, has no such block, or does not take the clips.
    """
    from pvvae.workflows.lab.probes.features import DEFAULT_TIME, PixelFeatures, open_sources

    found = [
        open_sources(
            label,
            run,
            blocks=tuple(arguments.block),
            times=tuple(arguments.time or [DEFAULT_TIME]),
            seed=arguments.seed,
        )
        for label, run in sources_of(arguments.runs).items()
    ]
    for source in (source for each in found for source in each):
        source.check(arguments.frames, *rows_and_columns("--size", arguments.size))
    pixels: list[FeatureSource] = [PixelFeatures(found[0][0].stride)] if arguments.pixels else []
    return [*found, *([pixels] if pixels else [])]


def question_of(arguments: argparse.Namespace, task: "ProbeTask") -> "ProbeQuestion":
    """What is asked, of which clips.

    Raises:
        ConfigError: if there are no clips that can be used.
    """
    from pvvae.workflows.lab.probes.head import HeadConfig
    from pvvae.workflows.lab.probes.training import ProbeQuestion

    parts: tuple[Split | None, Split | None] = (None, None)
    if arguments.train.resolve() == arguments.clips.resolve():
        parts = ("learned", "tested")
    of_train = {"clips": arguments.train, "num": arguments.train_num}
    train = argparse.Namespace(**vars(arguments) | of_train)
    return ProbeQuestion(
        task=task,
        train=clips_of(train, part=parts[0]),
        test=clips_of(arguments, part=parts[1]),
        head=HeadConfig(
            width=arguments.width, steps=arguments.steps, batch=arguments.batch, lr=arguments.lr
        ),
        seeds=arguments.seeds,
        shown=arguments.shown,
    )


def write_results(found: "Sequence[Results]", out: Path) -> None:
    """Write OUT/results.json, which studies read, where it is of one network alone.

    Raises:
        ConfigError: if the disk is full or refuses.
    """
    from pvvae.metrics.results import FILE

    if len(found) == 1:
        found[0].write(out / FILE)


def report(
    sources: "Sequence[Sequence[FeatureSource]]", question: "ProbeQuestion", out: Path
) -> int:
    """Probe, write page and tables, and say where.

    Raises:
        ConfigError: if clips or sources do not fit, or a file cannot be written.
    """
    from pvvae.workflows.lab.latents.analysis import forget
    from pvvae.workflows.lab.probes.pages import write_page
    from pvvae.workflows.lab.probes.training import probe_trained

    found = probe_trained(sources, question, out)
    text, page = write_page(found, question, out)
    write_results([one.results for one in found], out)
    forget(out)
    print(text)
    print(page)
    return 0
