"""Measurements of the GPU checks: ``python -m launchers.gpu_checks.measurements NAME``."""

import importlib
import sys
from collections.abc import Callable, Iterator, Sequence

from launchers.gpu_checks.declarations import NOT_POSSIBLE, Figure, NotPossibleError
from launchers.gpu_checks.runner import CHECKS
from pvvae.run.processes import follow_lifeline

MODULES = {
    words[1]: words[2]
    for check in CHECKS
    for words in (*check.on_gpu, *check.on_cpu)
    if words[0] == "measure"
}
"""The module of each measurement. It is imported only when needed, since some take seconds."""
FEW = 9
"""The most figures that a summary lists. Ours: as many as one can read in a line."""


def measurement_named(name: str) -> Callable[[], Iterator[Figure]]:
    """The function that a check declares as ``("measure", FUNCTION, MODULE)``."""
    module = importlib.import_module(f"launchers.gpu_checks.{MODULES[name]}")
    function: Callable[[], Iterator[Figure]] = vars(module)[name]
    return function


def main(name: str) -> int:
    """Print each figure and a summary; return 0 if all are within their bounds, else 1.

    Where this machine lacks something, say what, and return ``NOT_POSSIBLE``.
    """
    figures = []
    try:
        for figure in measurement_named(name)():
            print(figure.line, flush=True)
            figures.append(figure)
    except NotPossibleError as why:
        print(why)
        return NOT_POSSIBLE
    print(summary(figures))
    return 0 if all(figure.right for figure in figures) else 1


def summary(figures: Sequence[Figure]) -> str:
    """The figures beyond their bounds; if none is, all figures or the one nearest to its bound."""
    wrong = [figure for figure in figures if not figure.right]
    if wrong or len(figures) <= FEW:
        return "; ".join(figure.line for figure in (wrong or figures)[:FEW])
    worst = max(figures, key=lambda figure: figure.value / (figure.most or float("inf")))
    return f"{len(figures)} figures, the nearest to its bound: {worst.line}"


if __name__ == "__main__":
    follow_lifeline()
    sys.exit(main(sys.argv[1]))
