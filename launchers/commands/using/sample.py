"""``pvvae sample``: videos sampled from a trained denoiser."""

import argparse
import shutil
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from arch.ranges import Count, Length, Pixels, Range, Seed
from launchers.arguments import GOES_ON, add_command, add_number, number
from launchers.outputs import NOTE, add_overwrite, check_claim
from pvvae.errors import ConfigError
from pvvae.files import can_write, write_text
from pvvae.run.fingerprints import NAMED, digest_of
from pvvae.run.folder import SAMPLED
from pvvae.stored.steps import predates_fingerprints

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from pvvae.denoiser.generator import Generator
    from pvvae.denoiser.samples import Shown
    from stages.generate import Config

EXAMPLE = """\
examples:
  pvvae sample --run runs/vit_base --num 8
  pvvae sample --run runs/cnn/latte --classes Biking,Surfing --guidance 2 --seed 1
  pvvae sample --run box:generator --first in.mp4 --frames 33
  pvvae sample --run runs/cnn/latte --prompt "a red disc moves left" --guidance 4

Writes an mp4 for each sample, and a contact sheet of the first ones. --format chooses other
formats, also for samples that exist already. Each sample depends only on the seed and its number,
so the same command makes the same videos, and a larger --num adds to them.

With --first, each sample begins with the first five frames of a video (see --known) or with an
image, cropped and scaled to its size. A folder gives one sample for each file, in name order.
"""


WORK = SAMPLED
"""The run folder beside the samples, used for resuming. Hidden, as it is not a stage of a study."""

NUM = 8
"""The default number of videos to generate from noise."""


NAMES = (6 * "[0-9]" + "*", "contact_sheet.mp4")
"""Glob patterns of the outputs: each sample's file or folder, and the contact sheet."""


def add(commands: Commands) -> None:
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
        "--run",
        type=Path,
        required=True,
        metavar="RUN",
        help="a pipeline's folder, a latte run, its export, or box:NAME for a bundled model",
    )
    sample.add_argument(
        "--num",
        type=number(Count),
        metavar="N",
        help="number of videos; default: 8, or one for each prompt or file of --first",
    )
    sample.add_argument(
        "--prompt",
        action="append",
        metavar="TEXT",
        help="what to show; may be repeated; default: captions of the training clips",
    )
    sample.add_argument(
        "--prompt-file", type=Path, metavar="FILE", help="a text file with a prompt on each line"
    )
    sample.add_argument(
        "--negative-prompt",
        default="",
        metavar="TEXT",
        help="negative prompt for classifier-free guidance (--guidance)",
    )
    sample.add_argument(
        "--first",
        metavar="FILE",
        help="a video to continue, an image to animate, or a folder of them",
    )
    sample.add_argument(
        "--from-end", action="store_true", help="continue from the last frames of --first"
    )
    sample.add_argument(
        "--known",
        type=number(Count),
        metavar="N",
        help="latent frames to continue from; default: 2, which are 5 frames",
    )
    sample.add_argument(
        "--frames",
        type=number(Length),
        metavar="N",
        help="length of the videos; default: as in training",
    )
    for side in ("height", "width"):
        sample.add_argument(
            f"--{side}",
            type=number(Pixels),
            metavar="N",
            help=f"frame {side}, up to 4096 x 4096 pixels in all; default: as in training",
        )
    sample.add_argument(
        "--tile",
        type=lambda word: word if word in ("trained", "windows") else number(Pixels)(word),
        metavar="PIXELS",
        help="decode in tiles of this size; 'trained' takes the size of a Transformer VAE's "
        "training crops, and 'windows' attends in such windows instead; default: as the latents "
        "were encoded, and at other sizes tiles where they help",
    )
    sample.add_argument(
        "--fps",
        type=number(Annotated[float, Range(0.01, 1_000.0)]),
        metavar="RATE",
        help="frames a second at which the videos play; default: as the training clips",
    )
    sample.add_argument(
        "--no-average",
        action="store_true",
        help="use the weights of the last step instead of their moving average",
    )
    sample.add_argument(
        "--classes",
        default="",
        metavar="A,B",
        help="classes to draw equally often; default: all, as often as in the training data",
    )
    sample.add_argument(
        "--steps",
        type=number(Annotated[int, Range(1, 1_000_000)]),
        metavar="N",
        help="sampler steps; default: as the generator recommends, or 100",
    )
    sample.add_argument(
        "--method",
        metavar="NAME",
        help="solver: euler, heun, midpoint or a plugin's; default: as recommended, or euler",
    )
    sample.add_argument(
        "--plugins",
        nargs="+",
        default=[],
        metavar="FILE",
        help="Python files that register a solver, or the networks of an export",
    )
    sample.add_argument(
        "--guidance",
        type=number(Annotated[float, Range(0.0, 1_000.0)]),
        metavar="W",
        help="classifier-free guidance, stronger above 1; default: as recommended, or 1 (none)",
    )
    sample.add_argument(
        "--time-shift",
        type=number(Count),
        metavar="N",
        help="reference latent size, in elements, for the timestep shift, such as 4096; default: "
        "as recommended, or none",
    )
    add_number(sample, "--seed", Seed, 0, "each seed makes other videos")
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
        help="the VAE that decodes; default: the one that the generator was evaluated with, or "
        "else the one that encoded its training latents",
    )
    sample.add_argument(
        "--out",
        type=Path,
        metavar="FOLDER",
        help="folder for the videos; default: beside RUN, or here if that is read-only",
    )
    add_overwrite(sample)


