"""``pvvae reconstruct``: videos through a trained VAE, or to a latent file and back."""

import argparse
import gc
import os
from collections.abc import Iterator
from contextlib import closing, nullcontext, suppress
from dataclasses import asdict, dataclass, field, replace
from functools import partial
from itertools import chain
from pathlib import Path
from statistics import fmean
from typing import TYPE_CHECKING, Any

from arch.ranges import Length
from launchers import memory_budget
from launchers.arguments import UNTOUCHED, add_command, existing_file, given_flags, number
from launchers.doctor.findings import in_bytes
from launchers.outputs import add_overwrite, check_ending, check_output
from launchers.rebuilt_folder import SCORES, RebuiltFolder, network_digest
from launchers.tile_options import add_tiles, chosen_tiling
from pvvae.errors import ConfigError, memory_line, said_of, shown

if TYPE_CHECKING:
    from tqdm import tqdm

    from launchers.arguments import Commands
    from pvvae.artefacts.watcher import ArtefactWatcher
    from pvvae.autoencoder import Autoencoder
    from pvvae.autoencoder.long_video import Frames, Rebuilder
    from pvvae.autoencoder.tiling import Tiling
    from pvvae.data.video.timeline import Timeline
    from pvvae.model import PredictiveVAE
    from pvvae.plan.reconstruction import Cuts, ReconstructionMemory
    from pvvae.pretrained.stored_facts import WeightFacts

EXAMPLE = """\
examples:
  pvvae reconstruct holiday.mp4 rebuilt.mp4 --run runs/vit_base
  pvvae reconstruct holiday.mp4 rebuilt.mp4 --run wan2.1 --memory 4GiB
  pvvae reconstruct videos rebuilt --run runs/vit_base           a folder, with rebuilt/scores.csv
  pvvae reconstruct in.mp4 z.safetensors --run runs/vit_base     only encode
  pvvae reconstruct z.safetensors out.mp4 --run runs/vit_base    only decode

The result has the length, size and frame times of the original, and no sound. PSNR is measured on
every frame, and grids, flicker and seams are named, before the result is compressed. For a folder,
a repeated command makes only the videos that are missing.

Memory hardly grows with the length. cnn, and vit with block_causal attention, process the video in
chunks, with the result of one pass. Other networks reconstruct it clip by clip. Chunks and tiles
are chosen to fit the free memory, or --memory.

A Transformer gets tiles of the size of its training crops, unless one clip is better without them.
It looks back only as far as its longest training clips, which is better than --whole-past.
"""
FRAMES = 17
"""The usual length of a clip (section 4.1)."""
LATENTS = ".safetensors"
RESULT_OPTIONS = ("frames", "tile", "overlap", "no-tiles", "windows", "whole-past")
"""The options that change a reconstruction."""
PIXEL_BYTES = 24
"""The least memory for each pixel of a latent file's clip, which is held twice in float32."""
UNKNOWN_RATE = 25
"""The frame rate of latents that record none."""


@dataclass
class _Scores:
    """What is measured while one video is reconstructed."""

    watcher: ArtefactWatcher
    psnrs: list[float] = field(default_factory=list)
    ssims: list[float] = field(default_factory=list)
    psnr: float = 0.0
    """The mean of ``psnrs`` without flat or exact frames."""
    caveat: str | None = None
    was_cut_to_fit: bool = False


