"""Recognizing the runs of an overfitting test."""

from contextlib import suppress
from pathlib import Path

from pvvae.errors import ConfigError
from pvvae.run.folder import read_config

ORIGINS = "clips/source.json"
"""In the run that picks the test's clips: where each of them is from."""


def is_in_overfitting_test(run: Path) -> bool:
    """Whether a run is a stage of an overfitting test, whose picked clips lie beside it.

    The test names their folder after its stage. Clips that a user picked into another do not count.
    """
    for origins in run.parent.glob(f"*/{ORIGINS}"):
        picked = origins.parents[1]
        with suppress(ConfigError):
            if read_config(picked).get("stage") == picked.name:
                return True
    return False
