"""``pvvae probe``: flow, next frame and point tracks read from frozen features (Table 3)."""

import argparse
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Count, Length, Number, Positive, Several, Share, Steps
from launchers.analysis_options import add_clips, claim_pages, clips_of, sources_of, vaes_of
from launchers.arguments import (
    GOES_ON,
    add_command,
    add_number,
    folder_here,
    number,
    rows_and_columns,
)

if TYPE_CHECKING:
    from launchers.arguments import Commands, Parser
    from pvvae.lab.data_sets import Split
    from pvvae.lab.probes.features import FeatureSource
    from pvvae.lab.probes.tasks import ProbeTask
    from pvvae.lab.probes.training import ProbeQuestion
    from pvvae.metrics.results import Results

# --- Options and steps that the probes share

WRITTEN = ["index.html", "analysis.json", "results.json", "table.md", "table.tex"]


def add_trained(commands: Commands, name: str, *, help: str, more: str) -> None:
    """Declare the subcommand of a probe that trains a head on frozen features."""
    probe = add_command(
        commands,
        name,
        help=help,
        more=more,
        run=_trained,
        interrupted=GOES_ON,
        made="{out}/index.html",
    )
    add_clips(probe, out=name, num=100, shown=False)
    # Flow and tracking need ground truth, so only the next frame may use estimated flow.
    probe.set_defaults(flow="dis" if name == "next-frame" else None, probe=name)
    probe.add_argument(
        "--train",
        type=folder_here,
        required=True,
        metavar="CLIPS",
        help="training clips for the probe heads",
    )
    add_number(probe, "--train-num", Several, 1000, "number of clips to fit heads on")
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
    add_number(probe, "--seeds", Count, 3, "probe heads per feature source")
    add_number(probe, "--steps", Steps, 2000, "training steps per head")
    add_number(probe, "--batch", Count, 8, "batch size for training a probe head")
    add_number(probe, "--width", Count, 64, "width of a head")
    add_number(probe, "--lr", Positive, 1e-3, "learning rate of a head", metavar="RATE")
    add_shown(probe)


def add_shown(probe: Parser) -> None:
    """Add ``--shown``, the number of clips that the report displays."""
    add_number(probe, "--shown", Number, 6, "clips on the page")


def probed_sources(arguments: argparse.Namespace) -> list[list[FeatureSource]]:
    """The feature sources of each RUN, followed by raw pixels if ``--pixels`` is given.

    Raises:
        ConfigError: if a network cannot be loaded, has no such block, or cannot process the clips.
    """
    from pvvae.lab.probes.features import DEFAULT_TIME, PixelFeatures, open_sources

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


def question_of(arguments: argparse.Namespace, task: ProbeTask) -> ProbeQuestion:
    """The probe's task, its training and test clips, and the settings of its head.

    Raises:
        ConfigError: if there are no clips that can be used.
    """
    from pvvae.lab.probes.head import HeadConfig
    from pvvae.lab.probes.training import ProbeQuestion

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


# --- The subcommands

TRACERS = """\
examples:
  pvvae data scenes --out scenes --clips 100 --size 64x64 --frames 17
  pvvae probe tracers box:lapped_cnn box:lapped_cnn_twin --clips scenes --size 64x64

No head and nothing is trained: a spot is laid on a point of the last frame that the encoder sees,
the predictive decoder goes on with it and without, and the point is where the two differ. Clips
are those of `pvvae data scenes`, or tapvid_davis.pkl: there the way of points is known. AUC over 0
to 10 pixels and TAP-Vid's δ-average, both at 256 x 256, of all points and of those that move,
beside points that stay and points that keep their true velocity.

Writes OUT/index.html, OUT/analysis.json, OUT/table.md, OUT/table.tex, and OUT/results.json of one
RUN. Killed and given again, the command goes on from OUT/measured.
"""
TRACKING = """\
examples:
  pvvae data scenes --out scenes/train --clips 1000 --seed 1 --size 64x64 --frames 17
  pvvae data scenes --out scenes/held_out --clips 200 --seed 2 --size 64x64 --frames 17
  pvvae probe tracking box:lapped_cnn_latte box:lapped_cnn \\
    --train scenes/train --clips scenes/held_out --size 64x64

How well points of the first frame can be followed by frozen features (Table 3): of a block of a
trained Latte, of a VAE's latents alone, or of the pixels. A head of 3D convolutions and pixel
shuffle is fitted on the clips of --train and tested on those of --clips, beside points that stay,
and beside the same features without a head: the most alike place, by soft-argmax. Clips are those
of `pvvae data scenes`, or tapvid_davis.pkl. AUC over 0 to 10 pixels and TAP-Vid's metrics, at
256 x 256.

Writes OUT/index.html, OUT/analysis.json, OUT/table.md, OUT/table.tex, and OUT/results.json of one
RUN. Killed and given again, the command goes on from the features and heads in OUT/measured, and
finds the same numbers.
"""
FLOW = """\
examples:
  pvvae data scenes --out scenes/train --clips 1000 --seed 1 --size 64x64 --frames 17
  pvvae data scenes --out scenes/held_out --clips 200 --seed 2 --size 64x64 --frames 17
  pvvae probe flow runs/lapped/cpu/vae --train scenes/train --clips scenes/held_out --size 64x64
  pvvae probe flow box:lapped_cnn_latte --block 1 2 3 --time 0.1 0.5 --pixels \\
    --train scenes/train --clips scenes/held_out --size 64x64

How well the flow of every frame to the next can be read off frozen features (Table 3): of a block
of a trained Latte that sees a clip's latents with some noise, of a VAE's latents alone, or of the
pixels. A head of 3D convolutions and pixel shuffle is fitted on the clips of --train and tested on
those of --clips, beside no motion, the mean flow and OpenCV's DIS. Both are clips of
`pvvae data scenes`, or one folder of Sintel, split by scenes: there the truth is known. Of several
blocks or times, the best is chosen on a fifth of --train.

Writes OUT/index.html, OUT/analysis.json, OUT/table.md, OUT/table.tex, and OUT/results.json of one
RUN. Killed and given again, the command goes on from the features and heads in OUT/measured, and
finds the same numbers.
"""
NEXT_FRAME = """\
example:
  pvvae probe next-frame box:lapped_cnn_latte runs/lapped/cpu/vae \\
    --train data/lapped_cpu/train --clips data/lapped_cpu/held_out --size 64x64

How well the frame after those seen can be read off frozen features (Table 3): of a block of a
trained Latte that sees their latents with some noise, of a VAE's latents alone, or of the pixels.
Those seen are one group less than a clip has. A head of 3D convolutions and pixel shuffle is fitted
on the clips of --train and tested on those of --clips, beside the last frame repeated, the mean
colour, and the VAE's own reconstruction of the whole clip. Squared error of pixels in [0, 1].

Writes OUT/index.html, OUT/analysis.json, OUT/table.md, OUT/table.tex, and OUT/results.json of one
RUN. Killed and given again, the command goes on from the features and heads in OUT/measured, and
finds the same numbers.
"""
EXAMPLE = """\
examples:
  pvvae data scenes --out scenes --clips 100 --size 64x64 --frames 17
  pvvae probe tracers box:lapped_cnn --clips scenes --size 64x64
"""


