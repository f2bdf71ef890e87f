"""Packing as a terminal shows it: a progress bar, then what was packed and what was not."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from tqdm import tqdm

    from pvvae.workflows.prepare.report import PackReport


def shown(work: "Callable[[Callable[[int, int], None]], PackReport]", *, notice: str = "") -> int:
    """Pack with a progress bar, and print what was packed and what was not.

    Args:
        work: packs, and tells how many sources are read, and of how many.
        notice: said before the first is read, where there is anything to read.
    """
    from contextlib import ExitStack

    from pvvae.run.progress import progress, say

    bars: list[tqdm[None]] = []
    with ExitStack() as stack:

        def on_progress(done: int, total: int) -> None:
            if not bars:
                if notice:
                    say(notice)
                bars.append(stack.enter_context(progress("packing", total)))
            bars[0].update(done - bars[0].n)

        report = work(on_progress)
    print(report)
    return 0
