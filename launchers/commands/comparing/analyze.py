"""``pvvae analyze``: pictures and statistics of latents, for several VAEs side by side."""

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Count, Length, Seed, Several
from launchers.analysis_options import add_clips, claim_pages, clips_of, labels_of, vaes_of
from launchers.arguments import GOES_ON, add_command, add_number, add_page_folder, number
from launchers.outputs import add_overwrite, check_output, claim_folder
from launchers.shipped_configs import config_named
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from launchers.arguments import Commands

LATENTS = """\
examples:
  pvvae data scenes --out scenes --clips 200 --size 64x64 --frames 17
  pvvae analyze latents box:lapped_cnn box:lapped_cnn_twin --clips scenes --size 64x64
  pvvae analyze latents runs/lapped/cpu/vae --clips data/lapped_cpu/held_out --size 128x128

A RUN is the folder of a VAE stage, a folder that `pvvae export --format pretrained` wrote, or
another project's VAE: a name such as sd-vae, a YAML of configs/peers, or a folder of diffusers.
All see the same clips. Their latents are shown as colours
beside the clip and its optical flow (Figures 1c and 4), decoded component by component, with what
stands still and what changes apart, and measured: how far they move in time
(Figure 5c, d), how strong they are where the video moves, which channels are used, how their
variance spreads, VIV, SEC, LDS and CDS. Flow is the truth on clips of `pvvae data scenes`, OpenCV's
DIS elsewhere.

Writes OUT/index.html, OUT/analysis.json and OUT/pictures. Killed and given again, the command goes
on from the clips that are kept in OUT/measured, and finds the same numbers.
"""
PREDICTION = """\
examples:
  pvvae data scenes --out scenes --clips 200 --size 64x64 --frames 17
  pvvae analyze prediction box:lapped_cnn box:lapped_cnn_twin --clips scenes --size 64x64
  pvvae analyze prediction runs/lapped/cpu/vae --clips scenes --size 64x64 --observed 5 9 13

Futures beside the truth (Figure 6), and their error frame by frame, on what moves and on what
stands still, beside three rivals: the last frame seen, repeated; that frame moved on at its own
velocity; and the VAE's own reconstruction of the whole clip, which is the floor. What moves, and
how fast, is the truth on clips of `pvvae data scenes`, OpenCV's DIS elsewhere.

Writes OUT/index.html, OUT/analysis.json and OUT/films. Killed and given again, the command goes on
from the clips that are kept in OUT/measured, and finds the same numbers.
"""
PATHS = """\
examples:
  pvvae analyze paths box:lapped_cnn_latte
  pvvae analyze paths runs/cnn/latte --num 64 --json paths.json

How straight the way from noise to data is that each trained Latte takes: the cosine between one
step and the next, and the distance from end to end over the way. Both are 1 on a straight line.
Noise and classes are those of `pvvae sample` with the same seed; steps are equal. Prints a table,
and writes it with --json, which `pvvae analyze predictors --paths` reads.
"""
PREDICTORS = """\
examples:
  pvvae analyze predictors configs/studies/table4.yaml
  pvvae analyze predictors configs/studies/table4.yaml --latents latents/analysis.json

Which number of a VAE predicts the quality of samples: of every finished run of any studies (YAML
files, or folders with outcomes/), what was measured of its VAE against gFVD. Rank and linear
correlation at equal study and seed, and how well other studies' line tells the better of two, with
intervals. --latents adds the numbers of `pvvae analyze latents`, --paths those of `pvvae analyze
paths`, of runs that the studies name. Runs of one study must have been analysed on the same clips.

Writes OUT/index.html and OUT/analysis.json. Trains and measures nothing.
"""
EXAMPLE = """\
examples:
  pvvae data scenes --out scenes --clips 200 --size 64x64 --frames 17
  pvvae analyze latents box:lapped_cnn box:lapped_cnn_twin --clips scenes --size 64x64
"""


def add(commands: Commands) -> None:
    """Declare the command, with a subcommand for each analysis."""
    analyze = add_command(
        commands,
        "analyze",
        help="compare the latents and predictions of VAEs",
        more=EXAMPLE,
        run=lambda _: 0,
        interrupted=GOES_ON,
    )
    inner = analyze.add_subparsers(required=True, metavar="WHAT", parser_class=type(analyze))
    latents = add_command(
        inner,
        "latents",
        help="visualize latents and compute their statistics",
        more=LATENTS,
        run=_latents,
        interrupted=GOES_ON,
        made="{out}/index.html",
        then=("pvvae analyze prediction {named} --clips {clips} --size {size}",),
    )
    add_clips(latents, out="latents")
    latents.add_argument(
        "--basis",
        choices=("own", "shared"),
        default="own",
        help="principal components that colour the latents: each VAE's own, or one set shared by "
        "all; default: own",
    )
    prediction = add_command(
        inner,
        "prediction",
        help="compare predicted frames with ground truth and baselines",
        more=PREDICTION,
        run=_prediction,
        interrupted=GOES_ON,
        made="{out}/index.html",
        then=("pvvae analyze latents {named} --clips {clips} --size {size}",),
    )
    add_clips(prediction, out="prediction")
    prediction.add_argument(
        "--observed",
        nargs="+",
        type=number(Length),
        metavar="N",
        help="numbers of frames that the encoder sees before predicting the rest; default: about "
        "half of the clip",
    )
    paths = add_command(
        inner,
        "paths",
        help="measure sampling path curvature",
        more=PATHS,
        run=_paths,
        made="paths of {num} samples",
        then=("pvvae sample --run RUN",),
    )
    paths.add_argument(
        "runs", nargs="+", type=Path, metavar="RUN", help="a Latte run, or a bundled model"
    )
    add_number(paths, "--num", Count, 64, "number of samples")
    add_number(paths, "--steps", Several, 100, "Euler steps")
    add_number(paths, "--seed", Seed, 0, "seed of the noise that sampling begins with")
    paths.add_argument("--json", type=Path, metavar="OUT", help="write results and protocol")
    add_overwrite(paths)

    predictors = add_command(
        inner,
        "predictors",
        help="correlate VAE metrics with gFVD",
        more=PREDICTORS,
        run=_predictors,
        made="{out}/index.html",
    )
    predictors.add_argument(
        "studies",
        nargs="+",
        type=config_named,
        metavar="STUDY",
        help="a study's YAML file or output folder",
    )
    predictors.add_argument(
        "--latents",
        nargs="+",
        type=Path,
        default=[],
        metavar="FILE",
        help="analysis.json of `pvvae analyze latents`",
    )
    predictors.add_argument(
        "--paths",
        nargs="+",
        type=Path,
        default=[],
        metavar="FILE",
        help="what `pvvae analyze paths --json` wrote",
    )
    add_page_folder(predictors, "predictors")
    add_overwrite(predictors)


