"""The cost of tiles in PSNR, time and memory."""

import argparse
import math
import os
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from itertools import cycle, islice
from multiprocessing import get_context
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any

from arch.ranges import Count, Length, Number, Pixels
from launchers.arguments import add_number, clip_of, existing_file, number
from launchers.bench.models import builder, declare_models
from launchers.memory_budget import memory_size
from pvvae.errors import ConfigError, said_of

if TYPE_CHECKING:
    from torch import Tensor

    from arch.interface import Backbone
    from pvvae.autoencoder.long_video import Frames
    from pvvae.autoencoder.tiling import Tiling
    from pvvae.model import PredictiveVAE


# --- Peak memory of ``pvvae reconstruct`` on full HD video

GIB = 2**30
HEIGHT, WIDTH = 1080, 1920
LOOPED_FRAMES = 25
"""Frames of the given video that are scaled and repeated."""


def measure_memory(arguments: argparse.Namespace) -> dict[str, Any]:
    """Run ``pvvae reconstruct`` for each length with a memory budget, and optionally without."""
    runs = {}
    with TemporaryDirectory() as folder:
        video, out = Path(folder, "in.mp4"), Path(folder, "out.mp4")
        for length in arguments.lengths:
            _write_looped(arguments.video, video, length)
            words = [str(video), str(out), "--run", str(arguments.run), "--overwrite"]
            budget = f"{arguments.memory / 2**20:f}MiB"
            runs[f"{length} frames"] = _measured([*words, "--memory", budget])
            if arguments.unlimited:
                runs[f"{length} frames, no budget"] = _measured(words)
    first, *others = runs
    ratios = {
        f"{name}/{first} peak memory": runs[name]["peak_bytes"] / runs[first]["peak_bytes"]
        for name in others
    }
    protocol = {"run": str(arguments.run), "size": [HEIGHT, WIDTH], "budget": arguments.memory}
    return {"ratios": ratios, "runs": runs, "protocol": protocol}


def memory_table(result: Mapping[str, Any]) -> list[str]:
    """The result as lines for a terminal."""
    return [f"budget: {result['protocol']['budget'] / GIB:.2f} GiB"] + [
        f"{name}: {of['peak_bytes'] / GIB:.2f} GiB, {of['cpu_seconds']:.0f} CPU seconds, "
        f"{of['psnr']:.2f} dB, {of['cuts'] or 'nothing shrunk to fit'}"
        for name, of in result["runs"].items()
    ]


def _write_looped(source: Path, path: Path, frames: int) -> None:
    """Write the beginning of ``source`` in full HD, forwards and backwards, as fast as possible."""
    import av

    from pvvae.data.video.video import iterate_video

    pictures = [
        av.VideoFrame.from_ndarray(frame, format="rgb24").reformat(WIDTH, HEIGHT, "yuv420p")
        for frame in islice(iterate_video(source), LOOPED_FRAMES)
    ]
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=25, options={"preset": "ultrafast"})
        stream.cctx.height, stream.cctx.width = HEIGHT, WIDTH
        for place, picture in enumerate(islice(cycle(pictures + pictures[::-1]), frames)):
            picture.pts = place
            container.mux(stream.encode(picture))
        container.mux(stream.encode(None))


def _measured(words: list[str]) -> dict[str, Any]:
    """Run ``pvvae reconstruct``, and return its peak memory, CPU time, PSNR and tiling."""
    # Linux counts the parent's peak in that of a child, so the parent is a fresh, small process.
    with get_context("spawn").Pool(1) as pool:
        return pool.apply(_measured_as_child, (words,))


def _measured_as_child(words: list[str]) -> dict[str, Any]:
    command = [sys.executable, "-m", "launchers", "reconstruct", *words]
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ) as process:
        assert process.stdout is not None
        said = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
    if status or not (psnr := re.search(r"frames, PSNR ([\d.]+)", said)):
        last = said.strip().rpartition("\n")[2] or "it was killed"
        raise ConfigError(f"pvvae reconstruct failed: {last.removeprefix('pvvae: ')}")
    cuts, peak = (re.search(line, said) for line in (r"as with (--.*)", r"peak memory: (.*?),"))
    return {
        "peak_bytes": usage.ru_maxrss * 1024,
        "reported_peak": peak and peak[1],
        "cpu_seconds": usage.ru_utime + usage.ru_stime,
        "psnr": float(psnr[1]),
        "cuts": cuts and cuts[1],
    }


