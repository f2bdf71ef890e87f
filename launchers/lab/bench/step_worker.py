"""Takes a block of training steps for each line of its input, and answers with a line of JSON.

``pvvae bench step`` runs this file as ``step_worker.py PEER STEPS CONFIG key=value ...``, with the
checkout to be measured on the import path. So it may use only what earlier releases have too.
"""

import json
import os
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from torch import Tensor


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
    step = _plain(config, peer) if peer else _ours(config)
    print("{}", file=answers, flush=True)
    count = int(steps)
    for block, _ in enumerate(sys.stdin):
        began, cpu = time.perf_counter(), time.process_time()
        losses = [step(block * count + index) for index in range(count)]
        report = {
            "loss": float(losses[-1]),  # waits for a GPU
            "seconds": (time.perf_counter() - began) / count,
            "cpu": (time.process_time() - cpu) / count,
            "threads": torch.get_num_threads(),
        }
        print(json.dumps(report), file=answers, flush=True)


def _ours(config: Any) -> Callable[[int], "Tensor"]:
    from pvvae.engine import start
    from pvvae.run.run import Run
    from pvvae.vae.trainer import VAETrainer

    start()
    run = Run(config, stage="predictive")
    trainer = VAETrainer(config, run, count=lambda _: 0.0, freeze_encoder=False)
    trainer.start(0, rollbacks=0)

    def step(number: int) -> "Tensor":
        losses = trainer.step(number)
        if losses is None:
            raise FloatingPointError(f"step {number} was skipped: its gradient is not finite")
        return losses["mse"]

    return step


def _plain(config: Any, peer: str) -> Callable[[int], "Tensor"]:
    from launchers.lab.bench.plain_loop import PlainLoop

    return PlainLoop(config, peer).step


if __name__ == "__main__":
    from pvvae.errors import ConfigError, one_line
    from pvvae.packages import pin

    pin()
    try:
        main()
    except ConfigError as error:
        sys.exit(f"pvvae: {one_line(error)}")