def add(commands: Commands) -> None:
    """Declare the command, with a subcommand for each probe."""
    probe = add_command(
        commands,
        "probe",
        help="probe frozen features for flow, tracking and the next frame",
        more=EXAMPLE,
        run=lambda _: 0,
        interrupted=GOES_ON,
    )
    inner = probe.add_subparsers(required=True, metavar="WHAT", parser_class=type(probe))
    add_trained(inner, "flow", help="probe frozen features for optical flow", more=FLOW)
    add_trained(
        inner, "next-frame", help="probe frozen features for the next frame", more=NEXT_FRAME
    )
    add_trained(inner, "tracking", help="probe frozen features for point tracking", more=TRACKING)
    tracers = add_command(
        inner,
        "tracers",
        help="track points with the predictive decoder alone",
        more=TRACERS,
        run=_tracers,
        interrupted=GOES_ON,
        made="{out}/index.html",
    )
    add_clips(tracers, out="tracers", num=100, shown=False)
    tracers.set_defaults(flow=None)
    tracers.add_argument(
        "--observed",
        type=number(Length),
        metavar="N",
        help="number of frames that the encoder sees before predicting the rest; default: about "
        "half of the clip",
    )
    add_number(tracers, "--points", Count, 32, "maximum number of tracked points per scene")
    add_shown(tracers)


def _trained(arguments: argparse.Namespace) -> int:
    claim_pages(arguments, f"probe {arguments.probe}", WRITTEN)
    from pvvae.lab.probes.features import frames_seen
    from pvvae.lab.probes.pages import write_page
    from pvvae.lab.probes.tasks import FlowTask, NextFrameTask
    from pvvae.lab.probes.tracking import TrackingTask
    from pvvae.lab.probes.training import probe_trained

    sources = probed_sources(arguments)
    task: ProbeTask = FlowTask() if arguments.probe == "flow" else TrackingTask()
    if arguments.probe == "next-frame":
        task = NextFrameTask(frames_seen([each[0] for each in sources], arguments.frames))
    question = question_of(arguments, task)
    found = probe_trained(sources, question, arguments.out)
    return _finish([one.results for one in found], *write_page(found, question, arguments.out))


def _finish(found: Sequence[Results], table: str, page: Path) -> int:
    """Write the results of a single source for studies to read, drop the cache, and print."""
    from pvvae.lab.latents.analysis import forget
    from pvvae.metrics.results import FILE

    if len(found) == 1:
        found[0].write(page.parent / FILE)
    forget(page.parent)
    print(table)
    print(page)
    return 0


def _tracers(arguments: argparse.Namespace) -> int:
    claim_pages(arguments, "probe tracers", WRITTEN)

    from pvvae.lab.probes.pages import write_tracer_page
    from pvvae.lab.probes.tracers import TracerConfig, probe_tracers

    sources, clips = vaes_of(arguments), clips_of(arguments)
    found = probe_tracers(
        sources,
        clips,
        arguments.out,
        observed=arguments.observed,
        points=arguments.points,
        config=TracerConfig(),
        shown=arguments.shown,
    )
    return _finish([one.results for one in found], *write_tracer_page(found, clips, arguments.out))
