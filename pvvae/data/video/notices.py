"""Telling the user that pixels were adjusted for display."""

import os
import sys
from functools import cache


@cache
def announce(adjustment: str, *, changed: bool = True) -> None:
    """Print one line per kind of adjustment and reading process, on the first rank only."""
    if os.environ.get("RANK", "0") == "0":
        since = "; these pixels differ from what pvvae 0.1.0 read" if changed else ""
        print(adjustment + since, file=sys.stderr)
