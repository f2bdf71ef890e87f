"""The label, unit and direction that a run stores of each metric plugin.

Reports and studies read them here, so they need neither the plugin's file nor torch.
"""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.metrics.results import FILE
from pvvae.metrics.score_catalog import PLUGIN_PREFIX

LABELS = "plugin_metrics"
"""The key that holds ``label``, ``unit``, ``better`` and ``source``, by the name of each score."""
VALIDATION_FILE = "plugin_metrics.json"
"""The file in which a training run, which has no results.json, keeps that key and ``protocol``."""
ENDS = ("low_", "high_")
"""The prefixes of an interval's ends in metrics.jsonl. A suffix could be part of a user's key."""


def are_labels(data: Any) -> bool:
    """Whether ``data`` has the form that a run stores under ``LABELS``."""
    return isinstance(data, Mapping) and all(
        re.fullmatch(rf"{PLUGIN_PREFIX}\w+", name, re.ASCII)
        and isinstance(one, Mapping)
        and all(isinstance(one.get(key), str) for key in ("label", "unit", "source"))
        and one.get("better") in ("higher", "lower")
        for name, one in data.items()
    )


def plugin_labels(run: Path, *, validation: bool) -> dict[str, dict[str, str]]:
    """The labels of a run's validation or of its results; ConfigError if they are damaged."""
    path = run / (VALIDATION_FILE if validation else FILE)
    labels = read_object(path).get(LABELS, {}) if path.is_file() else {}
    if not are_labels(labels):
        raise ConfigError(f"{path}: damaged: each metric needs a label, a unit and a direction")
    return dict(labels)
