"""``pvvae reconstruct``: a video through a trained VAE."""

import argparse
import gc
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Length
from launchers import memory_budget
from launchers.arguments import UNTOUCHED, add_command, existing_file, number
from launchers.doctor.findings import in_bytes
from launchers.outputs import add_overwrite, check_ending, check_output
from launchers.tile_options import add_tiles, chosen_tiling
from pvvae.errors import ConfigError, memory_line, shown

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from pvvae.autoencoder.long_video import Frames, Rebuilder
    from pvvae.data.video.timeline import Timeline
    from pvvae.model import PredictiveVAE
    from pvvae.pretrained.stored_facts import WeightFacts
    from pvvae.workflows.artefacts.watcher import ArtefactWatcher
    from pvvae.workflows.plan.reconstruction import Cuts, ReconstructionMemory

EXAMPLE = """\
examples:
  pvvae reconstruct holiday.mp4 rebuilt.mp4 --run runs/vit_base
  pvvae reconstruct holiday.mp4 rebuilt.mp4 --run wan2.1 --memory 4GiB

The result has the length, size and frame times of the original, and no sound. PSNR is measured on
every frame, and grids, flicker and seams are named, before the result is compressed.

Memory hardly grows with the length. cnn, and vit with block_causal attention, process the video in
chunks, with the result of one pass. Other networks reconstruct it clip by clip. Chunks and tiles
are chosen to fit the free memory, or --memory.

A Transformer gets tiles of the size of its training crops, unless one clip is better without them.
It looks back only as far as its longest training clips, which is better than --whole-past.
"""
FRAMES = 17
"""The usual length of a clip (section 4.1)."""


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
        "--run",
        type=Path,
        required=True,
        metavar="RUN",
        help="folder of a pipeline or a VAE stage, an export, a peer's name or YAML file, or a VAE "
        "folder of diffusers",
    )
    reconstruct.add_argument(
        "--frames",
        type=number(Length),
        metavar="N",
        help="frames of a clip or of the first chunk, 1 + a multiple of the VAE's stride in time; "
        "default: 17, or the nearest length that suits the VAE and the memory",
    )
    add_tiles(reconstruct, default="a Transformer's training size, or what fits into memory")
    reconstruct.add_argument(
        "--memory",
        type=memory_budget.memory_size,
        metavar="SIZE",
        help="the most memory to use on the GPU, or without one in the whole process, such as "
        "4GiB; default: what is free",
    )
    reconstruct.add_argument(
        "--whole-past",
        action="store_true",
        help="let a Transformer look back over all of the video; time for a frame and memory then "
        "grow with the length",
    )
    reconstruct.add_argument(
        "--html",
        type=Path,
        metavar="FILE",
        help="write a page with a crop or a plot of each artefact",
    )
    add_overwrite(reconstruct)


def _reconstruct(arguments: argparse.Namespace) -> int:
    existing_file(arguments.video, "video")
    check_ending(arguments.out, ".mp4", what="an MP4 video")
    check_output(arguments.out, sources=[arguments.video], overwrite=arguments.overwrite)
    if arguments.html is not None:
        check_ending(arguments.html, ".html", what="a page")
        check_output(arguments.html, sources=[arguments.video], overwrite=arguments.overwrite)

    from pvvae.data.video.timeline import read_timeline
    from pvvae.workflows.plan.reconstruction import Cuts, ReconstructionMemory

    timeline = read_timeline(arguments.video)  # to the end, so that damage costs no computation
    frame = _frame_size(arguments.video)
    vae, facts = _opened(arguments.run)
    context = timeline.frames
    if facts.trained_frames and not arguments.whole_past:
        vae.backbone.look_back(facts.trained_frames)
        context = min(context, facts.trained_frames)
    length = _length(vae, facts, arguments.frames, most=timeline.frames)
    middle = (timeline.frames - 1) // length // 2 * length  # a video may open with a title
    trial = range(middle, middle + length)
    tiling = chosen_tiling(arguments, vae, facts.trained_sizes, frame, trial=trial)
    wanted = Cuts(frames=length, tiling=tiling)
    memory = ReconstructionMemory(vae, frame, context=context)
    psnrs, note, watcher = _within_memory(arguments, memory, wanted, timeline)
    if not timeline.timed:
        print(timeline.untimed(arguments.video))
    print(f"{arguments.out}: {len(psnrs)} frames, PSNR {sum(psnrs) / len(psnrs):.2f} dB")
    if note:
        print(f"note: {note}")
    del vae, memory
    _report_artefacts(arguments, watcher)
    if arguments.memory is not None and (peak := memory_budget.held(peak=True)):
        print(f"peak memory: {in_bytes(peak)}, with a budget of {in_bytes(arguments.memory)}")
    return 0


