"""Which clips must not be mirrored, because their class or caption would then be wrong."""

import re

from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.samples import Sample

SIDED = re.compile(
    r"\b(?:top|bottom|upper|lower|turn|move|swipe|pan)?(?:left|right)"
    r"(?:wards?|most|hand(?:ed)?|side)?\b|clock ?wise|\bc?cw\b"
    r"|[左右]|[时時][针針]|時計回|왼|오른|\b(?:rechts|link(?:e[mnrs]?)|rechte[mnrs]?|nach links)\b"
    r"|\b(?:gauche|droite|izquierd[ao]|derech[ao]|esquerd[ao]|direit[ao]|sinistra|destra)\b"
    r"|(?:в|на|с)(?:лев|прав)[оа]\b",
    re.IGNORECASE,
)
"""Direction words that a horizontal flip makes wrong. A false match only prevents a flip."""
WORD_GAP = re.compile(r"[_\d-]|(?<=[a-z])(?=[A-Z])")


def names_a_side(text: str) -> bool:
    """Whether a text says left, right or clockwise, also as ``move_left`` or ``SwipeRight``."""
    return SIDED.search(WORD_GAP.sub(" ", text)) is not None


def is_sided(index: ShardIndex, sample: Sample) -> bool:
    """Whether the class or any caption of a sample names a side."""
    label = [index.classes[sample.label]] if index.classes and sample.label >= 0 else []
    return any(map(names_a_side, (*label, *sample.captions)))
