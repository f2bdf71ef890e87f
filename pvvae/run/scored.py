"""Which held-out videos a run has scored, and which of its logged values are reported."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Literal

from pvvae.config.reading import read_object
from pvvae.run.folder import read_config

ScoreOn = Literal["test", "validation", "all"]
SCORE_ON = "score_on"
TEST = "test_"
"""Prefix of the values that a validation logs for the test videos."""
VALIDATION = "validation_"
"""Prefix by which a study asks for a logged value of the validation videos."""
FILE = ".scored_clips.json"
"""In a run's folder: by config key, the clips that it scores, and a key of ``SENTENCES``."""
SENTENCES = {
    "test": "Held-out scores are of test videos, which took part in no choice.",
    "validation": "This is a pilot (score_on=validation), so held-out scores are of validation "
    "videos.",
    "undivided": "Too few videos are held out to divide them, so held-out scores are of the "
    "validation videos, which also guide choices.",
    "all": "Held-out scores are of all held-out clips (score_on=all), without a division into "
    "validation and test videos.",
}


def reported(line: Mapping[str, Any]) -> dict[str, Any]:
    """A line of metrics.jsonl with the values of the test videos in place of the validation's."""
    tested = {name.removeprefix(TEST): v for name, v in line.items() if name.startswith(TEST)}
    return {**line, **tested}


def scored_clips(run: Path) -> dict[str, Any]:
    """The contents of a run's ``FILE``; empty if it has none."""
    return read_object(run / FILE) if (run / FILE).is_file() else {}


def scored_on(run: Path) -> set[str]:
    """The keys of ``SENTENCES`` that hold for a run."""
    plain = read_config(run)
    if plain.get(SCORE_ON) == "all":
        return {"test" if plain.get("validation") else "all"}
    return {one["scored"] for one in scored_clips(run).values()}


def in_words(scored: set[str]) -> str:
    """What a page says about the clips of its runs."""
    weaker = scored - {"test"} or scored
    return " ".join(text for name, text in SENTENCES.items() if name in weaker)