def _opened(source: Path) -> "tuple[PredictiveVAE, WeightFacts]":
    """Load a VAE onto this process's device, with its training clip sizes if pvvae trained it."""
    from pvvae import distributed
    from pvvae.pretrained.runs import load_vae, trained_frames, trained_sizes
    from pvvae.pretrained.scored_runs import scored_vae
    from pvvae.pretrained.stored_facts import WeightFacts
    from pvvae.pretrained.vae_source import open_vae, peer_of

    if (peer := peer_of(source)) is not None:
        return open_vae(peer).to(distributed.device()), WeightFacts()
    run = scored_vae(source)
    vae = load_vae(run).to(distributed.device())
    backbone = vae.backbone
    if backbone.causal and not backbone.streams and (own := backbone.overridden_coding()):
        print(f"{run}: its plugin has its own {own[0]}, so it takes clips and does not stream")
    return vae, WeightFacts(trained_frames=trained_frames(run), trained_sizes=trained_sizes(run))


def _length(vae: "PredictiveVAE", facts: "WeightFacts", given: int | None, *, most: int) -> int:
    """The length of a clip or of the first chunk, for a video of ``most`` frames."""
    from pvvae.autoencoder.long_video import next_length, valid_length

    length = given or FRAMES
    if given is not None:
        valid_length(vae, given, "--frames")
    elif vae.backbone.attends_globally and not vae.backbone.streams and facts.trained_frames > 1:
        length = min(length, facts.trained_frames)  # longer clips fail as larger frames do
    return next_length(vae, min(length, most))


def _within_memory(
    arguments: argparse.Namespace,
    memory: "ReconstructionMemory",
    wanted: "Cuts",
    timeline: "Timeline",
) -> "tuple[list[float], str | None, ArtefactWatcher]":
    """Reconstruct in chunks and tiles that fit in memory, retrying with smaller ones on OOM."""
    from pvvae.run.progress import say

    def fitted(room: int) -> "Cuts":
        tile = arguments.tile is None and not arguments.no_tiles
        return memory.fitted(wanted, room, shorten=arguments.frames is None, tile=tile)

    room = memory_budget.room(arguments.memory)
    cuts = fitted(room)
    if not memory.fits(cuts, room):
        _say_too_little(arguments, needed=memory.needed(cuts, room), room=room)
    while True:
        if (cuts.frames, cuts.tiling) != (wanted.frames, wanted.tiling):
            say(f"to fit into memory, the video is processed as with {_as_options(cuts)}")
        try:
            return _write(arguments, memory.rebuilder(cuts, room), timeline)
        except (MemoryError, RuntimeError) as error:
            if memory_line(error) is None:
                raise
            cause = shown(str(error) or "none was left", 120)
        gc.collect()  # only now has the traceback let go of the failed attempt's tensors
        room = min(memory_budget.room(arguments.memory), room, memory.needed(cuts, room)) * 2 // 3
        failed, cuts = cuts, fitted(room)
        if cuts == failed:
            raise ConfigError(
                f"not enough memory for {_as_options(cuts)} ({cause}); {_remedy(arguments)}"
            )
        say("the memory ran out, so the reconstruction starts again in smaller pieces")


