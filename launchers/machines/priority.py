"""``nice`` for commands that are started in a session of their own.

Most Linux systems share the processor equally between sessions, whatever the niceness of their
processes (sched(7), "The autogroup feature"). A session has a niceness of its own, which is 0.
"""

import os
import time
from pathlib import Path

PAUSE = 0.1
"""Seconds that Linux requires between two changes of a session's niceness, except for root."""
TRIES = 20
"""Attempts to change it. Ours: more than the runs that a study starts at the same moment."""


def pass_on_niceness(pid: int, *, proc: Path = Path("/proc")) -> None:
    """Make the session of process ``pid`` as nice as this process, where sessions can be."""
    niceness = os.nice(0)
    if niceness <= 0:
        return
    for _ in range(TRIES):
        try:
            (proc / str(pid) / "autogroup").write_text(str(niceness))
            return
        except BlockingIOError:
            time.sleep(PAUSE)
        except OSError:  # no such feature, so that nice works as it is; or the process has ended
            return
