"""The peak memory of ``pvvae reconstruct`` on full HD video, with a budget and without one."""

import argparse
import os
import re
import subprocess
import sys
from collections.abc import Mapping
from itertools import cycle, islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from pvvae.errors import ConfigError

GIB = 2**30
HEIGHT, WIDTH = 1080, 1920
LOOP = 25
"""Frames of the given video that are scaled and repeated."""


def measure_memory(arguments: argparse.Namespace) -> dict[str, Any]:
    """Run the command in a process of its own for each length."""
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
        for frame in islice(iterate_video(source), LOOP)
    ]
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=25, options={"preset": "ultrafast"})
        stream.height, stream.width = HEIGHT, WIDTH
        for number, picture in enumerate(islice(cycle(pictures + pictures[::-1]), frames)):
            picture.pts = number
            container.mux(stream.encode(picture))
        container.mux(stream.encode(None))


def _measured(words: list[str]) -> dict[str, Any]:
    """The operating system's account of one command, and the peak that it reports itself."""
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