def _latents(arguments: argparse.Namespace) -> int:
    claim_pages(arguments, "analyze latents", ["index.html", "analysis.json", "pictures"])

    from pvvae.lab.latents.analysis import analyse_latents, forget
    from pvvae.lab.latents.page import text_table, write_page
    from pvvae.lab.latents.pictures import component_pictures, pictures, write_pictures

    sources = vaes_of(arguments)
    clips = clips_of(arguments)
    found = analyse_latents(sources, clips, arguments.out)
    made = pictures(found, clips, shown=arguments.shown, basis=arguments.basis)
    write_pictures(made, arguments.out / "pictures")
    components = component_pictures(
        found, sources, clips, shown=arguments.shown, basis=arguments.basis
    )
    write_pictures(components, arguments.out / "pictures", prefix="components_")
    page = write_page(found, made, arguments.out, components=components)
    forget(arguments.out)
    print(text_table(found))
    print(page)
    return 0


def _prediction(arguments: argparse.Namespace) -> int:
    claim_pages(arguments, "analyze prediction", ["index.html", "analysis.json", "films"])

    from pvvae.lab.latents.analysis import forget
    from pvvae.lab.prediction.analysis import analyse_prediction
    from pvvae.lab.prediction.page import films, text_table, write_films, write_page

    sources = vaes_of(arguments)
    clips = clips_of(arguments)
    observed = dict.fromkeys(arguments.observed) if arguments.observed else [None]
    found = analyse_prediction(sources, clips, list(observed), arguments.out)
    made = films(sources, clips, found, shown=arguments.shown)
    write_films(made, arguments.out / "films")
    page = write_page(found, made, arguments.out)
    forget(arguments.out)
    print(text_table(found))
    print(page)
    return 0


def _paths(arguments: argparse.Namespace) -> int:
    from tabulate import tabulate

    if arguments.json is not None:
        check_output(arguments.json, overwrite=arguments.overwrite)
    labels = labels_of(arguments.runs)

    from pvvae.denoiser.rectified_flow import SamplerConfig
    from pvvae.files import write_json
    from pvvae.lab.latents.sampling_paths import analyse_paths

    found = analyse_paths(
        dict(zip(labels, arguments.runs, strict=True)),
        SamplerConfig(steps=arguments.steps),
        num=arguments.num,
        seed=arguments.seed,
    )
    rows = [
        [label, *(f"{name} {value.value:z.4f}" for name, value in results.metrics.items())]
        for label, results in found.items()
    ]
    print(tabulate(rows, tablefmt="plain", disable_numparse=True))
    if arguments.json is not None:
        plain = {label: results.plain() for label, results in found.items()}
        sources = dict(zip(labels, map(str, arguments.runs), strict=True))
        write_json(arguments.json, {"kind": "paths", "runs": plain, "sources": sources})
        arguments.made = "{json}"
        arguments.then = ("pvvae analyze predictors STUDY --paths {json}",)
    return 0


def _predictors(arguments: argparse.Namespace) -> int:
    from pvvae.lab.predictors.analysis import gather
    from pvvae.lab.predictors.page import FILE, predictors, text_table, write_page
    from pvvae.pages.html_shell import PAGE

    if arguments.out.is_file():
        raise ConfigError(f"--out: {arguments.out} is a file; name a folder")
    gathered = gather(arguments.studies, [*arguments.latents, *arguments.paths])
    found = predictors(gathered)
    if not found:
        raise ConfigError(
            f"{', '.join(map(str, arguments.studies))}: {len(gathered.runs)} runs, but fewer "
            "than 3 share study and seed with a run whose VAE measures differently; name studies "
            "of several VAEs"
        )
    studies = ", ".join(str(study.resolve()) for study in arguments.studies)
    made_by = f"pvvae analyze predictors of {studies}"
    claim_folder(arguments.out, made_by, names=[PAGE, FILE], overwrite=arguments.overwrite)
    page = write_page(gathered, found, arguments.out)
    print(text_table(found))
    for line in gathered.notes:
        print(f"note: {line}")
    for line in gathered.left_out:
        print(f"left out: {line}")
    print(page)
    return 0
