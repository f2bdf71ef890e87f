"""This package turns YAML files and overrides into frozen dataclasses, and back.

Begin at ``read_yaml`` and ``decode`` in ``codec.py``, which also finds the shipped configs.
``overrides.py`` merges configs and applies ``key.path=value``. ``reading.py`` parses any YAML or
JSON file within size limits. Each config class stands beside the code that it configures.
``deepspeed_reading.py`` reads a DeepSpeed config, and ``deepspeed_file.py`` translates it into our
keys. ``authors.py`` tells the user's values from ours. ``layers.py`` merges the changes that
several places make to a stage, and gives each value's origin.
"""

from pvvae.config.codec import check_ranges, decode, differences, encode, load_plugins, read_yaml
from pvvae.config.overrides import apply_overrides, apply_values, merge, read_overrides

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
