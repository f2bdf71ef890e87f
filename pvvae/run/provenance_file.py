"""Reading a run's ``provenance.json``, whose version stamp covers the whole run folder."""

from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError

PROVENANCE = "provenance.json"
STOPS_COLLAPSE = "stops_collapse"
"""Key that is true if the release that began the run rolls back after a collapse by default."""
NEW_DATA_STEP = "new_data_step"
"""Key of the step after which a training run last went on with other data."""


def read_provenance(folder: Path) -> dict[str, Any]:
    """The file's content; empty if it is missing or unreadable, since a run works without it.

    Raises:
        NewerFormatError: if the run is from a newer release.
    """
    try:
        provenance = read_object(folder / PROVENANCE)
    except ConfigError:
        return {}
    formats.check(provenance, folder / PROVENANCE)
    return provenance
