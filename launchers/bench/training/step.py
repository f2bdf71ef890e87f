"""A VAE's training step beside a peer's, another checkout's, or its own on a busy machine."""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from arch.ranges import Count, Number
from launchers.arguments import add_blocks, add_number, clip_of
from launchers.bench.models import builder
from launchers.shipped_configs import config_named
from pvvae.errors import ConfigError
from pvvae.packages import HOME

HELP = "a VAE's training step beside a plain PyTorch loop or another checkout"
EXAMPLE = """\
examples:
  pvvae bench step configs/lapped/cpu/cnn.yaml --against ../pvvae-before
  pvvae bench step configs/lapped/cpu/cnn.yaml --instead objective.lpips_frames=2
  pvvae bench step configs/lapped/cpu/cnn.yaml --busy
  pvvae bench step configs/cnn/predictive.yaml --peer wan2.2 --batch 1 --steps 1

A step reads its clips, computes the config's losses without the GAN, and updates the weights. Each
candidate has one process of its own, and they take turns. With --peer no frames are withheld.
"""
WORKER = Path(__file__).with_name("step_worker.py")
THREAD_SETTINGS = ("OMP_NUM_THREADS", "MKL_NUM_THREADS", "OMP_WAIT_POLICY", "GOMP_SPINCOUNT")
SPINNER = "import os\nparent = os.getppid()\nwhile os.getppid() == parent: sum(range(10**6))"
"""A program that keeps one core busy for as long as its parent lives."""

Report = dict[str, Any]
"""What a worker says of one block: ``seconds`` and ``cpu`` per step, ``loss`` and ``threads``."""


@dataclass(frozen=True, kw_only=True)
class Candidate:
    """One side of the comparison: a checkout, an optional peer, overrides and an environment."""

    checkout: Path = HOME
    peer: str = ""
    overrides: Sequence[str] = ()
    environment: Mapping[str, str] = field(default_factory=lambda: dict(os.environ))


def declare(parser: argparse.ArgumentParser) -> None:
    """The options of this bench."""
    parser.add_argument("config", help="a YAML file of a VAE stage")
    parser.add_argument(
        "overrides", nargs="*", metavar="key.path=value", help="overrides of that config's keys"
    )
    other = parser.add_mutually_exclusive_group(required=True)
    other.add_argument(
        "--peer", metavar="MODEL", help="a peer, or a YAML of configs/peers, in a plain loop"
    )
    other.add_argument("--against", type=Path, metavar="DIR", help="another checkout of PV-VAE")
    other.add_argument(
        "--instead", nargs="+", metavar="key.path=value", help="the same config with these keys"
    )
    other.add_argument(
        "--busy",
        action="store_true",
        help="default threads beside one thread, while another process keeps a core busy",
    )
    parser.add_argument(
        "--clip", default="17x64x64", metavar="TxHxW", help="size of the clips; default: 17x64x64"
    )
    add_number(parser, "--batch", Count, 2, "clips in a step")
    add_number(parser, "--steps", Count, 10, "steps in a block")
    add_number(parser, "--warmup", Number, 1, "blocks that are not timed")
    add_blocks(parser, default=8, what="candidate")
    parser.add_argument(
        "--apart",
        action="store_true",
        help="run one candidate after the other, if both do not fit into memory",
    )


def run(arguments: argparse.Namespace) -> dict[str, Any]:
    """Time both candidates' training steps, on random clips and from random weights.

    Returns:
        ``ratios``: by the clock as ``a/b``, and by CPU time as ``a/b cpu``; ``clocks``: their
        medians and quartiles; ``blocks``: every report of each candidate.

    Raises:
        ConfigError: for a config, peer or checkout that cannot take the step.
    """
    from launchers.bench.ratio import Ratio
    from launchers.bench.training.toy_data import make_shards
    from pvvae.evaluate.timing.rounds import interleaved
    from pvvae.evaluate.timing.speed import processor_name

    clip = frames, height, width = clip_of(arguments.clip)
    candidates = _candidates(arguments, clip)
    groups = [[name] for name in candidates] if arguments.apart else [list(candidates)]
    reports: dict[str, list[Report]] = {}
    with tempfile.TemporaryDirectory(prefix="pvvae-bench-") as name:
        folder = Path(name)
        words = _words(arguments, clip, folder)
        make_shards(folder, size=max(height, width), frames=frames)
        for group in groups:
            with ExitStack() as stack:
                turns = {}
                for one in group:
                    own = [
                        *words,
                        *candidates[one].overrides,
                        f"run={tempfile.mkdtemp(dir=folder)}/run",
                    ]
                    turns[one] = stack.enter_context(_worker(one, candidates[one], own))
                if arguments.busy:
                    spinner = subprocess.Popen([sys.executable, "-c", SPINNER])
                    stack.enter_context(spinner)
                    stack.callback(spinner.kill)
                reports |= interleaved(turns, warmup=arguments.warmup, rounds=arguments.blocks)
    clocks = {
        clock: Ratio.of(*([report[clock] for report in of] for of in reports.values()), block=1)
        for clock in ("seconds", "cpu")
    }
    pair = "/".join(reports)
    return {
        "ratios": {pair: clocks["seconds"].value, f"{pair} cpu": clocks["cpu"].value},
        "clocks": {clock: ratio.data() for clock, ratio in clocks.items()},
        "blocks": reports,
        "protocol": {"clip": list(clip), "batch": arguments.batch, "processor": processor_name()},
    }


