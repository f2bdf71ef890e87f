"""One process of a trial: ``worker FOLDER`` reads its request there, and writes what it found."""

import faulthandler
import gc
import json
import os
import sys
import traceback
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any

from pvvae.accelerator import keep_freed_memory, on_cpu, settle_accelerator
from pvvae.errors import memory_line, one_line
from pvvae.run.processes import follow_lifeline

REQUEST, RESULT, FAILURE = "request.json", "result.json", "failure.txt"
NO_MEMORY = "runs out of memory"
HUNG = "Timeout ("
"""How faulthandler begins its report."""
STARTING = 1200.0
"""Seconds until the first step. Ours: as long as a run may take."""


def set_up() -> None:
    """Set up this process as a training process would be, before torch is imported."""
    follow_lifeline()
    settle_accelerator()
    if on_cpu():
        keep_freed_memory()


def config_of(plain: dict[str, Any]) -> Any:
    """Decode a trial's config, which names no stage, as a VAE or denoiser training config."""
    from pvvae import config as codec
    from pvvae.denoiser.config import DenoiserTrainingConfig
    from pvvae.vae.config import VAETrainingConfig

    codec.load_plugins(plain)
    return codec.decode(VAETrainingConfig if "backbone" in plain else DenoiserTrainingConfig, plain)


def _take(request: dict[str, Any], folder: Path) -> None:
    from pvvae import distributed
    from pvvae.engine import start, stop
    from pvvae.files import write_text
    from pvvae.plan.trials.trial import take_trial

    config = config_of(request["config"])
    gc.freeze()
    gc.enable()
    start()
    found = take_trial(
        config,
        freeze_encoder=request["freeze_encoder"],
        seconds=request["seconds"],
        steps=request["steps"],
        before_step=lambda: faulthandler.dump_traceback_later(request["patience"], exit=True),
    )
    if distributed.is_main():
        write_text(folder / RESULT, json.dumps(asdict(found)))
    stop()


def main(folder: Path) -> int:
    """Run the trial and return the exit status. The first process that fails records why."""
    set_up()
    faulthandler.dump_traceback_later(STARTING, exit=True)
    gc.disable()  # as a stage's process does, while it imports
    try:
        _take(json.loads((folder / REQUEST).read_text()), folder)
    except Exception as error:
        traceback.print_exc()
        why = NO_MEMORY if memory_line(error) else f"fails: {one_line(error, 160)}"
        with suppress(FileExistsError), (folder / FAILURE).open("x") as file:
            file.write(why)
        return 1
    return 0


if __name__ == "__main__":
    status = main(Path(sys.argv[1]))
    sys.stderr.flush()
    os._exit(status)  # see distributed.leave
