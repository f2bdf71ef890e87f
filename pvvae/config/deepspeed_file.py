"""Reading a user's DeepSpeed config, and translating it into the keys of a stage.

A setting for which we have a key sets that key, so that plans, checks and resuming all see it.
Settings that only tune or observe DeepSpeed are passed on, under ``engine.deepspeed``. Those that
are "auto", off or without effect are dropped. All others are refused, because the loop, its
checkpoints or its optimizers would not honour them.
"""

import argparse
import difflib
import functools
import importlib.util
import json
import math
import os
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from pvvae.config.reading import DEEPEST, INT_LIMIT, MOST_YAML, parse_yaml
from pvvae.errors import ConfigError, one_line, prefixed, quoted, shown

# --- Translating

ZERO = "zero_optimization."
DEEPSPEED_KEY = "deepspeed_config"
"""The key of a training stage that names the file. It stands for the keys that the file sets."""
OURS: dict[str, tuple[str, dict[Any, Any] | None]] = {
    ZERO + "stage": ("engine.zero_stage", {stage: stage for stage in range(4)}),
    "zero_optimization": ("engine.zero_stage", {False: 0, True: 1}),  # its oldest form
    ZERO + "overlap_comm": ("engine.overlap", {True: True, False: False}),
    ZERO + "reduce_bucket_size": ("engine.bucket_elements", None),
    ZERO + "stage3_param_persistence_threshold": ("engine.persistent_elements", None),
    ZERO + "offload_optimizer.device": ("engine.offload", {"cpu": "optimizer", "none": "none"}),
    ZERO + "cpu_offload": ("engine.offload", {True: "optimizer", False: "none"}),
    "bf16.enabled": ("engine.precision", {True: "bf16", False: "fp32"}),
    "bfloat16.enabled": ("engine.precision", {True: "bf16", False: "fp32"}),
    "communication_data_type": ("engine.reduce_precision", {"fp32": "fp32", "bf16": None}),
    "deterministic_mode": ("engine.deterministic", {True: True, False: False}),
    "gradient_clipping": ("engine.gradient_clipping", None),
    "optimizer.type": ("optimizer.name", {"adamw": "adamw", "adam": "adamw"}),
    **{
        f"optimizer.params.{name}": (f"optimizer.{name}", None)
        for name in ("lr", "betas", "eps", "weight_decay")
    },
}
"""Our key for each setting that has one, and our value for each of its values if they differ."""
PASSED: dict[str, type] = {
    "steps_per_print": int,
    "wall_clock_breakdown": bool,
    "memory_breakdown": bool,
    "dump_state": bool,
    "zero_allow_untested_optimizer": bool,
    ZERO + "allgather_bucket_size": int,
    ZERO + "allgather_partitions": bool,
    ZERO + "contiguous_gradients": bool,
    ZERO + "offload_optimizer.pin_memory": bool,
    ZERO + "reduce_scatter": bool,
    ZERO + "stage3_gather_16bit_weights_on_model_save": bool,
    ZERO + "stage3_max_live_parameters": int,
    ZERO + "stage3_max_reuse_distance": int,
    ZERO + "stage3_model_persistence_threshold": int,
    ZERO + "stage3_prefetch_bucket_size": int,
    ZERO + "sub_group_size": int,
    ZERO + "use_multi_rank_bucket_allreduce": bool,
}
"""The settings that DeepSpeed gets as they are, with their types."""
PASSED_SECTIONS = ("comms_logger.", "csv_monitor.", "flops_profiler.", "tensorboard.", "timers.")
ALIASES = {
    **{
        ZERO + name: f"{ZERO}stage3_{name}"
        for name in (
            "gather_16bit_weights_on_model_save",
            "max_live_parameters",
            "max_reuse_distance",
            "model_persistence_threshold",
            "param_persistence_threshold",
            "prefetch_bucket_size",
        )
    },
    ZERO + "stage3_gather_fp16_weights_on_model_save": (
        ZERO + "stage3_gather_16bit_weights_on_model_save"
    ),
    ZERO + "cpu_offload_use_pin_memory": ZERO + "offload_optimizer.pin_memory",
}
"""DeepSpeed's other names for a setting."""
ADAMS = ("fusedadam", "cpuadam", "deepspeedcpuadam")
"""Names for implementations of the same optimizer."""
FIXED = {
    "bf16.check_grad_overflow": True,
    "data_types.grad_accum_dtype": "fp32",
    "gradient_predivide_factor": 1,
    "optimizer.params.adam_w_mode": True,
    "optimizer.params.bias_correction": True,
    "prescale_gradients": False,
    "sequence_parallel_size": 1,
    "sparse_gradients": False,
    ZERO + "elastic_checkpoint": False,
    ZERO + "ignore_unused_parameters": True,
    ZERO + "load_from_fp32_weights": True,
    ZERO + "memory_efficient_linear": True,
    ZERO + "offload_optimizer.ratio": 1,
}
"""Settings that are accepted only with the value that every run has, or when they are off."""
CHANGE_RESULTS_WHEN_OFF = (
    "optimizer.params.adam_w_mode",
    "optimizer.params.bias_correction",
    "scheduler.",
)
OFF: tuple[Any, ...] = (False, "none", "", [])
ALSO_OFF = {
    "gradient_accumulation_steps": 1,
    "scheduler.params.last_batch_iteration": -1,
    "scheduler.params.warmup_min_lr": 0,
    "scheduler.params.warmup_min_ratio": 0,
    "scheduler.params.warmup_type": "linear",  # as ours is
    "steps_per_print": math.inf,
    "tensor_parallel.autotp_size": 1,
    ZERO + "mics_shard_size": -1,
    ZERO + "zero_hpz_partition_size": 1,
}
"""The value with which each of these settings asks for nothing."""
OFF_BY_DEFAULT = ("fp16", "amp", "torch_autocast", "wandb", "comet", ZERO + "offload_param")
"""Sections that DeepSpeed ignores unless they have their ``enabled`` or ``device``."""
WITHOUT_EFFECT = (
    "aio.",
    *(f"bf16.{name}" for name in ("loss_scale", "min_loss_scale", "initial_scale", "hysteresis")),
    *(f"{ZERO}offload_optimizer.{name}" for name in ("nvme_", "buffer_", "pipeline", "fast_init")),
    "optimizer.params.fused",
    "optimizer.params.torch_adam",
    "zero_force_ds_cpu_optimizer",
    ZERO + "round_robin_gradients",  # it changes only the speed, and would reorder our checkpoints
)
"""The beginnings of settings that matter only with fp16 or NVMe, or that choose among equal
implementations of AdamW."""
BATCH = "data.slots and the batch of data.buckets (for Latte, batch and slots)"
INSTEAD = {
    "train_batch_size": BATCH,
    "train_micro_batch_size_per_gpu": BATCH,
    "gradient_accumulation_steps": BATCH,
    "scheduler": "optimizer.schedule and optimizer.warmup",
    "optimizer.": "the keys under optimizer",
    **dict.fromkeys(("fp16", "amp", "torch_autocast", "bf16", "data_types"), "engine.precision"),
    "activation_checkpointing": "engine.activation_checkpointing",
    **dict.fromkeys((ZERO + "offload_", ZERO + "cpu_offload"), "engine.offload"),
    "compile": "engine.compile",
    "checkpoint": "loop.checkpoint_every and loop.keep_last",
    "wandb": "tracking.wandb",
    **dict.fromkeys(("sequence_parallel", "tensor_parallel", "pipeline"), "sequence_parallel"),
}
"""Our nearest keys for settings that are refused, by the beginning of their paths."""