def table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    lines = [f"{'':>12}  threads  seconds a step  CPU seconds  last MSE"]
    clocks = result["clocks"]
    for (name, reports), which in zip(result["blocks"].items(), ("first", "second"), strict=True):
        lines.append(
            f"{name:>12}  {reports[-1]['threads']:7}  {clocks['seconds'][which]:14.4f}  "
            f"{clocks['cpu'][which]:11.4f}  {reports[-1]['loss']:8.5f}"
        )
    for (name, value), clock in zip(result["ratios"].items(), clocks.values(), strict=True):
        low, high = clock["quartiles"]
        lines.append(f"{name}: {value:.3f} (quartiles {low:.3f} to {high:.3f})")
    return "\n".join([*lines, f"on {result['protocol']['processor']}"])


def _candidates(arguments: argparse.Namespace, clip: tuple[int, int, int]) -> dict[str, Candidate]:
    ours = Candidate()
    if arguments.busy:
        plain = {key: value for key, value in os.environ.items() if key not in THREAD_SETTINGS}
        return {
            "default": replace(ours, environment=plain),
            "one thread": replace(ours, environment=plain | {"OMP_NUM_THREADS": "1"}),
        }
    if arguments.instead:
        return {"ours": ours, "other": replace(ours, overrides=arguments.instead)}
    if arguments.against is not None:
        if not (arguments.against / "pvvae" / "packages.py").is_file():
            raise ConfigError(f"--against: {arguments.against} is not a checkout of PV-VAE")
        return {"ours": ours, "other": replace(ours, checkout=arguments.against.resolve())}
    peer = arguments.peer
    builder(peer, (arguments.batch, 3, *clip))  # refuses a wrong name or size
    peer = str(config_named(peer).resolve()) if peer.endswith(".yaml") else peer
    return {"ours": ours, "plain": replace(ours, peer=peer)}


def _words(arguments: argparse.Namespace, clip: tuple[int, int, int], folder: Path) -> list[str]:
    """The worker's arguments: steps in a block, the config and its overrides."""
    from pvvae.vae.config import VAETrainingConfig
    from stages import program

    path = config_named(arguments.config).resolve()
    if not isinstance(program.load(path, arguments.overrides)[1], VAETrainingConfig):
        raise ConfigError(f"{arguments.config}: does not train a VAE; see pvvae bench latte")
    bucket = dict(zip(("frames", "height", "width"), clip, strict=True), batch=arguments.batch)
    settings = {
        "steps": (arguments.warmup + arguments.blocks) * arguments.steps,
        "init": None,
        "discriminator": None,
        "data.train": str(folder / "shards"),
        "data.held_out": None,
        "data.slots": 1,
        "data.buckets": [bucket],
    } | ({"objective.max_drop_ratio": 0.0} if arguments.peer else {})
    fixed = [f"{key}={json.dumps(value)}" for key, value in settings.items()]
    # Keys of the discriminator, which a size sets, would bring back a part of its section.
    has_own = any(
        w.startswith(("discriminator=", "discriminator.name=")) for w in arguments.overrides
    )
    own = [w for w in arguments.overrides if has_own or not w.startswith("discriminator.")]
    return [str(arguments.steps), str(path), *fixed, *own]


@contextmanager
def _worker(
    name: str, candidate: Candidate, words: Sequence[str]
) -> Iterator[Callable[[], Report]]:
    """Start a candidate's process; yields a function that has it take one block of steps."""
    command = [sys.executable, "-P", str(WORKER), candidate.peer, *words]
    paths = filter(None, [str(candidate.checkout), candidate.environment.get("PYTHONPATH")])
    environment = {**candidate.environment, "PYTHONPATH": os.pathsep.join(paths)}
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, env=environment) as process:

        def answer() -> Report:
            assert process.stdout is not None
            if not (line := process.stdout.readline()):
                raise ConfigError(f"bench step: {name} ended with status {process.wait()}")
            return dict(json.loads(line))

        def turn() -> Report:
            print(file=process.stdin, flush=True)
            return answer()

        try:
            answer()  # it is ready, and no longer competes with the other
            yield turn
        finally:
            process.kill()
