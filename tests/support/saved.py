"""A checkpoint that is written at once."""

from pathlib import Path
from typing import Any

from pvvae.run.checkpoints import Write, Writer


def save_checkpoint(
    folder: Path,
    step: int,
    *,
    write: Write,
    facts: dict[str, Any],
    keep_last: int,
) -> None:
    """Write one checkpoint and wait for it: the writer for one."""
    writer = Writer(folder, keep_last=keep_last)
    writer.save(step, write=write, facts=facts)
    writer.wait()
