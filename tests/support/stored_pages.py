"""Comparing the figures of the manual with those of a study's page."""

import re

CHANGE = re.compile(r"[-\d.,]+%? (?:dB )?\[[-\d., ]+\]")
"""A value with its interval, such as 32% [27, 37]."""
IN_WORDS = re.compile(
    r"(?:(?:fewer|more) steps )?\(\d+% interval: ([-−\d.,]+)[^)]*? to ([-−\d.,]+)[^)]*\)"
)
"""An interval as sentences give it, such as (95% interval: 27% to 37%)."""


def changes(text: str) -> set[str]:
    text = IN_WORDS.sub(r"[\1, \2]", text)
    return set(CHANGE.findall(re.sub(r"\\|\*\*|</?sub>", "", text).replace("−", "-")))
