"""``pvvae sample``: videos sampled from a trained Latte."""

import argparse
import shutil
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from arch.ranges import Count, Range, Seed
from launchers.arguments import GOES_ON, add_command, number
from launchers.outputs import NOTE, add_overwrite, check_claim
from pvvae.errors import ConfigError
from pvvae.files import write_text

if TYPE_CHECKING:
    from arch.interface import PeerConfig
    from launchers.arguments import Commands
    from pvvae.denoiser.samples import Shown
    from stages.generate import Config

EXAMPLE = """\
examples:
  pvvae sample --run runs/quickstart/cnn/latte --num 8
  pvvae sample --run runs/quickstart/cnn/latte --classes city,left --guidance 2 --seed 1

Writes an mp4 for each sample, and a contact sheet of the first ones. --format chooses other
formats, also for samples that exist already. Each sample depends only on the seed and its number,
so the same command makes the same videos, and a larger --num adds to them.
"""


WORK = ".run"
"""Folder beside the samples from which the same command goes on. Hidden: no stage of a study."""


NAMES = (6 * "[0-9]" + "*", "contact_sheet.mp4")
"""Patterns of what is written: a file or a folder of each sample, and the sheet."""


def add(commands: "Commands") -> None:
    """Declare the command."""
    sample = add_command(
        commands,
        "sample",
        help="generate videos with a trained Latte",
        more=EXAMPLE,
        run=_sample,
        interrupted=GOES_ON,
        made="{shown}",
        then=("pvvae sample --run {run} --seed {another}",),
    )
    sample.add_argument(
        "--run", type=Path, required=True, metavar="RUN", help="folder of a latte run"
    )
    sample.add_argument(
        "--num", type=number(Count), default=8, metavar="N", help="number of videos; default: 8"
    )
    sample.add_argument(
        "--classes",
        default="",
        metavar="A,B",
        help="names of the classes to generate; default: all",
    )
    sample.add_argument(
        "--steps",
        type=number(Annotated[int, Range(1, 1_000_000)]),
        default=100,
        metavar="N",
        help="Euler steps; default: 100",
    )
    sample.add_argument(
        "--guidance",
        type=number(Annotated[float, Range(0.0, 1_000.0)]),
        default=1.0,
        metavar="W",
        help="classifier-free guidance, stronger above 1; default: 1, no guidance",
    )
    sample.add_argument(
        "--time-shift",
        type=number(Count),
        metavar="N",
        help="base latent size of the time shift, such as 4096; default: none",
    )
    sample.add_argument(
        "--seed",
        type=number(Seed),
        default=0,
        metavar="N",
        help="each seed makes other videos; default: 0",
    )
    sample.add_argument(
        "--format",
        default="mp4,sheet",
        metavar="A,B",
        help="some of mp4, gif, frames (PNG) and sheet; default: mp4,sheet",
    )
    sample.add_argument(
        "--vae",
        type=Path,
        metavar="RUN",
        help="run of the VAE that decodes the videos; default: the one that made the latents",
    )
    sample.add_argument(
        "--out",
        type=Path,
        metavar="FOLDER",
        help="folder for the videos; default: beside RUN, named by the settings",
    )
    add_overwrite(sample)


def _sample(arguments: argparse.Namespace) -> int:
    from pvvae.run.folder import is_finished, read_config

    if "latents" not in (plain := read_config(arguments.run)):
        raise ConfigError(
            f"--run: {arguments.run} is a run of stage {plain['stage']}; videos are sampled from "
            "a run of stage latte"
        )
    formats = _formats(arguments.format)
    made_by = f"pvvae sample of {arguments.run.resolve()}"
    if arguments.out is not None:
        ours, overwrite = (arguments.out / WORK).is_dir(), arguments.overwrite
        check_claim(arguments.out, made_by, names=NAMES, overwrite=overwrite, ours=ours)

    from pvvae.data.video.writers import CONTACT_SHEET
    from pvvae.denoiser.latte_latents import latte_vae
    from pvvae.denoiser.samples import show_samples
    from pvvae.run.folder import check_same_config
    from stages import generate, program

    vae = str(arguments.vae) if arguments.vae else latte_vae(arguments.run)
    config = _config(arguments, vae)
    try:
        check_same_config(Path(config.run), program.resolved(config), config)
    except ConfigError:
        if arguments.out is None or not arguments.overwrite:
            raise
        shutil.rmtree(config.run)  # other samples, which may be replaced
    if not is_finished(Path(config.run)):
        generate.run(config)
    out = Path(config.run).parent
    write_text(out / NOTE, f"{made_by}\n")
    show_samples(Path(config.run), formats, out=out)
    print(f"{out}: {config.num} samples as {', '.join(formats)}")
    arguments.another = arguments.seed + 1
    arguments.shown = out / CONTACT_SHEET if "sheet" in formats else out
    return 0


def _formats(text: str) -> "tuple[Shown, ...]":
    """What to look at, from words with commas between.

    Raises:
        ConfigError: for one that is not known.
    """
    from pvvae import config as codec
    from pvvae.denoiser.samples import Shown

    words = [word for word in text.split(",") if word]
    if not words:
        raise ConfigError("--format: name one at least of mp4, gif, frames, sheet")
    return codec.decode(tuple[Shown, ...], words, "--format")


def _config(arguments: argparse.Namespace, vae: "str | PeerConfig") -> "Config":
    from pvvae.denoiser.rectified_flow import SamplerConfig
    from stages.generate import Config

    a = arguments
    classes = tuple(name for name in a.classes.split(",") if name)
    words = [f"n{a.num}", f"steps{a.steps}", f"guidance{a.guidance:g}", f"seed{a.seed}", *classes]
    words += [f"shift{a.time_shift}"] if a.time_shift else []
    words += [a.vae.name] if a.vae else []
    return Config(
        run=str((a.out or a.run.with_name(f"{a.run.name}_samples") / "_".join(words)) / WORK),
        seed=a.seed,
        latte=str(a.run),
        vae=vae,
        num=a.num,
        sampler=SamplerConfig(steps=a.steps, guidance=a.guidance, time_shift=a.time_shift),
        classes=classes,
        formats=(),
    )
