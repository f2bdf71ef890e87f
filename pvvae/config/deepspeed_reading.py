"""Reading DeepSpeed's settings from a JSON file, a YAML file, or the config of accelerate.

DeepSpeed parses its files as Hjson, which allows comments and missing or trailing commas.
"""

import json
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from pvvae.config.reading import MOST_YAML, parse_yaml
from pvvae.errors import ConfigError, quoted, shown

ZERO = "zero_optimization."
ACCELERATE = {
    "zero_stage": ZERO + "stage",
    "gradient_clipping": "gradient_clipping",
    "gradient_accumulation_steps": "gradient_accumulation_steps",
    "offload_optimizer_device": ZERO + "offload_optimizer.device",
    "offload_optimizer_nvme_path": ZERO + "offload_optimizer.nvme_path",
    "offload_param_device": ZERO + "offload_param.device",
    "offload_param_nvme_path": ZERO + "offload_param.nvme_path",
    "zero3_save_16bit_model": ZERO + "stage3_gather_16bit_weights_on_model_save",
}
"""DeepSpeed's setting for each key of the section ``deepspeed_config`` in accelerate's file."""
SECTION, NAMED_FILE = "deepspeed_config", "deepspeed_config_file"
LAUNCHING = (
    "zero3_init_flag",
    "deepspeed_multinode_launcher",
    "deepspeed_hostfile",
    "deepspeed_exclusion_filter",
    "deepspeed_inclusion_filter",
)
"""The keys of that section that say how accelerate starts its processes."""
COMMENT = re.compile(r"(^|[\s,{\[])/[/*]")


@dataclass(frozen=True)
class DeepSpeedFile:
    """DeepSpeed's settings as a file gives them."""

    settings: Mapping[str, Any]
    repeated: Sequence[str] = ()
    """The keys that stand twice in one section, with different values."""
    spelled: Mapping[str, str] = field(default_factory=dict)
    """The file's own name for a setting, if it is accelerate's file."""
    unused: Sequence[str] = ()
    """The keys of accelerate's file that ask for several processes or machines."""


def read_deepspeed(source: object) -> DeepSpeedFile:
    """Read a path, the content of a file, or None.

    Raises:
        ConfigError: if it is missing or malformed.
    """
    if isinstance(source, str):
        folder, file = Path(source).expanduser().parent, _parsed(Path(source).expanduser())
    elif isinstance(source, Mapping | None):
        folder, file = Path(), DeepSpeedFile(source or {})
    else:
        raise ConfigError(f"must be a JSON file with one object, got {quoted(source)}")
    is_accelerates = file.settings.keys() & {SECTION, "distributed_type", "compute_environment"}
    return _from_accelerate(file.settings, folder, source) if is_accelerates else file


def _parsed(path: Path) -> DeepSpeedFile:
    if not path.is_file():
        raise ConfigError(f"{path}: no such file; name a DeepSpeed config")
    if path.stat().st_size > MOST_YAML:
        raise ConfigError(f"{path}: is too large for a DeepSpeed config; name its JSON file")
    try:
        content = path.read_bytes()
        text = content.decode(json.detect_encoding(content))
    except OSError as error:
        raise ConfigError(f"{path}: cannot be read: {error.strerror}") from None
    except UnicodeDecodeError as error:
        raise ConfigError(
            f"{path}: not UTF-8 text (byte {error.start}); save it as UTF-8"
        ) from None
    repeated: list[str] = []

    def section(pairs: Sequence[tuple[str, Any]]) -> dict[str, Any]:
        found: dict[str, Any] = {}
        for key, value in pairs:
            if found.get(key, "auto") not in ("auto", value) and not is_comment(key):
                repeated.append(key)
            found[key] = value
        return found

    try:
        settings = json.loads(text, object_pairs_hook=section)
    except ValueError, RecursionError:
        settings = _leniently(text, path, section)
    if settings is None:
        raise ConfigError(f"{path}: is empty; save it again")
    if not isinstance(settings, Mapping):
        raise ConfigError(f"{path}: must be a JSON file with one object, got {quoted(settings)}")
    return DeepSpeedFile(settings, tuple(dict.fromkeys(repeated)))


def _leniently(text: str, path: Path, section: Any) -> Any:
    """Parse YAML or Hjson. Each reads some of the other's files wrongly, and without an error."""
    import hjson  # which DeepSpeed requires too

    if not re.match(r"(\s|#[^\n]*\n)*(\{|/[/*])", text):
        return parse_yaml(text, str(path))
    if not COMMENT.search(text):
        with suppress(ConfigError):
            return parse_yaml(text, str(path))
    try:
        return hjson.loads(text, object_pairs_hook=section)
    except (ValueError, IndexError, OverflowError, RecursionError) as error:
        line = f":{error.lineno}" if hasattr(error, "lineno") else ""
        problem = shown(getattr(error, "msg", "it is cut short, or nested too deeply"), 200)
        raise ConfigError(f"{path}{line}: not valid JSON: {problem}") from None


def is_comment(key: object) -> bool:
    """Whether a key is one such as ``_comment``, with which people annotate strict JSON."""
    return str(key).startswith(("_", "//", "#"))


def _from_accelerate(data: Mapping[str, Any], folder: Path, source: object) -> DeepSpeedFile:
    own = data.get(SECTION)
    if not own or not isinstance(own, Mapping):
        raise ConfigError(
            f"{shown(source)}: is a config of accelerate without a section {SECTION}; name "
            "DeepSpeed's JSON file instead"
        )
    name = own.get(NAMED_FILE)
    file = _parsed(_found(str(name), folder)) if name else DeepSpeedFile({})
    settings, spelled = dict(file.settings), {}
    given = {
        ACCELERATE.get(key, f"{SECTION}.{key}"): (f"{SECTION}.{key}", value)
        for key, value in own.items()
        if key not in (NAMED_FILE, *LAUNCHING)
    }
    if (precision := data.get("mixed_precision")) is not None:
        is_off = precision in (False, "no")  # which YAML reads alike
        kind = "bf16" if is_off or precision == "bf16" else "fp16"
        given[f"{kind}.enabled"] = "mixed_precision", not is_off
    for path, (key, value) in given.items():
        if (filled := _filled(settings, path.split("."), value)) != settings:
            settings, spelled[path] = filled, key
    unused = [key for key in ("num_processes", "num_machines") if data.get(key, 1) != 1]
    return replace(file, settings=settings, spelled=spelled, unused=unused)


def _found(name: str, folder: Path) -> Path:
    """The file that accelerate's config names, usually relative to the root of its project."""
    path = Path(name).expanduser()
    places = (path, *(above / path for above in (folder, *folder.resolve().parents)))
    return next((one for one in (*places, folder / path.name) if one.is_file()), path)


def _filled(section: Any, keys: Sequence[str], value: Any) -> Any:
    """The section with this value, unless it has its own. DeepSpeed's file wins in accelerate."""
    if not keys:
        return value if section in (None, "auto") else section
    if not isinstance(section, Mapping | None):
        return section
    section = section or {}
    return {**section, keys[0]: _filled(section.get(keys[0]), keys[1:], value)}