def add(commands: Commands) -> None:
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
    reconstruct.add_argument(
        "video", type=Path, metavar="IN", help="a video, a folder of videos, or a latent file"
    )
    reconstruct.add_argument(
        "out",
        type=Path,
        metavar="OUT",
        help="an .mp4 file, a folder, or a .safetensors file for the latents",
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
    arguments.in_folder = arguments.video.is_dir()
    if arguments.in_folder:
        return _reconstruct_folder(arguments)
    if arguments.video.suffix.lower() == LATENTS:
        return _decode(arguments)
    existing_file(arguments.video, "video")
    if arguments.out.suffix.lower() == LATENTS:
        return _encode(arguments)
    check_ending(arguments.out, ".mp4", what="an MP4 video")
    check_output(arguments.out, sources=[arguments.video], overwrite=arguments.overwrite)
    if arguments.html is not None:
        check_ending(arguments.html, ".html", what="a page")
        check_output(arguments.html, sources=[arguments.video], overwrite=arguments.overwrite)

    from pvvae.data.video.timeline import read_timeline

    timeline = read_timeline(arguments.video)  # to the end, so that damage costs no computation
    scores = _one_video(arguments, timeline, *_opened(arguments.run))
    print(f"{arguments.out}: {len(scores.psnrs)} frames, PSNR {scores.psnr:.2f} dB")
    if scores.caveat:
        print(f"note: {scores.caveat}")
    _report_artefacts(arguments, scores.watcher)
    if arguments.memory is not None and (peak := memory_budget.held(peak=True)):
        print(f"peak memory: {in_bytes(peak)}, with a budget of {in_bytes(arguments.memory)}")
    return 0


def _one_video(
    arguments: argparse.Namespace, timeline: Timeline, vae: PredictiveVAE, facts: WeightFacts
) -> _Scores:
    """Reconstruct ``arguments.video`` into ``arguments.out``."""
    from pvvae.plan.reconstruction import Cuts, ReconstructionMemory

    frame, context = _frame_size(arguments.video), timeline.frames
    if facts.trained_frames and not arguments.whole_past:
        vae.backbone.look_back(facts.trained_frames)
        context = min(context, facts.trained_frames)
    length = _length(vae, facts, arguments.frames, most=timeline.frames)
    middle = (timeline.frames - 1) // length // 2 * length  # a video may open with a title
    trial = range(middle, middle + length)
    tiling = chosen_tiling(arguments, vae, facts.trained_sizes, frame, trial=trial)
    wanted = Cuts(frames=length, tiling=tiling)
    memory = ReconstructionMemory(vae, frame, context=context)
    scores = _within_memory(arguments, memory, wanted, timeline)
    if not timeline.timed:
        print(timeline.untimed(arguments.video))
    return scores


def _opened(source: Path) -> tuple[PredictiveVAE, WeightFacts]:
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


def _length(vae: PredictiveVAE, facts: WeightFacts, given: int | None, *, most: int) -> int:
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
    memory: ReconstructionMemory,
    wanted: Cuts,
    timeline: Timeline,
) -> _Scores:
    """Reconstruct in chunks and tiles that fit in memory, retrying with smaller ones on OOM."""
    from pvvae import distributed
    from pvvae.accelerator import keeping_freed_memory
    from pvvae.run.progress import say

    def fitted(room: int) -> Cuts:
        tile = arguments.tile is None and not arguments.no_tiles
        return memory.fitted(wanted, room, shorten=arguments.frames is None, tile=tile)

    room = memory_budget.room(arguments.memory)
    cuts = fitted(room)
    if not memory.fits(cuts, room):
        _say_too_little(arguments, needed=memory.needed(cuts, room), room=room)
    while True:
        if is_cut := (cuts.frames, cuts.tiling) != (wanted.frames, wanted.tiling):
            say(f"to fit into memory, the video is processed as with {_as_options(cuts)}")
        try:
            is_cpu = distributed.device().type == "cpu"
            keeps = is_cpu and memory.fits(cuts, room // memory_budget.HEAP_GROWTH)
            with keeping_freed_memory() if keeps else nullcontext():
                scores = _write(arguments, memory.rebuilder(cuts, room), timeline)
            return replace(scores, was_cut_to_fit=is_cut)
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


def _as_options(cuts: Cuts) -> str:
    from pvvae.autoencoder.tiling import size_in_words

    if cuts.tiling is None:
        return f"--frames {cuts.frames}"
    size = size_in_words(cuts.tiling.shape)
    return f"--frames {cuts.frames} --tile {size} --overlap {cuts.tiling.overlap}"


def _write(arguments: argparse.Namespace, rebuilder: Rebuilder, timeline: Timeline) -> _Scores:
    """Write the reconstruction, and score it before it is compressed."""
    import torch

    from pvvae.artefacts.watcher import ArtefactWatcher
    from pvvae.autoencoder.long_video import psnr_of_levels, unit
    from pvvae.data.video.video import iterate_video, write_video
    from pvvae.metrics.pixel_errors import counted_means, flat_frames, frame_ssim, trivial_frames
    from pvvae.run.progress import progress

    flat: list[bool] = []
    watcher = ArtefactWatcher(**rebuilder.borders(_frame_size(arguments.video))._asdict())
    scores = _Scores(watcher)
    with nullcontext() if arguments.in_folder else progress("reconstruct", timeline.frames) as bar:

        def frames() -> Iterator[Frames]:
            for clip, recon in rebuilder.rebuild(iterate_video(arguments.video, squared=False)):
                watcher.add(clip, recon, new_chunk=True)
                flat.extend(flat_frames(clip).tolist())
                for i in range(len(clip)):
                    scores.psnrs.append(psnr_of_levels(recon[i], clip[i]))
                    if arguments.in_folder:
                        with suppress(ConfigError):  # the frames are smaller than SSIM's window
                            ssim = frame_ssim(unit(recon[i, None]), unit(clip[i, None]))
                            scores.ssims.append(ssim.item())
                    yield recon[i].copy()  # a view would keep the chunk alive during the next
                    if bar is not None:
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
    psnrs = torch.tensor(scores.psnrs, dtype=torch.float64)
    trivial = trivial_frames(psnrs, torch.tensor(flat))
    count, (psnr,) = int(trivial.sum()), counted_means([psnrs], [trivial])
    caveat = f"the PSNR leaves out black, flat or exact frames ({count:,} of {len(flat):,})"
    if trivial.all():
        caveat = "every frame is black, flat or exact, which inflates PSNR"
    return replace(scores, psnr=psnr, caveat=caveat if count else None)


def _frame_size(video: Path) -> tuple[int, int]:
    from pvvae.data.video.video import iterate_video

    height, width, _ = next(iterate_video(video, squared=False)).shape
    return height, width


def _report_artefacts(arguments: argparse.Namespace, watcher: ArtefactWatcher) -> None:
    from pvvae.artefacts.summary import of_video

    found = of_video(watcher)
    for sentence in found.sentences:
        print(sentence)
    if arguments.html is not None:
        from pvvae.artefacts.page_section import write_artefact_page

        write_artefact_page(arguments.html, found.facts, title=arguments.video.name)
        print(f"{arguments.html}: a crop or a plot of each artefact")


# --- A folder of videos


def _reconstruct_folder(arguments: argparse.Namespace) -> int:
    from pvvae.data.file_names import printable

    targets, out = _targets(arguments), arguments.out
    names = {video: printable(video.relative_to(arguments.video).as_posix()) for video in targets}
    arguments.said, arguments.then, arguments.made = set(), (), f"{{out}}/{SCORES}"
    with closing(RebuiltFolder(out, targets, overwrite=arguments.overwrite)) as folder:
        vae, facts = _opened(arguments.run)
        options = {f"--{one}": vars(arguments)[one.replace("-", "_")] for one in RESULT_OPTIONS}
        digest = network_digest(vae, [_network_config(arguments.run), asdict(facts)])
        folder.resume(vae=digest, options=options, memory=arguments.memory)
        try:
            _fill(folder, arguments, list(targets), vae, facts)
        finally:
            has_scores = folder.write_scores(names)
            if not folder.is_untouched:
                how = " without --overwrite" if arguments.overwrite else ""
                kept = "the finished videos are kept in {out}"
                arguments.interrupted = f"{kept}; repeat the command{how} to continue"
    rows = list(folder.rows.values())
    if not (psnrs := [row["psnr"] for row in rows if "psnr" in row]):
        why = f"{out / SCORES} says why" if has_scores else UNTOUCHED.format(out=out)
        raise ConfigError(f"{arguments.video}: no video could be reconstructed; {why}")
    print(
        f"{out / SCORES}: {len(psnrs)} of {len(rows)} videos, with a mean PSNR of "
        f"{fmean(psnrs):.2f} dB and a lowest of {min(psnrs):.2f} dB"
    )
    return 0


def _fill(
    folder: RebuiltFolder,
    arguments: argparse.Namespace,
    videos: list[Path],
    vae: PredictiveVAE,
    facts: WeightFacts,
) -> None:
    """Reconstruct the videos that the folder lacks. A broken one does not stop the others."""
    from pvvae.data.file_names import printable
    from pvvae.data.video.timeline import read_timeline
    from pvvae.run.progress import progress, say

    left = [video for video in videos if video not in folder.rows]
    if done := len(videos) - len(left):
        say(f"{arguments.out}: has {done} of {len(videos)} videos from an earlier command")
    with progress("videos", len(videos), start=done) as bar:
        for video in left:
            own = {"video": video, "out": folder.unfinished(video)}
            try:
                one = argparse.Namespace(**vars(arguments) | own)
                scores = _one_video(one, read_timeline(video), vae, facts)
            except ConfigError as error:
                if str(error).startswith(("--frames", "--tile", "--overlap", "--windows")):
                    raise  # the option is at fault, and not this video
                folder.rows[video] = {"error": printable(str(error))}
                say(f"left out: {folder.rows[video]['error']}")
            else:
                more = {"memory": arguments.memory} if scores.was_cut_to_fit else {}
                folder.add(video, _row(scores), more=more)
            bar.update(1)


def _network_config(source: Path) -> dict[str, Any]:
    """The settings of the VAE that ``--run`` names, which its weights alone do not show."""
    from pvvae import config as codec
    from pvvae.pretrained.runs import vae_config
    from pvvae.pretrained.scored_runs import scored_vae
    from pvvae.pretrained.vae_source import peer_of

    return dict(codec.encode(peer_of(source) or vae_config(scored_vae(source))[0].portable()))


def _targets(arguments: argparse.Namespace) -> dict[Path, Path]:
    """The folder's videos, each with the file that its reconstruction may be written to."""
    from pvvae.data.prepare.sources import told, tree_of
    from pvvae.data.video.video import VIDEO_SUFFIXES

    folder, out = arguments.video, arguments.out
    if arguments.html is not None:
        raise ConfigError(f"--html: is for one video; for a folder, {SCORES} names the artefacts")
    if out.is_file() or out.suffix.lower() in (".mp4", LATENTS):
        raise ConfigError(f"{folder}: is a folder, and {out} is not; name two files or two folders")
    if out.resolve().is_relative_to(folder.resolve()):
        raise ConfigError(f"{out}: lies among the videos that are read; name a folder beside them")
    tree = tree_of(folder, suffixes=VIDEO_SUFFIXES)
    if tree.passed_over:
        print(f"{folder}: {told(tree.passed_over)}")
    if not tree.paths:
        raise ConfigError(f"{folder}: has no videos; name a folder of video files")
    sources, videos = {os.path.realpath(path) for path in tree.paths}, dict[Path, Path]()
    for video in sorted(tree.paths, key=lambda path: (path.suffix != ".mp4", path)):
        target = out / video.relative_to(folder).with_suffix(".mp4")
        while target in videos:  # a.mp4 and a.mov
            target = target.with_name(f"{target.stem}{video.suffix}.mp4")
        videos[target] = video
    for target in (out / SCORES, *videos):
        is_read = os.path.realpath(target) in sources
        check_output(
            target, sources=[target] * is_read, overwrite=True
        )  # RebuiltFolder checks the rest
    return {video: target for target, video in videos.items()}


def _row(scores: _Scores) -> dict[str, Any]:
    """A video's row in the table of scores."""
    from pvvae.artefacts.summary import of_video

    found = of_video(scores.watcher)
    notes = [*found.sentences[: len(found.facts["findings"])], scores.caveat or ""]
    return {
        "psnr": round(scores.psnr, 3),
        "worst_frame_psnr": round(min(scores.psnrs), 3),
        "worst_frame": scores.psnrs.index(min(scores.psnrs)),
        "ssim": round(fmean(scores.ssims), 4) if scores.ssims else "",
        "frames": len(scores.psnrs),
        "notes": " ".join(notes).strip(),
    }


# --- Latent files


def _encode(arguments: argparse.Namespace) -> int:
    from pvvae.autoencoder.long_video import valid_length
    from pvvae.data.video.timeline import read_timeline
    from pvvae.run.progress import progress

    vae = _autoencoder(arguments)
    timeline = read_timeline(arguments.video)
    normalized = any(vae.config.latents_mean) or set(vae.config.latents_std) != {1}
    length = arguments.frames or vae.config.trained_frames
    valid_length(vae.vae, length, "--frames")
    frame = _frame_size(arguments.video)
    _check_memory(arguments, vae, (length, *frame), vae.video_coder().tiling_for(frame))
    with progress("encode", timeline.frames) as bar:
        coder = replace(vae.video_coder(), reached=partial(_show, bar), squares_pixels=False)
        encoded = coder.encode(arguments.video, arguments.frames, normalized)
    encoded = replace(encoded, fps=float(timeline.rate), aspect=timeline.aspect)
    vae.save_latents(encoded, arguments.out)
    kind = "normalised" if normalized else "not normalised, since this VAE has no statistics"
    print(f"{arguments.out}: latents {tuple(encoded.latents.shape)}, {kind}")
    if timeline.times is not None:
        print(f"{arguments.video}: its frame rate varies, and only the mean rate is recorded")
    arguments.then = ("pvvae reconstruct {out} OUT.mp4 --run {run}",)
    return 0


def _decode(arguments: argparse.Namespace) -> int:
    from pvvae.data.video.encoders import FASTEST
    from pvvae.data.video.video import write_video
    from pvvae.run.progress import progress

    existing_file(arguments.video, "latent file")
    check_ending(arguments.out, ".mp4", what="an MP4 video")
    if arguments.frames is not None:
        raise ConfigError("--frames: the latents have the length of their clips; leave it out")
    vae = _autoencoder(arguments)
    encoded = vae.load_latents(arguments.video)
    if encoded.window and vae.backbone.needs_tiles and not (arguments.tile or arguments.no_tiles):
        with said_of(str(arguments.video)):
            vae.enable_windows(encoded.window)
    fps = encoded.fps or UNKNOWN_RATE
    if fps > FASTEST:
        raise ConfigError(
            f"{arguments.video}: records {fps:g} frames a second, which no video can have; encode "
            "the video again"
        )
    coder = vae.video_coder()
    _check_memory(arguments, vae, coder.clip_shape(encoded), coder.tiling_of(encoded))
    with progress("decode", encoded.shape[0]) as bar:
        clips = replace(coder, reached=partial(_show, bar)).decoded_clips(encoded)
        write_video(arguments.out, chain.from_iterable(clips), fps=fps, aspect=encoded.aspect)
    print(f"{arguments.out}: {encoded.shape[0]} frames, at {fps:g} frames a second")
    arguments.then = ()
    return 0


def _show(bar: tqdm[None], frames: float) -> None:
    """Move a bar to a number of frames. Fractions show the progress through a clip's tiles."""
    bar.n = int(frames) if frames == int(frames) else round(frames, 2)
    bar.miniters = 0
    bar.update(0)


def _check_memory(
    arguments: argparse.Namespace,
    vae: Autoencoder,
    clip: tuple[int, int, int],
    tiling: Tiling | None,
) -> None:
    """Refuse a ``clip`` (T, H, W) whose pixels do not fit, and warn if the network may not."""
    from pvvae.plan.reconstruction import Cuts, ReconstructionMemory
    from pvvae.run.progress import say

    frames, height, width = clip
    room, pixels = memory_budget.room(None), PIXEL_BYTES * frames * height * width
    what = f"{arguments.video}: a clip of {frames} frames of {width:,} x {height:,} pixels"
    if pixels > room:
        raise ConfigError(
            f"{what} needs at least {in_bytes(pixels)}, and {in_bytes(room)} are free; encode the "
            "video with fewer --frames, or use a machine with more memory"
        )
    memory = ReconstructionMemory(vae.vae, (height, width), context=frames)
    if not memory.fits(cuts := Cuts(frames=frames, tiling=tiling), room):
        needed = in_bytes(memory.needed(cuts, room))
        say(f"{what} may need {needed}, and {in_bytes(room)} are free; a smaller --tile needs less")


def _autoencoder(arguments: argparse.Namespace) -> Autoencoder:
    """Check the options for a latent file, and open the VAE with the tiles that they ask for."""
    from pvvae import distributed
    from pvvae.autoencoder import Autoencoder
    from pvvae.pretrained.vae_folder import WEIGHTS
    from pvvae.pretrained.vae_source import peer_of

    a = arguments
    check_output(a.out, sources=[a.video, a.run, a.run / WEIGHTS], overwrite=a.overwrite)
    if given := given_flags(a, "html", "memory", "whole-past"):
        raise ConfigError(f"{given[0]}: does not apply to a latent file; leave it out")
    if a.overlap is not None and a.tile is None:
        raise ConfigError("--overlap: needs --tile")
    if peer_of(a.run) is not None:
        raise ConfigError(
            f"--run: {a.run} is another project's VAE; store its latents with the stage "
            "extract_latents, since latent files are for ours"
        )
    vae = Autoencoder.from_run(a.run).float().to(distributed.device())
    with said_of("--windows" if a.windows else "--tile"):
        if a.windows:
            vae.enable_windows()
        elif a.no_tiles:
            vae.disable_tiling()
        elif a.tile:
            vae.enable_tiling(a.tile, a.overlap)
    return vae