def _sample(arguments: argparse.Namespace) -> int:
    from pvvae.run.folder import is_finished, is_run, read_config

    run = arguments.run
    if is_run(run) and "latents" not in (plain := read_config(run)):
        raise ConfigError(
            f"--run: {run} is a run of stage {plain['stage']}; videos are sampled from "
            "a run of stage latte"
        )
    formats = _formats(arguments.format)
    made_by = f"pvvae sample of {_anywhere(run)}"
    if arguments.out is not None:
        ours, overwrite = (arguments.out / WORK).is_dir(), arguments.overwrite
        check_claim(arguments.out, made_by, names=NAMES, overwrite=overwrite, ours=ours)

    from pvvae.config import load_plugins
    from pvvae.data.video.clip_files import CONTACT_SHEET
    from pvvae.denoiser.generator import class_choices, open_as_scored
    from pvvae.denoiser.samples import show_samples
    from stages import generate

    load_plugins({"plugins": arguments.plugins})
    generator = open_as_scored(run, vae=arguments.vae)
    config = _config(arguments, generator)
    class_choices(generator, config.classes)  # a misspelt class must not cost the old samples
    if config.prompts or config.negative_prompt:
        generator.text_config(key="--prompt")
    config = _make_room(config, overwrite=arguments.overwrite)
    work = Path(config.run)
    if not is_finished(work):
        generate.run(config)
    out = work.parent
    write_text(out / NOTE, f"{made_by}\n")
    show_samples(work, formats, out=out, fps=arguments.fps or generator.fps)
    print(f"{out}: {config.num} samples as {', '.join(formats)}")
    arguments.another = arguments.seed + 1
    arguments.shown = out / CONTACT_SHEET if "sheet" in formats else out
    if arguments.first is not None:
        arguments.then = ("pvvae sample --run {run} --first {first} --seed {another}",)
    if config.prompts:
        arguments.then = ("pvvae sample --run {run} --prompt TEXT --seed {another}",)
    return 0


def _make_room(config: Config, *, overwrite: bool) -> Config:
    """Refuse existing samples that do not match, or delete them if allowed; return the config.

    Raises:
        ConfigError: if the folder has samples that do not match, and ``overwrite`` is false.
    """
    from pvvae.denoiser.samples import sample_stems
    from pvvae.run.folder import is_begun, read_config
    from pvvae.run.progress import say
    from pvvae.stored import former
    from pvvae.stored.runs import former_settings
    from stages import program

    work = Path(config.run)
    unrecorded = is_begun(work) and predates_fingerprints(work)
    shares = config.class_shares
    if is_begun(work):
        shares = read_config(work).get("class_shares", shares)
    if not overwrite:
        kept = former_settings(work) if is_begun(work) else {}
        kept |= {} if config.tile == "auto" else {"tile": config.tile}
        config = replace(config, class_shares=shares, **kept)
        if unrecorded and config.vae is None:
            config = replace(config, vae=program.load(work / "config.yaml", [])[1].vae)
        if why := _other_samples(config):
            raise ConfigError(f"{work.parent}: {why}; give --overwrite, or another --out")
        if unrecorded:
            say(
                f"{work.parent}: an earlier release made these samples, perhaps of an earlier "
                "checkpoint; --overwrite makes them anew"
            )
        return config
    if not (unrecorded or shares != config.class_shares or _other_samples(config)):
        return config
    stems = {*sample_stems(work), *sample_stems(work, former.UNSAFE)}
    shown = [f"{stem}{ending}" for stem in stems for ending in ("", ".mp4", ".gif")]
    for path in (*(work.parent / name for name in (*shown, NAMES[1])), work):
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink(missing_ok=True)
    return config


def _other_samples(config: Config) -> str:
    """Why the folder's samples do not match ``config``; empty if they do, or if there are none."""
    from pvvae.run.inputs import OutOfDateError
    from pvvae.run.resume import check_same_config
    from stages import program

    work = Path(config.run)
    try:
        check_same_config(work, program.resolved(config), config)
    except OutOfDateError as error:
        return f"its samples are out of date: {error.changes}"
    except ConfigError as error:
        key = str(error).partition("another config: ")[2].rpartition("; choose another")[0]
        return f"its samples were made with other settings ({key})" if key else str(error)
    return ""