def add_deepspeed_options(parser: argparse.ArgumentParser) -> None:
    """Declare the options that DeepSpeed's scripts have."""
    parser.add_argument(
        f"--{DEEPSPEED_KEY}",
        "--deepspeed-config",
        metavar="FILE",
        help='a DeepSpeed config for training, in which "auto" means our value',
    )
    parser.add_argument(
        "--deepspeed", action="store_true", help="is always on; a FILE after it is its config"
    )


def with_deepspeed_option(arguments: argparse.Namespace) -> list[str]:
    """A command's overrides, after its DeepSpeed config, so that a key wins over that file."""
    file, overrides = vars(arguments).get(DEEPSPEED_KEY), list(arguments.overrides)
    # In transformers' scripts, `--deepspeed` takes the file. In DeepSpeed's own, it takes nothing.
    bare = [word for word in overrides if "=" not in word]
    if vars(arguments).get("deepspeed") and len(bare) == 1 and file in (None, bare[0]):
        overrides.remove(file := bare[0])
    if file is None:
        return overrides
    return [f"{DEEPSPEED_KEY}={json.dumps(file, ensure_ascii=False)}", *overrides]


def deepspeed_keys(source: object, *, has_discriminator: bool) -> dict[str, Any]:
    """The values, by ``key.path``, that a DeepSpeed config sets in a stage.

    Args:
        source: the path of a JSON or YAML file or of accelerate's config, its content, or None.
        has_discriminator: whether the stage has a second engine, which gets the same settings.

    Raises:
        ConfigError: naming every setting that cannot be honoured, and the key to use instead.
    """
    with prefixed(DEEPSPEED_KEY):
        file = _read(source)
    where = f"{DEEPSPEED_KEY}: {source}" if isinstance(source, str) else DEEPSPEED_KEY
    keys: dict[str, Any] = {}
    refused = {"stands twice; remove one of them": list(file.repeated)} if file.repeated else {}
    settings = dict(_settings(file.settings))
    keys |= _take_schedule(settings)
    settings = _in_effect(settings, file.settings)
    for path, value in settings.items():
        try:
            keys |= _translated(ALIASES.get(path, path), value)
        except ValueError as remedy:
            refused.setdefault(str(remedy), []).append(file.spelled.get(path, path))
    if refused:
        parts = (f"{', '.join(paths)}: {remedy}" for remedy, paths in refused.items())
        raise ConfigError(f"{where}: {'. '.join(parts)}")
    if file.unused:
        _say_once(f"{where}: {', '.join(file.unused)}: is not used; set --processes or --hostfile")
    second = {f"discriminator_{k}": v for k, v in keys.items() if k.startswith("engine.")}
    return keys | second if has_discriminator else keys


