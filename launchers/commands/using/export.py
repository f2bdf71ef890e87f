"""``pvvae export``: a trained network for use elsewhere."""

import argparse
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Length, Step
from launchers.arguments import add_command, clip_of, number
from launchers.outputs import add_overwrite, check_ending, check_output
from pvvae.errors import ConfigError, said_of
from pvvae.files import names_in, raise_if_unwritable, write_atomic

if TYPE_CHECKING:
    from arch.interface import BackboneConfig
    from launchers.arguments import Commands
    from pvvae.autoencoder import Autoencoder


EXAMPLE = """\
examples:
  pvvae export runs/vit_base generator
  pvvae export runs/vit_base vae --format pretrained
  pvvae export runs/cnn/predictive vae.safetensors --step 40000
  pvvae export runs/cnn/predictive d.safetensors --network discriminator
  pvvae export runs/cnn/decoder_finetune vae --format pretrained --latents runs/cnn/latents
  pvvae export runs/own/wan2.2 wan --format diffusers
  pvvae export runs/lapped/cpu/denoiser generator --format diffusers
  pvvae export vae vae_onnx --format onnx --clip 17x256x256 --stream 16

Writes all weights in fp32, or their moving average if the run has one. Needs no GPU.
A pipeline's folder gives the weights that its report scored: its generator with --format diffusers
(the default if OUT has no ending) or --network denoiser, and otherwise its VAE.

safetensors   one file of weights, with the names of the network's state_dict
pretrained    a folder for pvvae.autoencoder.Autoencoder.from_pretrained, for diffusers' pipelines
              (pvvae.diffusers.AutoencoderPV), and for all commands that take a trained VAE
standalone    the same folder with the network's code, for those who have diffusers but not pvvae:
              AutoModel.from_pretrained(OUT, trust_remote_code=True)
diffusers     a folder for diffusers' own class, for Wan's VAEs. If only the decoder was trained,
              it replaces the VAE in a pipeline. Otherwise the latents have changed: latents_mean
              and latents_std are then measured on its training clips, or taken from --latents.
              Of a generator, a pipeline with its VAE, for pvvae.diffusers.PVPipeline
wan           one .safetensors (ComfyUI) or .pth (Wan's repository) file, for Wan's VAEs
torch-export  a folder with encoder and decoder as graphs of fixed shapes, which run without this
and onnx      project; its README.md says how. With --stream they process long videos in chunks
"""
FORMATS = ("safetensors", "pretrained", "standalone", "diffusers", "wan", "torch-export", "onnx")
GRAPHS = ("torch-export", "onnx")
PIPELINES = ("diffusers", "pretrained")
"""Formats that write a generator as a pipeline."""
OPTIONS = {
    "--network": ("safetensors",),
    "--latents": ("pretrained", "standalone", "diffusers", *GRAPHS),
    "--clip": GRAPHS,
    "--stream": GRAPHS,
    "--vae": PIPELINES,
}
"""The format-specific options, each with the export formats that accept it."""
UNFINISHED = ".unfinished"
"""The file that marks a folder while it is being exported."""


def add(commands: Commands) -> None:
    """Declare the command."""
    export = add_command(
        commands,
        "export",
        help="write a trained network for use elsewhere",
        more=EXAMPLE,
        run=_export,
        made="{out}",
    )
    export.add_argument(
        "run",
        type=Path,
        metavar="RUN",
        help="a pipeline's folder, a run, an export, or box:NAME for a bundled model",
    )
    export.add_argument(
        "out", type=Path, metavar="OUT", help="a file for safetensors and wan, otherwise a folder"
    )
    export.add_argument(
        "--format",
        choices=FORMATS,
        default=FORMATS[0],
        help="safetensors (one weights file), pretrained (a folder for from_pretrained), "
        "standalone (that folder with its code, which needs no pvvae), "
        "diffusers (a Wan VAE, or a generator's pipeline), wan (one file for ComfyUI or "
        "Wan's code), torch-export or onnx (fixed-shape graphs); default: safetensors, but "
        "diffusers if RUN holds a generator and OUT has no file extension",
    )
    export.add_argument(
        "--step",
        type=number(Step),
        metavar="N",
        help="take the checkpoint of this step; default: the newest",
    )
    export.add_argument(
        "--network",
        metavar="NAME",
        help="for safetensors: vae, discriminator or denoiser; default: what it trained",
    )
    export.add_argument(
        "--latents",
        type=Path,
        metavar="RUN",
        help="a pipeline's folder or a run of extract_latents, whose statistics are exported",
    )
    export.add_argument(
        "--clip",
        metavar="TxHxW",
        help="input shape of the graph, or of its first chunk; default: 17x256x256",
    )
    export.add_argument(
        "--stream",
        type=number(Length),
        metavar="FRAMES",
        help="export graphs that process long videos in chunks, with this many frames in each "
        "chunk after the first; default: no stream",
    )
    add_generator_options(export)
    add_overwrite(export)


