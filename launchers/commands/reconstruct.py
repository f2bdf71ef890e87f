"""``pvvae reconstruct``: a video through a trained VAE."""

import argparse
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Length, Number, Pixels
from launchers.arguments import UNTOUCHED, add_command, existing_file, number
from launchers.outputs import add_overwrite, check_ending, check_output
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from pvvae.autoencoder.long_video import Frames
    from pvvae.autoencoder.tiling import Tiling

EXAMPLE = """\
example:
  pvvae reconstruct holiday.mp4 rebuilt.mp4 --run runs/vit_base

The result has the length, size and frame times of the original, and no sound. Memory does not grow
with the length: cnn, and vit with block_causal attention, process the video in chunks, with the
result of one pass. Others reconstruct it clip by clip.

Such a Transformer looks back only as far as the longest clips in its training. This is faster than
looking back over the whole video, as with --whole-past, and no worse.

If a frame does not fit into memory, --tile cuts it into tiles and blends their edges. PSNR is
measured on every frame, before the result is compressed.
"""


def add(commands: "Commands") -> None:
    """Declare the command."""
    reconstruct = add_command(
        commands,
        "reconstruct",
        help="send a video through a trained VAE",
        more=EXAMPLE,
        run=_reconstruct,
        interrupted=UNTOUCHED,
        made="{out}",
        then=("pvvae predict {video} PREDICTED.mp4 --run {run}",),
    )
    reconstruct.add_argument("video", type=Path, metavar="IN.mp4", help="the video to reconstruct")
    reconstruct.add_argument(
        "out", type=Path, metavar="OUT.mp4", help="where the result is written"
    )
    reconstruct.add_argument(
        "--run", type=Path, required=True, metavar="RUN", help="folder of a pipeline or a VAE stage"
    )
    reconstruct.add_argument(
        "--frames",
        type=number(Length),
        default=17,
        metavar="N",
        help="frames of a clip or of the first chunk, 1 + a multiple of 4; fewer take less memory; "
        "default: 17",
    )
    reconstruct.add_argument(
        "--tile",
        type=number(Pixels),
        metavar="PIXELS",
        help="tile size in pixels; default: no tiling",
    )
    reconstruct.add_argument(
        "--overlap",
        type=number(Number),
        metavar="PIXELS",
        help="tile overlap in pixels; default: a quarter of a tile",
    )
    reconstruct.add_argument(
        "--whole-past",
        action="store_true",
        help="let a Transformer look back over all of the video; time for a frame and memory then "
        "grow with the length",
    )
    add_overwrite(reconstruct)


def _reconstruct(arguments: argparse.Namespace) -> int:
    existing_file(arguments.video, "video")
    check_ending(arguments.out, ".mp4", what="an MP4 video")
    check_output(arguments.out, sources=[arguments.video], overwrite=arguments.overwrite)

    from pvvae import distributed
    from pvvae.autoencoder.long_video import Rebuilder, valid_length
    from pvvae.data.video.timeline import read_timeline
    from pvvae.data.video.video import iterate_video, write_video
    from pvvae.pretrained.runs import load_vae, trained_frames
    from pvvae.pretrained.scored_runs import scored_vae
    from pvvae.run.progress_bar import progress

    facts = read_timeline(arguments.video)  # to the end, so that damage costs no computation
    run = scored_vae(arguments.run)
    vae = load_vae(run).to(distributed.device())
    if not arguments.whole_past:
        vae.backbone.look_back(trained_frames(run))
    valid_length(vae, arguments.frames, "--frames")
    tiling = _tiling(arguments.tile, arguments.overlap, stride=vae.backbone.stride.space)
    rebuilder = Rebuilder(vae, frames=arguments.frames, tiling=tiling)
    psnrs: list[float] = []
    with progress("reconstruct", facts.frames) as bar:

        def frames() -> "Iterator[Frames]":
            for recon, psnr in rebuilder.scored(iterate_video(arguments.video, squared=False)):
                psnrs.append(psnr)
                yield recon
                bar.update(1)

        write_video(
            arguments.out,
            frames(),
            fps=float(facts.rate),
            times=facts.times,
            aspect=facts.aspect,
        )
    if not facts.timed:
        print(facts.untimed(arguments.video))
    print(f"{arguments.out}: {len(psnrs)} frames, PSNR {sum(psnrs) / len(psnrs):.2f} dB")
    return 0


def _tiling(size: int | None, overlap: int | None, *, stride: int) -> "Tiling | None":
    """What the two options say; a quarter of a tile is shared unless told otherwise.

    Raises:
        ConfigError: naming the option.
    """
    from pvvae.autoencoder.tiling import Tiling

    if size is None:
        if overlap is not None:
            raise ConfigError("--overlap: needs --tile")
        return None
    for option, value in (("--tile", size), ("--overlap", overlap or 0)):
        if value % stride or value < 0:
            raise ConfigError(f"{option}: must be a multiple of {stride}, got {value}")
    shared = size // 4 // stride * stride if overlap is None else overlap
    try:
        return Tiling(size=size, overlap=shared)
    except ValueError as error:
        raise ConfigError(f"--overlap: {error}") from None
