"""Comparing the log of a continued run with the one that its release wrote."""

import json
from pathlib import Path

import pytest


def assert_same_training(log: Path, expected: Path) -> None:
    now, then = (
        [row for row in map(json.loads, path.read_text().splitlines()) if row["kind"] == "train"]
        for path in (log, expected)
    )
    for new, old in zip(now, then, strict=True):
        numbers = {key: value for key, value in old.items() if isinstance(value, int | float)}
        # Processors round differently. The changes that this guards against were 5e-2 and more.
        assert {key: new[key] for key in numbers} == pytest.approx(numbers, rel=2e-3, abs=1e-5)