def check_passed(settings: Mapping[str, Any]) -> None:
    """Raise ValueError unless DeepSpeed can be given all these settings as they are."""
    for path, value in _settings(settings, every=True):
        if (path, value) == ("steps_per_print", 0):
            raise ValueError(f"deepspeed.{path}: must be 1 or more, got 0")
        if not _is_passed(path) or value == "auto":
            raise ValueError(
                f"deepspeed.{path}: is not passed on; give it in a {DEEPSPEED_KEY}=FILE"
            )


@functools.cache
def _say_once(line: str) -> None:
    if os.environ.get("RANK", "0") == "0":
        print(f"pvvae: {one_line(line)}", file=sys.stderr)


def _settings(
    section: Mapping[str, Any], prefix: str = "", *, every: bool = False
) -> Iterator[tuple[str, Any]]:
    """A config's values by their paths, without those that are "auto" or in an idle section."""
    switch = next((name for name in ("enabled", "device") if name in section), None)
    is_off = prefix[:-1] in OFF_BY_DEFAULT
    is_off = _plain(section[switch]) in (*OFF, "auto", None) if switch else is_off
    for name, value in section.items():
        path = f"{prefix}{name}"
        is_known = path in OURS or _is_passed(path)
        # If a feature is refused, only its switch has to change.
        is_detail = prefix[:-1] in OFF_BY_DEFAULT and name != switch
        if not every and (_is_comment(name) or (not is_known and (is_off or is_detail))):
            continue
        if isinstance(value, Mapping) and path.count(".") < DEEPEST:
            yield from _settings(value, f"{path}.", every=every)
        elif every or _plain(value) not in ("auto", None, ALSO_OFF.get(path)):
            yield path, value if every else _plain(value)