def add_generator_options(parser: argparse.ArgumentParser) -> None:
    """Declare ``--vae`` and ``--no-average``, which ``pvvae push`` has too."""
    parser.add_argument(
        "--vae",
        type=Path,
        metavar="RUN",
        help="the VAE to include with a generator; default: the one that it was evaluated with, "
        "or else the one that encoded its training latents",
    )
    parser.add_argument(
        "--no-average",
        action="store_true",
        help="take the weights of the last step instead of their moving average",
    )


def check_generator_options(arguments: argparse.Namespace, *, generates: bool) -> None:
    """Refuse options that would have no effect on the folder that is written.

    Raises:
        ConfigError: naming the option.
    """
    if generates and arguments.latents is not None:
        raise ConfigError("--latents: a generator has the statistics of its own; leave it out")
    if not generates and arguments.vae is not None:
        raise ConfigError(f"--vae: is for a generator, and {arguments.run} is none; leave it out")
    if not generates and arguments.no_average:
        raise ConfigError("--no-average: of a VAE, it needs `pvvae export RUN FILE.safetensors`")


def name_frozen_encoder(backbone: BackboneConfig) -> None:
    """Say so if an export depends on a folder that it does not contain."""
    from pvvae.pretrained.vae_folder import frozen_encoder_note

    if note := frozen_encoder_note(backbone):
        print(note)


def _export(arguments: argparse.Namespace) -> int:
    from pvvae.pretrained.denoisers import holds_denoiser
    from pvvae.pretrained.runs import checkpoint_of
    from pvvae.pretrained.scored_runs import holds_runs, latents_in, scored_vae
    from pvvae.pretrained.weight_files import model_folder
    from pvvae.run.folder import is_run, run_of

    source = arguments.run = model_folder(arguments.run)
    if run_of(source) == source.parent.parent != source:  # an abandoned step keeps its own path
        arguments.run, arguments.step = run_of(source), checkpoint_of(source, arguments.step).step
    if holds_runs(source) and not _asks_for_generator(arguments):
        arguments.run = scored_vae(source)
        if arguments.format in OPTIONS["--latents"] and is_run(arguments.run):
            arguments.latents = arguments.latents or latents_in(source)
    generates = holds_runs(arguments.run) or holds_denoiser(arguments.run)
    generates = generates and arguments.format != "standalone"  # which takes a generator's VAE
    if generates and arguments.format == "safetensors" and not arguments.out.suffix:
        arguments.format = "diffusers"  # OUT names a folder
    given = {
        "--network": arguments.network,
        "--latents": arguments.latents,
        "--clip": arguments.clip,
        "--stream": arguments.stream,
        "--vae": arguments.vae,
    }
    for option, formats in OPTIONS.items():
        if given[option] is not None and arguments.format not in formats:
            raise ConfigError(f"{option}: needs --format {' or '.join(formats)}")
    check_output(
        arguments.out,
        sources=[source, arguments.run, arguments.latents, arguments.vae],
        overwrite=arguments.overwrite or _is_unfinished(arguments.out, generates=generates),
        whole=arguments.format not in ("safetensors", "wan"),
    )
    if arguments.overwrite and arguments.out.exists():
        _keep_if_needed(arguments.out)
    if arguments.format == "safetensors":
        return _weights(arguments, generates=generates)
    check_generator_options(arguments, generates=generates)
    if arguments.format == "wan":
        return _wan(arguments)
    if arguments.format in GRAPHS:
        return _graphs(arguments)
    with _unfinished(arguments.out):
        if generates:
            return _pipeline(arguments)
        return _backbone(arguments) if arguments.format == "diffusers" else _pretrained(arguments)


def _keep_if_needed(out: Path) -> None:
    """Copy an export aside before it is overwritten, if a run below ./runs still needs it."""
    from pvvae.files import find_below
    from pvvae.pretrained.vae_folder import is_published
    from pvvae.run.readers import export_readers

    if not (Path("runs").is_dir() and (is_published(out) or is_published(out / "vae"))):
        return
    runs = (path.parent for path in find_below(Path("runs"), "config.yaml"))
    if readers := export_readers(out, runs):
        names = (out.resolve().with_name(f"{out.stem}-replaced-{n}{out.suffix}") for n in count(1))
        kept = next(name for name in names if not name.exists())
        (shutil.copytree if out.is_dir() else shutil.copyfile)(out, kept)
        print(f"{out}: {readers[0]} needs its former weights, so they are kept as {kept}")


