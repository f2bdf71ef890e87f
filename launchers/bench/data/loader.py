"""Throughput of the data loader against plain decoding, and the cost of large indexes."""

import argparse
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from arch.ranges import Count
from launchers.arguments import add_blocks, add_number
from launchers.bench.ratio import Ratio, by_clocks
from pvvae.evaluate.timing.rounds import interleaved

HELP = "the data loader beside bare decoding; indexes of ten million samples"
EXAMPLE = """\
example:
  pvvae bench data --workers 2 --json data.json

First, clips of a 720p video are read as sizes base and full read them, in turn with the way of
release 0.6.0 (commit 73809de2). Each ratio is the CPU time now, divided by the CPU time then.

Videos of 34 and 300 frames of 256x256 are made next. The loader, bare decoding from the key frame
before each clip, and webdataset's own pipeline then read clips of 17 frames in turn, each with as
many processes; by the clock, and by seconds of all their processes on a core. Then the loader
alone, with one clip of a hundred broken, and out of the cache of an address, beside itself without.
"""
BLOCKS = 4
"""Timed rounds of each reader. Ours: enough for quartiles, within minutes."""
CLIPS = 72
"""Clips per round. Ours: starting the processes then takes under a tenth of the time."""
LENGTHS = (34, 300)
"""Frames of the stored videos: two of the paper's clips, and ten seconds."""
SAMPLES = 10**7
SHARDS = 200_000


def declare(parser: argparse.ArgumentParser) -> None:
    """The options of this bench."""
    add_number(parser, "--workers", Count, 2, "processes that read clips")
    parser.add_argument(
        "--video",
        type=Path,
        metavar="FILE",
        help="the video for the comparison with release 0.6.0; default: the 720p sample video",
    )
    parser.add_argument("--only-clips", action="store_true", help="measure only that comparison")
    add_blocks(parser, default=BLOCKS, what="way of reading")
    add_number(parser, "--samples", Count, SAMPLES, "samples in the large index")
    add_number(parser, "--latent-shards", Count, SHARDS, "files in the large index of latents")


def run(arguments: argparse.Namespace) -> dict[str, Any]:
    """Time the data loader against its baselines, and measure the cost of large indexes.

    Returns:
        ``ratios`` of the loader to each baseline, in wall-clock and CPU time, and of draws from
        many samples to those from few; above 1 the first is faster. ``figures``: milliseconds of
        the training process for a batch, and what large indexes cost. ``clips``: the rows of
        ``clip_costs``.
    """
    from launchers.bench.data.measurements import (
        bare,
        batch_costs,
        clip_costs,
        draw_costs,
        index_costs,
        late_costs,
        latent_costs,
        loader,
        make_videos,
        seconds_to_name_a_stall,
        trouble_costs,
        webdataset,
    )
    from pvvae.accelerator import keep_freed_memory
    from pvvae.data.prepare.sample_videos import BUNNY

    keep_freed_memory()  # as a stage's process does
    found: dict[str, Ratio] = {}
    with tempfile.TemporaryDirectory(prefix="pvvae-bench-") as name:
        folder = Path(name)
        video = arguments.video or BUNNY.path()
        clips = clip_costs(video, folder / "clips", blocks=arguments.blocks)
        if arguments.only_clips:
            return {"ratios": {}, "details": {}, "figures": {}, "clips": clips}
        for frames in LENGTHS:
            shards = make_videos(folder / str(frames), frames=frames)
            ways = {
                way.__name__: (lambda way=way, shards=shards: way(shards, CLIPS, arguments.workers))
                for way in (loader, bare, webdataset)
            }
            laps = interleaved(ways, warmup=1, rounds=arguments.blocks)
            for rival in ("bare", "webdataset"):
                found |= by_clocks(f"loader/{rival} {frames} frames", laps["loader"], laps[rival])
        found |= trouble_costs(
            folder / "troubles", workers=arguments.workers, blocks=arguments.blocks
        )
        found[f"draw of {arguments.samples:,}/100,000 cpu"] = draw_costs(arguments.samples)
        figures = batch_costs() | late_costs(shards, workers=arguments.workers)
        figures["a clip that does not come is named, s"] = seconds_to_name_a_stall(folder / "stall")
        figures |= index_costs(folder / "index", arguments.samples)
        figures |= latent_costs(folder / "latents", arguments.latent_shards)
    return result_of(found, figures) | {"clips": clips}


def result_of(ratios: Mapping[str, Ratio], figures: Mapping[str, float]) -> dict[str, Any]:
    """A result in the form that :func:`table` shows."""
    return {
        "ratios": {title: ratio.value for title, ratio in ratios.items()},
        "details": {title: ratio.data() for title, ratio in ratios.items()},
        "figures": figures,
    }


def table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    lines = []
    if "clips" in result:
        lines.append(
            f"{'CPU ms of a clip':40} 73809de2    now  ratio  (quartiles)     levels apart"
        )
    for row in result.get("clips", ()):
        low, high = row["quartiles"]
        lines.append(
            f"{row['name']:40} {row['before_ms']:8.0f} {row['now_ms']:6.0f} {row['ratio']:6.2f}  "
            f"({low:.2f} to {high:.2f})  {row['levels']:.2f}"
            + (
                f", or {row['levels_of_encodings']:.2f} across encodings"
                if row["levels_of_encodings"]
                else ""
            )
        )
    for title, ratio in result["details"].items():
        low, high = ratio["quartiles"]
        lines.append(f"{title:34} {ratio['value']:6.2f}  ({low:.2f} to {high:.2f})")
    lines += [f"{title:34} {value:10.3f}" for title, value in result["figures"].items()]
    return "\n".join(lines)