def _plain(value: Any) -> Any:
    """A value, without the quotes or capitals with which some files write a switch."""
    words = {"true": True, "false": False, "none": "none", "auto": "auto", "inf": math.inf}
    return words.get(value.lower(), value) if isinstance(value, str) else value


def _take_schedule(settings: dict[str, Any]) -> dict[str, Any]:
    """Remove a schedule that we have too from ``settings``, and return its keys.

    That is one without a warm-up, since DeepSpeed's are not linear from zero as ours is.
    """
    warmup, kind = "scheduler.params.warmup_num_steps", settings.get("scheduler.type")
    if settings.get(warmup) != 0 or kind not in ("WarmupLR", "WarmupCosineLR"):
        return {}
    del settings[warmup], settings["scheduler.type"]
    if kind == "WarmupLR":
        return {"optimizer.warmup": 0, "optimizer.schedule": "constant"}
    final = settings.pop("scheduler.params.cos_min_ratio", 0.0001)  # DeepSpeed's default
    return {"optimizer.warmup": 0, "optimizer.schedule": "cosine", "optimizer.final_ratio": final}


def _in_effect(settings: dict[str, Any], whole: Mapping[str, Any]) -> dict[str, Any]:
    """The settings without those that the file's other settings leave without an effect."""

    def below(prefix: str) -> list[Any]:
        return [value for path, value in settings.items() if path.startswith(prefix)]

    idle = list(WITHOUT_EFFECT)
    # A schedule's type means nothing without its numbers, and those are what has to change.
    if isinstance(scheduler := whole.get("scheduler"), Mapping) and scheduler.get("params"):
        idle.append("scheduler.type")
    if not any(value is True for value in below("activation_checkpointing.")):
        idle.append("activation_checkpointing.")
    if settings.get(ZERO + "stage") in (0, 1, 2):
        idle += [ZERO + "offload_param.", ZERO + "cpu_offload_param"]
    if settings.get(ZERO + "stage") == 0:
        idle += [ZERO + "overlap_comm"] * (settings.get(ZERO + "overlap_comm") is True)
    if not settings.get("optimizer.params.weight_decay"):
        idle.append("optimizer.params.adam_w_mode")
    return {path: value for path, value in settings.items() if not path.startswith(tuple(idle))}


def _is_passed(path: str) -> bool:
    return path in PASSED or path.startswith(PASSED_SECTIONS)


def _translated(path: str, value: Any) -> dict[str, Any]:
    """The keys for one setting. A ValueError has the reason and the remedy if there are none."""
    if path in OURS:
        key, values = OURS[path]
        if values is None:
            kind = int if key.endswith("_elements") else list if key.endswith("betas") else float
            return {key: _as_type(value, kind)}
        value = value.lower() if isinstance(value, str) else value
        if (path, value) == ("optimizer.type", "muon"):
            raise ValueError(
                "our Muon takes other parameters; remove the section optimizer, and set "
                "optimizer.name=muon"
            )
        if (value := "adam" if value in ADAMS else value) not in list(values):
            raise ValueError(f"must be {' or '.join(map(json.dumps, values))}; our key is {key}")
        return {key: values[value]}
    if _is_passed(path):
        value = _as_type(value, PASSED.get(path))
        if (path, value) == ("steps_per_print", 0):
            raise ValueError("must be 1 or more; remove it to print nothing")
        if path == "tensorboard.enabled" and value and not importlib.util.find_spec("tensorboard"):
            raise ValueError("needs a package; run `pip install tensorboard`, or write false")
        return {f"engine.deepspeed.{path}": value}
    if value in OFF and not path.startswith(CHANGE_RESULTS_WHEN_OFF) and not _near(path):
        return {}
    if path in FIXED:
        if value != FIXED[path]:
            raise ValueError(f'is always {json.dumps(FIXED[path])} here; write that or "auto"')
        return {}
    if ours := next((keys for start, keys in INSTEAD.items() if path.startswith(start)), None):
        raise ValueError(f'cannot be honoured; remove it or write "auto", and set {ours}')
    near = _near(path)
    hint = f"did you mean {near}?" if near else "remove it, since we have no such feature"
    raise ValueError(f"cannot be honoured; {hint}")


