"""Arguments shared by commands that analyse VAEs: which VAEs, on which clips, output folder."""

import argparse
import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Count, Length, Number, Seed
from launchers.arguments import add_number, add_page_folder, folder_here, rows_and_columns
from launchers.outputs import add_overwrite, claim_folder
from launchers.shipped_configs import config_named
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from arch.interface import PeerConfig
    from launchers.arguments import Parser
    from pvvae.lab.clips import AnalysedClips
    from pvvae.lab.data_sets import Split


def add_clips(parser: Parser, *, out: str, num: int = 1000, shown: bool = True) -> None:
    """Declare the options that choose the VAEs, the clips and the output folder.

    Args:
        parser: the command's parser.
        out: default folder.
        num: default number of clips.
        shown: whether there is a page of clips and their flow.
    """
    parser.add_argument(
        "runs",
        nargs="+",
        type=config_named,
        metavar="RUN",
        help="run folder, the name or config of a third-party VAE (peer), or the folder of a "
        "diffusers VAE",
    )
    parser.add_argument(
        "--clips",
        type=folder_here,
        required=True,
        metavar="CLIPS",
        help="folder of shards, of videos or of frames, or a list of them",
    )
    add_number(parser, "--num", Count, num, "number of clips")
    add_number(parser, "--frames", Length, 17, "length of a clip")
    parser.add_argument(
        "--size",
        default="256x256",
        metavar="HxW",
        help="height and width of the clips in pixels; default: 256x256",
    )
    add_number(parser, "--seed", Seed, 0, "sampling seed")
    parser.add_argument(
        "--pictures",
        type=Path,
        metavar="FOLDER",
        help="the scenes' textures; default: the packaged ones",
    )
    if shown:
        parser.add_argument(
            "--flow",
            choices=("truth", "dis", "raft"),
            help="optical flow method; default: ground truth if known, else DIS",
        )
        parser.add_argument(
            "--raft",
            type=Path,
            metavar="FILE",
            help="weights of torchvision's RAFT; implies --flow raft; default: those in the cache",
        )
        add_number(parser, "--shown", Number, 6, "clips on the page")
    else:
        parser.set_defaults(raft=None)
    add_page_folder(parser, out)
    add_overwrite(parser)


def claim_pages(arguments: argparse.Namespace, what: str, names: Sequence[str]) -> None:
    """Claim the output folder for this command.

    Args:
        arguments: with ``out``, ``runs``, ``clips`` and ``overwrite``; gets ``named``, all runs
            as one would type them.
        what: the command, without ``pvvae``.
        names: the files and folders that the command writes.

    Raises:
        ConfigError: if something else is there.
    """
    if arguments.out.is_file():
        raise ConfigError(f"--out: {arguments.out} is a file; name a folder")
    arguments.named = shlex.join(map(str, arguments.runs))  # for what is proposed at the end
    runs = ", ".join(str(run.resolve()) for run in arguments.runs)
    made_by = f"pvvae {what} of {runs} on {arguments.clips.resolve()}"
    claim_folder(arguments.out, made_by, names=names, overwrite=arguments.overwrite)


def clips_of(arguments: argparse.Namespace, *, part: Split | None = None) -> AnalysedClips:
    """The clips that the command line selects.

    Args:
        arguments: the parsed command line.
        part: which of Sintel's scenes; None is all.

    Raises:
        ConfigError: if there are none that can be used.
    """
    from pvvae.lab.clips import AnalysedClips, ClipQuestion
    from pvvae.lab.latents.analysis import MEASURED

    height, width = rows_and_columns("--size", arguments.size)
    if arguments.raft is not None and arguments.flow not in (None, "raft"):
        raise ConfigError(
            f"--raft: names weights that --flow {arguments.flow} does not use; "
            "leave one of them out"
        )
    return AnalysedClips(
        ClipQuestion(
            where=arguments.clips,
            num=arguments.num,
            frames=arguments.frames,
            height=height,
            width=width,
            seed=arguments.seed,
            flow="raft" if arguments.raft is not None else arguments.flow,
            raft=arguments.raft,
            pictures=arguments.pictures,
            part=part,
        ),
        notes=arguments.out / MEASURED,
    )


def vaes_of(arguments: argparse.Namespace) -> dict[str, str | PeerConfig]:
    """The result of :func:`sources_of`, after checking that each VAE accepts the clips' shape.

    Runs are checked from their configs, before clips are drawn and another VAE has worked for
    hours. A peer is checked when it is opened.

    Raises:
        ConfigError: naming the first that does not, or as :func:`sources_of`.
    """
    from pvvae.data.clip_shape import latent_grid
    from pvvae.pretrained.vae_source import bare_backbone

    clip = arguments.frames, *rows_and_columns("--size", arguments.size)
    found = sources_of(arguments.runs)
    for label, source in found.items():
        if isinstance(source, str):
            latent_grid(bare_backbone(Path(source)), clip=clip, where=label)
    return found


def sources_of(runs: Sequence[Path]) -> dict[str, str | PeerConfig]:
    """The run folder or peer config of each RUN argument, by its label on the page.

    Raises:
        ConfigError: if one is named twice, or a YAML has no ``vae:``.
    """
    from pvvae import config as codec
    from pvvae.pretrained.vae_source import peer_of

    found: dict[str, str | PeerConfig] = {}
    for label, run in zip(labels_of(runs), runs, strict=True):
        if run.suffix not in (".yaml", ".yml"):
            found[label] = peer_of(run) or str(run)
            continue
        plain = codec.read_yaml(run)
        if not isinstance(plain.get("vae"), str | dict):
            raise ConfigError(
                f"{run}: is a config without the key vae; name a run folder, or a "
                "config of configs/peers"
            )
        codec.load_plugins(plain)
        vae = plain["vae"]
        found[label] = peer_of(vae if isinstance(vae, str) else run) or vae
    return found


def labels_of(runs: Sequence[Path]) -> list[str]:
    """Label each path with its shortest unique suffix.

    Raises:
        ConfigError: if one is named twice.
    """
    parts = [run.resolve().parts for run in runs]
    if len(set(parts)) < len(parts):
        twice = next(run for run, own in zip(runs, parts, strict=True) if parts.count(own) > 1)
        raise ConfigError(f"{twice}: is named twice; name each run once")
    labels = []
    for own in parts:
        length = 1
        while sum(other[-length:] == own[-length:] for other in parts) > 1:
            length += 1
        labels.append("/".join(own[-length:]).removesuffix(".yaml").removesuffix(".yml"))
    return labels
