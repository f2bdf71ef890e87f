"""Takes a block of training steps for each line of its input, and answers with a line of JSON.

``pvvae bench step`` runs this file as ``step_worker.py PEER STEPS CONFIG key=value ...``, with the
checkout to be measured on the import path. So it may use only what earlier releases have too.
"""

import json
import os
import runpy
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any


def main() -> None:
    """Serve the bench until it closes the input; an empty PEER is our own trainer."""
    from pvvae.accelerator import keep_freed_memory, on_cpu, settle_accelerator

    peer, steps, path, *overrides = sys.argv[1:]
    answers = os.fdopen(os.dup(1), "w")
    os.dup2(2, 1)  # whatever else is printed must not look like an answer
    settle_accelerator()
    if on_cpu() and not peer:
        keep_freed_memory()  # as a stage's process does

    import torch

    from stages import program

    config = program.load(Path(path), overrides)[1]
    # Both checkouts are timed by this one's code.
    shared = runpy.run_path(str(Path(__file__).parents[3] / "pvvae/plan/trials/real_steps.py"))
    step = _plain(config, peer) if peer else _ours(shared["trainer_of"], config)
    print("{}", file=answers, flush=True)
    count = int(steps)
    for block, _ in enumerate(sys.stdin):
        timed = shared["timed_steps"](step, range(block * count, (block + 1) * count))
        report = {
            "loss": timed.values[-1]["mse"],
            "seconds": timed.seconds,
            "cpu": timed.cpu,
            "threads": torch.get_num_threads(),
        }
        print(json.dumps(report), file=answers, flush=True)


def _ours(trainer_of: Callable[..., Any], config: Any) -> Any:
    from pvvae.engine import start
    from stages import decoder_finetune

    start()
    trainer = trainer_of(config, freeze_encoder=isinstance(config, decoder_finetune.Config))
    trainer.start(0, rollbacks=0)
    return trainer.step


def _plain(config: Any, peer: str) -> Any:
    from launchers.bench.training.plain_loop import PlainLoop

    loop = PlainLoop(config, peer)
    return lambda number: {"mse": loop.step(number).detach()}


if __name__ == "__main__":
    from pvvae.errors import ConfigError, one_line
    from pvvae.packages import pin

    pin()
    try:
        main()
    except ConfigError as error:
        sys.exit(f"pvvae: {one_line(error)}")
