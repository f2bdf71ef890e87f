"""This package turns YAML files and overrides into frozen dataclasses, and back.

Begin at ``read_yaml`` in ``sources.py``, which finds a config's files and tells the user's values
from ours, and at ``decode`` in ``codec.py``. Each config class stands beside the code that it
configures. ``layers.py`` merges the changes that several places make to a stage or a study, and
gives each value's origin. ``overrides.py`` applies ``key.path=value``, and ``reading.py`` parses
any YAML or JSON file within size limits. ``deepspeed_file.py`` reads a DeepSpeed config, and
translates it into our keys.
"""

from pvvae.config.codec import check_ranges, decode, differences, encode, load_plugins
from pvvae.config.overrides import apply_overrides, apply_values, merge, read_overrides
from pvvae.config.sources import read_yaml

__all__ = [
    "apply_overrides",
    "apply_values",
    "check_ranges",
    "decode",
    "differences",
    "encode",
    "load_plugins",
    "merge",
    "read_overrides",
    "read_yaml",
]
