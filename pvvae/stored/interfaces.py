"""The interfaces of runs from before 0.6.0, which stored none, in the form that runs store today.

They are inferred from the names of the stage and of its keys, which also serves a stage or a plugin
that declares nothing. The tables never grow, because a new stage declares its interface.
"""

import re
from collections.abc import Mapping
from typing import Any

from pvvae.stored.steps import Stored

OUTPUTS: Mapping[str, str] = {
    "image_pretrain": "image_vae", "predictive": "video_vae", "decoder_finetune": "decoder",
    "extract_latents": "latents", "latte": "denoiser", "generate": "samples",
    "evaluate_reconstruction": "reconstruction_scores", "evaluate_generation": "generation_scores",
    "evaluate_continuation": "continuation_scores", "add_camera_motion": "crops",
    "measure_reconstruction": "reconstruction_speed", "measure_training": "training_speed",
    "pick_clips": "picked_clips",
}  # fmt: skip
BY_PREFIX = {
    "evaluate": ("scores", "one_gpu"),
    "show": ("pictures", "one_gpu"),
    "measure": ("scores", "one_process"),
}
"""The output and the hardware of a stage, by the first word of its name."""
TRAINING = ("image_pretrain", "predictive", "decoder_finetune", "latte")
MONITORING = ("early.vae", "early.real")
HOLDS: Mapping[str, str] = {
    "shards": r"(data\.|latents\.)?(train|held_out)|data\.more\[\d+\]\.train",
    "latents": "latents",
    "samples": "samples",
    "generator": "latte",
    "encoder": r"latents\.vae",
    "weights": r"(.*\.)?(vae|weights|predictor|image_vae|latte|teacher|init|model|control|c3d"
    r"|c3d_mean|judges(\[\d+\])?)",
    "clips": r"(.*\.)?(clips|real|first|manifest|samples|nearest|subset|validation|picked|encoded)",
}
REQUIRED = ("clips", "real", "first", "nearest", "vae", "predictor", "teacher", "init")


def undeclared_interface(plain: Mapping[str, Any]) -> Stored:
    """The interface of a config's stage, without its inputs."""
    stage, data = str(plain.get("stage")), plain.get("data")
    output, hardware = BY_PREFIX.get(stage[: max(stage.find("_"), 0)], ("other", "gpus"))
    return {
        "output": OUTPUTS.get(stage, output),
        "trains": "steps" in plain or stage in TRAINING,
        "hardware": "cpus" if OUTPUTS.get(stage) in ("crops", "picked_clips") else hardware,
        "clip_section": "data" if isinstance(data, Mapping) and data.get("buckets") else None,
    }


def undeclared_input(key: str, stage: str) -> Stored:
    """The input that a key names. Any other text may be a path too, which a job then waits for."""
    holds = next((kind for kind, keys in HOLDS.items() if re.fullmatch(keys, key)), None)
    if holds is None or stage.startswith("measure_"):
        return {"holds": "files", "use": "unrecorded", "required": False}
    if key in MONITORING:
        return {"holds": holds, "use": "monitoring", "required": "early.num"}
    return {
        "holds": "encoder" if (key, stage) == ("vae", "extract_latents") else holds,
        "use": "start" if key == "init" else "validation" if key.endswith("held_out") else "result",
        "required": key in REQUIRED or holds not in ("weights", "clips"),
    }
