"""The cost of metrics: FVD beyond I3D's forward passes, and the artefact measures."""

import argparse
import statistics
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from arch.ranges import Count, Several
from launchers.arguments import add_number, clip_of
from launchers.bench.models import declare_clip
from launchers.memory_budget import peak_resident
from launchers.shipped_configs import config_named
from pvvae.errors import ConfigError
from pvvae.evaluate.timing.rounds import timed

if TYPE_CHECKING:
    from torch import Tensor

    from pvvae.metrics.fvd import FVD

# --- The time that artefact measures add to an evaluation

ARMS = {"with": [], "without": ["artefact_clips=0"]}


def measure_artefacts(config: str, overrides: Sequence[str], *, rounds: int) -> dict[str, Any]:
    """Run a whole evaluation with and without the measures, in turns, after one run to warm up.

    Raises:
        ConfigError: if the config is not of stage evaluate_reconstruction, or cannot run.
    """
    from stages import program
    from stages.evaluations import evaluate_reconstruction

    def evaluated(arm: str, folder: Path) -> tuple[float, float]:
        sets = [*overrides, *ARMS[arm], f"run={folder}"]
        stage, loaded = program.load(config_named(config), sets)
        if not isinstance(loaded, evaluate_reconstruction.Config):
            raise ConfigError(f"--artefacts: {config} is not of stage evaluate_reconstruction")
        began = time.perf_counter(), time.process_time()
        stage(loaded)
        return time.perf_counter() - began[0], time.process_time() - began[1]

    laps: dict[str, list[tuple[float, float]]] = {arm: [] for arm in ARMS}
    with tempfile.TemporaryDirectory() as folder:
        evaluated("with", Path(folder) / "first")
        for turn in range(rounds):
            for arm in sorted(ARMS, reverse=turn % 2 == 1):
                laps[arm].append(evaluated(arm, Path(folder) / f"{arm}_{turn}"))
    seconds, cpu = ({arm: [lap[i] for lap in laps[arm]] for arm in ARMS} for i in (0, 1))
    return {
        "ratios": {"with/without": 1 / _ratio(seconds)},
        "overhead": _ratio(seconds),
        "cpu_overhead": _ratio(cpu),
        "seconds": seconds,
        "cpu_seconds": cpu,
        "protocol": {"artefacts": [config, *overrides], "rounds": rounds},
    }


def _ratio(seconds: Mapping[str, Sequence[float]]) -> float:
    return statistics.median(
        a / b for a, b in zip(seconds["with"], seconds["without"], strict=True)
    )


def artefacts_table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    lines = [
        f"{arm:8}{statistics.median(result['seconds'][arm]):9.2f} s, "
        f"{statistics.median(result['cpu_seconds'][arm]):9.2f} s of CPU"
        for arm in ARMS
    ]
    return "\n".join(
        [
            *lines,
            f"With artefact measures the evaluation takes {result['overhead']:.3f} times as long, "
            f"and {result['cpu_overhead']:.3f} times as much CPU time",
        ]
    )


# --- The command, and the cost of FVD

HELP = "FVD beside bare passes through I3D, and its memory; the cost of artefact measures"
EXAMPLE = """\
examples:
  pvvae bench metrics --json metrics.json                    (minutes on CPU cores)
  pvvae bench metrics --clips 4 --clip 9x64x64 --statistics 64
  pvvae bench metrics --artefacts configs/cnn/evaluate_reconstruction.yaml num=128

Clips of noise, one after the other: each goes into FVD, which resizes it, and through bare I3D,
resized beforehand, in turns; to FVD's time belong its distances, floor and intervals at the end.
Memory: of one clip, and of the statistics of 2,048 real and 2,048 generated clips.
--artefacts instead runs a whole evaluation with and without its artefact measures, in turns.
"""
CLIPS, STATISTICS = 128, 2048
"""Number of clips of each kind, for times (ours) and for statistics (the paper's, section 4.1)."""
MIB = 2**20


def declare(parser: argparse.ArgumentParser) -> None:
    """The options of this bench."""
    add_number(parser, "--clips", Several, CLIPS, "clips of each kind")
    declare_clip(parser)
    add_number(
        parser, "--statistics", Several, STATISTICS, "clips per set for the memory measurement"
    )
    parser.add_argument(
        "--artefacts",
        nargs="+",
        metavar="WORD",
        help="a config of stage evaluate_reconstruction, then its KEY=VALUE overrides",
    )
    add_number(parser, "--rounds", Count, 3, "number of timed rounds for --artefacts")