def _asks_for_generator(a: argparse.Namespace) -> bool:
    """Whether the options mean a pipeline's generator, and not its VAE."""
    is_folder = a.format == "safetensors" and not a.out.suffix
    return bool(is_folder or a.format == "diffusers" or a.network == "denoiser")


def _is_unfinished(out: Path, *, generates: bool) -> bool:
    """Whether ``out`` is an export that was killed or has lost a file, and so may be replaced."""
    from pvvae.pretrained.generator_files import lost_part
    from pvvae.stored import former

    names = names_in(out)
    if UNFINISHED in names:
        return True
    return generates and (names == former.UNFINISHED_PIPELINE or lost_part(out) is not None)


@contextmanager
def _unfinished(out: Path) -> Iterator[None]:
    """Mark ``out`` as unfinished during an export; undo that if it fails before writing a file."""
    if out.is_file():
        raise ConfigError(f"{out}: is a file; name a folder")
    existed, before = out.exists(), names_in(out) | {UNFINISHED}
    marked = (out / UNFINISHED).exists()
    try:
        out.mkdir(parents=True, exist_ok=True)
        (out / UNFINISHED).touch()
    except OSError as error:
        raise_if_unwritable(error, out)
        raise
    try:
        yield
    except BaseException:
        if not marked and names_in(out) == before:
            (out / UNFINISHED).unlink()
            if not existed:
                out.rmdir()
        raise
    (out / UNFINISHED).unlink()


def _weights(arguments: argparse.Namespace, *, generates: bool) -> int:
    """Write one safetensors file, assembled from the shards of a checkpoint."""
    from safetensors.torch import save_file

    from pvvae.denoiser.generator import generator_metadata
    from pvvae.pretrained.checkpoint_weights import is_young, networks_in, read_network
    from pvvae.pretrained.inherited import file_metadata, weight_facts
    from pvvae.pretrained.runs import checkpoint_of, vae_config
    from pvvae.pretrained.scored_runs import holds_runs, scored_generator
    from pvvae.pretrained.stored_facts import WeightFacts, network_metadata, prediction_metadata
    from pvvae.pretrained.vae_folder import is_published
    from pvvae.run.folder import is_run, run_of
    from pvvae.vae.predictor import prediction_facts

    run, out = arguments.run, arguments.out
    if holds_runs(run):
        scored = scored_generator(run)
        run, arguments.no_average = scored.latte, arguments.no_average or not scored.average
    if generates and not is_run(run_of(run)):
        raise ConfigError(
            f"{run}: has no checkpoints; export it to a folder, with --format diffusers"
        )
    if is_published(run) or str(run).startswith(("box:", "hub:")):
        raise ConfigError(
            f"{run}: has no checkpoints; export it to a folder, with --format pretrained"
        )
    found = checkpoint_of(run, arguments.step)
    name = arguments.network or ("vae" if "vae" in networks_in(found.folder) else "denoiser")
    if out.is_dir():
        raise ConfigError(f"{out}: is a folder; name a file, like {out / name}.safetensors")
    check_ending(out, ".safetensors", what="a file of weights")  # by which stages know it
    takes_last = arguments.no_average or (name == "denoiser" and is_young(found.folder))
    weights = read_network(found.folder, name, average=not takes_last)
    metadata = file_metadata(weight_facts(run) if name == "vae" else WeightFacts())
    if name == "vae":
        metadata |= network_metadata(*vae_config(run)) | prediction_metadata(prediction_facts(run))
    elif generates:
        metadata |= generator_metadata(arguments.run, out=out)
    write_atomic(out, lambda partial: save_file(weights, partial, metadata))
    print(f"{out}: {name} of {run} after {found.step} steps")
    if name == "vae":
        name_frozen_encoder(vae_config(run)[0])
        arguments.then = ("pvvae train CONFIG init={out}",)
    return 0


def _pipeline(arguments: argparse.Namespace) -> int:
    """Export a generator and its VAE as a diffusers pipeline."""
    from pvvae.denoiser.generator import export_generator, open_as_scored

    a = arguments
    generator = open_as_scored(a.run, vae=a.vae)
    vae = export_generator(generator, a.out, step=a.step, average=not a.no_average)
    name_frozen_encoder(vae.backbone)
    print(f"{a.out}: generator of {a.run} with its VAE, for pvvae.diffusers.PVPipeline")
    a.then = ("pvvae sample --run {out}",)
    return 0


