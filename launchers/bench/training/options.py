"""The choice of ``pvvae plan --measure`` beside the best of all combinations of its options."""

import argparse
import itertools
import json
import os
import statistics
import sys
import tempfile
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from arch.ranges import Count, Positive
from launchers.arguments import add_blocks, add_number
from launchers.shipped_configs import config_named
from pvvae.errors import ConfigError

HELP = "the choice of `plan --measure` beside an exhaustive search"
EXAMPLE = """\
examples:
  pvvae bench options configs/tiny/vit/predictive.yaml engine.activation_checkpointing=all

After a measurement, one group of processes builds every combination of recomputation, ZeRO stage
and overlap, and they take turns. So the network must fit into memory 21 times.
"""
KEYS = ("engine.activation_checkpointing", "engine.zero_stage", "engine.overlap")
STEPS = 2
"""Steps in a block; every block repeats the same steps."""


def declare(parser: argparse.ArgumentParser) -> None:
    """The options of this bench."""
    parser.add_argument("config", type=config_named, help="a YAML file of a stage that trains")
    parser.add_argument(
        "overrides", nargs="*", metavar="key.path=value", help="overrides of that config's keys"
    )
    add_number(parser, "--processes", Count, 2, "processes of every trial")
    add_number(
        parser, "--seconds", Positive, 4.0, "seconds for which each trial is timed", metavar="S"
    )
    add_blocks(parser, default=12, what="combination")


def run(arguments: argparse.Namespace) -> dict[str, Any]:
    """Run the search of ``plan --measure``, then time every combination of its options.

    Returns:
        ``ratios``: the speed of the choice over that of the ``best`` and the ``configured``
        combination; ``seconds``: the median of each; ``chosen``: its name.

    Raises:
        ConfigError: for a config that cannot be measured.
    """
    from launchers.tuning.group import Group
    from launchers.tuning.search import measure, trials_of
    from pvvae.config import encode
    from pvvae.engine import LEVELS
    from pvvae.plan.measured import options_of
    from pvvae.plan.trials.synthetic_data import Training
    from stages import program

    config, group = (
        program.load(arguments.config, arguments.overrides)[1],
        Group(processes=arguments.processes),
    )
    if not isinstance(config, Training):
        raise ConfigError(f"{arguments.config}: trains nothing")
    own = options_of(config)
    keep = [key for key in own if key not in KEYS]
    found = measure(
        config, group, within=Path(tempfile.gettempdir()), keep=keep, seconds=arguments.seconds
    )
    with trials_of(config, group) as trials:
        configs: dict[str, Any] = {}
        for values in itertools.product(LEVELS, range(4), (False, True)):
            sets = dict(zip(KEYS, values, strict=True))
            with suppress(ConfigError):  # such as ZeRO 0 with overlap
                folder = trials.folder / f"run{len(configs)}"
                configs[_name(sets)] = encode(trials.with_sets(sets | {"run": str(folder)}))
        path = trials.folder / "all.json"
        path.write_text(json.dumps([configs, trials.freeze_encoder, arguments.blocks]))
        if group.run(__name__, [str(path)], log=trials.log):
            raise ConfigError(f"bench options: {trials.log.read_text().strip().splitlines()[-1]}")
        seconds = json.loads(path.with_name("seconds.json").read_text())
    chosen = _name(own | found.best)
    ratios = {"chosen/best": min(seconds.values()), "chosen/configured": seconds[_name(own)]}
    return {
        "ratios": {name: other / seconds[chosen] for name, other in ratios.items()},
        "seconds": seconds,
        "chosen": chosen,
    }


def table(result: Mapping[str, Any]) -> str:
    """The result as lines for a terminal."""
    rows = sorted(result["seconds"].items(), key=lambda row: row[1])
    lines = [
        f"{seconds:8.4f} s  {name}{'  CHOSEN' * (name == result['chosen'])}"
        for name, seconds in rows
    ]
    return "\n".join(
        [*lines, *(f"{name}: {value:.3f}" for name, value in result["ratios"].items())]
    )


def _name(sets: Mapping[str, Any]) -> str:
    level, zero, overlap = (sets[key] for key in KEYS)
    return f"recompute {level}, ZeRO {zero}{', overlap' * overlap}"


def _take_turns(path: Path) -> None:
    """Time all combinations in alternation; every process of the group runs this."""
    from launchers.tuning.worker import config_of, set_up

    set_up()

    import torch.nn.functional as F

    from pvvae import distributed
    from pvvae.engine import start, stop
    from pvvae.plan.trials.real_steps import timed_steps, trainer_of

    configs, freeze_encoder, blocks = json.loads(path.read_text())
    start()
    plain, trainers = F.linear, {}
    for name, config in configs.items():
        F.linear = plain  # ZeRO 3 replaces it for the whole process
        trainers[name] = trainer_of(config_of(config), freeze_encoder=freeze_encoder), F.linear
    found: dict[str, list[float]] = {name: [] for name in trainers}
    for _ in range(blocks + 1):
        for name, (trainer, linear) in trainers.items():
            F.linear = linear
            trainer.start(0, rollbacks=0)
            distributed.barrier()
            seconds = timed_steps(trainer.step, range(STEPS)).seconds
            found[name].append(seconds - trainer.wait.take() / STEPS)
    if distributed.is_main():
        medians = {name: statistics.median(seconds[1:]) for name, seconds in found.items()}
        path.with_name("seconds.json").write_text(json.dumps(medians))
    stop()


if __name__ == "__main__":
    _take_turns(Path(sys.argv[1]))
    os._exit(0)