# --- PSNR by tile size and overlap

TILE_BATCH = 8


def measure_sizes(arguments: argparse.Namespace) -> dict[str, Any]:
    """Reconstruct the first clip of the video, or of each MP4 file in a folder."""
    import numpy as np
    import torch

    from pvvae import distributed
    from pvvae.autoencoder.long_video import Rebuilder, helpful_tiling, valid_length
    from pvvae.autoencoder.tiling import Tiling, with_tile_key
    from pvvae.data.video.video import iterate_video
    from pvvae.model import PredictiveVAE
    from pvvae.pretrained.runs import load_vae, trained_sizes, vae_config

    vae, sizes = load_vae(arguments.run), trained_sizes(arguments.run)
    valid_length(vae, arguments.frames, "--frames")
    videos = sorted(arguments.video.glob("*.mp4")) or [arguments.video]
    clips = [np.stack(list(islice(iterate_video(one), arguments.frames))) for one in videos]
    defaults = [helpful_tiling(vae.to(distributed.device()), sizes, clip) for clip in clips]

    def psnrs(network: PredictiveVAE, tiling: Tiling | None, *, default: bool) -> list[float]:
        found = []
        for clip, chosen in zip(clips, defaults, strict=True):
            tiles = chosen if default else tiling
            network = network.to(distributed.device()).eval()
            rebuilder = Rebuilder(network, frames=arguments.frames, tiling=tiles, batch=TILE_BATCH)
            found.append(statistics.mean(psnr for _, psnr in rebuilder.scored(clip)))
        return found

    stride, tilings = vae.backbone.stride.space, []
    with said_of("--sizes"):
        for size in arguments.sizes:
            overlaps = sorted({size * quarters // 4 // stride * stride for quarters in range(3)})
            tilings += [Tiling.of(size, overlap, stride=stride) for overlap in overlaps]
    rows = {"default": psnrs(vae, None, default=True), "no tiles": psnrs(vae, None, default=False)}
    rows |= {str(tiling): psnrs(vae, tiling, default=False) for tiling in tilings}
    best = max(map(statistics.mean, rows.values()))
    with suppress(ConfigError):  # only a Transformer has them
        windowed = with_tile_key(vae, str(arguments.run), "windows", frame=clips[0].shape[1:3])
        rows["windows"] = psnrs(windowed, None, default=False)
    torch.manual_seed(0)
    rows["untrained"] = psnrs(
        PredictiveVAE(vae_config(arguments.run)[0].build()), None, default=True
    )
    rows["baseline"] = psnrs(load_vae(arguments.baseline), None, default=False)
    rows |= _in_python(arguments.run, clips, arguments.frames)
    protocol = {"trained_sizes": sizes, "clips": [list(clip.shape[:3]) for clip in clips]}
    protocol |= {"videos": [video.name for video in videos]}
    below = best - statistics.mean(rows["default"])
    return {"ratios": {}, "psnr": rows, "default_below_best": below, "protocol": protocol}


def _in_python(run: Path, clips: list[Frames], frames: int) -> dict[str, list[float]]:
    """The PSNRs with the tiles of ``enable_tiling()``, for the whole VAE and for its decoder."""
    from pvvae import distributed
    from pvvae.autoencoder import Autoencoder
    from pvvae.autoencoder.long_video import psnr_of_levels

    tiled, whole = (Autoencoder.from_run(run).to(distributed.device()) for _ in range(2))
    tiled.enable_tiling()
    whole.disable_tiling()

    def psnr(encoder: Autoencoder, clip: Frames) -> float:
        recon = tiled.decode_video(encoder.encode_video(clip, frames=frames, normalized=False))
        return statistics.mean(map(psnr_of_levels, recon, clip, strict=True))

    encoders = {"enable_tiling()": tiled, "enable_tiling(), latents of whole frames": whole}
    return {name: [psnr(one, clip) for clip in clips] for name, one in encoders.items()}


def sizes_table(result: Mapping[str, Any]) -> list[str]:
    """The result as lines for a terminal."""
    lines = ["     mean  least gain over no tiles"]
    for name, of in result["psnr"].items():
        least = min(one - whole for one, whole in zip(of, result["psnr"]["no tiles"], strict=True))
        lines.append(f"{statistics.mean(of):6.2f} dB  {least:+z6.2f} dB  {name}")
    return [*lines, f"the default is {result['default_below_best']:.2f} dB below the best"]


# --- Speed of tiles and of windows

TENFOLD = "ten times the pixels"
KEEPING = "keeping freed memory"


def measure_speed(arguments: argparse.Namespace) -> dict[str, Any]:
    """Decode random latents with fresh weights. The first pass measures memory, and warms up."""
    import torch

    from pvvae import distributed
    from pvvae.evaluate.timing.rounds import interleaved, timed
    from pvvae.evaluate.timing.speed import device_name, now, processor_name
    from pvvae.run.progress import say

    clip = frames, height, width = clip_of(arguments.clip)
    if max(height, width) <= arguments.tile:
        raise ConfigError("--tile: the picture is no larger than a tile")
    builds = {name: builder(name, (1, 3, *clip)) for name in arguments.models}
    decoders = {}
    facts: dict[str, dict[str, Any]] = {}
    with torch.no_grad():
        for name, build in builds.items():
            say(f"building {name}")
            model = build().eval()
            model.discard(model.encoder)
            model.to(distributed.device())
            cells = (side // model.stride.space for side in (height, width))
            shape = (1, model.latent_channels, model.latent_frames(frames), *cells)
            z = torch.randn(shape, device=distributed.device())
            with said_of(f"--tile: {name}"):
                decode, tiling = _tiled_decoding(model, arguments.tile, (height, width))
            decoders[name] = partial(decode, z)
            facts[name] = {"tiles": str(tiling)} | _memory(model, decoders[name], z)
        # On a CPU that other programs share, only this process's own time is comparable.
        clock = now if distributed.device().type == "cuda" else time.process_time
        say(f"{arguments.rounds} rounds of {', '.join(decoders)}")
        timers = {name: timed(decoder, clock=clock) for name, decoder in decoders.items()}
        for name, laps in interleaved(timers, warmup=0, rounds=arguments.rounds).items():
            facts[name]["seconds"] = laps
    *ours, other = facts
    seconds = {name: statistics.median(of["seconds"]) for name, of in facts.items()}
    ratios = {}
    for name in ours:
        ratios[f"{name}/{other}"] = seconds[other] / seconds[name]
        ratios[f"{name}/{other} peak memory"] = (
            facts[name]["peak_bytes"] / facts[other]["peak_bytes"]
        )
    protocol = {"clip": list(clip), "device": device_name(), "processor": processor_name()}
    return {"ratios": ratios, "models": facts, "protocol": protocol}


def speed_table(result: Mapping[str, Any]) -> list[str]:
    """The result as lines for a terminal."""
    return [
        f"{name}: {statistics.median(of['seconds']):.3g} s, {of['peak_bytes'] / GIB:.2f} GiB "
        f"({of['weight_bytes'] / GIB:.2f} for weights), {of['tiles']}"
        for name, of in result["models"].items()
    ]


def _tiled_decoding(
    model: Backbone, tile: int, frame: tuple[int, int]
) -> tuple[Callable[[Tensor], Tensor], Tiling]:
    """The tiled decoding of diffusers for its Wan VAEs, and ours for all others.

    diffusers cuts its last tiles short. Ours have one size, so they are evened out as
    ``reconstruct`` does it: the same overlap, and no tile larger than ``tile``. Small tiles are
    batched as in ``reconstruct`` too.
    """
    from arch.peers.diffusers import Peer
    from pvvae import distributed
    from pvvae.autoencoder.tiling import Tiling, decode_tiles, even_tiling
    from pvvae.plan.reconstruction import BATCHED_PIXELS

    tiling = Tiling.of(tile, None, stride=model.stride.space)
    step = tile - tiling.overlap
    if isinstance(model, Peer) and type(model.network).__name__ == "AutoencoderKLWan":
        model.network.enable_tiling(tile, tile, step, step)
        return model.decode, tiling
    rows, columns = (max(-(-(side - tiling.overlap) // step), 1) for side in frame)
    tiling = even_tiling(frame, (rows, columns), tiling.overlap, stride=model.stride.space)
    batch = max(BATCHED_PIXELS[distributed.device().type] // math.prod(tiling.shape), 1)
    return partial(decode_tiles, model, tiling=tiling, batch=batch), tiling


def _memory(model: Backbone, decode: Callable[[], Tensor], z: Tensor) -> dict[str, Any]:
    """Bytes of the decoder's weights, and the peak of all tensors with them."""
    from pvvae.plan.storages import LiveStorages

    held = [*model.parameters(), *model.buffers()]
    with LiveStorages([*held, z]) as live:
        decode()
    weights = sum(tensor.nbytes for tensor in held)
    return {"weight_bytes": weights, "peak_bytes": weights + live.peak}


def measure_windows(arguments: argparse.Namespace) -> dict[str, Any]:
    """Time a Transformer's round trips in default tiles, in windows, and on ten times the area."""
    import torch

    from pvvae import distributed
    from pvvae.accelerator import keeping_freed_memory
    from pvvae.autoencoder.tiling import with_tile_key
    from pvvae.data.clip_shape import latent_grid
    from pvvae.evaluate.timing.rounds import interleaved, timed
    from pvvae.evaluate.timing.speed import device_name, now, processor_name
    from pvvae.pretrained.runs import load_vae

    clip = frames, height, width = clip_of(arguments.clip)
    vae = load_vae(arguments.run).to(distributed.device())
    latent_grid(vae.backbone, clip=clip, where="--clip")
    with_key = partial(with_tile_key, vae, str(arguments.run), frame=(height, width))
    tiled, windowed = with_key("trained").backbone, with_key("windows").backbone
    x = torch.rand(1, 3, frames, height, width, device=distributed.device())
    ways = {"tiles": (tiled, x), "windows": (windowed, x), TENFOLD: (windowed, x.tile(2, 5))}

    def round_trip(model: Backbone, pixels: Tensor) -> Tensor:
        return model.decode(model.encode(pixels).mean)

    clock = now if x.is_cuda else time.process_time
    with torch.no_grad():
        facts = {n: _memory(m, partial(round_trip, m, y), y) for n, (m, y) in ways.items()}
        timers = {name: timed(partial(round_trip, *way), clock=clock) for name, way in ways.items()}
        for name, laps in interleaved(timers, warmup=0, rounds=arguments.rounds).items():
            facts[name] |= {"seconds": laps, "tiles": "x".join(map(str, ways[name][1].shape[2:]))}
        with keeping_freed_memory():
            kept = {} if x.is_cuda else interleaved(timers, warmup=1, rounds=arguments.rounds)
    seconds = {name: statistics.median(of["seconds"]) for name, of in facts.items()}
    used = {name: of["peak_bytes"] - of["weight_bytes"] for name, of in facts.items()}
    ratios = {
        "windows/tiles": seconds["tiles"] / seconds["windows"],
        f"{TENFOLD}/windows time": seconds[TENFOLD] / seconds["windows"],
        f"{TENFOLD}/windows peak memory": used[TENFOLD] / used["windows"],
    }
    if kept:
        for name, laps in kept.items():
            facts[name]["seconds_keeping_memory"], seconds[name] = laps, statistics.median(laps)
        ratios[f"windows/tiles, {KEEPING}"] = seconds["tiles"] / seconds["windows"]
        ratios[f"{TENFOLD}/windows time, {KEEPING}"] = seconds[TENFOLD] / seconds["windows"]
    protocol = {"clip": list(clip), "device": device_name(), "processor": processor_name()}
    return {"ratios": ratios, "models": facts, "protocol": protocol}


# --- The command, and PSNR at the seams

HELP = "what cutting pictures into tiles costs, in dB, memory and time"
EXAMPLE = """\
examples:
  pvvae bench tiles --run runs/lapped/cpu/vae --video in.mp4 --tile 256
  pvvae bench tiles --measure sizes --run runs/vit_base --video in.mp4 --sizes 48 64 96
  pvvae bench tiles --measure memory --run box:pca --video in.mp4 --memory 4GiB
  pvvae bench tiles --measure speed --models cnn vit wan2.2 --clip 17x720x1280

seams: The first clip of a video goes through a trained VAE whole, and in tiles with each overlap.
PSNR is taken against the whole picture's reconstruction (what the seams are) and against the video
(what they do to it), within 16 pixels of a tile's edge and elsewhere.

sizes: PSNR with the default tiles, without tiles, and with each size at overlaps of none, a quarter
and a half. --video may be a folder of MP4 files.

memory: The peak resident memory of `pvvae reconstruct` on the video, scaled to 1920 x 1080 and
looped to each length.

speed: Tiled decoding with fresh weights, each model beside the last one. Wan's VAEs use the tiling
of diffusers. On a CPU the seconds are CPU time.

windows: Encoding and decoding one --clip with a trained Transformer, in tiles of its training size
and in attention windows. The windows also take a clip with ten times the pixels. On a CPU, all are
timed again in a process that keeps its freed memory, as the stages do.
"""
MEASURES = {
    "sizes": measure_sizes,
    "memory": measure_memory,
    "speed": measure_speed,
    "windows": measure_windows,
}
TABLES = {
    "sizes": sizes_table,
    "memory": memory_table,
    "speed": speed_table,
    "windows": speed_table,
}
SEAM_PIXELS = 16
"""A seam's width on each side of a tile edge. Ours: one latent cell, covering an overlap of 32."""


def declare(parser: argparse.ArgumentParser) -> None:
    """The options of this bench."""
    parser.add_argument(
        "--measure",
        choices=["seams", *MEASURES],
        default="seams",
        help="what is measured; default: seams",
    )
    parser.add_argument("--run", type=Path, metavar="RUN", help="folder of a VAE stage")
    parser.add_argument(
        "--video",
        type=Path,
        metavar="IN.mp4",
        help="video whose first clip is reconstructed",
    )
    add_number(parser, "--tile", Pixels, 256, "tile size in pixels", metavar="PIXELS")
    parser.add_argument(
        "--overlaps",
        type=number(Number),
        nargs="+",
        default=[0, 32, 64],
        metavar="PIXELS",
        help="tile overlap in pixels, one or more widths; default: 0 32 64",
    )
    add_number(parser, "--frames", Length, 17, "length of the clip")
    parser.add_argument(
        "--sizes",
        type=number(Pixels),
        nargs="+",
        default=[64, 128, 256],
        metavar="PIXELS",
        help="for sizes: the tile sizes to try; default: 64 128 256",
    )
    parser.add_argument(
        "--baseline",
        type=Path,
        default=Path("box:pca"),
        metavar="RUN",
        help="for sizes: a VAE to compare with; default: box:pca",
    )
    parser.add_argument(
        "--memory",
        type=memory_size,
        default="4GiB",
        metavar="SIZE",
        help="for memory: the budget; default: 4GiB",
    )
    parser.add_argument(
        "--lengths",
        type=number(Count),
        nargs="+",
        default=[100, 1000],
        metavar="N",
        help="for memory: frames of the videos; default: 100 1000",
    )
    parser.add_argument(
        "--unlimited", action="store_true", help="for memory: also run without the budget"
    )
    declare_models(parser)
    add_number(parser, "--rounds", Count, 3, "for speed and windows: rounds that are timed")


def run(arguments: argparse.Namespace) -> dict[str, Any]:
    """Take the chosen measurement."""
    if arguments.measure == "windows" and arguments.run is None:
        raise ConfigError("--run: is needed to measure windows; name a Transformer, like box:vit")
    if arguments.measure not in ("speed", "windows") and None in (arguments.run, arguments.video):
        raise ConfigError(f"--run and --video: both are needed to measure {arguments.measure}")
    if arguments.measure == "seams":
        return _measure_seams(arguments)
    if arguments.measure == "memory":
        existing_file(arguments.video, "video")
    found: dict[str, Any] = MEASURES[arguments.measure](arguments)
    return found | {"measure": arguments.measure}


def _measure_seams(arguments: argparse.Namespace) -> dict[str, Any]:
    """Compare tiles of one size with whole frames.

    Returns:
        ``ratios``: ``overlap N/whole``, above 1 where tiles are faster; ``overlaps``: decibels.

    Raises:
        ConfigError: for an invalid video or run, or tiles that do not fit together.
    """
    import numpy as np

    from pvvae import distributed
    from pvvae.autoencoder.long_video import valid_length
    from pvvae.autoencoder.tiling import Tiling
    from pvvae.data.video.video import iterate_video
    from pvvae.pretrained.runs import load_vae

    existing_file(arguments.video, "video")
    vae = load_vae(arguments.run).to(distributed.device())
    valid_length(vae, arguments.frames, "--frames")
    clip = np.stack(list(islice(iterate_video(arguments.video), arguments.frames)))
    tilings, seams = {}, {}
    with said_of("--tile, --overlaps"):
        for overlap in arguments.overlaps:
            tilings[overlap] = Tiling(size=arguments.tile, overlap=overlap)
            seams[overlap] = _seams(vae, clip, tilings[overlap])
    whole, seconds = _rebuilt(vae, clip, None)
    ratios, overlaps = {}, {}
    for overlap, near in seams.items():
        tiled, taken = _rebuilt(vae, clip, tilings[overlap])
        ratios[f"overlap {overlap}/whole"] = seconds / taken
        overlaps[str(overlap)] = {
            "seams": _psnr(tiled, whole, near),
            "elsewhere": _psnr(tiled, whole, ~near),
            "video at seams": _psnr(tiled, clip, near),
            "video at seams, whole": _psnr(whole, clip, near),
        }
    size = list(clip.shape[:3])
    return {
        "ratios": ratios,
        "overlaps": overlaps,
        "protocol": {"clip": size, "tile": arguments.tile},
    }


def table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    ratios = [f"{name}: {value:.3f}" for name, value in result["ratios"].items()]
    if "measure" in result:
        return "\n".join(TABLES[result["measure"]](result) + ratios)
    lines = [
        f"{'overlap':>8} {'seams':>8} {'elsewhere':>10} {'video, at seams':>16} {'whole there':>12}"
    ]
    for overlap, found in result["overlaps"].items():
        lines.append("{:>8} {:8.2f} {:10.2f} {:16.2f} {:12.2f}".format(overlap, *found.values()))
    return "\n".join(lines + ratios)


def _rebuilt(vae: PredictiveVAE, clip: Frames, tiling: Tiling | None) -> tuple[Frames, float]:
    from pvvae.autoencoder.long_video import Rebuilder

    began = time.perf_counter()
    rebuilder = Rebuilder(vae, frames=len(clip), tiling=tiling)
    ((_, recon),) = rebuilder.rebuild(clip)
    return recon, time.perf_counter() - began


def _seams(vae: PredictiveVAE, clip: Frames, tiling: Tiling) -> Tensor:
    from pvvae.autoencoder.tiling import Tiles

    stride = vae.backbone.stride.space
    height, width = (-(-size // stride) * stride for size in clip.shape[1:3])
    near = Tiles(height, width, tiling, stride=stride).near_edges(SEAM_PIXELS)
    return near[: clip.shape[1], : clip.shape[2]]


def _psnr(one: Frames, two: Frames, where: Tensor) -> float:
    """PSNR in dB over the pixels ``where`` of all frames, capped at 100 as elsewhere."""
    import numpy as np

    chosen = where.numpy()
    if not chosen.any():
        raise ConfigError("--tile: the picture is no larger than a tile")
    error = np.square((one[:, chosen].astype(float) - two[:, chosen].astype(float)) / 255).mean()
    return float(-10 * np.log10(max(error, 1e-10)))