def _wan(arguments: argparse.Namespace) -> int:
    """Write one file with the parameter names of Wan's own code."""
    import torch
    from safetensors.torch import save_file

    from pvvae.pretrained.inherited import file_metadata, weight_facts
    from pvvae.pretrained.stored_facts import ENDINGS

    run, out = arguments.run, arguments.out
    if out.suffix not in ENDINGS or out.is_dir():
        raise ConfigError(f"{out}: name a file that ends in {' or '.join(ENDINGS)}")
    vae, facts = _autoencoder(arguments), weight_facts(run)
    with said_of(str(run)):
        weights = vae.config.backbone.to_single_file(vae.vae.backbone.state_dict())

    def save(partial: Path) -> None:
        if out.suffix == ".pth":
            with partial.open("wb") as file:
                torch.save(weights, file)
        else:
            save_file(weights, partial, file_metadata(facts))

    write_atomic(out, save)
    print(f"{out}: VAE of {run}, in the layout of Wan's authors")
    if facts.latents is None:
        print(
            f"pvvae: {out}: its latents are not known to be Wan's, so Wan's diffusion models may "
            "not fit it; stage decoder_finetune alone keeps them",
            file=sys.stderr,
        )
    return 0


def _pretrained(arguments: argparse.Namespace) -> int:
    """Export a VAE as ``config.json`` and weights; the standalone format adds its code."""
    from pvvae.autoencoder.export.standalone import write_standalone

    vae = _autoencoder(arguments)
    if arguments.format == "standalone":
        write_standalone(vae, arguments.out)
        arguments.made = "{out}, with a README.md that says how to load it without pvvae"
    else:
        vae.save_pretrained(arguments.out)
    measured = vae.config.latents_measured_on
    statistics = f"latents of {measured}" if measured else "no statistics of latents (--latents)"
    print(f"{arguments.out}: VAE of {arguments.run}, {statistics}")
    name_frozen_encoder(vae.config.backbone)
    arguments.then = ("pvvae reconstruct IN.mp4 OUT.mp4 --run {out}",)
    return 0


def _backbone(arguments: argparse.Namespace) -> int:
    """Write a folder for the class that diffusers has for this backbone."""
    from pvvae.pretrained.exported_statistics import export_backbone

    step = export_backbone(
        arguments.run, arguments.out, step=arguments.step, latents=arguments.latents
    )
    print(f"{arguments.out}: backbone of {arguments.run} after {step} steps, without its pad")
    arguments.made = "{out}, for pipelines of diffusers"
    return 0


def _graphs(arguments: argparse.Namespace) -> int:
    """Export the encoder and the decoder as fixed-shape ONNX or torch.export graphs."""
    from pvvae.autoencoder.export.folder import check_installed, write_graphs
    from pvvae.autoencoder.export.graphs import Size, stream, whole_clip

    frames, height, width = clip_of(arguments.clip or "17x256x256")  # the paper's, section 4.1
    size = Size(frames=frames, height=height, width=width)
    check_installed(arguments.format)
    vae = _autoencoder(arguments)
    backbone, config = vae.vae.backbone, vae.config.backbone
    if arguments.stream is None:
        graphs = whole_clip(backbone, config, size)
    else:
        graphs = stream(
            backbone, config, size, later=arguments.stream, look_back=vae.config.trained_frames
        )
    write_graphs(
        arguments.out,
        graphs,
        vae.config,
        format=arguments.format,
        overwrite=arguments.overwrite,
    )
    print(f"{arguments.out}: {', '.join(graph.name for graph in graphs)} of {arguments.run}")
    arguments.made = "{out}, with a README.md that says how to call the graphs"
    return 0


def _autoencoder(arguments: argparse.Namespace) -> Autoencoder:
    """The VAE of a run, or of a folder that this command wrote before."""
    import torch

    from pvvae.autoencoder import Autoencoder
    from pvvae.pretrained.vae_folder import is_published

    if not is_published(arguments.run):
        a = arguments
        return Autoencoder.from_run(a.run, latents=a.latents, step=a.step, measure=True)
    for option, value in (("--latents", arguments.latents), ("--step", arguments.step)):
        if value is not None:
            raise ConfigError(f"{option}: needs a run, {arguments.run} is a pretrained folder")
    return Autoencoder.from_pretrained(arguments.run, torch_dtype=torch.float32)