def _say_too_little(arguments: argparse.Namespace, *, needed: int, room: int) -> None:
    """Raise if the memory needed exceeds ``--memory``; otherwise warn, as it is an estimate."""
    from pvvae.run.progress import say

    total, remedy = needed + memory_budget.held(), _remedy(arguments)
    if arguments.memory is not None and total > arguments.memory:
        raise ConfigError(
            f"--memory: this VAE and video need at least {in_bytes(total)}, which is more than "
            f"{in_bytes(arguments.memory)}; {remedy}"
        )
    say(f"this may need {in_bytes(needed)}, and {in_bytes(room)} are free; if it fails, {remedy}")


def _remedy(arguments: argparse.Namespace) -> str:
    fixed = {"--tile": arguments.tile, "--no-tiles": arguments.no_tiles}
    fixed["--whole-past"] = arguments.whole_past
    given = " and ".join(option for option, value in fixed.items() if value)
    return f"{f'leave out {given}' if given else 'give fewer --frames'}, or allow more memory"


def _as_options(cuts: "Cuts") -> str:
    from pvvae.autoencoder.tiling import size_in_words

    if cuts.tiling is None:
        return f"--frames {cuts.frames}"
    size = size_in_words(cuts.tiling.shape)
    return f"--frames {cuts.frames} --tile {size} --overlap {cuts.tiling.overlap}"


def _write(
    arguments: argparse.Namespace, rebuilder: "Rebuilder", timeline: "Timeline"
) -> "tuple[list[float], str | None, ArtefactWatcher]":
    """Write the reconstruction; return per-frame PSNRs, any caveat, and the artefact watcher."""
    import torch

    from pvvae.autoencoder.long_video import psnr_of_levels
    from pvvae.data.video.video import iterate_video, write_video
    from pvvae.metrics.pixel_errors import flat_frames, inflation
    from pvvae.run.progress import progress
    from pvvae.workflows.artefacts.watcher import ArtefactWatcher

    psnrs: list[float] = []
    flat: list[bool] = []
    watcher = ArtefactWatcher(**rebuilder.borders(_frame_size(arguments.video))._asdict())
    with progress("reconstruct", timeline.frames) as bar:

        def frames() -> "Iterator[Frames]":
            for clip, recon in rebuilder.rebuild(iterate_video(arguments.video, squared=False)):
                watcher.add(clip, recon, new_chunk=True)
                flat.extend(flat_frames(clip).tolist())
                for i in range(len(clip)):
                    psnrs.append(psnr_of_levels(recon[i], clip[i]))
                    yield recon[i].copy()  # a view would keep the chunk alive during the next
                    bar.update(1)
                del clip, recon
                memory_budget.release_freed_memory()

        write_video(
            arguments.out,
            frames(),
            fps=float(timeline.rate),
            times=timeline.times,
            aspect=timeline.aspect,
        )
    inflated = inflation([torch.tensor(psnrs)], [torch.tensor(flat)])
    return psnrs, inflated.note if inflated else None, watcher


def _frame_size(video: Path) -> tuple[int, int]:
    from pvvae.data.video.video import iterate_video

    height, width, _ = next(iterate_video(video, squared=False)).shape
    return height, width


def _report_artefacts(arguments: argparse.Namespace, watcher: "ArtefactWatcher") -> None:
    from pvvae.workflows.artefacts.summary import of_video

    found = of_video(watcher)
    for sentence in found.sentences:
        print(sentence)
    if arguments.html is not None:
        from pvvae.workflows.artefacts.page_section import write_artefact_page

        write_artefact_page(arguments.html, found.facts, title=arguments.video.name)
        print(f"{arguments.html}: a crop or a plot of each artefact")
    elif found.facts["findings"]:
        print("--html PAGE.html writes a page with a crop or a plot of each artefact")
