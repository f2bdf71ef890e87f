"""Recognizing the runs of an overfitting test."""

from pathlib import Path

ORIGINS = "clips/source.json"
"""In the run that picks the test's clips: where each of them is from."""


def is_in_overfitting_test(run: Path) -> bool:
    """Whether a run is a stage of an overfitting test, whose picked clips lie beside it."""
    return (run.parent / "pick_clips" / ORIGINS).is_file()
