"""Runs ``pvvae bench NAME OPTION...``, and prints its ratios as the last line for the runner."""

import json
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from launchers.cli import main as pvvae
from pvvae.run.processes import follow_lifeline


def main(words: Sequence[str]) -> int:
    """Run the bench, which prints its table; its exit status."""
    with TemporaryDirectory() as folder:
        file = Path(folder) / "bench.json"
        status = pvvae(["bench", *words, "--json", str(file)])
        if status == 0:
            print(summary(json.loads(file.read_text())["ratios"]))
    return status


def summary(ratios: Mapping[str, float]) -> str:
    """All ratios in one line."""
    return "; ".join(f"{name}: {value:.3f}" for name, value in ratios.items())


if __name__ == "__main__":
    follow_lifeline()
    sys.exit(main(sys.argv[1:]))
