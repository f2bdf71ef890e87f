"""Comparing the figures of the manual with those of a study's page."""

import re

CHANGE = re.compile(r"[-\d.,]+%? (?:dB )?\[[-\d., ]+\]")
"""A value with its interval, such as 32% [27, 37]."""


def changes(text: str) -> set[str]:
    return set(CHANGE.findall(re.sub(r"\\|\*\*|</?sub>", "", text).replace("−", "-")))