def _anywhere(source: Path) -> str:
    """The absolute path of ``source``; a model name such as ``box:NAME`` is returned unchanged."""
    return str(source if str(source).startswith(NAMED) else source.resolve())


def _formats(text: str) -> tuple[Shown, ...]:
    """Parse the comma-separated value of ``--format``.

    Raises:
        ConfigError: if a format is unknown, or none is given.
    """
    from pvvae import config as codec
    from pvvae.denoiser.samples import Shown

    words = [word for word in text.split(",") if word]
    if not words:
        raise ConfigError("--format: name one at least of mp4, gif, frames, sheet")
    return codec.decode(tuple[Shown, ...], words, "--format")


def _config(a: argparse.Namespace, generator: Generator) -> Config:
    from pvvae.data.tables.text import tidied
    from pvvae.denoiser.beginnings import media_files
    from pvvae.denoiser.generator import split_classes
    from pvvae.denoiser.rectified_flow import SamplerConfig
    from pvvae.denoiser.rollout import default_known
    from pvvae.denoiser.sampling import read_prompts
    from stages.generate import Config

    if a.method is not None:
        recommended = generator.facts.sampler | {"method": a.method}
        SamplerConfig(method=a.method)  # refuses an unknown name, which a recommendation may have
        generator = replace(generator, facts=replace(generator.facts, sampler=recommended))
    given = {"steps": a.steps, "guidance": a.guidance, "time_shift": a.time_shift}
    sampler = replace(generator.sampler, **{k: v for k, v in given.items() if v is not None})
    files = None if a.first is None else media_files(a.first)
    # Bytes of a command line that are not in its encoding could not be stored or tokenized.
    prompts = tuple(map(tidied, a.prompt or ()))
    prompts += () if a.prompt_file is None else read_prompts(a.prompt_file)
    config = Config(
        run="",
        seed=a.seed,
        latte=generator.name,
        vae=None if generator.decoder is None else str(generator.decoder),
        average=generator.average and not a.no_average,
        num=a.num or max(len(files[0]) if files else 0, len(prompts)) or NUM,
        sampler=sampler,
        plugins=tuple(filter(None, [sampler.solver.plugin])),
        classes=split_classes(a.classes, generator.classes),
        class_shares="data" if generator.facts.class_clips and not a.classes else "equal",
        prompts=prompts,
        negative_prompt=tidied(a.negative_prompt),
        formats=(),
        frames=a.frames,
        height=a.height,
        width=a.width,
        tile=a.tile or "auto",
        known=a.known or default_known(generator.facts, first=a.first is not None, frames=a.frames),
        first=a.first,
        from_end=a.from_end,
    )
    return replace(config, run=str(_writable(a, config) / WORK))


def _writable(a: argparse.Namespace, config: Config) -> Path:
    """``--out``, or the default folder: beside the run, or here if that is read-only.

    Raises:
        ConfigError: if it cannot be written.
    """
    beside = a.out or _folder(a, config)
    places = [beside] if a.out else [beside, Path(*beside.parts[-2:])]
    for place in places:
        if can_write(place) and can_write(place / WORK):
            return place
    raise ConfigError(f"{beside}: cannot be written; name another folder with --out")


def _folder(a: argparse.Namespace, config: Config) -> Path:
    """The default folder of the samples: beside the generator, named by the settings."""
    from pvvae.denoiser.samples import file_word

    sampler = config.sampler
    words = [f"n{config.num}", f"steps{sampler.steps}", f"guidance{sampler.guidance:g}"]
    words += [f"seed{config.seed}", *config.classes]
    words += [a.method] if a.method else []
    words += [f"shift{sampler.time_shift}"] if sampler.time_shift else []
    words += [Path(config.vae).name] if isinstance(config.vae, str) else []
    words += [Path(a.first).resolve().name] if a.first else []
    numbers = {"known": a.known, "frames": a.frames, "height": a.height, "width": a.width}
    numbers["tile"] = a.tile
    words += [f"{name}{value}" for name, value in numbers.items() if value]
    words += ["end"] * a.from_end + ["no-average"] * a.no_average
    if config.prompts or config.negative_prompt:
        words += [f"prompts-{digest_of([config.prompts, config.negative_prompt])[:8]}"]
    run = Path(config.latte)
    if str(run).startswith(NAMED):  # these have no folder of the user's to lie beside
        run = Path(str(run).partition(":")[2].rpartition("/")[2])
    elif run.name in ("", ".."):
        run = run.resolve()
    return run.with_name(f"{run.name}_samples") / file_word("_".join(words))
