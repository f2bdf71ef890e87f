"""Time commands as users call them, each beside its floor: ``python -m tools.speed [ROW ...]``.

It prints the table of docs/performance.md. Seconds are CPU seconds of all processes, and memory is
the peak of the largest one. A further row is a function under ``@row`` that makes its input in a
folder, and returns what to time.
"""

import argparse
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from tabulate import tabulate

ROOT = Path(__file__).resolve().parents[1]
Command = Sequence[str | Path]


@dataclass(frozen=True, kw_only=True)
class Job:
    """A command, and the floor that it is compared with."""

    title: str
    command: Command
    floor_title: str
    floor: Command
    is_repeated: bool = False
    """Whether a second call is timed too, which finds what the first has cached."""


Row = Callable[[Path, argparse.Namespace], Job]
ROWS: dict[str, Row] = {}


def row(make: Row) -> Row:
    """Register a row under its function's name."""
    ROWS[make.__name__] = make
    return make


def pvvae(*words: str | Path) -> Command:
    """The command line of ``pvvae``."""
    return [sys.executable, "-m", "launchers", *words]


def python(code: str, *words: str | Path) -> Command:
    """The command line of a few lines of Python."""
    return [sys.executable, "-c", code, *words]


def run_with_log(folder: Path, lines: int) -> Path:
    """A folder with one run whose log has this many lines, like those of a real run."""
    run = shutil.copytree(ROOT / "tests/before/run", folder / str(lines) / "run")
    real = [json.loads(line) for line in (run / "metrics.jsonl").read_text().splitlines()]
    last, chance = {line["kind"]: line for line in real}, random.Random(0)
    with (run / "metrics.jsonl").open("w") as file:
        for step in range(1, lines + 1):
            line = last["train" if step % 20 else "held_out"]
            noisy = {k: v * chance.uniform(0.5, 1.5) for k, v in line.items() if type(v) is float}
            file.write(json.dumps(line | noisy | {"step": step}) + "\n")
    return run.parent


@row
def status(folder: Path, _: argparse.Namespace) -> Job:
    """The status of a run with a long log."""
    return Job(
        title="`pvvae status`, 1,000,000 log lines",
        command=pvvae("status", run_with_log(folder, 1_000_000)),
        floor_title="1,000 lines",
        floor=pvvae("status", run_with_log(folder, 1_000)),
        is_repeated=True,
    )


@row
def report(folder: Path, _: argparse.Namespace) -> Job:
    """The report on a run with a long log."""
    return Job(
        title="`pvvae report`, 100,000 log lines",
        command=pvvae("report", run_with_log(folder, 100_000), "--out", folder / "long"),
        floor_title="1,000 lines",
        floor=pvvae("report", run_with_log(folder, 1_000), "--out", folder / "short"),
    )


def listed_videos(folder: Path, videos: Path, rows: int) -> Path:
    """A folder with a table of this many captioned videos, which are links to a few."""
    some, out = sorted(videos.rglob("*.mp4"))[:100], folder / str(rows)
    for part in range(-(-rows // 1000)):
        (out / f"{part:03d}").mkdir(parents=True)
    copies = [shutil.copy(video, folder / f"{i}.mp4") for i, video in enumerate(some)]
    with (out / "metadata.csv").open("w") as table:
        table.write("file_name,caption\n")
        for i in range(rows):
            os.link(copies[i % len(copies)], out / (name := f"{i // 1000:03d}/v{i:07d}x.mp4"))
            table.write(f"{name},Clouds drift over place number {i}.\n")
    return out


@row
def dry_run(folder: Path, arguments: argparse.Namespace) -> Job:
    """The dry run of the paper's pipeline over a large table of videos."""

    def over(rows: int) -> Command:
        videos = listed_videos(folder, arguments.videos, rows)
        config = arguments.source / "configs/vit/pipeline.yaml"
        return pvvae("pipeline", config, f"videos={videos}", "size=small", "--dry-run")

    return Job(
        title="A pipeline's dry run, 200,000 rows",
        command=over(200_000),
        floor_title="200 rows",
        floor=over(200),
    )


DECODE = """\
import pathlib, sys, av
for path in pathlib.Path(sys.argv[1]).rglob("*.mp4"):
    with av.open(path) as video:
        for frame in video.decode(video=0):
            pass
"""


@row
def prepare(folder: Path, arguments: argparse.Namespace) -> Job:
    """The preparation of the given videos."""
    count = sum(1 for _ in arguments.videos.rglob("*.mp4"))
    return Job(
        title=f"`pvvae data prepare`, {count:,} videos",
        command=pvvae("data", "prepare", arguments.videos, folder / "data", "--short-side", "32"),
        floor_title="only decoding",
        floor=python(DECODE, arguments.videos),
    )


def measure(command: Command, folder: Path, source: Path) -> tuple[float, float]:
    """The CPU seconds and the peak megabytes of a command that runs in ``folder``."""
    variables = {"PYTHONPATH": str(source), "PVVAE_CACHE": str(folder / "cache")}
    with (log := folder / "log").open("w") as file:
        process = subprocess.Popen(
            command, cwd=folder, env=os.environ | variables, stdout=file, stderr=file
        )
    _, status, used = os.wait4(process.pid, 0)
    process.returncode = status
    if status:
        sys.exit(f"{' '.join(map(str, command))} failed:\n{log.read_text()}")
    return used.ru_utime + used.ru_stime, used.ru_maxrss / 1000


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", choices=ROWS, help="default: all")
    parser.add_argument("--videos", type=Path, required=True, help="a folder of small MP4 files")
    parser.add_argument("--source", type=Path, default=ROOT, help="another checkout to time")
    arguments = parser.parse_args()
    arguments.videos, arguments.source = arguments.videos.resolve(), arguments.source.resolve()
    table = []
    for name in arguments.rows or ROWS:
        with tempfile.TemporaryDirectory() as place:
            job = ROWS[name](folder := Path(place), arguments)
            least, floor_memory = measure(job.floor, folder, arguments.source)
            shutil.rmtree(folder / "cache", ignore_errors=True)
            for title in (job.title, "The same, repeated")[: 1 + job.is_repeated]:
                seconds, memory = measure(job.command, folder, arguments.source)
                floor = (job.floor_title, least, round(floor_memory), seconds / least)
                table.append((title, seconds, round(memory), *floor))
    headers = ("Job", "Seconds", "MB", "Floor", "Seconds", "MB", "Ratio")
    print(tabulate(table, headers, tablefmt="github", floatfmt=".1f"))


if __name__ == "__main__":
    main()
