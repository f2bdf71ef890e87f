"""Translating a user's DeepSpeed config into the keys of a stage.

A setting for which we have a key sets that key, so that plans, checks and resuming all see it.
Settings that only tune or observe DeepSpeed are passed on, under ``engine.deepspeed``. All others
are refused, because the loop, its checkpoints or its optimizers would not honour them.
"""

import argparse
import difflib
import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from pvvae.config.reading import read_config_file
from pvvae.errors import ConfigError, quoted

DEEPSPEED_KEY = "deepspeed_config"
"""The key of a training stage that names the file. It stands for the keys that the file sets."""
ZERO = "zero_optimization."
OURS: dict[str, tuple[str, dict[Any, Any] | None]] = {
    ZERO + "stage": ("engine.zero_stage", {stage: stage for stage in range(4)}),
    ZERO + "overlap_comm": ("engine.overlap", {True: True, False: False}),
    ZERO + "reduce_bucket_size": ("engine.bucket_elements", None),
    ZERO + "stage3_param_persistence_threshold": ("engine.persistent_elements", None),
    ZERO + "offload_optimizer.device": ("engine.offload", {"cpu": "optimizer", "none": "none"}),
    ZERO + "cpu_offload": ("engine.offload", {True: "optimizer", False: "none"}),
    "bf16.enabled": ("engine.precision", {True: "bf16", False: "fp32"}),
    "bfloat16.enabled": ("engine.precision", {True: "bf16", False: "fp32"}),
    "communication_data_type": ("engine.reduce_precision", {"fp32": "fp32", "bf16": None}),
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
FIXED = {
    "bf16.check_grad_overflow": True,
    "data_types.grad_accum_dtype": "fp32",
    "gradient_predivide_factor": 1,
    "optimizer.params.adam_w_mode": True,
    "optimizer.params.fused": True,
    "optimizer.params.torch_adam": True,
    "prescale_gradients": False,
    "sparse_gradients": False,
    "zero_force_ds_cpu_optimizer": False,
    ZERO + "elastic_checkpoint": False,
    ZERO + "round_robin_gradients": False,  # it reorders the shards that we save and average
}
"""Settings that are accepted only with the value that every run has."""
BATCH = "data.slots and the batch of data.buckets (for Latte, batch and slots)"
INSTEAD = {
    "train_batch_size": BATCH,
    "train_micro_batch_size_per_gpu": BATCH,
    "gradient_accumulation_steps": BATCH,
    "scheduler": "optimizer.schedule and optimizer.warmup",
    "optimizer.": "the keys under optimizer",
    **dict.fromkeys(("fp16", "amp", "torch_autocast", "bf16", "data_types"), "engine.precision"),
    "activation_checkpointing": "engine.activation_checkpointing",
    ZERO + "offload_": "engine.offload",
    "aio": "engine.offload",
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
    parser.add_argument("--deepspeed", action="store_true", help="has no effect; it is always on")


def with_deepspeed_option(arguments: argparse.Namespace) -> list[str]:
    """A command's overrides, after its DeepSpeed config, so that a key wins over that file."""
    if (file := vars(arguments).get(DEEPSPEED_KEY)) is None:
        return list(arguments.overrides)
    return [f"{DEEPSPEED_KEY}={json.dumps(file, ensure_ascii=False)}", *arguments.overrides]


def deepspeed_keys(source: object, *, has_discriminator: bool) -> dict[str, Any]:
    """The values, by ``key.path``, that a DeepSpeed config sets in a stage.

    Args:
        source: the path of a JSON or YAML file, its content, or None.
        has_discriminator: whether the stage has a second engine, which gets the same settings.

    Raises:
        ConfigError: naming every setting that cannot be honoured, and the key to use instead.
    """
    keys: dict[str, Any] = {}
    refused: dict[str, list[str]] = {}
    for path, value in _settings(_read(source)):
        try:
            keys |= _translated(path, value)
        except ValueError as remedy:
            refused.setdefault(str(remedy), []).append(path)
    if refused:
        where = f"{DEEPSPEED_KEY}: {source}" if isinstance(source, str) else DEEPSPEED_KEY
        parts = (f"{', '.join(paths)}: {remedy}" for remedy, paths in refused.items())
        raise ConfigError(f"{where}: {'. '.join(parts)}")
    second = {f"discriminator_{k}": v for k, v in keys.items() if k.startswith("engine.")}
    return keys | second if has_discriminator else keys


def deepspeed_beside(data: Mapping[str, Any], file: Path) -> dict[str, str]:
    """The key with its full path, if the config ``file`` names a DeepSpeed config beside itself."""
    name = data.get(DEEPSPEED_KEY)
    if isinstance(name, str) and (file.parent / name).is_file():
        return {DEEPSPEED_KEY: str((file.parent / name).resolve())}
    return {}


def check_passed(settings: Mapping[str, Any]) -> None:
    """Raise ValueError unless DeepSpeed can be given all these settings as they are."""
    for path, value in _settings(settings, every=True):
        if not _is_passed(path) or value == "auto":
            raise ValueError(
                f"deepspeed.{path}: is not passed on; give it in a {DEEPSPEED_KEY}=FILE"
            )


def _read(source: object) -> Mapping[str, Any]:
    if isinstance(source, str):
        path = Path(source).expanduser()
        if not path.is_file():
            raise ConfigError(f"{DEEPSPEED_KEY}: {path}: no such file; name a DeepSpeed config")
        try:
            source = json.loads(path.read_bytes())  # which detects the encoding
        except (
            ValueError,
            RecursionError,
        ):  # YAML allows the comments and commas that DeepSpeed does
            source = read_config_file(path)
            if not source:
                raise ConfigError(f"{DEEPSPEED_KEY}: {path}: is empty; save it again") from None
    if not isinstance(source, Mapping | None):
        raise ConfigError(
            f"{DEEPSPEED_KEY}: must be a JSON file with one object, got {quoted(source)}"
        )
    return source or {}


def _settings(
    section: Mapping[str, Any], prefix: str = "", *, every: bool = False
) -> Iterator[tuple[str, Any]]:
    """A config's values by their paths, without those that are "auto" or have no effect."""
    switch = section.get("enabled", section.get("device"))
    is_off = switch in (False, "none", "auto")
    for name, value in section.items():
        path = f"{prefix}{name}"
        is_idle = is_off and path not in OURS and not _is_passed(path)
        if isinstance(value, Mapping):
            yield from _settings(value, f"{path}.", every=every)
        elif every or not (value in ("auto", None) or is_idle):
            yield path, value


def _is_passed(path: str) -> bool:
    return path in PASSED or path.startswith(PASSED_SECTIONS)


def _translated(path: str, value: Any) -> dict[str, Any]:
    """The keys for one setting. A ValueError has the reason and the remedy if there are none."""
    if path in OURS:
        key, values = OURS[path]
        if values is None:
            return {key: _as_type(value, int if key.endswith("_elements") else None)}
        if (value := value.lower() if isinstance(value, str) else value) not in list(values):
            raise ValueError(f"must be {' or '.join(map(json.dumps, values))}; our key is {key}")
        return {key: values[value]}
    if _is_passed(path):
        return {f"engine.deepspeed.{path}": _as_type(value, PASSED.get(path))}
    if path in FIXED:
        if value != FIXED[path]:
            raise ValueError(f'is always {json.dumps(FIXED[path])} here; write that or "auto"')
        return {}
    if ours := next((keys for start, keys in INSTEAD.items() if path.startswith(start)), None):
        raise ValueError(f'cannot be honoured; remove it or write "auto", and set {ours}')
    near = difflib.get_close_matches(path, [*OURS, *PASSED], n=1, cutoff=0.9)
    hint = f"did you mean {near[0]}?" if near else "remove it, since we have no such feature"
    raise ValueError(f"cannot be honoured; {hint}")


def _as_type(value: Any, kind: type | None) -> Any:
    if kind is bool and not isinstance(value, bool):
        raise ValueError(f"must be true or false, got {quoted(value)}")
    if kind is not int:
        return value
    try:  # sizes are usually written like 5e8
        if not isinstance(value, bool) and float(value).is_integer() and float(value) >= 0:
            return int(float(value))
    except (TypeError, ValueError, OverflowError):
        pass
    raise ValueError(f"must be a whole number, got {quoted(value)}")