def run(arguments: argparse.Namespace) -> dict[str, Any]:
    """Measure FVD's time and memory, or the cost of artefact measures with ``--artefacts``.

    Returns:
        ``ratios``: ``fvd/bare``, above 1 if FVD were faster; ``overhead``, FVD's time as a multiple
        of the bare passes'; ``seconds``; ``memory`` in bytes.

    Raises:
        ConfigError: for too few clips, or clips that I3D cannot see.
    """
    if arguments.artefacts:
        config, *overrides = arguments.artefacts
        return measure_artefacts(config, overrides, rounds=arguments.rounds)

    import torch

    from pvvae import distributed
    from pvvae.metrics.fvd import FVD
    from pvvae.run.progress import progress

    num, weighed = arguments.clips, arguments.statistics
    shape = (1, *clip_of(arguments.clip), 3)
    device = str(distributed.device())
    _turn(FVD(device=device), _noise(shape, seed=0), real=True)  # warms up
    videos, laps, resident = FVD(device=device), [], [peak_resident()]
    with progress("clips", 2 * num) as bar:
        for seed in range(2 * num):
            laps.append(_turn(videos, _noise(shape, seed=seed), real=seed % 2 == 0))
            resident.append(peak_resident())
            bar.update()
    distances = _timed(videos.compute)
    fvd, bare = (sum(column) for column in zip(*laps, strict=True))
    seconds = {"fvd": fvd + distances, "bare": bare, "distances": distances}
    return {
        "ratios": {"fvd/bare": seconds["bare"] / seconds["fvd"]},
        "overhead": seconds["fvd"] / seconds["bare"],
        "seconds": seconds,
        "quartiles": statistics.quantiles([a / b for a, b in laps], n=4),
        "memory": {
            "one_clip": _clip_bytes(videos, _noise(shape, seed=0)),
            "statistics": _statistics_bytes(weighed),
            "grown_over_clips": resident[-1] - resident[len(resident) // 2],
            "resident": peak_resident(),
        },
        "protocol": {
            "clips": num,
            "clip": list(shape[1:4]),
            "statistics": weighed,
            "device": device,
            "threads": torch.get_num_threads(),
        },
    }


def table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    if "artefacts" in result["protocol"]:
        return artefacts_table(result)
    seconds, memory, protocol = result["seconds"], result["memory"], result["protocol"]
    low, _, high = result["quartiles"]
    sizes = {
        "one clip through I3D, weights not counted": memory["one_clip"],
        f"statistics of {protocol['statistics']} + {protocol['statistics']}": memory["statistics"],
        "more in the process after all clips than after half of them": memory["grown_over_clips"],
        "in the process at most, libraries included": memory["resident"],
    }
    return "\n".join(
        [
            f"FVD   {seconds['fvd']:9.2f} s, of which distances {seconds['distances']:.2f} s",
            f"bare  {seconds['bare']:9.2f} s",
            f"FVD takes {result['overhead']:.3f} times as long ({low:.3f}-{high:.3f} clip by clip)",
            *(f"{size / MIB:9.1f} MiB  {what}" for what, size in sizes.items()),
            f"fvd/bare: {result['ratios']['fvd/bare']:.3f}",
        ]
    )


def _turn(videos: FVD, clip: Tensor, *, real: bool) -> tuple[float, float]:
    """Seconds of FVD and of I3D alone on one clip (1, T, H, W, 3); who goes first alternates."""
    from pvvae.metrics.i3d import preprocess

    pixels = preprocess(clip.to(videos.network.head_bias.device))

    def fvd() -> None:
        videos.update(clip, real=real)

    def bare() -> None:
        videos.network.logits(pixels)

    if real:
        first, second = _timed(fvd), _timed(bare)
        return first, second
    second, first = _timed(bare), _timed(fvd)
    return first, second


def _timed(work: Callable[[], object]) -> float:
    from pvvae.evaluate.timing.speed import now

    return timed(work, clock=now)()


def _noise(shape: tuple[int, ...], *, seed: int) -> Tensor:
    """A clip, uint8. Speed does not depend on what is in it."""
    import torch

    generator = torch.Generator().manual_seed(seed)
    return torch.randint(0, 256, shape, dtype=torch.uint8, generator=generator)


def _clip_bytes(videos: FVD, clip: Tensor) -> int:
    """The peak bytes of live tensors while one clip passes through I3D."""
    from pvvae.plan.storages import LiveStorages

    with LiveStorages([*videos.network.buffers(), clip]) as live:
        videos.features_of(clip)
    return int(live.peak)


def _statistics_bytes(num: int) -> int:
    """The peak bytes of live tensors in the FVD of ``num`` real and ``num`` generated clips.

    Features are noise, added one by one.
    """
    import torch

    from pvvae.metrics.fvd import FVD
    from pvvae.metrics.i3d import NUM_FEATURES
    from pvvae.plan.storages import LiveStorages

    generator, videos = torch.Generator().manual_seed(0), FVD()
    with LiveStorages([]) as live:
        for clip in range(2 * num):
            row = torch.randn(1, NUM_FEATURES, generator=generator)
            videos.add(row, frames=17, real=clip % 2 == 0)
        videos.compute()
    return int(live.peak)