def _near(path: str) -> str | None:
    """The setting that an unknown one may be a misspelling of."""
    section, _, name = path.rpartition(".")
    known = {
        one.rpartition(".")[2]: one for one in (*OURS, *PASSED) if one.rpartition(".")[0] == section
    }
    near = difflib.get_close_matches(name, known, n=1, cutoff=0.9)
    return known[near[0]] if near else None


def _as_type(value: Any, kind: type | None) -> Any:
    if kind is bool and not isinstance(value, bool):
        raise ValueError(f"must be true or false, got {quoted(value)}")
    if kind is list:
        if not (isinstance(value, list) and len(value) == 2):
            raise ValueError(f"must be a list of two numbers, got {quoted(value)}")
        return [_as_type(one, float) for one in value]
    if kind not in (int, float):
        return value
    with suppress(TypeError, ValueError, OverflowError):  # sizes are usually written like 5e8
        is_number = not isinstance(value, bool) and 0 <= float(value) < INT_LIMIT
        if is_number and (kind is float or float(value).is_integer()):
            return value if kind is float else int(float(value))
    what = "a whole number" if kind is int else "a number of 0 or more"
    raise ValueError(f"must be {what}, got {quoted(value)}")


# --- Reading a JSON file, a YAML file, or the config of accelerate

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
NAMED_FILE = "deepspeed_config_file"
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


def _read(source: object) -> DeepSpeedFile:
    """Read a path, the content of a file, or None.

    DeepSpeed parses its files as Hjson, which allows comments and missing or trailing commas.

    Raises:
        ConfigError: if it is missing or malformed.
    """
    if isinstance(source, str):
        folder, file = Path(source).expanduser().parent, _parsed(Path(source).expanduser())
    elif isinstance(source, Mapping | None):
        folder, file = Path(), DeepSpeedFile(source or {})
    else:
        raise ConfigError(f"must be a JSON file with one object, got {quoted(source)}")
    is_accelerates = file.settings.keys() & {
        DEEPSPEED_KEY,
        "distributed_type",
        "compute_environment",
    }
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
            if found.get(key, "auto") not in ("auto", value) and not _is_comment(key):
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


def _is_comment(key: object) -> bool:
    """Whether a key is one such as ``_comment``, with which people annotate strict JSON."""
    return str(key).startswith(("_", "//", "#"))


def _from_accelerate(data: Mapping[str, Any], folder: Path, source: object) -> DeepSpeedFile:
    own = data.get(DEEPSPEED_KEY)
    if not own or not isinstance(own, Mapping):
        raise ConfigError(
            f"{shown(source)}: is a config of accelerate without a section {DEEPSPEED_KEY}; name "
            "DeepSpeed's JSON file instead"
        )
    name = own.get(NAMED_FILE)
    file = _parsed(_found(str(name), folder)) if name else DeepSpeedFile({})
    settings, spelled = dict(file.settings), {}
    given = {
        ACCELERATE.get(key, f"{DEEPSPEED_KEY}.{key}"): (f"{DEEPSPEED_KEY}.{key}", value)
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
