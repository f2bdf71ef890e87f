"""The interface of a stage that declares none, guessed from names as releases before 0.6 did.

It serves the runs that those releases stored, and users' stages and plugins that were written for
them. These tables never grow: a new stage declares its interface.
"""

import re
from collections.abc import Mapping
from typing import Any

from pvvae.run.interface import NETWORKS, Input, Interface, Output

OUTPUTS: Mapping[str, Output] = {
    "image_pretrain": "image_vae", "predictive": "video_vae", "decoder_finetune": "decoder",
    "extract_latents": "latents", "latte": "denoiser", "generate": "samples",
    "evaluate_reconstruction": "reconstruction_scores", "evaluate_generation": "generation_scores",
    "evaluate_continuation": "continuation_scores", "add_camera_motion": "crops",
    "measure_reconstruction": "reconstruction_speed", "measure_training": "training_speed",
    "pick_clips": "picked_clips",
}  # fmt: skip
BY_PREFIX: Mapping[str, Interface] = {
    "evaluate": Interface(output="scores", hardware="one_gpu"),
    "show": Interface(output="pictures", hardware="one_gpu"),
    "measure": Interface(output="scores", hardware="one_process"),
}
TRAINING = tuple(stage for stage, output in OUTPUTS.items() if output in NETWORKS)
PASSING = ("init", "early.vae", "early.real")
"""Inputs that do not affect the remaining steps of a training run."""
HOLDS: Mapping[Any, str] = {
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
STAGES = (
    *("image_pretrain", "predictive", "decoder_finetune", "extract_latents", "latte", "generate"),
    *("evaluate_reconstruction", "evaluate_generation"),
)
"""The paper's stages in pipeline order. Programs written against a release may import this."""


def guessed_interface(plain: Mapping[str, Any]) -> Interface:
    """The interface of a config's stage, without its inputs."""
    stage, data = str(plain.get("stage")), plain.get("data")
    usual = BY_PREFIX.get(stage[: max(stage.find("_"), 0)], Interface(output="other"))
    return Interface(
        output=OUTPUTS.get(stage, usual.output),
        trains="steps" in plain or stage in TRAINING,
        hardware="cpus" if OUTPUTS.get(stage) in ("crops", "picked_clips") else usual.hardware,
        clip_section="data" if isinstance(data, Mapping) and data.get("buckets") else None,
    )


def guessed_input(key: str, stage: str) -> Input:
    """The input that a key names. Any other text may be a path too, which a job then waits for."""
    holds = next((kind for kind, keys in HOLDS.items() if re.fullmatch(keys, key)), None)
    if holds is None or stage.startswith("measure_"):
        return Input("files", use="unrecorded", required=False)
    if key in PASSING[1:]:
        return Input(holds, use="monitoring", required="early.num")
    return Input(
        "encoder" if (key, stage) == ("vae", "extract_latents") else holds,
        use="start" if key == "init" else "validation" if key.endswith("held_out") else "result",
        required=key in REQUIRED or holds not in ("weights", "clips"),
    )
