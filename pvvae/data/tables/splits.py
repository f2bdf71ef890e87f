"""What data sets call their splits, in cells and in the names of folders and files."""

import re
from functools import lru_cache

TRAINING = frozenset(("train", "training"))
HELD_OUT = frozenset(
    ("val", "valid", "validation", "validate", "test", "testing", "held_out", "heldout", "holdout")
) | {"dev", "eval", "evaluation"}
"""What data sets call the two sides, in any case."""
BESIDE = re.compile(r"\d+p?|(raw)?(videos?|frames|images|clips)")
"""What else a folder's name may say: ``train_256`` (Kinetics on Academic Torrents), ``videos_val``
(MMAction2)."""
FOLD = re.compile(r"(?:split|fold|(?:train|val|test)list)[_-]?(\d{1,2})(?![\da-z])", re.IGNORECASE)


def side(name: str) -> bool | None:
    """Whether a folder of this name is kept from training; None if it says nothing of that."""
    words = re.split("[_-]", name.lower())
    word = "_".join(word for word in words if not BESIDE.fullmatch(word))
    if word in TRAINING:
        return False
    return True if word in HELD_OUT else None


@lru_cache(maxsize=256)
def side_in(text: str) -> bool | None:
    """Like :func:`side`, for a cell or file name with other words: ``Charades_v1_test``.

    A name with both sides, such as ``train_val``, says nothing.
    """
    words = re.findall(r"(?i:held.out)|[A-Z]?[a-z]+|[A-Z]+(?![a-z])", text)
    bare = (re.sub(r"[\W_]|(list|set|split)$", "", word.lower()) for word in words)
    sides = set(map(side, bare)) - {None}
    return sides.pop() if len(sides) == 1 else None


def fold_in(name: str) -> int | None:
    """Which of a data set's alternative splits a file belongs to: ``val_split_2.txt``."""
    found = FOLD.search(name)
    return int(found[1]) if found else None
